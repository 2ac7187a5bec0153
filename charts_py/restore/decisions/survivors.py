"""Find the disks that outlived their PVCs, and whose data is newer than a backup's.

The name of a PVC does not identify its data. A namespace that is lost twice leaves two disks for each name,
one of them empty, and another team may have used the same names.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.user_error import UserError
from charts_py.restore.decisions.inventory import (
    MEMBER_CLAIMS,
    BackupContents,
    Storage,
    claim_reference,
    is_terminating,
    qualified_name,
    uid,
)
from charts_py.restore.decisions.switching import RETAINED_LABEL

_ETCD_RECORD: Final = f"{names.SYSTEM_NAMESPACE}/{names.ETCD_CLUSTER_RECORD}"


@dataclass(frozen=True, kw_only=True)
class Survivor:
    name: str
    uid: str
    """The name and the UID are those of the PersistentVolume."""
    claim: str
    size: str
    released_at: str
    """The time at which the volume lost its PVC, or "" if Kubernetes did not record it."""

    @property
    def description(self) -> str:
        usage = f", in use until {self.released_at}" if self.released_at else ""
        return (
            f"PersistentVolume {self.name} ({self.size}{usage}) survived the loss of PVC {self.claim}, and "
            "is newer than the backup"
        )


def find(
    backup: BackupContents, recovery_point: str, storage: Storage, claims: Collection[str]
) -> list[Survivor]:
    """Return the surviving disks of these claims, by claim. One etcd member's claim stands for all members.

    `recovery_point` is the time at which the backup started.
    """
    in_scope = set(claims)
    if in_scope.intersection(MEMBER_CLAIMS):
        in_scope.update(MEMBER_CLAIMS)

    survivors = []
    for name, volume in storage.volumes.items():
        claim = claim_reference(volume)
        if claim not in in_scope or not _has_outlived_its_claim(volume, storage):
            continue
        if released_at(volume) and released_at(volume) < recovery_point:
            continue
        if _was_backed_up(volume, backup, recovery_point):
            size = text(volume, "spec", "capacity", "storage")
            survivors.append(
                Survivor(name=name, uid=uid(volume), claim=claim, size=size, released_at=released_at(volume))
            )
    return sorted(survivors, key=lambda each: (each.claim, each.released_at))


def choose(survivors: Collection[Survivor], volume_names: Collection[str]) -> dict[str, Survivor]:
    """Return the survivors that --use-volume names, by claim.

    Raises:
        UserError: A volume is not among the survivors, or two volumes belong to one claim.
    """
    offered = {each.name: each for each in survivors}
    chosen: dict[str, Survivor] = {}
    for name in volume_names:
        survivor = offered.get(name)
        if survivor is None:
            raise UserError(
                f"--use-volume {name}: this is not a surviving disk of a PVC in this restore; allowed: "
                f"{', '.join(offered) or 'none'}. For another volume, use `novacron restore switch`"
            )
        first = chosen.setdefault(survivor.claim, survivor)
        if first != survivor:
            raise UserError(
                f"--use-volume: {first.name} and {name} both belong to PVC {first.claim}; pass one"
            )
    return chosen


def released_at(volume: Manifest) -> str:
    is_released = text(volume, "status", "phase") == "Released"
    return text(volume, "status", "lastPhaseTransitionTime") if is_released else ""


def is_same_disk(first: Manifest, second: Manifest) -> bool:
    """A PersistentVolume that was created again for an existing disk has a new UID, but the same handle."""
    if uid(first) == uid(second):
        return True
    return bool(disk_handle(first)) and disk_handle(first) == disk_handle(second)


def disk_handle(volume: Manifest) -> str:
    """Return DRIVER/HANDLE of a CSI volume, and "" for other volumes, whose paths can be reused."""
    handle = text(volume, "spec", "csi", "volumeHandle")
    return f"{text(volume, 'spec', 'csi', 'driver')}/{handle}" if handle else ""


def _has_outlived_its_claim(volume: Manifest, storage: Storage) -> bool:
    if is_terminating(volume) or text(volume, "spec", "persistentVolumeReclaimPolicy") != "Retain":
        return False
    if text(volume, "metadata", "labels", RETAINED_LABEL):
        return False
    # A second PersistentVolume may have given the disk to a PVC again.
    for claim in storage.claims:
        used = storage.volume_of(claim)
        if used is not None and is_same_disk(used, volume) and storage.is_bound(claim, uid(used)):
            return False
    return True


def _was_backed_up(volume: Manifest, backup: BackupContents, recovery_point: str) -> bool:
    """Return whether the volume's claim used this disk when the backup was taken."""
    claim = claim_reference(volume)
    stored_claim = backup.of("persistentvolumeclaims").get(claim)
    if stored_claim is None:
        return claim in MEMBER_CLAIMS and _was_etcd_voter(volume, backup, recovery_point)

    stored_name = text(stored_claim, "spec", "volumeName")
    if stored_volume := backup.of("persistentvolumes").get(stored_name):
        return is_same_disk(stored_volume, volume)
    return stored_name == qualified_name(volume) and text(volume, "spec", "claimRef", "uid") == uid(
        stored_claim
    )


def _was_etcd_voter(volume: Manifest, backup: BackupContents, recovery_point: str) -> bool:
    """Backups omit the members' PVCs, but contain the operator's record of their volumes' names.

    A volume that already existed then is the one that had this name.
    """
    voters = text(backup.of("configmaps").get(_ETCD_RECORD), "data", "volumes").split()
    return (
        qualified_name(volume) in voters and text(volume, "metadata", "creationTimestamp") <= recovery_point
    )
