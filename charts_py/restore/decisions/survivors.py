"""Find the disks that outlived their PVCs.

The name of a PVC does not identify its data. A namespace that is lost twice leaves two disks for each name,
one of them empty, and another team may have used the same names.

The annotation `novacron.io/survived` has the UIDs of the PersistentVolume and its lost PVC, and the restore's
ID, separated by slashes. It is ignored if either UID differs. Without it, a switch of etcd must name each
member's volume.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.restore.decisions import binding, history
from charts_py.restore.decisions.inventory import (
    MEMBER_CLAIMS,
    BackupContents,
    Storage,
    claim_reference,
    disk_handle,
    is_terminating,
    namespace_of,
    qualified_name,
    uid,
)
from charts_py.restore.decisions.switching import RETAINED_LABEL

ANNOTATION: Final = f"{names.API_GROUP}/survived"
"""Records that a restore identified the disk, because the backup that proves it expires."""


@dataclass(frozen=True, kw_only=True)
class Survivor:
    name: str
    uid: str
    """The name and the UID are those of the PersistentVolume."""
    claim: str
    size: str
    released_at: str
    """The time at which the volume lost its PVC, or "" if Kubernetes did not record it."""
    is_identified: bool
    """Whether the disk provably continues the data that the claim had at the time of the backup."""


def find(
    backup: BackupContents,
    recovery_point: str,
    storage: Storage,
    parts: Collection[str],
    etcd_record: Manifest | None = None,
    backup_name: str = "",
    *,
    operations: Collection[str] = (),
) -> list[Survivor]:
    """Return the surviving disks of these claims and namespaces, by claim.

    `recovery_point` is the time at which the backup started. `etcd_record` is the live ConfigMap in which
    the operator records the members' volumes. `operations` has the IDs of the ledger's operations.
    """
    voters = _voters_at(recovery_point, etcd_record, storage)
    survivors = []
    for name, volume in storage.volumes.items():
        claim = _last_claim(volume, backup)
        is_in_scope = claim in parts or (namespace_of(claim) in parts and claim not in MEMBER_CLAIMS)
        if not is_in_scope or not _has_outlived_its_claim(volume, storage):
            continue
        if _was_replaced(volume, backup, operations):
            continue

        is_older = released_at(volume) and released_at(volume) < recovery_point
        is_identified = not is_older and (
            name in voters
            or _was_backed_up(volume, backup)
            or _is_successor(volume, backup, backup_name, storage)
        )
        if is_identified or text(volume, "status", "phase") == "Released" or is_set_aside(volume):
            survivor = Survivor(
                name=name,
                uid=uid(volume),
                claim=claim,
                size=text(volume, "spec", "capacity", "storage"),
                released_at=released_at(volume),
                is_identified=is_identified,
            )
            survivors.append(survivor)
    return sorted(survivors, key=lambda each: (each.claim, each.released_at))


def is_set_aside(volume: Manifest) -> bool:
    """Return whether an administrator has cleared or edited the claimRef of a volume that a PVC had used."""
    was_used = qualified_name(volume).startswith("pvc-") or history.read(volume) is not None
    return (
        was_used
        and text(volume, "status", "phase") == "Available"
        and not text(volume, "spec", "claimRef", "uid")
    )


def recorded_claim(volume: Manifest) -> str:
    """Return the claim in the volume's claimRef or else in its history, or "" if neither has one."""
    if not binding.has_no_claim(volume):
        return claim_reference(volume)
    record = history.read(volume)
    return record.claim if record else ""


def _last_claim(volume: Manifest, backup: BackupContents) -> str:
    """If an administrator has cleared the volume's claimRef, the backup may still have it."""
    if binding.has_no_claim(volume):
        for stored in backup.of("persistentvolumes").values():
            if is_same_disk(stored, volume):
                return claim_reference(stored)
    return recorded_claim(volume)


def mark(volume: Manifest, restore_id: str) -> Manifest:
    """Return the changes that record a survivor. They do not apply to a copy, or after another PVC."""
    return {"metadata": {"annotations": {ANNOTATION: f"{_binding(volume)}/{restore_id}"}}}


def is_marked(volume: Manifest) -> bool:
    return bool(found_by(volume))


def found_by(volume: Manifest) -> str:
    """Return the ID of the restore that marked the volume. It ties one etcd cluster's disks together."""
    binding, _, restore_id = text(volume, "metadata", "annotations", ANNOTATION).rpartition("/")
    return restore_id if binding == _binding(volume) else ""


