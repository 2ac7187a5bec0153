"""Plan the replication of KubeVirt VMs: which VMs are due, what each sync needs next, and what to delete.

A sync replicates one recovery point in three stages. Each stage is visible in the cluster, so any replica of
the operator can continue it:

1. All disks are snapshotted at one point in time (`TakeSnapshot`), and the recovery point is recorded in the
   status of the ProtectedVM. If the VM has changed block tracking, a KubeVirt backup replaces the snapshots
   (see `vm_backup`).
2. A PVC is created from each snapshot, followed by the pod that sends the disks.
3. The pod finishes. The status reports the result and no longer refers to the recovery point.

Objects of a recovery point that no status refers to are leftovers and are deleted.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.vms import ProtectedVms, matching_entry
from dwcp_runtime.operator.decisions import vm_backup
from dwcp_runtime.operator.decisions.conditions import ReconcileBlockedError, format_time, parse_time
from dwcp_runtime.operator.decisions.vm_objects import (
    disk_path,
    is_block_volume,
    is_owned_by,
    object_name,
    owned_manifest,
    temporary_manifest,
    timestamp_label,
)
from dwcp_runtime.vms.recovery_points import snapshot_job
from dwcp_runtime.vms.recovery_points.snapshot_job import STATE_VOLUME, SnapshotJob

MAX_CONCURRENT_SYNCS: Final = 4
"""The limit per namespace. The VMs with the oldest recovery points go first."""

PREPARE_TIMEOUT_SECONDS: Final = 6 * 3600.0
"""Time allowed until a pod can read the snapshots. Some storage drivers upload them first."""

RETRY_INTERVAL_SECONDS: Final = 900.0
"""The delay after a failed sync, if the replication interval is longer than this."""

SNAPSHOT_API_GROUP: Final = "snapshot.storage.k8s.io"

_CLOUD_INIT_VOLUMES: Final = ("cloudInitNoCloud", "cloudInitConfigDrive")
"""Volumes that may contain passwords. The VM has already read them."""

_STATE_PVC_LABEL: Final = "persistent-state-for"
"""KubeVirt's label on the PVC that holds `STATE_VOLUME`. Older PVCs have it as a name prefix instead."""

_REMOVABLE_MEDIA: Final = frozenset({"cdrom", "floppy"})

_UNSUPPORTED_VOLUMES: Final = {"hostDisk": "is stored on its node"}
"""Volume types that hold VM data but cannot be snapshotted, each with the reason."""


@dataclass(frozen=True, kw_only=True)
class ObservedState:
    """The objects in one namespace that the plan depends on."""

    namespace: str
    now: float
    """The current time as a Unix timestamp."""
    entries: Sequence[ProtectedVms]
    templates: Mapping[str, Manifest]
    """The PodTemplates, keyed by target region."""
    vms: Sequence[Manifest]
    instances: Sequence[Manifest]
    protected: Sequence[Manifest]
    snapshots: Sequence[Manifest]
    pvcs: Sequence[Manifest]
    pods: Sequence[Manifest]
    backups: Sequence[Manifest] | None = None
    """The VirtualMachineBackups, or None if KubeVirt's backup API is not used in this namespace."""
    trackers: Sequence[Manifest] = ()
    """The VirtualMachineBackupTrackers. They are listed after the backups."""


@dataclass(frozen=True, kw_only=True)
class Disk:
    """One of a VM's volumes and the PVC that backs it."""

    name: str
    """The name of the volume in the VM's spec."""
    pvc: Manifest

    @property
    def path(self) -> str:
        """Return the disk's path in the replication pod."""
        uses_mount_path = self.is_state or is_block_volume(self.pvc)
        return disk_path(self.name) if uses_mount_path else f"{disk_path(self.name)}/disk.img"

    @property
    def is_state(self) -> bool:
        """Return whether this is the VM's UEFI and TPM state instead of a disk that the guest sees."""
        return self.name == STATE_VOLUME


@dataclass(frozen=True, kw_only=True)
class CreateObject:
    body: Manifest


@dataclass(frozen=True, kw_only=True)
class DeleteObject:
    manifest: Manifest


@dataclass(frozen=True, kw_only=True)
class UpdateStatus:
    """Patch the status of a ProtectedVM. A value of None removes the field."""

    protected_vm: Manifest
    status: Mapping[str, str | None]


