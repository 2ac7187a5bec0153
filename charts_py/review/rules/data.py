"""Risks to stored data when an object is updated."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import integer, mapping, mappings, named_entries, sequence, text, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, qualified_kind
from charts_py.contract.risks import RiskRule
from charts_py.contract.schema.quantity import is_smaller
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.images import find_images
from charts_py.review.model import APPLICATION, CRD, EXTERNAL_SECRET, REDIS, ObjectReview
from charts_py.review.rule_registry import on_apply

_STATEFUL_SET: Final = "StatefulSet.apps"
_PROMETHEUS_SPEC: Final = "spec.source.helm.valuesObject.prometheus.prometheusSpec"
_RECLAIM: Final = {
    "StorageClass.storage.k8s.io": (("reclaimPolicy",), "Delete"),
    "VolumeSnapshotClass.snapshot.storage.k8s.io": (("deletionPolicy",), "Delete"),
    "PersistentVolume": (("spec.persistentVolumeReclaimPolicy",), "Retain"),
    _STATEFUL_SET: (
        tuple(f"spec.persistentVolumeClaimRetentionPolicy.{when}" for when in ("whenDeleted", "whenScaled")),
        "Retain",
    ),
}
"""The fields that decide whether volumes are retained, and their default."""


@on_apply
def volume_shrunk(review: ObjectReview) -> Iterator[Finding]:
    before, after = map(_volume_sizes, review.changed_configurations)
    for path, old in before.items():
        if is_smaller(new := after.get(path), old):
            consequence = f"existing volumes cannot shrink from {old} to {new}, and new ones may be too small"
            yield Finding(RiskRule.VOLUME_SMALLER, consequence, f"keep {old}")


def _volume_sizes(configuration: Mapping[str, Mapping[str, Any]]) -> dict[str, Any]:
    """Return the sizes of PVCs, of PVC templates, and of CloudNativePG's `storage` and `walStorage`."""
    size_by_path = {}
    for path, fields in configuration.items():
        if path.endswith("resources.requests"):
            size_by_path[path] = fields.get("storage")
        elif path.lower().endswith(("storage", "persistence")):
            size_by_path[path] = fields.get("size")
    return size_by_path


@on_apply
def volumes_no_longer_retained(review: ObjectReview) -> Iterator[Finding]:
    if not review.updated:
        return
    paths, default = _RECLAIM.get(qualified_kind(review.object), ((), ""))
    for path in paths:
        old, new = (value or default for value in review.old_and_new(path))
        if new == "Delete" != old:
            consequence = f"{path} becomes Delete, so the data is deleted as soon as it is released"
            yield Finding(RiskRule.VOLUMES_DELETED_LATER, consequence, "keep Retain")
    if review.is_a(REDIS) and review.turns_off("spec.storage.keepAfterDelete"):
        consequence = "its PVCs will be deleted when the RedisCluster is deleted"
        yield Finding(RiskRule.VOLUMES_DELETED_LATER, consequence, "keep keepAfterDelete")
    if review.is_a(REDIS) and review.turns_off("spec.persistenceEnabled"):
        consequence = "Redis stops writing to disk, so a restart loses its keys"
        yield Finding(RiskRule.VOLUME_REPLACED, consequence, "keep persistenceEnabled")
    if (
        _is_protected(review.old)
        and not _is_protected(review.new)
        and (review.has_volumes or review.is_a("Namespace"))
    ):
        consequence = "Argo CD now deletes it without a confirmation as soon as it is removed from Git"
        fix = "keep the sync option Prune=false or Prune=confirm"
        yield Finding(RiskRule.VOLUMES_DELETED_LATER, consequence, fix, severity=Severity.WARNING)


def _is_protected(manifest: Manifest | None) -> bool:
    return argo.is_never_pruned(manifest) or argo.needs_confirmation(manifest)


@on_apply
def claim_no_longer_mounted(review: ObjectReview) -> Iterator[Finding]:
    before, after = map(_mounted_claims, review.changed_configurations)
    for pvc in sorted(before - after):
        consequence = f"its pods no longer mount the PVC {pvc}, so they start without that data"
        yield Finding(RiskRule.VOLUME_REPLACED, consequence, "copy the data first, or keep the volume")


def _mounted_claims(configuration: Mapping[str, Mapping[str, Any]]) -> set[str]:
    volumes = (fields for fields in configuration.values() if "persistentVolumeClaim" in fields)
    claims = (value_at(volume, "persistentVolumeClaim", "claimName") for volume in volumes)
    return set(map(str, filter(None, claims)))