def _binding(volume: Manifest) -> str:
    return f"{uid(volume)}/{text(volume, 'spec', 'claimRef', 'uid')}"


def released_at(volume: Manifest) -> str:
    is_released = text(volume, "status", "phase") == "Released"
    return text(volume, "status", "lastPhaseTransitionTime") if is_released else ""


def is_same_disk(first: Manifest, second: Manifest) -> bool:
    """A PersistentVolume that was created again for an existing disk has a new UID, but the same handle."""
    if uid(first) == uid(second):
        return True
    return bool(disk_handle(first)) and disk_handle(first) == disk_handle(second)


def _has_outlived_its_claim(volume: Manifest, storage: Storage) -> bool:
    if is_terminating(volume) or text(volume, "spec", "persistentVolumeReclaimPolicy") != "Retain":
        return False
    # A second PersistentVolume may have given the disk to a PVC again.
    for claim in storage.claims:
        used = storage.volume_of(claim)
        if used is not None and is_same_disk(used, volume) and storage.is_bound(claim, uid(used)):
            return False
    return True


def _was_replaced(volume: Manifest, backup: BackupContents, operations: Collection[str]) -> bool:
    """Return whether a switch, rather than a loss, took the volume out of use."""
    label = text(volume, "metadata", "labels", RETAINED_LABEL)
    stored = backup.of("persistentvolumes").get(qualified_name(volume))
    # A retained volume that an administrator binds again keeps its label, which later backups show.
    was_reattached = label and label == text(stored, "metadata", "labels", RETAINED_LABEL)
    if was_reattached or is_marked(volume):
        return False
    record = history.read(volume)
    if record is not None:
        return bool(record.retained_at)
    # A restore labels a volume before it replaces it. A known one would also have given it a history.
    return bool(label) and label not in operations


def _was_backed_up(volume: Manifest, backup: BackupContents) -> bool:
    """Return whether the volume's claim used this disk when the backup was taken."""
    stored_claim = backup.of("persistentvolumeclaims").get(_last_claim(volume, backup))
    if stored_claim is None:
        return False

    stored_name = text(stored_claim, "spec", "volumeName")
    if stored_volume := backup.of("persistentvolumes").get(stored_name):
        return is_same_disk(stored_volume, volume)
    has_same_claim = text(volume, "spec", "claimRef", "uid") == uid(stored_claim)
    return has_same_claim and qualified_name(volume) == stored_name


def _is_successor(volume: Manifest, backup: BackupContents, backup_name: str, storage: Storage) -> bool:
    """Return whether switches lead to the volume from the disk in the backup, or from its download."""
    claim, own = claim_reference(volume), history.read(volume)
    if own is None or own.claim != claim or own.is_replacement or claim in MEMBER_CLAIMS:
        return False

    stored_name = text(backup.of("persistentvolumeclaims").get(claim), "spec", "volumeName")
    lineage = {uid(backup.of("persistentvolumes").get(stored_name))} - {""}
    switches = []
    for other in storage.volumes.values():
        record = history.read(other)
        if record is None or record.claim != claim:
            continue
        switches.append(record.switch)
        if _was_backed_up(other, backup) or (backup_name and record.backup == backup_name):
            lineage.add(uid(other))

    for switch in sorted(switches, key=lambda each: each.number):
        if switch.previous.get(claim) in lineage:
            lineage.add(switch.new)
    return uid(volume) in lineage


def recorded_etcd_volumes(etcd_record: Manifest | None, storage: Storage) -> list[Manifest]:
    """Return the volumes that the operator saw in the current etcd cluster, or in one that was lost."""
    recorded = (
        text(etcd_record, "data", "volumes").split() + text(etcd_record, "data", "formerVolumes").split()
    )
    volumes = []
    for name, volume in storage.volumes.items():
        # The operator forgets the lost clusters after a restore.
        if claim_reference(volume) in MEMBER_CLAIMS and (name in recorded or is_marked(volume)):
            volumes.append(volume)
    return volumes


def _voters_at(recovery_point: str, etcd_record: Manifest | None, storage: Storage) -> list[str]:
    """Return the volumes that etcd used during the backup, which contains neither them nor their PVCs.

    The operator's record merges all lost clusters. A member has one volume at a time, so its volume during
    the backup is the first that was released afterwards.
    """
    by_claim: dict[str, str] = {}
    for volume in sorted(recorded_etcd_volumes(etcd_record, storage), key=released_at):
        if text(volume, "metadata", "creationTimestamp") <= recovery_point <= released_at(volume):
            by_claim.setdefault(claim_reference(volume), qualified_name(volume))
    return list(by_claim.values())