@dataclass(frozen=True, kw_only=True)
class TakeSnapshot:
    """Capture all disks of a running VM at one point in time."""

    protected_vm: Manifest
    vm: Manifest
    instance: Manifest
    disks: Sequence[Disk]
    """The disks that need a VolumeSnapshot."""
    interval_seconds: int
    snapshot_class: str | None = None
    """Name of the VolumeSnapshotClass, or None for the CSI driver's default class."""
    cbt_disks: tuple[str, ...] = ()
    """The disks that a KubeVirt backup exports instead."""
    needs_full_backup: bool = False
    """Whether one of `cbt_disks` is missing from KubeVirt's latest checkpoint."""


type VmAction = CreateObject | DeleteObject | UpdateStatus | TakeSnapshot


def plan(observed: ObservedState) -> list[VmAction]:
    """Return all actions that are due in one namespace."""
    actions: list[VmAction] = []
    vms = {each["metadata"]["name"]: each for each in observed.vms}
    selected = {name: entry for name, each in vms.items() if (entry := _matching_entry(observed, each))}
    protected = {}
    for each in observed.protected:
        name = each["metadata"]["name"]
        if name in selected and each["spec"] == _protected_vm_spec(vms[name], selected[name]):
            protected[name] = each
        else:
            # Kubernetes garbage-collects the objects that the ProtectedVM owns.
            actions.append(DeleteObject(manifest=each))
    due = []
    for name, entry in selected.items():
        template, protected_vm = observed.templates.get(entry.to), protected.get(name)
        if template is None:
            continue
        if protected_vm is None:
            actions.append(CreateObject(body=_protected_vm_manifest(vms[name], entry, template)))
            continue
        point = point_in_progress(protected_vm)
        actions += _delete_leftovers(observed, protected_vm, point)
        if point is not None:
            actions += _continue_sync(observed, protected_vm, point, template)
        elif _is_due(protected_vm, entry, observed.now):
            due.append(protected_vm)
    free_slots = MAX_CONCURRENT_SYNCS - sum(
        point_in_progress(each) is not None for each in protected.values()
    )
    for protected_vm in sorted(due, key=lambda each: _status_time(each, "newestCopy")):
        name = protected_vm["metadata"]["name"]
        try:
            start_actions = _start_sync(observed, protected_vm, vms[name], selected[name])
        except ReconcileBlockedError as error:
            actions += update_status(protected_vm, message=str(error))
        else:
            if free_slots > 0:
                actions += start_actions
            free_slots -= 1
    return [
        each for each in actions if not (isinstance(each, DeleteObject) and _is_terminating(each.manifest))
    ]


def _is_due(protected_vm: Manifest, entry: ProtectedVms, now: float) -> bool:
    tried = _status_time(protected_vm, "tried")
    failed = _status_time(protected_vm, "newestCopy") < tried
    # Use the absolute value, so that a time written by a fast clock cannot postpone the sync indefinitely.
    return abs(now - tried) >= (min(entry.seconds, RETRY_INTERVAL_SECONDS) if failed else entry.seconds)


def _matching_entry(observed: ObservedState, vm: Manifest) -> ProtectedVms | None:
    metadata = vm["metadata"]
    return (
        None
        if _is_terminating(vm)
        else matching_entry(observed.entries, observed.namespace, metadata.get("labels") or {})
    )


def _protected_vm_spec(vm: Manifest, entry: ProtectedVms) -> dict[str, str]:
    return {"uid": vm["metadata"]["uid"], "to": entry.to}


def _protected_vm_manifest(vm: Manifest, entry: ProtectedVms, template: Manifest) -> Manifest:
    name, spec = vm["metadata"]["name"], _protected_vm_spec(vm, entry)
    return owned_manifest(names.API_VERSION, "ProtectedVM", name, template, spec=spec)


