"""Sample settings that violate or satisfy each validation rule of the contract.

The API server evaluates a rule with its own CEL engine, and the fleet reader evaluates it with
`contract.schema.cel`. Both receive the same samples, so that their results can be compared.
"""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from charts_py.contract import names
from charts_py.contract.region import RegionSettings
from charts_py.contract.schema.json_schema import field_types, strip_optional
from charts_py.contract.schema.load import load, rule_violations
from charts_py.contract.schema.setting import setting_key
from charts_py.contract.settings.cluster_region import ClusterRegion
from charts_py.contract.settings.crds import DWCPFederationSpec, NovaCronClusterSpec, NovaCronRegionSpec
from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.dwcp import Acp, Amst
from charts_py.contract.settings.images import ImagePin
from charts_py.contract.settings.nodes import NodeGroup, Nodes
from charts_py.contract.settings.platform import Backup, Security
from charts_py.contract.settings.workloads import AgentVolume, Api, Consensus
from tests.harness.kubectl import Object

_BUCKET = {"name": "novacron-lab", "region": "lab-1"}
_OTHER_BUCKET = {**_BUCKET, "endpoint": "https://s3.lab.example"}
_AZURE_BUCKET = {**_BUCKET, "account": "novacronlab"}
_PEERS = [{"region": name, "endpoint": f"dwcp.{name}.example:8888"} for name in ("lab-1", "lab-2")]
_WEEKEND = {"name": "weekend", "start": "Fri 16:00", "end": "Mon 08:00", "timeZone": "Europe/Berlin"}

SAMPLES: dict[type[Any], list[dict[str, Any]]] = {
    Amst: [
        {},
        {"minStreams": 32, "maxStreams": 32},
        {"minStreams": 33, "maxStreams": 32},
        {"minStreams": 512},
        {"maxStreams": 31},
    ],
    Acp: [
        {},
        {"nodes": 1, "quorumSize": 1},
        {"nodes": 7, "quorumSize": 4},
        {"nodes": 7, "quorumSize": 3},
        {"nodes": 11, "quorumSize": 6},
        {"nodes": 4},
        {"nodes": 4, "quorumSize": 2},
        {"quorumSize": 3},
        {"quorumSize": 2},
    ],
    ClusterRegion: [
        {"name": "lab-1"},
        {"name": "lab-1", "minReplicas": 3, "maxReplicas": 3},
        {"name": "lab-1", "minReplicas": 4, "maxReplicas": 3},
        {"name": "lab-1", "minReplicas": 4},
        {"name": "lab-1", "maxReplicas": 3},
        {"name": "lab-1", "replicas": 20},
        {"name": "lab-1", "replicas": 20, "minReplicas": 20},
    ],
    Api: [
        {},
        {"minReplicas": 5, "maxReplicas": 5},
        {"minReplicas": 6, "maxReplicas": 5},
        {"maxReplicas": 2},
        {"minReplicas": 100},
    ],
    Consensus: [
        {},
        {"plainKeys": True},
        {"plainKeys": False, "rights": [{"name": "ci.lab.example"}]},
        {"plainKeys": True, "rights": [{"name": "ci.lab.example"}]},
    ],
    AgentVolume: [
        {},
        {"size": "20Gi"},
        {"size": "20Gi", "storageClass": "fast"},
        {"storageClass": "fast"},
    ],
    Security: [
        {},
        {"certificates": "self-signed", "issuer": {"name": "lab"}},
        {"certificates": "cert-manager", "issuer": {"name": "lab"}},
        {"certificates": "cert-manager"},
    ],
    Backup: [
        {},
        {"bucket": _BUCKET},
        {"enabled": True, "bucket": _BUCKET},
        {"enabled": True},
        {"enabled": True, "crossRegion": _BUCKET},
    ],
    RegionSettings: [
        {},
        {"provider": "azure"},
        {"provider": "aws", "backup": {"bucket": _BUCKET, "crossRegion": _BUCKET}},
        {"provider": "azure", "backup": {"bucket": _AZURE_BUCKET, "crossRegion": _AZURE_BUCKET}},
        {"provider": "azure", "backup": {"bucket": _BUCKET}},
        {"provider": "azure", "backup": {"crossRegion": _BUCKET}},
        {"provider": "azure", "backup": {"bucket": _AZURE_BUCKET, "crossRegion": _BUCKET}},
        {"provider": "none", "backup": {"bucket": _OTHER_BUCKET, "crossRegion": _OTHER_BUCKET}},
        {"provider": "gcp", "backup": {"bucket": _OTHER_BUCKET}},
        {"redis": {}},
        {"redis": {}, "security": {"certificates": "cert-manager", "issuer": {"name": "lab"}}},
        {"postgresql": {"rebuilds": 1}},
        {"postgresql": {"rebuilds": 1}, "backup": {"enabled": True, "bucket": _BUCKET}},
        {"provider": "gcp", "backup": {"crossRegion": _OTHER_BUCKET}},
        {"api": {"strategy": "rolling"}, "kubernetes": "1.35"},
        {"api": {"strategy": "canary"}},
        {"api": {"strategy": "canary"}, "monitoring": {"prometheus": True}},
        {"api": {"strategy": "blueGreen"}, "monitoring": {"prometheus": True}, "kubernetes": "1.33"},
    ],
    Postgresql: [
        {},
        {"replicaOf": "lab-2"},
        {"promotedFrom": "lab-2"},
        {"promotedFrom": "lab-2", "replicaOf": "lab-3"},
        {"restoreTo": "2026-03-01T09:30:00Z"},
        {"restoreTo": "2026-03-01T09:30:00Z", "rebuilds": 1},
        {"restoreTo": "2026-03-01T09:30:00Z", "rebuilds": 1, "replicaOf": "lab-2"},
    ],
    NodeGroup: [
        {"name": "steady"},
        {"name": "steady", "minNodes": 10, "maxNodes": 10},
        {"name": "steady", "minNodes": 11, "maxNodes": 10},
    ],
    Nodes: [
        {},
        {"sparePods": 3},
        {"autoscaler": "cluster-autoscaler"},
        {"groups": [{"name": "steady"}]},
        {"autoscaler": "cluster-autoscaler", "groups": [{"name": "steady", "minNodes": 10}]},
        {"autoscaler": "karpenter", "groups": [{"name": "steady"}, {"name": "cheap", "spot": True}]},
        {"autoscaler": "karpenter", "groups": [{"name": "cheap", "spot": True}]},
        {"autoscaler": "karpenter", "groups": [{"name": "steady", "minNodes": 10}]},
    ],
    ArgoCd: [
        {},
        {"mode": "none", "repoURL": "https://git.novacron.example/fleet.git"},
        {"mode": "hub", "repoURL": "https://git.novacron.example/fleet.git"},
        {"mode": "hub"},
        {"mode": "per-cluster"},
        {"soak": "10m", "admissionPolicies": False},
        {"waveSizes": [1, 4], "regionByRegion": False},
        {"mode": "per-cluster", "hubServer": "https://hub.novacron.example"},
        {"mode": "per-cluster", "context": "hub"},
        {"mode": "per-cluster", "freezes": [_WEEKEND]},
    ],
    DWCPFederationSpec: [
        {"peers": _PEERS},
        {"topology": "Mesh", "hub": "lab-1", "peers": _PEERS},
        {"topology": "HubAndSpoke", "hub": "lab-1", "peers": _PEERS},
        {"topology": "HubAndSpoke", "peers": _PEERS},
        {"topology": "HubAndSpoke", "hub": "lab-3", "peers": _PEERS},
        {"topology": "Hierarchy", "peers": [_PEERS[0], {**_PEERS[1], "parent": "lab-1"}]},
        {"topology": "Hierarchy", "peers": [_PEERS[0], {**_PEERS[1], "parent": "lab-2"}]},
        {"topology": "Hierarchy", "peers": [_PEERS[0], {**_PEERS[1], "parent": "lab-3"}]},
        {"topology": "Mesh", "peers": [_PEERS[0], {**_PEERS[1], "parent": "lab-1"}]},
    ],
    ImagePin: [{}, {"tag": "3.0.0"}, {"tag": "latest"}, {"tag": "latest-1"}],
}
"""Keyed by the class that declares the rules. Each sample uses the key names of the fleet file."""

