"""Capture all disks of a KubeVirt VM at one point in time, with a KubeVirt backup or with VolumeSnapshots.

For VolumeSnapshots, the guest's file systems are quiesced until every snapshot has been taken.
"""

from __future__ import annotations

import asyncio
import secrets
from datetime import UTC, datetime
from typing import Final

from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions import vm_backup, vm_plan
from dwcp_runtime.operator.decisions.conditions import ReconcileBlockedError
from dwcp_runtime.operator.decisions.vm_objects import REPLICATION_SELECTOR
from dwcp_runtime.operator.decisions.vm_plan import TakeSnapshot
from dwcp_runtime.operator.kube import kind as kinds
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import Kind
from dwcp_runtime.vms.recovery_points.snapshot_job import SnapshotJob

FREEZE_TIMEOUT_SECONDS: Final = 10
"""The longest time for which the guest's writes are blocked. After that, KubeVirt thaws the guest itself."""

POLL_INTERVAL_SECONDS: Final = 0.2

_NO_AGENT: Final = "the VM has no guest agent"

_WRITE_CONFLICT: Final = "the object has been modified"
"""The snapshot controller also reports its own update conflicts as errors, and retries them at once."""


async def take_snapshot(kube: KubeClient, region: str, request: TakeSnapshot) -> SnapshotJob:
    """Capture the VM's disks and return the description of the new recovery point.

    After an error, objects that no status refers to may remain. The next plan deletes them.

    Raises:
        ReconcileBlockedError: No consistent snapshot could be taken.
        KubeError: A request failed.
    """
    if request.cbt_disks:
        return await _start_backup(kube, region, request)
    disks = [each.name for each in request.disks if not each.is_state]
    clock = asyncio.get_running_loop().time
    taken_at = _now()
    # Start the timer before the freeze. If it has not expired, the guest was then quiesced the whole time.
    deadline = clock() + FREEZE_TIMEOUT_SECONDS
    not_quiesced_reason = await _freeze(kube, request.instance)
    try:
        if not_quiesced_reason is not None and len(disks) > 1:
            raise ReconcileBlockedError(
                f"the snapshots of {', '.join(disks)} would not be from the same point in time, because "
                f"the guest cannot be quiesced: {not_quiesced_reason}"
            )
        snapshots = vm_plan.snapshot_manifests(request, taken_at)
        kind = kinds.kind_of(snapshots[0])
        created = await asyncio.gather(*(_create(kube, each) for each in snapshots))
        # If the guest is not quiesced, there is only one disk, and its snapshot may be taken at any time.
        while not_quiesced_reason is None and not all(map(vm_plan.is_snapshot_taken, created)):
            if failure := _fatal_error(request, created):
                raise ReconcileBlockedError(failure)
            if clock() >= deadline:
                raise ReconcileBlockedError(_timeout_message(request, created))
            await asyncio.sleep(POLL_INTERVAL_SECONDS)
            latest = {
                each["metadata"]["uid"]: each
                for each in (await kube.get(kind.path, REPLICATION_SELECTOR))["items"]
            }
            created = [latest.get(each["metadata"]["uid"], each) for each in created]
        if not_quiesced_reason is None and clock() >= deadline:
            raise ReconcileBlockedError(_timeout_message(request, created))
    finally:
        if not_quiesced_reason is None:
            await asyncio.shield(_thaw(kube, request.instance))
    return vm_plan.build_recovery_point(request, region, taken_at, not_quiesced_reason)


async def _start_backup(kube: KubeClient, region: str, request: TakeSnapshot) -> SnapshotJob:
    """Start a KubeVirt backup. KubeVirt quiesces the guest itself."""
    taken_at = _now()
    backup = await _create(
        kube, vm_backup.backup_manifest(request.protected_vm, taken_at, full=request.needs_full_backup)
    )
    await _create(kube, vm_backup.token_secret(backup, secrets.token_urlsafe(32)))
    for each in vm_plan.snapshot_manifests(request, taken_at):
        await _create(kube, each)
    return vm_plan.build_recovery_point(
        request, region, taken_at, None if _has_agent(request.instance) else _NO_AGENT
    )


async def _create(kube: KubeClient, body: Manifest) -> Manifest:
    return await kube.create(kinds.kind_of(body).path, body)


def _now() -> datetime:
    now = datetime.now(UTC)
    return now.replace(microsecond=now.microsecond // 1000 * 1000)


async def _freeze(kube: KubeClient, instance: Manifest) -> str | None:
    """Quiesce the guest's file systems. Return None on success, or the reason for the failure.

    Raises:
        ReconcileBlockedError: Another program has quiesced the guest and could thaw it at any time.
    """
    status = instance["status"]
    if status.get("fsFreezeStatus"):
        raise ReconcileBlockedError("another program has already quiesced the guest")
    if not _has_agent(instance):
        return _NO_AGENT
    try:
        await kube.call(_subresource(instance, "freeze"), {"unfreezeTimeout": f"{FREEZE_TIMEOUT_SECONDS}s"})
    except KubeError as error:
        if error.is_transient:
            # The request may have taken effect despite the error.
            await _thaw(kube, instance)
        return str(error)
    return None


def _has_agent(instance: Manifest) -> bool:
    conditions = instance["status"].get("conditions") or ()
    return any((each["type"], each["status"]) == ("AgentConnected", "True") for each in conditions)


async def _thaw(kube: KubeClient, instance: Manifest) -> None:
    """Try to thaw the guest. If this fails, KubeVirt thaws it after `FREEZE_TIMEOUT_SECONDS`."""
    try:
        await kube.call(_subresource(instance, "unfreeze"), {})
    except KubeError:
        return


def _subresource(instance: Manifest, name: str) -> str:
    metadata = instance["metadata"]
    kind = Kind("subresources.kubevirt.io/v1", "VirtualMachineInstance", metadata["namespace"])
    return kind.object_path(metadata["name"], name)


def _fatal_error(request: TakeSnapshot, snapshots: list[Manifest]) -> str | None:
    """Return the first snapshot error that makes it pointless to keep the guest quiesced."""
    for disk, snapshot in zip(request.disks, snapshots, strict=True):
        error = vm_plan.snapshot_error(snapshot)
        if error and not vm_plan.is_snapshot_taken(snapshot) and _WRITE_CONFLICT not in error:
            return f"cannot snapshot disk {disk.name}: {error}"
    return None


def _timeout_message(request: TakeSnapshot, snapshots: list[Manifest]) -> str:
    pending = [
        f"{disk.name} ({vm_plan.snapshot_error(each) or 'no snapshot yet'})"
        for disk, each in zip(request.disks, snapshots, strict=True)
        if not vm_plan.is_snapshot_taken(each)
    ]
    disks = ", ".join(pending) or "the last disk"
    return (
        f"the guest was quiesced for {FREEZE_TIMEOUT_SECONDS} s, which was not long enough to snapshot "
        f"{disks}"
    )
