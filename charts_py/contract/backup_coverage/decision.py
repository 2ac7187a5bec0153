"""Classify each bound PVC of a region. A backup's phase is no evidence: Velero only warns about a skip."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum

from charts_py.contract import names
from charts_py.contract.backup_coverage import causes
from charts_py.contract.backup_coverage.causes import Cause
from charts_py.contract.backup_coverage.inventory import Inventory
from charts_py.contract.backup_coverage.records import Backup, Claim


class State(Enum):
    BACKED_UP = "in the last backup"
    COVERED = "covered by the etcd snapshot or the PostgreSQL archive"
    EXCLUDED = "excluded on purpose"
    NEW = "not backed up yet"
    MISSED_LAST = "missing from the last backup"
    """An earlier backup that is still recent has the volume."""
    UNVERIFIED = "not verified"
    LEFT_OUT = "in no recent backup"


@dataclass(frozen=True)
class Coverage:
    claim: Claim
    state: State
    cause: Cause | None = None
    """None if the volume needs no attention. A backed-up volume has one if its next backup is at risk."""

    @property
    def summary(self) -> str:
        if self.cause is None or self.cause == causes.NOT_YET:
            return self.state.value
        separator = ", but" if self.state in (State.BACKED_UP, State.COVERED) else ":"
        return f"{self.state.value}{separator} {self.cause.problem}"


def classify(inventory: Inventory) -> list[Coverage]:
    """Return the coverage of every bound PVC in the region's namespaces, sorted by name."""
    return [_classify(inventory, claim) for claim in sorted(inventory.claims, key=str)]


def last_region_backup(inventory: Inventory) -> Backup | None:
    return _newest(_region_backups(inventory))


def _classify(inventory: Inventory, claim: Claim) -> Coverage:
    # PostgreSQL's PVCs have the exclusion label only because the archive is meant to cover them.
    if claim.is_postgresql and inventory.is_postgresql_archived:
        return Coverage(claim, State.COVERED)
    if not claim.is_postgresql and _is_excluded(inventory, claim):
        return Coverage(claim, State.EXCLUDED)

    obstacle = causes.NOT_ARCHIVED if claim.is_postgresql else causes.obstacle(inventory, claim)
    recent = inventory.recent_backups(claim)
    with_data = [each for each in recent if _has_data(inventory, claim, each)]
    last = _newest([*with_data, *_attempts(inventory, claim)])
    if last in with_data:
        return Coverage(claim, State.COVERED if claim.is_etcd_member else State.BACKED_UP, obstacle)

    # A PVC that waits for its first consumer can be much older than its data.
    bound_at = max(claim.created_at, inventory.volume_of(claim).phase_since)
    if last is None or bound_at >= last.started_at:
        return Coverage(claim, State.NEW, obstacle or causes.NOT_YET)
    if obstacle is None and last in recent and _may_have_snapshot(inventory, claim, last):
        return Coverage(claim, State.UNVERIFIED, causes.unverified(last))

    cause = obstacle or causes.omission(inventory, claim, last)
    return Coverage(claim, State.MISSED_LAST if with_data else State.LEFT_OUT, cause)


def _attempts(inventory: Inventory, claim: Claim) -> list[Backup]:
    """Return the backups that should have the volume. Without a schedule, those are the region's."""
    attempts = [each for each in inventory.backups if each.selection.includes(claim)]
    if attempts and inventory.schedules_of(claim):
        return attempts
    return [*attempts, *_region_backups(inventory)]


def _region_backups(inventory: Inventory) -> list[Backup]:
    return [each for each in inventory.backups if each.selection.includes_namespace(names.NAMESPACE)]


def _is_excluded(inventory: Inventory, claim: Claim) -> bool:
    """A pod's annotation `backup-volumes-excludes` counts only through the label that synth adds."""
    is_labeled = claim.is_excluded or inventory.volume_of(claim).is_excluded
    return is_labeled or claim.is_ephemeral or claim.namespace in inventory.excluded_namespaces


def _has_data(inventory: Inventory, claim: Claim, backup: Backup) -> bool:
    upload = inventory.upload_of(claim, backup)
    if upload is None or not upload.is_completed or not backup.is_restorable:
        return False
    if claim.is_etcd_member:
        # Without the hook, the upload has an earlier snapshot. An older backup may be that of a lost cluster.
        return backup.has_run_hook and backup.started_at >= claim.created_at
    return True


def _may_have_snapshot(inventory: Inventory, claim: Claim, backup: Backup) -> bool:
    """Velero keeps only a count in the cluster of the snapshots that it does not upload."""
    if claim.is_etcd_member or inventory.upload_of(claim, backup) is not None:
        return False
    if not backup.is_restorable or not backup.selection.includes(claim):
        return False
    volume = inventory.volume_of(claim)
    if volume.is_cloud_disk:
        return backup.has_native_snapshots
    return backup.has_csi_snapshots and volume.csi_driver in inventory.snapshot_drivers


def _newest(backups: Iterable[Backup]) -> Backup | None:
    return max(backups, key=lambda each: each.started_at, default=None)
