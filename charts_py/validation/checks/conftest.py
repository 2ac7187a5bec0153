"""A cluster without findings. Each rule test modifies it to trigger one rule."""

import copy
import re
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml

from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.validation.checks.registry import run

CLUSTER = "test/us-east-1"
DELETE = object()
"""Pass this as the value to delete a field."""


def external(text: str, owner: str = "platform team", **overrides: Any) -> ExternalObject:
    """Return an External for an object ID in its string form."""
    item = ObjectId.read(text)
    assert item is not None
    return ExternalObject(
        group=item.group, kind=item.kind, namespace=item.namespace, name=item.name, owner=owner, **overrides
    )


EXTERNAL = (
    external("Namespace istio-system"),
    external("Namespace velero"),
    external("Deployment.apps istio-system/istio-ingressgateway", labels=(("istio", "ingressgateway"),)),
    external("Secret istio-system/public-tls"),
    external("Secret velero/cloud"),
    external("Secret cert-manager/house-ca"),
    external("Secret novacron/registry"),
    external("ClusterSecretStore.external-secrets.io vault"),
    external("VolumeSnapshotClass.snapshot.storage.k8s.io snapshots"),
    external("VolumeAttributesClass.storage.k8s.io gold"),
    external("RuntimeClass.node.k8s.io sandboxed"),
)


@cache
def _load_baseline() -> list[Manifest]:
    return list(yaml.load_all(Path(__file__).with_name("baseline.yaml").read_text(), yaml.CSafeLoader))


def set_field(manifest: Manifest, field: str, value: object) -> None:
    """Set a field, or delete it if `value` is DELETE. Missing parent mappings are created."""
    *steps, last = (
        int(index) if index.isdecimal() else name or index
        for name, index in re.findall(r"([^.[\]]+)|\[([^]]+)\]", field)
    )
    parent: Any = manifest
    for step in steps:
        parent = parent[step] if isinstance(step, int) else parent.setdefault(step, {})
    if value is DELETE:
        del parent[last]
    elif last == len(parent):
        parent.append(value)
    else:
        parent[last] = value


class Baseline:
    """The objects of a cluster that passes every rule, addressed by their IDs as findings print them."""

    def __init__(self) -> None:
        self.objects = copy.deepcopy(_load_baseline())
        self.external = list(EXTERNAL)

    def get(self, item: str) -> Manifest:
        (manifest,) = (each for each in self.objects if str(ObjectId.of(each)) == item)
        return manifest

    def put(self, item: str, field: str, value: object) -> None:
        """Set a field, or delete it if `value` is DELETE. An empty `field` removes the whole object."""
        if field:
            set_field(self.get(item), field, value)
        else:
            self.objects.remove(self.get(item))

    def add(self, text: str) -> None:
        """Add an object, given as YAML."""
        self.objects.append(yaml.safe_load(text))

    def copy(self, item: str, name: str = "second") -> Manifest:
        """Add a copy of an object under another name, and return the copy."""
        duplicate = copy.deepcopy(self.get(item))
        duplicate["metadata"]["name"] = name
        self.objects.append(duplicate)
        return duplicate

    def findings(self) -> list[Finding]:
        return run(CLUSTER, self.objects, self.external)

    def locations(self, rule: str) -> list[tuple[str, str]]:
        """Return the object and field of each finding of a rule."""
        return [(str(each.object), each.field) for each in self.findings() if each.rule == rule]

    def message(self, rule: str) -> str:
        """Return the message of a rule's only finding."""
        (finding,) = (each for each in self.findings() if each.rule == rule)
        return finding.message


@pytest.fixture
def baseline() -> Baseline:
    """Return a fresh cluster without findings, which the test may modify."""
    return Baseline()
