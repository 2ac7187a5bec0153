"""Use KubeVirt's backup API for VMs that have changed block tracking (CBT).

A VirtualMachineBackup exports all disks at one point in time and lists the blocks that changed since the
previous backup. A VirtualMachineBackupTracker stores that previous checkpoint. This module is based on
`staging/src/kubevirt.io/api/backup` and `pkg/storage/cbt` in KubeVirt 1.8 and 1.9.

If KubeVirt does not start a backup, the operator falls back to volume snapshots and sets
`status.backupRefused`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.quantity import parse
from dwcp_runtime.operator.decisions.vm_objects import (
    is_owned_by,
    object_name,
    owned_manifest,
    temporary_manifest,
)
from dwcp_runtime.vms.recovery_points.snapshot_job import BackupExport, SnapshotJob

API_GROUP: Final = "backup.kubevirt.io"
API_VERSION: Final = f"{API_GROUP}/v1alpha1"

_BACKUP_TTL: Final = "24h0m0s"
"""How long KubeVirt exports the disks unless the backup is deleted first."""

_SCRATCH_SIZE_PERCENT: Final = 120
"""The size of the scratch PVC, relative to the disks. The guest may overwrite every block during a backup,
and its writes fail if there is no space to save the old data.
"""

ATTACH_TIMEOUT_SECONDS: Final = 120.0
"""Time for KubeVirt to add the scratch PVC to the VM's spec, which is its first step and needs no storage."""

RETRY_AFTER_REFUSAL_SECONDS: Final = 86400.0
"""How long volume snapshots replace a refused backup. Each further attempt delays one sync by the timeout."""

REFUSED_MESSAGE: Final = (
    "KubeVirt did not start its backup, so volume snapshots are used for a day; changed block tracking "
    "also needs the feature gate UtilityVolumes"
)

TOKEN_DIR: Final = "/etc/kubevirt-export"
SCRATCH_DIR: Final = "/scratch"
"""The pod's mount paths for the export token and for the scratch PVC, where KubeVirt saves blocks that the VM
overwrites.
"""


def has_cbt(instance: Manifest, disks: Iterable[str]) -> bool:
    """Return whether KubeVirt tracks changed blocks on all of the given disks."""
    status = instance["status"]
    # A hotplugged disk is tracked only after the VM's next start.
    hotplugged = {each["name"] for each in status.get("volumeStatus") or () if "hotplugVolume" in each}
    return (status.get("changedBlockTracking") or {}).get("state") == "Enabled" and hotplugged.isdisjoint(
        disks
    )


def has_persistent_state(instance: Manifest) -> bool:
    """Return whether the VM has persistent UEFI or TPM state.

    KubeVirt stores its CBT data on the same PVC.
    """
    domain = instance["spec"]["domain"]
    efi = ((domain.get("firmware") or {}).get("bootloader") or {}).get("efi") or {}
    tpm = (domain.get("devices") or {}).get("tpm") or {}
    return bool(efi.get("persistent") or tpm.get("persistent"))


