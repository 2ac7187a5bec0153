"""The capacity of the replica store and the cost of retention, as fields of the admin API's responses."""

from __future__ import annotations

from dataclasses import asdict
from pathlib import Path
from typing import Any

from dwcp_runtime.vms.recovery_points.capacity import retention_cost, volume_usage
from dwcp_runtime.vms.recovery_points.stored_vms import StoredVm


def capacity(directory: Path) -> dict[str, Any]:
    try:
        return {"capacity": asdict(volume_usage(directory))}
    except OSError:
        return {"capacity": None}


def retention(directory: Path, vm: StoredVm) -> dict[str, Any]:
    """Null with reflinks, and for a stopped or failed-over VM, whose recovery points do not grow.

    Also null while the space that the VM takes is unknown.
    """
    newest = vm.newest
    is_growing = newest is not None and not newest.record.stopped and vm.expects_new_points
    cost = None
    if is_growing and not vm.older.unchecked:
        cost = retention_cost(directory, vm.points, vm.older)
    if cost is None:
        return {"retention": None}
    return {"retention": asdict(cost) | {"required_bytes": cost.required_bytes, "fits": cost.fits}}
