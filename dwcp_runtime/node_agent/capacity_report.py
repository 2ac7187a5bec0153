"""The capacity of the replica store and the cost of retention, as fields of the admin API's responses."""

from __future__ import annotations

from dataclasses import asdict
from pathlib import Path
from typing import Any

from dwcp_runtime.vms.recovery_points.capacity import retention_cost, volume_usage
from dwcp_runtime.vms.recovery_points.stored_vms import Machine


def capacity(folder: Path) -> dict[str, Any]:
    try:
        return {"capacity": asdict(volume_usage(folder))}
    except OSError:
        return {"capacity": None}


def retention(folder: Path, vm: Machine) -> dict[str, Any]:
    """Null with reflinks, and for a stopped or failed-over VM, whose recovery points do not grow."""
    newest = vm.newest
    is_growing = newest is not None and not newest.record.stopped and vm.awaits_copies
    cost = retention_cost(folder, vm.points) if is_growing else None
    if cost is None:
        return {"retention": None}
    return {"retention": asdict(cost) | {"required_bytes": cost.required_bytes, "fits": cost.fits}}