def shared_manifests(protected_vm: Manifest, vm: Manifest, pvcs: Sequence[Manifest]) -> list[Manifest]:
    """Build the tracker and the scratch PVC that all backups of a VM share. `pvcs` back the VM's disks."""
    name, metadata = _shared_name(protected_vm), vm["metadata"]
    source = {"apiGroup": "kubevirt.io", "kind": "VirtualMachine", "name": metadata["name"]}
    size = sum(parse(each["status"]["capacity"]["storage"]).nano for each in pvcs) // 10**9
    scratch_spec = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": pvcs[0]["spec"].get("storageClassName"),
        "volumeMode": "Filesystem",
        "resources": {"requests": {"storage": str(size * _SCRATCH_SIZE_PERCENT // 100)}},
    }
    return [
        owned_manifest(
            API_VERSION, "VirtualMachineBackupTracker", name, protected_vm, spec={"source": source}
        ),
        owned_manifest("v1", "PersistentVolumeClaim", name, protected_vm, spec=scratch_spec),
    ]


def is_shared_object(manifest: Manifest, protected_vm: Manifest) -> bool:
    """Return whether the object is one of the VM's `shared_manifests`."""
    return manifest["metadata"]["name"] == _shared_name(protected_vm) and is_owned_by(manifest, protected_vm)


def _shared_name(protected_vm: Manifest) -> str:
    return f"{names.VMS}-{protected_vm['metadata']['uid'][:8]}"


def backup_manifest(protected_vm: Manifest, taken_at: datetime, *, full: bool) -> Manifest:
    """Build a VirtualMachineBackup in pull mode.

    Args:
        full: Force a full backup. This is required if a disk has no checkpoint yet, because libvirt looks for
            one on every disk and would not start the backup.
    """
    shared_name = _shared_name(protected_vm)
    spec = {
        "source": {"apiGroup": API_GROUP, "kind": "VirtualMachineBackupTracker", "name": shared_name},
        "mode": "Pull",
        "pvcName": shared_name,
        "tokenSecretRef": object_name(protected_vm, taken_at),
        "ttlDuration": _BACKUP_TTL,
        "forceFullBackup": full,
    }
    return temporary_manifest(protected_vm, taken_at, None, API_VERSION, "VirtualMachineBackup", spec=spec)


def token_secret(backup: Manifest, token: str) -> Manifest:
    """Build the Secret with the token for reading the exported disks. It is deleted with the backup."""
    body = {"type": "Opaque", "stringData": {"token": token}}
    return owned_manifest("v1", "Secret", backup["metadata"]["name"], backup, **body)


def resolve_export(
    point: SnapshotJob, protected_vm: Manifest, backups: Iterable[Manifest], trackers: Iterable[Manifest]
) -> SnapshotJob | str:
    """Return the recovery point with the export URLs of its disks, or a message if the backup is not ready.

    Raises:
        ValueError: The backup will never export the disks.
    """
    name = object_name(protected_vm, point.instant)
    matching = (
        each for each in backups if is_owned_by(each, protected_vm) and each["metadata"]["name"] == name
    )
    if (backup := next(matching, None)) is None:
        raise ValueError("the KubeVirt backup was deleted")
    status: dict[str, Any] = backup.get("status") or {}
    conditions = {each["type"]: each for each in status.get("conditions") or ()}
    for final_type in ("Failed", "Complete", "Done"):
        if final_type in conditions and conditions[final_type]["status"] == "True":
            raise ValueError(
                conditions[final_type].get("message")
                or "the KubeVirt backup finished before its disks were read"
            )
    volumes = {each["volumeName"]: each for each in status.get("includedVolumes") or ()}
    ca = status.get("endpointCert")
    if link := (status.get("links") or {}).get("internal"):
        # KubeVirt 1.10 and later.
        ca = link["cert"]
        for each in link.get("volumes") or ():
            volumes[each["volumeName"]] = {**volumes.get(each["volumeName"], {}), **each}
    if not ca or not volumes or any("mapEndpoint" not in each for each in volumes.values()):
        messages = [each["message"] for each in conditions.values() if each.get("message")]
        return f"the KubeVirt backup is not ready: {'; '.join(messages) or 'it has not started'}"
    if missing := [each for each in point.noted if each not in volumes]:
        raise ValueError(f"the KubeVirt backup does not include {', '.join(missing)}")
    backup_types = {volumes[each].get("type", status.get("type")) for each in point.noted}
    # While a backup is being read, the tracker still holds the checkpoint of the previous one.
    previous_checkpoint = next(
        (_latest_checkpoint(each) for each in trackers if is_shared_object(each, protected_vm)), None
    )
    # KubeVirt 1.8 does not set this condition.
    quiesced = conditions.get("Quiesced")
    not_quiesced_reason = (
        point.not_frozen_why
        if quiesced is None
        else None
        if quiesced["status"] == "True"
        else quiesced["message"]
    )
    return replace(
        point,
        not_frozen_why=not_quiesced_reason,
        served=BackupExport(
            disks={
                each: (volumes[each]["dataEndpoint"], volumes[each]["mapEndpoint"]) for each in point.noted
            },
            authority=ca,
            token=f"{TOKEN_DIR}/token",
            mark=status["checkpointName"],
            since=previous_checkpoint if backup_types == {"Incremental"} else None,
            memory=f"{SCRATCH_DIR}/{names.VMS}",
        ),
    )


def is_refused(point: SnapshotJob, protected_vm: Manifest, instance: Manifest, now: float) -> bool:
    """Return whether KubeVirt has failed to attach the scratch PVC in time.

    Without the feature gate `UtilityVolumes`, its webhook rejects the attachment. Its controller then retries
    forever and reports nothing in the backup's status (`pkg/storage/cbt/backup_target_pvc.go`).
    """
    attached = [each.get("claimName") for each in instance["spec"].get("utilityVolumes") or ()]
    return (
        _shared_name(protected_vm) not in attached
        and now - point.instant.timestamp() > ATTACH_TIMEOUT_SECONDS
    )


def _latest_checkpoint(tracker: Manifest) -> str | None:
    return ((tracker.get("status") or {}).get("latestCheckpoint") or {}).get("name")


def with_export_access(pod: Manifest, protected_vm: Manifest, point: SnapshotJob, node: str) -> Manifest:
    """Return the pod with the token and scratch volumes that it needs to read exported disks.

    The pod is pinned to the VM's node, because both use the scratch PVC.
    """
    spec = pod["spec"]
    (container,) = spec["containers"]
    mounts = [
        {"name": "token", "mountPath": TOKEN_DIR, "readOnly": True},
        {"name": "room", "mountPath": SCRATCH_DIR},
    ]
    volumes = [
        {"name": "token", "secret": {"secretName": object_name(protected_vm, point.instant)}},
        {"name": "room", "persistentVolumeClaim": {"claimName": _shared_name(protected_vm)}},
    ]
    node_terms = [{"matchFields": [{"key": "metadata.name", "operator": "In", "values": [node]}]}]
    affinity = {
        "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": node_terms}}
    }
    return {
        **pod,
        "spec": {
            **spec,
            "affinity": {**spec.get("affinity", {}), **affinity},
            "containers": [{**container, "volumeMounts": [*container["volumeMounts"], *mounts]}],
            "volumes": [*spec["volumes"], *volumes],
        },
    }