def _start_sync(
    observed: ObservedState, protected_vm: Manifest, vm: Manifest, entry: ProtectedVms
) -> list[VmAction]:
    """Return the actions that start a sync, or that prepare for it.

    Raises:
        ReconcileBlockedError: The VM cannot be replicated now.
    """
    instance = _running_instance(observed, vm)
    if instance is None:
        raise ReconcileBlockedError("the VM is not running")
    disks, cbt_disks, needs_full_backup = (
        disks_to_replicate(instance, observed.pvcs),
        tuple[str, ...](),
        False,
    )
    guest_disks = [each for each in disks if not each.is_state]
    use_backup = (
        observed.backups is not None
        and vm_backup.has_cbt(instance, [each.name for each in guest_disks])
        and abs(observed.now - _status_time(protected_vm, "backupRefused"))
        >= vm_backup.RETRY_AFTER_REFUSAL_SECONDS
    )
    if use_backup:
        if instance["status"]["changedBlockTracking"].get("backupStatus"):
            # When one backup finishes, KubeVirt 1.9 treats all waiting backups as finished and then fails the
            # first.
            raise ReconcileBlockedError("another KubeVirt backup of the VM is in progress")
        existing = {
            each["kind"]: each
            for each in (*observed.trackers, *observed.pvcs)
            if vm_backup.is_shared_object(each, protected_vm)
        }
        shared = vm_backup.shared_manifests(protected_vm, vm, [each.pvc for each in guest_disks])
        if missing := [each for each in shared if each["kind"] not in existing]:
            return [CreateObject(body=each) for each in missing]
        # Disks can grow or be added, so the scratch PVC may have to be recreated.
        if too_small := [
            each for each in shared if _requested_storage(existing[each["kind"]]) < _requested_storage(each)
        ]:
            return [DeleteObject(manifest=existing[each["kind"]]) for each in too_small]
        cbt_disks = tuple(each.name for each in guest_disks)
        tracker = existing["VirtualMachineBackupTracker"].get("status") or {}
        checkpointed = [
            each["volumeName"] for each in (tracker.get("latestCheckpoint") or {}).get("volumes") or ()
        ]
        needs_full_backup = bool(checkpointed) and not set(cbt_disks).issubset(checkpointed)
        disks = tuple(each for each in disks if each.is_state and vm_backup.has_persistent_state(instance))
    return [
        TakeSnapshot(
            protected_vm=protected_vm,
            vm=vm,
            instance=instance,
            disks=disks,
            interval_seconds=entry.seconds,
            snapshot_class=entry.snapshot_class,
            cbt_disks=cbt_disks,
            needs_full_backup=needs_full_backup,
        )
    ]


def _requested_storage(manifest: Manifest) -> int:
    """Return the storage request of a PVC, or 0 for any other kind of object."""
    return parse(
        manifest["spec"].get("resources", {"requests": {"storage": "0"}})["requests"]["storage"]
    ).nano


def _running_instance(observed: ObservedState, vm: Manifest) -> Manifest | None:
    for each in observed.instances:
        if is_owned_by(each, vm) and (each.get("status") or {}).get("phase") == "Running":
            return each
    return None


def disks_to_replicate(instance: Manifest, pvcs: Iterable[Manifest]) -> tuple[Disk, ...]:
    """Return the disks that a recovery point must contain.

    Raises:
        ReconcileBlockedError: A disk cannot be snapshotted, or no disk is backed by a PVC.
    """
    pvcs_by_name = {each["metadata"]["name"]: each for each in pvcs}
    devices = instance["spec"]["domain"].get("devices", {})
    disks = devices.get("disks") or ()
    skipped = {each["name"] for each in disks if not _REMOVABLE_MEDIA.isdisjoint(each)}
    # The PVC of a virtiofs share holds plain files, not a disk image.
    skipped |= {each["name"] for each in devices.get("filesystems") or ()}
    # The guest sees its disks in the order of the devices, not of the volumes.
    position = {each["name"]: index for index, each in enumerate(disks)}
    volumes = instance["spec"].get("volumes") or ()
    result = []
    for volume in sorted(volumes, key=lambda each: position.get(each["name"], len(position))):
        name = volume["name"]
        if name in skipped:
            continue
        for kind, reason in _UNSUPPORTED_VOLUMES.items():
            if kind in volume:
                raise ReconcileBlockedError(
                    f"a recovery point would be incomplete without disk {name}, which {reason}"
                )
        pvc = _pvc_name(volume)
        if pvc is not None and pvc not in pvcs_by_name:
            raise ReconcileBlockedError(f"the PVC {pvc} of disk {name} does not exist")
        if pvc is not None:
            result.append(Disk(name=name, pvc=pvcs_by_name[pvc]))
    if not result:
        raise ReconcileBlockedError("none of the VM's disks is backed by a PVC")
    name = instance["metadata"]["name"]
    state_pvcs = [
        each
        for each in pvcs_by_name.values()
        if (each["metadata"].get("labels") or {}).get(_STATE_PVC_LABEL) == name
        or each["metadata"]["name"] == f"{_STATE_PVC_LABEL}-{name}"
    ]
    return (*result, *(Disk(name=STATE_VOLUME, pvc=each) for each in state_pvcs[:1]))


