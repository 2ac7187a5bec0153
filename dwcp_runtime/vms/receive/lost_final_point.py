"""Decide whether a host has to send the final recovery point of a shut-off VM again.

Such a VM is not synced until it changes, so nothing else replaces a recovery point that was damaged, or lost
when the replica store was restored from a backup.
"""

from __future__ import annotations

from pathlib import Path

from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recovery_points import vm_metadata
from dwcp_runtime.vms.recovery_points.identity import IncomingVm, Owner
from dwcp_runtime.vms.recovery_points.store_layout import list_points


def must_resend(store_dir: Path, report: SyncReport, owner: Owner | None) -> bool:
    """Raises PointsError if the VM's name is invalid, and OSError."""
    final = report.final
    if final is None:
        return False
    vm = vm_metadata.find_handle(store_dir, IncomingVm(name=report.vm, uuid=report.uuid, owner=owner))
    points = [] if vm is None else list_points(store_dir, vm)
    if vm is None or not points:
        return True
    if any(point.name == final.point and not point.is_damaged for point in points):
        return False
    metadata, latest = vm_metadata.read(store_dir, vm), points[-1]
    is_same_owner = owner is None or metadata is None or metadata.owner in (None, owner.name)
    if is_same_owner and latest.record.host == final.host:
        return True
    # If the VM has moved on to another host, the disks that it left behind must not replace its current ones.
    return latest.name <= final.point
