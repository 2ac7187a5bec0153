"""Explain why a backup lacks a volume, and what to change."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.backup_coverage.inventory import Inventory
from charts_py.contract.backup_coverage.records import Backup, Claim
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.schema.quantity import is_smaller


@dataclass(frozen=True)
class Cause:
    problem: str
    advice: str


_BACK_UP: Final = "run `velero backup create --from-schedule NAME --wait` for one of the region's schedules"
_ANNOTATE: Final = "list the volume in its pod's annotation backup.velero.io/backup-volumes"

NOT_YET: Final = Cause("no backup has included it yet", f"wait for the next backup, or {_BACK_UP}")
NOT_ARCHIVED: Final = Cause(
    "PostgreSQL is not archiving its WAL",
    "set backup.bucket, without which it has no archive. If it is set, "
    f"read `kubectl describe clusters.postgresql.cnpg.io {names.POSTGRESQL} -n {names.NAMESPACE}`",
)


def unverified(backup: Backup) -> Cause:
    return Cause(
        f"only the bucket records which volumes have a disk snapshot in {backup.name}",
        f"look for the volume in `velero backup describe {backup.name} --details`",
    )


def obstacle(inventory: Inventory, claim: Claim) -> Cause | None:
    """Return what will keep the volume out of the next backup, as far as that is known in advance."""
    if not inventory.schedules_of(claim):
        return _unscheduled(inventory, claim)
    if claim.is_etcd_member:
        return None

    volume = inventory.volume_of(claim)
    if volume.is_host_path:
        return Cause(
            "Velero cannot read hostPath volumes",
            "copy the data to a new PVC with a local or CSI volume. With local-path-provisioner, first "
            "annotate the StorageClass with defaultVolumeType=local",
        )
    if volume.csi_driver in inventory.snapshot_drivers:
        return _competing_volumes(inventory, claim)
    if volume.is_block and not volume.is_cloud_disk:
        return Cause(
            "Velero needs a snapshot to read a volume in block mode",
            "use a CSI driver that has a VolumeSnapshotClass, or a PVC with volumeMode: Filesystem",
        )
    return None


def _unscheduled(inventory: Inventory, claim: Claim) -> Cause:
    exclude = f"label the PVC {labels.NO_BACKUP}=true if it needs no backup"
    generated = [each.selection for each in inventory.schedules if each.is_generated]
    if any(each.includes_namespace(claim.namespace) for each in generated):
        return Cause("the schedules' filters exclude it", f"change its labels or the filters, or {exclude}")
    return Cause(
        f"no schedule includes the namespace {claim.namespace}",
        f"if the fleet has this volume, let core sync. Otherwise, add {claim.namespace} to "
        f"backup.namespaces, or {exclude}",
    )


def _competing_volumes(inventory: Inventory, claim: Claim) -> Cause | None:
    """Kubernetes prefers an existing volume to a new one, even for a PVC that asks for a snapshot's data."""
    uploads = [inventory.upload_of(claim, each) for each in inventory.recent_backups(claim)]
    if {each.is_file_system for each in uploads if each} == {True}:
        return None

    is_block = inventory.volume_of(claim).is_block
    competing = []
    for volume in inventory.volumes.values():
        is_offered = volume.is_unreserved and volume.storage_class == claim.storage_class
        if is_offered and volume.is_block == is_block and not is_smaller(volume.size, claim.size):
            competing.append(volume.name)
    if not competing:
        return None
    return Cause(
        "its upload stalls if Kubernetes matches Velero's temporary PVC with the Available PersistentVolume "
        f"{join_truncated(sorted(competing), 3)}",
        "reserve each such PersistentVolume with a spec.claimRef, or delete it if you do not need its data",
    )


def omission(inventory: Inventory, claim: Claim, backup: Backup) -> Cause:
    """Return why the last backup does not protect a volume that has no `obstacle`."""
    describe = f"read `velero backup describe {backup.name} --details`"
    upload = inventory.upload_of(claim, backup)
    if not backup.selection.includes(claim):
        return NOT_YET
    if backup not in inventory.recent_backups(claim):
        advice = f"check that `velero schedule get` lists no paused schedule, and {_BACK_UP}"
        return Cause(f"the last backup, {backup.name}, is too old", advice)
    if not backup.is_restorable:
        return Cause(f"the backup {backup.name} failed", describe)
    if claim.is_etcd_member:
        advice = f"check that the Deployment {names.CONSENSUS_BACKUP} is ready, and {describe}"
        return Cause(f"{backup.name} has no etcd snapshot", advice)
    if upload is not None:
        return Cause(f"its upload in {backup.name} failed", describe)
    return _skipped(inventory, claim, backup)


def _skipped(inventory: Inventory, claim: Claim, backup: Backup) -> Cause:
    driver = inventory.volume_of(claim).csi_driver
    read_logs = f"look for its name in `velero backup logs {backup.name}`"
    is_unmounted = inventory.mounted_claims is not None and str(claim) not in inventory.mounted_claims
    if not driver and is_unmounted:
        return Cause(
            "no running pod mounts it, and it has no CSI snapshots",
            "keep a pod running that mounts it, or copy the data to a volume that has CSI snapshots",
        )
    if not driver:
        return Cause(
            f"it has no CSI snapshots, and {backup.name} has no file system backup of it",
            f"keep a pod running that mounts it. If one was running, {_ANNOTATE}",
        )
    if driver not in inventory.snapshot_drivers:
        return Cause(
            f"its driver {driver} has no VolumeSnapshotClass",
            f"create one, or keep a pod running that mounts it and {_ANNOTATE}",
        )
    if claim.storage_class is None:
        return Cause("Velero takes no snapshot of a PVC without a storageClassName", _ANNOTATE)
    return Cause(
        f"Velero skipped it in {backup.name}",
        "if a pod that is not running lists it in the annotation backup.velero.io/backup-volumes, remove "
        f"the annotation. Otherwise, check that Velero has --features=EnableCSI, and {read_logs}",
    )