def _pvc_name(volume: Manifest) -> str | None:
    name: str | None = (volume.get("dataVolume") or {}).get("name")
    return name or (volume.get("persistentVolumeClaim") or {}).get("claimName")


def _vm_definition(vm: Manifest, instance: Manifest) -> str:
    """Return the running VM's definition as JSON, without cloud-init data, which may contain passwords."""
    spec = instance["spec"]
    volumes: list[Manifest] = [
        {key: {} if key in _CLOUD_INIT_VOLUMES else value for key, value in each.items()}
        for each in spec.get("volumes") or ()
    ]
    metadata = {key: vm["metadata"].get(key) for key in ("name", "namespace", "uid", "labels")}
    template = {"spec": {**spec, "volumes": volumes}}
    return json.dumps(
        {
            "apiVersion": "kubevirt.io/v1",
            "kind": "VirtualMachine",
            "metadata": metadata,
            "spec": {"template": template},
        }
    )


def snapshot_manifests(request: TakeSnapshot, taken_at: datetime) -> list[Manifest]:
    """Return one VolumeSnapshot for each disk of the request."""
    snapshot_class = {"volumeSnapshotClassName": request.snapshot_class} if request.snapshot_class else {}
    return [
        temporary_manifest(
            request.protected_vm,
            taken_at,
            index,
            f"{SNAPSHOT_API_GROUP}/v1",
            "VolumeSnapshot",
            spec={"source": {"persistentVolumeClaimName": disk.pvc["metadata"]["name"]}, **snapshot_class},
        )
        for index, disk in enumerate(request.disks)
    ]


def build_recovery_point(
    request: TakeSnapshot, region: str, taken_at: datetime, not_quiesced_reason: str | None
) -> SnapshotJob:
    """Return the description of the recovery point that the snapshots form."""
    metadata = request.vm["metadata"]
    return SnapshotJob(
        vm=metadata["name"],
        uuid=metadata["uid"],
        host=f"{metadata['namespace']}.{region}",
        instant=taken_at,
        definition=_vm_definition(request.vm, request.instance),
        not_frozen_why=not_quiesced_reason,
        every_seconds=request.interval_seconds,
        disks={each.name: each.path for each in request.disks if not each.is_state},
        state=next((each.path for each in request.disks if each.is_state), None),
        noted=request.cbt_disks,
    )


def is_snapshot_taken(snapshot: Manifest) -> bool:
    """Return whether the snapshot has been taken, so that later writes are not included in it."""
    return bool((snapshot.get("status") or {}).get("creationTime"))


def snapshot_error(snapshot: Manifest) -> str | None:
    error = (snapshot.get("status") or {}).get("error") or {}
    return error.get("message")


def point_in_progress(protected_vm: Manifest) -> SnapshotJob | None:
    """Return the recovery point that is being replicated according to the status, or None."""
    text = (protected_vm.get("status") or {}).get("copy")
    return snapshot_job.read(text) if text else None


def update_status(protected_vm: Manifest, **status: str | None) -> list[VmAction]:
    """Return an action that updates the status, or no action if the status already has these values."""
    current = protected_vm.get("status") or {}
    changed = {key: value for key, value in status.items() if current.get(key) != value}
    return [UpdateStatus(protected_vm=protected_vm, status=changed)] if changed else []


def _delete_leftovers(
    observed: ObservedState, protected_vm: Manifest, point: SnapshotJob | None
) -> list[VmAction]:
    current = None if point is None else timestamp_label(point.instant)
    return [
        DeleteObject(manifest=each)
        for each in (*observed.pods, *observed.pvcs, *observed.snapshots, *(observed.backups or ()))
        if is_owned_by(each, protected_vm)
        and each["metadata"]["labels"].get(labels.VM_COPY, current) != current
    ]


def _continue_sync(
    observed: ObservedState, protected_vm: Manifest, point: SnapshotJob, template: Manifest
) -> list[VmAction]:
    """Return the next actions for a recovery point whose snapshots have been taken."""
    actions, waiting_for = _next_actions(observed, protected_vm, point, template)
    if waiting_for is not None and abs(observed.now - point.instant.timestamp()) > PREPARE_TIMEOUT_SECONDS:
        return update_status(
            protected_vm,
            copy=None,
            message=f"timed out after {PREPARE_TIMEOUT_SECONDS / 3600:.0f} hours: {waiting_for}",
        )
    return actions if waiting_for is None else [*actions, *update_status(protected_vm, message=waiting_for)]


