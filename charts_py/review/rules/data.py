"""Risks to stored data when an object is updated."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract.risks import RiskRule, Severity
from charts_py.review import argo
from charts_py.review.fields import at, is_smaller, items, labelled, mapping
from charts_py.review.model import REDIS, Reviewed, Risk, kind_of

_RECLAIM: Final = {
    "StorageClass.storage.k8s.io": (("reclaimPolicy",), "Delete"),
    "VolumeSnapshotClass.snapshot.storage.k8s.io": (("deletionPolicy",), "Delete"),
    "PersistentVolume": (("spec.persistentVolumeReclaimPolicy",), "Retain"),
    "StatefulSet.apps": (
        tuple(f"spec.persistentVolumeClaimRetentionPolicy.{when}" for when in ("whenDeleted", "whenScaled")),
        "Retain",
    ),
}
"""The fields that decide whether volumes are retained, and their default."""


def sizes(review: Reviewed) -> Iterator[Risk]:
    before, after = map(_sizes, review.configurations)
    for path, old in before.items():
        if is_smaller(new := after.get(path), old):
            consequence = f"existing volumes cannot shrink from {old} to {new}, and new ones may be too small"
            yield Risk(RiskRule.VOLUME_SMALLER, consequence, f"keep {old}")


def _sizes(configuration: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
    """The sizes of PVCs, of PVC templates, and of CloudNativePG's `storage` and `walStorage`."""
    found = {}
    for path, fields in configuration.items():
        if path.endswith("resources.requests"):
            found[path] = fields.get("storage")
        elif path.lower().endswith(("storage", "persistence")):
            found[path] = fields.get("size")
    return found


def retention(review: Reviewed) -> Iterator[Risk]:
    if not review.updated:
        return
    paths, default = _RECLAIM.get(kind_of(review.object), ((), ""))
    for path in paths:
        old, new = (value or default for value in review.both(path))
        if new == "Delete" != old:
            consequence = f"{path} becomes Delete, so the data is deleted as soon as it is released"
            yield Risk(RiskRule.VOLUMES_DELETED_LATER, consequence, "keep Retain")
    if review.is_a(REDIS) and _turned_off(review, "spec.storage.keepAfterDelete"):
        consequence = "its PVCs will be deleted when the RedisCluster is deleted"
        yield Risk(RiskRule.VOLUMES_DELETED_LATER, consequence, "keep keepAfterDelete")
    if review.is_a(REDIS) and _turned_off(review, "spec.persistenceEnabled"):
        consequence = "Redis stops writing to disk, so a restart loses its keys"
        yield Risk(RiskRule.VOLUME_REPLACED, consequence, "keep persistenceEnabled")
    is_unprotected = argo.is_never_pruned(review.old) and not argo.is_never_pruned(review.new)
    if is_unprotected and (review.holds_data or review.is_a("Namespace")):
        consequence = "without Prune=false, Argo CD deletes it as soon as it is removed from Git"
        yield Risk(RiskRule.VOLUMES_DELETED_LATER, consequence, "keep Prune=false", milder=Severity.WARNING)


def _turned_off(review: Reviewed, path: str) -> bool:
    old, new = review.both(path)
    return bool(old) and not new


def volumes(review: Reviewed) -> Iterator[Risk]:
    before, after = (
        {str(claim) for fields in side.values() if (claim := at(fields, "persistentVolumeClaim.claimName"))}
        for side in review.configurations
    )
    for claim in sorted(before - after):
        consequence = f"its pods no longer mount the PVC {claim}, so they start without that data"
        yield Risk(RiskRule.VOLUME_REPLACED, consequence, "copy the data first, or keep the volume")


def definitions(review: Reviewed) -> Iterator[Risk]:
    if not (review.is_a("CustomResourceDefinition.apiextensions.k8s.io") and review.updated):
        return
    before, after = (
        {name: each for name, each in labelled(items(side, "spec.versions")) if at(each, "served")}
        for side in (review.old, review.new)
    )
    for name, version in before.items():
        if name not in after:
            consequence = f"clients can no longer use version {name}"
            yield Risk(RiskRule.FIELDS_REMOVED, consequence, "migrate the clients and stored objects first")
        elif gone := _fields(version) - _fields(after[name]):
            outermost = sorted(each for each in gone if each.rpartition(".")[0] not in gone)
            consequence = (
                f"the API server drops {', '.join(outermost)} from objects when they are next written"
            )
            yield Risk(
                RiskRule.FIELDS_REMOVED, consequence, "keep a field in the schema while objects use it"
            )


def _fields(version: Any) -> set[str]:
    """The paths of all fields that a version of a CRD declares."""
    found, pending = set(), [("", at(version, "schema.openAPIV3Schema"))]
    while pending:
        path, schema = pending.pop()
        for name, inner in mapping(schema, "properties").items():
            found.add(below := f"{path}.{name}" if path else name)
            pending.append((below, inner))
        pending += (
            (path, inner) for key in ("items", "additionalProperties") if (inner := mapping(schema, key))
        )
    return found