@on_apply
def stateful_set_gets_empty_volumes(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Yield a risk if a StatefulSet, or its successor under another name or namespace, gets other PVCs."""
    if not review.is_a(_STATEFUL_SET):
        return
    claims = _claim_templates(review.new)
    predecessors = []
    if review.updated and argo.is_recreated(review.old, review.new):
        predecessors = [review] if _claim_templates(review.old) - claims else []
    elif review.old is None:
        removed = (other for other in cluster.changed(_STATEFUL_SET) if other.new is None)
        predecessors = [
            other for other in removed if _claim_templates(other.old) and _succeeds(review, other)
        ]
    for predecessor in predecessors:
        yield Finding(
            RiskRule.VOLUME_REPLACED,
            f"it starts with empty volumes, and the data stays in the PVCs of {predecessor.object}",
            "keep the namespace and the names of the StatefulSet and its claim templates, or copy the data",
        )


def _claim_templates(stateful_set: Manifest | None) -> set[str]:
    return {
        text(claim, "metadata", "name") for claim in mappings(stateful_set, "spec", "volumeClaimTemplates")
    }


def _succeeds(added: ObjectReview, removed: ObjectReview) -> bool:
    """Return whether two workloads have the same name or run the same program."""
    old, new = find_images(removed.configurations[0]), find_images(added.configurations[1])
    programs = {image.name for image in old.values()} & {image.name for image in new.values()}
    return added.object.name == removed.object.name or bool(programs)


@on_apply
def crd_fields_removed(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a(CRD) and review.updated):
        return
    before, after = (
        {
            name: each
            for name, each in named_entries(sequence(side, "spec", "versions"))
            if value_at(each, "served")
        }
        for side in (review.old, review.new)
    )
    for name, version in before.items():
        if name not in after:
            consequence = f"clients can no longer use version {name}"
            yield Finding(
                RiskRule.FIELDS_REMOVED, consequence, "migrate the clients and stored objects first"
            )
            continue
        removed = set() if version == after[name] else _schema_fields(version) - _schema_fields(after[name])
        if removed:
            outermost = sorted(path for path in removed if path.rpartition(".")[0] not in removed)
            consequence = (
                f"the API server drops {', '.join(outermost)} from objects when they are next written"
            )
            yield Finding(
                RiskRule.FIELDS_REMOVED, consequence, "keep a field in the schema while objects use it"
            )


def _schema_fields(version: Any) -> set[str]:
    """Return the paths of all fields that a version of a CRD declares."""
    paths, pending = set(), [("", value_at(version, "schema", "openAPIV3Schema"))]
    while pending:
        path, schema = pending.pop()
        for name, child in mapping(schema, "properties").items():
            paths.add(child_path := f"{path}.{name}" if path else name)
            pending.append((child_path, child))
        pending += (
            (path, child) for key in ("items", "additionalProperties") if (child := mapping(schema, key))
        )
    return paths


@on_apply
def prometheus_gets_first_volume(review: ObjectReview) -> Iterator[Finding]:
    if not review.updated or not review.is_a(APPLICATION):
        return
    old, new = review.old_and_new(f"{_PROMETHEUS_SPEC}.storageSpec")
    if not old and mapping(new, "volumeClaimTemplate"):
        yield Finding(
            RiskRule.DATA_DELETED,
            "Prometheus restarts on a new volume and loses the metrics that it has collected without one",
            "make sure that the StorageClass exists, or Prometheus stays Pending",
            severity=Severity.WARNING,
        )


@on_apply
def prometheus_gets_more_volumes(review: ObjectReview) -> Iterator[Finding]:
    if not review.updated or not review.is_a(APPLICATION):
        return
    old, new = review.old_and_new(_PROMETHEUS_SPEC)
    before, after = integer(old, "replicas", default=1), integer(new, "replicas", default=1)
    claim = mapping(new, "storageSpec", "volumeClaimTemplate")
    if claim and after > before:
        size = value_at(claim, "spec", "resources", "requests", "storage")
        volume = f"volume of {size}" if size else "volume"
        yield Finding(
            RiskRule.VOLUME_ADDED,
            f"Prometheus grows from {before} to {after} pods, and each new pod gets its own {volume}",
            "make sure that the cluster can provide the storage, or the new pods stay Pending",
        )


@on_apply
def api_tokens_overwritten(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Yield a risk if a running region starts to read its API tokens from a secret store."""
    is_added = review.old is None and review.is_a(EXTERNAL_SECRET)
    if not is_added or review.object.name != names.API_TOKENS:
        return
    for namespace in cluster.changed("Namespace"):
        if namespace.old is None and namespace.object.name == review.object.namespace:
            return
    yield Finding(
        RiskRule.DATA_DELETED,
        "it overwrites the existing Secret, so API tokens that are not in the store stop working",
        "copy the tokens to the secret store first",
        severity=Severity.WARNING,
    )