def _next_actions(
    observed: ObservedState, protected_vm: Manifest, point: SnapshotJob, template: Manifest
) -> tuple[list[VmAction], str | None]:
    """Return the actions possible now, and a message if the sync waits for storage or the scheduler."""

    def owned_by_name(manifests: Iterable[Manifest]) -> dict[str, Manifest]:
        return {each["metadata"]["name"]: each for each in manifests if is_owned_by(each, protected_vm)}

    if (pod := owned_by_name(observed.pods).get(object_name(protected_vm, point.instant))) is not None:
        return _actions_for_pod(
            pod, protected_vm, snapshot_job.read(pod["metadata"]["annotations"][labels.VM_COPY])
        )
    actions: list[VmAction] = []
    waiting_for: list[str] = []
    snapshots, restored_pvcs = owned_by_name(observed.snapshots), owned_by_name(observed.pvcs)
    sources = {each["metadata"]["name"]: each for each in observed.pvcs}
    for index, disk in enumerate(point.volumes):
        name = object_name(protected_vm, point.instant, index)
        if (snapshot := snapshots.get(name)) is None:
            return update_status(
                protected_vm, copy=None, message=f"the snapshot of disk {disk} was deleted"
            ), None
        if not (snapshot.get("status") or {}).get("readyToUse"):
            waiting_for.append(f"{disk}: {snapshot_error(snapshot) or 'its snapshot is not ready'}")
        elif name not in restored_pvcs:
            source = sources.get(snapshot["spec"]["source"]["persistentVolumeClaimName"])
            if source is None:
                return update_status(
                    protected_vm, copy=None, message=f"the PVC of disk {disk} was deleted"
                ), None
            actions.append(CreateObject(body=_pvc_manifest(protected_vm, point, index, snapshot, source)))
    instance = next((each for each in observed.instances if each["metadata"]["name"] == point.vm), None)
    if point.noted:
        if instance is None:
            return update_status(
                protected_vm, copy=None, message="the VM was stopped before its disks were read"
            ), None
        try:
            export = vm_backup.resolve_export(point, protected_vm, observed.backups or (), observed.trackers)
        except ValueError as error:
            return update_status(protected_vm, copy=None, message=str(error)), None
        if isinstance(export, str) and vm_backup.is_refused(point, protected_vm, instance, observed.now):
            # Clearing `tried` starts the next sync immediately.
            refused_at = format_time(observed.now)
            return update_status(
                protected_vm,
                copy=None,
                tried=None,
                backupRefused=refused_at,
                message=vm_backup.REFUSED_MESSAGE,
            ), None
        if isinstance(export, str):
            waiting_for.append(export)
        else:
            point = _scope_checkpoints(export, instance)
    if waiting_for:
        return actions, "; ".join(waiting_for)
    if not actions:
        disk_pvcs = [
            restored_pvcs[object_name(protected_vm, point.instant, index)]
            for index, _ in enumerate(point.volumes)
        ]
        pod = _pod_manifest(protected_vm, point, template, disk_pvcs)
        if point.served and instance:
            pod = vm_backup.with_export_access(pod, protected_vm, point, instance["status"]["nodeName"])
        actions.append(CreateObject(body=pod))
    return actions, None


def _scope_checkpoints(point: SnapshotJob, instance: Manifest) -> SnapshotJob:
    """Tie the backup's checkpoints to the current run of the VM and to the PVC of each disk.

    KubeVirt keeps checkpoints across restarts, but misses writes between runs and during a run without
    changed block tracking. A checkpoint is therefore valid only within its run, and only while each disk
    stays on its PVC: a volume update can put another PVC behind a disk's name without a restart.
    """
    assert point.served
    pvcs = {each["name"]: _pvc_name(each) for each in instance["spec"].get("volumes") or ()}
    run = " ".join(
        [instance["metadata"]["uid"], *(f"{disk}={pvcs.get(disk)}" for disk in sorted(point.noted))]
    )
    cbt_status = instance["status"].get("changedBlockTracking") or {}
    since = point.served.since and f"{point.served.since} {run}"
    return replace(
        point,
        # KubeVirt 1.8 reports only in this field that the guest was not quiesced.
        not_frozen_why=point.not_frozen_why or (cbt_status.get("backupStatus") or {}).get("backupMsg"),
        served=replace(point.served, mark=f"{point.served.mark} {run}", since=since),
    )


