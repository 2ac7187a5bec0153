"""Decide which PersistentVolumes `novacron restore volumes` lists, and which of them may be deleted."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Literal

from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions import binding, history, shared_storage, survivors
from charts_py.restore.decisions.inventory import (
    Storage,
    claim_reference,
    is_terminating,
    namespace_of,
    provisioner,
    qualified_name,
    uid,
)
from charts_py.restore.decisions.progress import Progress, timestamp
from charts_py.restore.decisions.staging import is_staged, staged_name
from charts_py.restore.decisions.switching import RETAINED_LABEL

Origin = Literal["replaced", "download", "replacement", "survivor", "unknown"]


@dataclass(frozen=True, kw_only=True)
class Situation:
    storage: Storage
    """With the history of `operations`."""
    operations: Sequence[Progress] = ()
    etcd_record: Manifest | None = None
    storage_classes: Mapping[str, Manifest] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class UnusedVolume:
    """The field names are keys of the JSON output."""

    name: str
    claim: str
    size: str
    created_at: str
    unused_since: str | None
    origin: Origin
    backup: str | None
    """The backup that was downloaded into the volume."""
    used_by_undo: bool
    needed_by: str | None
    """The unfinished operation that needs the volume."""
    deleting: bool


def describe_all(situation: Situation, namespaces: Collection[str]) -> list[UnusedVolume]:
    """Return the unbound volumes that restores have recorded, and the other ones of these namespaces."""
    undo_volumes = history.undo_volumes(situation.storage)
    unused = []
    for name, volume in situation.storage.volumes.items():
        claim, origin = survivors.recorded_claim(volume), _origin(volume, situation)
        if not _is_released(volume) and not survivors.is_set_aside(volume):
            continue
        may_be_ours = not claim or namespace_of(claim) in namespaces
        if origin == "unknown" and (not may_be_ours or is_deleting(volume)):
            continue

        record = history.read(volume)
        retained_at = timestamp(record.retained_at) if record and record.retained_at else None
        description = UnusedVolume(
            name=name,
            claim=_workload_claim(volume, situation.operations),
            size=text(volume, "spec", "capacity", "storage"),
            created_at=text(volume, "metadata", "creationTimestamp"),
            unused_since=survivors.released_at(volume) or retained_at,
            origin=origin,
            backup=record.backup if record and record.backup else None,
            used_by_undo=uid(volume) in undo_volumes,
            needed_by=_needed_by(volume, situation.operations),
            deleting=is_deleting(volume),
        )
        unused.append(description)
    return sorted(unused, key=lambda each: (each.claim, each.unused_since or "", each.name))


def _workload_claim(volume: Manifest, operations: Sequence[Progress]) -> str:
    """Return the volume's claim. For a download, return the claim that it was staged for."""
    holder, record = survivors.recorded_claim(volume), history.read(volume)
    if record and is_staged(holder, record.switch.operation):
        return record.claim
    for progress in operations:
        for claim in progress.targets:
            if staged_name(claim, progress.id) == holder:
                return claim
    return holder


def deletion_problem(volume: Manifest, situation: Situation) -> str | None:
    """Return why the volume's disk must not or cannot be deleted, if there is a reason."""
    name, storage = qualified_name(volume), situation.storage
    # The phase lags behind a binding, so the PVCs decide first.
    for claim, live in storage.claims.items():
        if text(live, "spec", "volumeName") == name or uid(live) == text(volume, "spec", "claimRef", "uid"):
            return f"it is bound to PVC {claim}, or that PVC is waiting for it"
    if operation := _needed_by(volume, situation.operations):
        return f"the unfinished {operation} needs it. Finish or cancel that first"
    if not _is_released(volume):
        return "Kubernetes has not released it from a PVC"
    if _origin(volume, situation) == "unknown":
        return "no restore has recorded it, so it may hold someone else's data"

    if shared := shared_storage.problem(volume, storage.volumes.values(), situation.storage_classes):
        return (
            f"{shared}. To remove only the object and keep the data, check that both volumes have the "
            f"reclaim policy Retain, and run `kubectl delete pv {name} --timeout=5m`. Deleting the other "
            "volume's disk then also deletes this data"
        )
    if is_deleting(volume):
        return None

    # A provisioner ignores a terminating volume that lacks its finalizer, which it removes under Retain.
    if is_terminating(volume):
        return "the object is already being deleted, which leaves its disk. Delete the disk yourself"
    if not provisioner(volume):
        return (
            "no provisioner created it, so Kubernetes cannot be relied on to delete its disk. Delete the "
            "disk in your storage system, and then the PersistentVolume"
        )
    return None


def is_deleting(volume: Manifest) -> bool:
    return _is_released(volume) and text(volume, "spec", "persistentVolumeReclaimPolicy") == "Delete"


def _is_released(volume: Manifest) -> bool:
    """An administrator removes the claim's UID to bind a volume again. `Failed` follows a failed deletion."""
    has_claim_uid = bool(text(volume, "spec", "claimRef", "uid"))
    return has_claim_uid and text(volume, "status", "phase") in ("Released", "Failed")


def _origin(volume: Manifest, situation: Situation) -> Origin:
    record = history.read(volume)
    if record is None:
        return _origin_without_history(volume, situation)

    claim = survivors.recorded_claim(volume)
    if claim != record.claim:
        if survivors.is_marked(volume):
            return "survivor"
        return "download" if is_staged(claim, record.switch.operation) else "unknown"
    if not record.retained_at:
        return "survivor"
    if record.backup:
        return "download"
    if not record.is_replacement:
        return "replaced"
    return "survivor" if shared_storage.may_have_inherited_data(volume) else "replacement"


def _origin_without_history(volume: Manifest, situation: Situation) -> Origin:
    """These are surviving disks, PostgreSQL's volumes, and those that releases before 3.6 retained."""
    if survivors.is_marked(volume) or binding.content_of(volume) == "foreign":
        return "survivor"
    if text(volume, "metadata", "annotations", history.ANNOTATION):
        # The history was copied from another volume, and so was any label.
        return "unknown"

    claim = claim_reference(volume)
    operation = text(volume, "metadata", "labels", RETAINED_LABEL)
    for progress in situation.operations:
        # 3.4.0 set no label. A volume that is younger than its restore only has the same name.
        existed = text(volume, "metadata", "creationTimestamp") <= timestamp(
            progress.started_at + progress.seconds
        )
        if existed and progress.retained_volumes.get(qualified_name(volume)) == claim:
            operation = progress.id
    if operation:
        return "download" if is_staged(claim, operation) else "replaced"

    etcd_volumes = survivors.recorded_etcd_volumes(situation.etcd_record, situation.storage)
    return "survivor" if volume in etcd_volumes else "unknown"


def _needed_by(volume: Manifest, operations: Sequence[Progress]) -> str | None:
    for progress in operations:
        if progress.has_ended:
            continue
        if (
            uid(volume) in progress.needed_volumes
            or qualified_name(volume) in progress.retained_volumes
            or is_staged(claim_reference(volume), progress.id)
        ):
            return progress.title
    return None