SPECS: dict[str, tuple[type[Any], dict[str, Any]]] = {
    "NovaCronCluster": (NovaCronClusterSpec, {"version": "3.0.0", "regions": [{"name": "lab-1"}]}),
    "NovaCronRegion": (NovaCronRegionSpec, {"version": "3.0.0", "region": "lab-1", "cluster": "lab"}),
    "DWCPFederation": (
        DWCPFederationSpec,
        {"peers": [{"region": "lab-1", "endpoint": "dwcp.lab.example:8888"}]},
    ),
}
"""For each kind: the class of its spec, and a minimal valid spec."""


@dataclass(frozen=True, kw_only=True)
class Sample:
    """An object to submit to the API server, and the messages of the contract rules that it violates."""

    object: Object
    violations: frozenset[str]

    @property
    def name(self) -> str:
        name: str = self.object["metadata"]["name"]
        return name


def samples() -> list[Sample]:
    """Return every sample at every path of every custom resource where its settings class occurs."""
    result: list[Sample] = []
    for kind, (cls, minimal_spec) in SPECS.items():
        for inner, path in settings_paths(cls):
            for data in SAMPLES.get(inner, ()):
                spec = _spec_with(minimal_spec, path, data)
                metadata = {"name": f"sample-{len(result)}", "namespace": names.NAMESPACE}
                head = {"apiVersion": names.API_VERSION, "kind": kind, "metadata": metadata}
                violations = frozenset(rule.message for rule in rule_violations(load(cls, spec)))
                result.append(Sample(object={**head, "spec": spec}, violations=violations))
    return result


def settings_paths(
    cls: Any, path: tuple[str | int, ...] = ()
) -> Iterator[tuple[type[Any], tuple[str | int, ...]]]:
    """Yield each class with rules that is nested in `cls`, including base classes, and its path.

    A path consists of keys, with 0 for a list element.
    """
    for base in cls.__mro__:
        if "RULES" in vars(base):
            yield base, path
    hints = field_types(cls)
    for declared in dataclasses.fields(cls):
        inner, _ = strip_optional(hints[declared.name])
        child_path: tuple[str | int, ...] = (*path, setting_key(declared))
        if getattr(inner, "__origin__", None) is tuple:
            inner, child_path = inner.__args__[0], (*child_path, 0)
        if dataclasses.is_dataclass(inner):
            yield from settings_paths(inner, child_path)


def _spec_with(
    minimal_spec: dict[str, Any], path: tuple[str | int, ...], data: dict[str, Any]
) -> dict[str, Any]:
    spec = copy.deepcopy(minimal_spec)
    if not path:
        return {**spec, **data}
    parent: Any = spec
    for key in path[:-1]:
        parent = parent.setdefault(key, {}) if isinstance(key, str) else parent[key]
    parent[path[-1]] = data
    return spec