def _actions_for_pod(
    pod: Manifest, protected_vm: Manifest, point: SnapshotJob
) -> tuple[list[VmAction], str | None]:
    status = pod.get("status") or {}
    match status.get("phase"):
        case "Succeeded":
            newest = format_time(point.instant.timestamp())
            return update_status(
                protected_vm,
                copy=None,
                newestCopy=newest,
                message=point.not_frozen_why and _crash_consistent_message(point),
            ), None
        case "Failed":
            terminations = [
                each["state"].get("terminated") or {} for each in status.get("containerStatuses") or ()
            ]
            messages = [str(each["message"]).strip() for each in terminations if each.get("message")]
            reason = "; ".join(messages) or status.get("message") or "the replication pod was terminated"
            return update_status(protected_vm, copy=None, message=reason), None
        case "Running":
            return update_status(
                protected_vm,
                message=f"replicating the recovery point of {format_time(point.instant.timestamp())}",
            ), None
    scheduled = [each for each in status.get("conditions") or () if each["type"] == "PodScheduled"]
    reason = next((each["message"] for each in scheduled if each.get("message")), "it is starting")
    return [], f"the replication pod is not ready: {reason}"


def _crash_consistent_message(point: SnapshotJob) -> str:
    return f"the recovery point is only crash-consistent: {point.not_frozen_why}"


def _pvc_manifest(
    protected_vm: Manifest, point: SnapshotJob, index: int, snapshot: Manifest, source: Manifest
) -> Manifest:
    sizes = [snapshot["status"].get("restoreSize"), source["status"]["capacity"]["storage"]]
    size = max(filter(None, sizes), key=lambda each: parse(each).nano)
    spec = {
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": source["spec"].get("storageClassName"),
        "volumeMode": source["spec"].get("volumeMode"),
        "resources": {"requests": {"storage": size}},
        "dataSource": {
            "apiGroup": SNAPSHOT_API_GROUP,
            "kind": "VolumeSnapshot",
            "name": snapshot["metadata"]["name"],
        },
    }
    return temporary_manifest(protected_vm, point.instant, index, "v1", "PersistentVolumeClaim", spec=spec)


def _pod_manifest(
    protected_vm: Manifest, point: SnapshotJob, template: Manifest, pvcs: Sequence[Manifest]
) -> Manifest:
    """Build the replication pod from the template.

    The pod has the disks attached, and the recovery point in an annotation.
    """
    metadata, spec = template["template"]["metadata"], template["template"]["spec"]
    (container,) = spec["containers"]
    disks = list(zip(point.volumes, pvcs, strict=True))
    container = {
        **container,
        "env": [*container.get("env", ()), _RECOVERY_POINT_ENV],
        "volumeDevices": [
            {"name": f"disk-{index}", "devicePath": disk_path(disk)}
            for index, (disk, pvc) in enumerate(disks)
            if is_block_volume(pvc)
        ],
        "volumeMounts": [
            *container["volumeMounts"],
            *(
                {"name": f"disk-{index}", "mountPath": disk_path(disk), "readOnly": True}
                for index, (disk, pvc) in enumerate(disks)
                if not is_block_volume(pvc)
            ),
        ],
    }
    volumes = [
        {"name": f"disk-{index}", "persistentVolumeClaim": {"claimName": pvc["metadata"]["name"]}}
        for index, pvc in enumerate(pvcs)
    ]
    body = temporary_manifest(protected_vm, point.instant, None, "v1", "Pod")
    body["metadata"]["labels"] = {**metadata["labels"], **body["metadata"]["labels"]}
    body["metadata"]["annotations"] = {**metadata.get("annotations", {}), labels.VM_COPY: point.to_json()}
    return {**body, "spec": {**spec, "containers": [container], "volumes": [*spec["volumes"], *volumes]}}


_RECOVERY_POINT_ENV: Final = {
    "name": commands.VM_COPY_VARIABLE,
    "valueFrom": {"fieldRef": {"fieldPath": f"metadata.annotations['{labels.VM_COPY}']"}},
}


def _is_terminating(manifest: Manifest) -> bool:
    return "deletionTimestamp" in manifest["metadata"]


def _status_time(protected_vm: Manifest, field: str) -> float:
    """Return a time from the status as a Unix timestamp, or 0 if the field is not set."""
    text = (protected_vm.get("status") or {}).get(field)
    return parse_time(text) if text else 0.0
