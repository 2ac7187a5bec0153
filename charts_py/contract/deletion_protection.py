"""Identify the objects whose deletion destroys data, and make Argo CD ask before it deletes them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, text, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.kinds import is_sops_encrypted
from charts_py.contract.manifest import Manifest, ObjectId

CRD: Final = ("apiextensions.k8s.io", "CustomResourceDefinition")

_IGNORE_EXTRANEOUS: Final = "IgnoreExtraneous"
_KINDS: Final = frozenset(
    {
        CRD,
        ("", "Namespace"),
        ("", "PersistentVolumeClaim"),
        ("cdi.kubevirt.io", "DataVolume"),
        ("postgresql.cnpg.io", "Cluster"),
        ("redis.redis.opstreelabs.in", "Redis"),
        ("redis.redis.opstreelabs.in", "RedisCluster"),
        ("redis.redis.opstreelabs.in", "RedisReplication"),
        ("snapshot.storage.k8s.io", "VolumeSnapshot"),
    }
)

CONFIRM_DELETION: Final = {"Prune": "confirm", "Delete": "confirm", "PruneLast": "true"}
"""The sync options of an object that holds data. An unconfirmed prune stops its whole sync wave, so
`PruneLast` lets Argo CD apply and prune everything else first.
"""


def holds_data(manifest: Mapping[str, Any]) -> bool:
    """Return whether deleting the object deletes data that Git cannot restore."""
    identity = ObjectId.of(manifest)
    kind = identity.group, identity.kind
    spec = mapping(manifest, "spec")
    return (
        kind in _KINDS
        or value_at(spec, "persistentVolumeClaimRetentionPolicy", "whenDeleted") == "Delete"
        or (kind == ("", "PersistentVolume") and spec.get("persistentVolumeReclaimPolicy") == "Delete")
        or (kind == ("kubevirt.io", "VirtualMachine") and bool(spec.get("dataVolumeTemplates")))
        or (kind == ("postgresql.cnpg.io", "Database") and spec.get("databaseReclaimPolicy") == "delete")
    )


def lacks_prune_option(manifest: Mapping[str, Any]) -> bool:
    """Return whether the object holds data and has no sync option that decides how Argo CD prunes it."""
    return holds_data(manifest) and not argo.is_hook(manifest) and "Prune" not in argo.option_values(manifest)


def with_confirmed_deletion(manifest: Manifest) -> Manifest:
    """Return the object with `CONFIRM_DELETION` if it holds data. Options that it already sets are kept."""
    if not holds_data(manifest) or is_sops_encrypted(manifest):
        return manifest
    options = argo.option_values(manifest)
    if not lacks_prune_option(manifest) and options.get("Prune") != "confirm":
        return manifest
    for name, value in CONFIRM_DELETION.items():
        options.setdefault(name, value)
    joined = ",".join(f"{name}={value}" for name, value in options.items())
    return with_annotation(manifest, labels.SYNC_OPTIONS, joined)


def with_ignored_removal(manifest: Manifest) -> Manifest:
    """Return the object with the compare option `IgnoreExtraneous` if it has `Prune=false`.

    Otherwise its Application stays OutOfSync after the object is removed from Git, and later regions wait.
    """
    existing = text(manifest, "metadata", "annotations", labels.COMPARE_OPTIONS)
    is_kept = argo.option_values(manifest).get("Prune") == "false"
    if not is_kept or _IGNORE_EXTRANEOUS in existing or is_sops_encrypted(manifest):
        return manifest
    options = f"{existing},{_IGNORE_EXTRANEOUS}" if existing else _IGNORE_EXTRANEOUS
    return with_annotation(manifest, labels.COMPARE_OPTIONS, options)


def with_annotation(manifest: Manifest, name: str, value: str) -> Manifest:
    """Return a copy of the object with one annotation set."""
    annotations = {**mapping(manifest, "metadata", "annotations"), name: value}
    return {**manifest, "metadata": {**manifest["metadata"], "annotations": annotations}}
