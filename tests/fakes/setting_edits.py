"""Derive an edit of a fleet file for every setting of its schema."""

import copy
from typing import NamedTuple

from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.schema.validator import is_valid
from charts_py.contract.settings.environment import FleetFile

_TEXTS = (
    *("alpha", "beta", "30m", "2h", "3.7.1", "1.35", "1.37", "EU", "EUR"),
    *("2999-01-01", "2999-01-02", "08:00-18:00=50M,200M"),
    *("project-one", "project-two", "198.51.100.0/24", "other.example.com:8888", "2026-03-01T09:30:00Z"),
    *("https://one.example.com", "https://two.example.com", "arn:aws:iam::111122223333:role/other"),
    *("sha256:" + "a" * 64, "11111111-2222-4333-8444-555555555555", "21111111-2222-4333-8444-555555555555"),
)  # fmt: skip
"""A string setting gets those of these values that its pattern allows."""

_BYTES = ("3Gi", "40Gi", "200Mi")
_ROLE = "arn:aws:iam::111122223333:role/other"
_NODE_TERM = {"matchExpressions": [{"key": "pool", "operator": "Exists"}]}
_ANNOTATE = {"metadata": {"annotations": {"example.com/owner": "shop"}}}

_VALUES = {
    "affinity": [
        {
            "nodeAffinity": {
                "requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [_NODE_TERM]}
            }
        }
    ],
    "application": [_ANNOTATE],
    "awsRegion": ["eu-north-1"],
    "aws.region": ["eu-north-1"],
    "cpu": ["3", "40"],
    "existing": [{"PriorityClass.scheduling.k8s.io novacron-serving": "the platform team"}],
    "freezes.end": ["Mon 08:00", "Sun 20:00"],
    "freezes.start": ["Fri 16:00", "Sat 00:00"],
    "freezes.timeZone": ["Europe/Berlin", "UTC"],
    "home": ["eu-west-1"],
    "identity.postgresql": [_ROLE],
    "identity.velero": [_ROLE],
    "image": ["registry.example.com/other:17.1"],
    "layers.core.project": [_ANNOTATE],
    "lostRegions": [["us-east-1"], ["local"]],
    "memory": _BYTES,
    "nodeDisk": _BYTES,
    "overrides": [{"us-east-1": "a" * 40}, {"local": "a" * 40}],
    "patches": [{"Namespace/novacron": _ANNOTATE}],
    "postgresql.configuration": [{"work_mem": "33MB"}],
    "prices.memory": ["1", "2"],
    "promotedFrom": ["us-east-1"],
    "redis.configuration": [{"maxmemory-policy": "volatile-lru"}],
    "replicaOf": ["us-east-1"],
    "schedule": ["10 */6 * * *"],
    "secrets": [{"store": "alpha"}],
    "upgradedTo": [17, 18],
    "size": ["30Gi", "7Gi"],
    "storeLimit": ["512Mi"],
    "to": ["eu-west-1", "ap-southeast-1"],
    "tolerations": [[{"key": "pool", "operator": "Exists"}]],
    "volumes": ["1", "2"],
}
"""Values for the settings whose schema allows more than the fleet reader does, by the end of their path."""


class Setting(NamedTuple):
    path: tuple
    """The keys from the top of a file or region. The index 0 and the key `core` stand for any entry."""
    schema: dict
    parents: tuple = ()

    @property
    def name(self):
        return ".".join(key for key in self.path if key != 0)

    def child(self, key, schema):
        return Setting((*self.path, key), schema, (*self.parents, self) if self.path else ())

    def children(self):
        if "properties" in self.schema.get("items", {}):
            return [self.child(0, self.schema["items"])]
        if "properties" not in self.schema and "properties" in (
            self.schema.get("additionalProperties") or {}
        ):
            return [self.child("core", self.schema["additionalProperties"])]
        return [self.child(key, schema) for key, schema in self.schema.get("properties", {}).items()]

    def values(self):
        """Return some values that the schema allows. An object has only its required keys."""
        if keys := [key for key in _VALUES if f".{self.name}".endswith(f".{key}")]:
            return copy.deepcopy(_VALUES[max(keys, key=len)])
        schema = self.schema
        match schema.get("type", "string"):
            case _ if "enum" in schema:
                return schema["enum"]
            case "boolean":
                return [True, False]
            case "integer":
                return [each for each in (3, 2, 5, 17, 64, 200, 1400, 10**7) if is_valid(schema, each)]
            case "string":
                return [each for each in _TEXTS if is_valid(schema, each)][:3]
            case "array":
                return [[each] for each in self.child(0, schema["items"]).values()]
            case _ if "properties" in schema:
                required = [each for each in self.children() if each.path[-1] in schema.get("required", ())]
                return [{each.path[-1]: each.values()[0] for each in required}]
        return [{"core": each} for each in self.child("core", schema["additionalProperties"]).values()]


def _settings_below(setting):
    """Yield the values, and the objects whose presence is a setting too."""
    for child in setting.children():
        if child.path in (("defaults",), ("regions",)):
            continue
        is_switch = "default" not in child.schema and child.path[-1] not in (
            0,
            "core",
            *setting.schema.get("required", ()),
        )
        if is_switch or not child.children():
            yield child
        yield from _settings_below(child)


_SCHEMA = json_schema(FleetFile, strict=True)
FILE_SETTINGS = list(_settings_below(Setting((), _SCHEMA)))
REGION_SETTINGS = list(_settings_below(Setting((), _SCHEMA["properties"]["regions"]["items"])))


def parent_of(setting, data):
    """Return the mapping in `data` that holds a setting, after adding its missing parents."""
    for parent in setting.parents:
        key = parent.path[-1]
        if key != 0 and data.get(key) is None:
            has_defaults = "properties" in parent.schema and "default" in parent.schema
            data[key] = parent.values()[0]
            if has_defaults:
                data[key] = {name: copy.deepcopy(parent.schema["default"][name]) for name in data[key]}
        data = data[key]
    return data
