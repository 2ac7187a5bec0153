"""Serialize VMs, recovery points, failovers and drill results as JSON objects for the admin API.

After a restart, a large replica store needs a few minutes to read the older recovery points. Meanwhile,
`unchecked_points` counts them, and `verified` and `retention` are null. A failover to the latest recovery
points does not wait for this.
"""

from __future__ import annotations

from dataclasses import asdict
from datetime import datetime
from pathlib import Path
from typing import Any

from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.vms.integrity.verification import cached_sha256
from dwcp_runtime.vms.recovery_points import drill_result
from dwcp_runtime.vms.recovery_points.failover_state import FailoverRecord
from dwcp_runtime.vms.recovery_points.lag_reason import SyncProgress, explain_lag, unusable_after
from dwcp_runtime.vms.recovery_points.limits import MAX_STATE_FILES
from dwcp_runtime.vms.recovery_points.replacement import Replacement
from dwcp_runtime.vms.recovery_points.scrub_state import verified_at
from dwcp_runtime.vms.recovery_points.start_order import start_group_number
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint, explain_unreadable
from dwcp_runtime.vms.recovery_points.stored_vms import StoredVm
from dwcp_runtime.vms.recovery_points.vm_config import excluded_disks


def describe_vm(
    vm: StoredVm,
    progress: SyncProgress | None,
    duplicate_warning: str | None,
    replacement: Replacement | None,
    now: datetime,
) -> dict[str, Any]:
    newest, metadata = vm.newest, vm.metadata
    lag = explain_lag(vm, progress, now) if replacement is None else str(replacement)
    reasons = [message for message in (lag, duplicate_warning) if message]
    return {
        "name": vm.vm,
        "called": _name_on_host(vm),
        # Unreadable metadata has no owner.
        "owner": (metadata and metadata.owner) or None,
        "uuid": None if metadata is None else metadata.uuid,
        "newest": None if newest is None else describe_point(newest, now),
        "why": "; ".join(reasons) or None,
        "superseded_by": None if replacement is None else replacement.handle,
        "takeover": None if vm.failover is None else describe_failover(vm.failover),
        "complete": vm.count_usable(diverged=False),
        "late": vm.count_usable(diverged=True),
        "damaged_points": vm.count_damaged(),
        "unchecked_points": vm.unchecked_count,
        "verified": _isoformat(vm.verified_at(now)),
    }


def describe_boot_order(
    vm: StoredVm, progress: SyncProgress | None, settings: Recovery, now: datetime
) -> dict[str, Any]:
    """Describe a VM's position in the boot order of a failover of all VMs."""
    newest, metadata, failover = vm.newest, vm.metadata, vm.failover
    # The VM's names in the replica store and on its host.
    names = (vm.vm,) if metadata is None else (vm.vm, metadata.name)
    return {
        "name": vm.vm,
        "called": _name_on_host(vm),
        "group": start_group_number(settings, names),
        "uuid": None if metadata is None else metadata.uuid,
        "point": None if newest is None else newest.path.name,
        "age": None if newest is None else _age(newest, now),
        "is_latest": newest is not None and not unusable_after(vm, newest) and not vm.unreadable,
        "why": explain_lag(vm, progress, now),
        "takeover": None if failover is None else {**describe_failover(failover), "start": failover.start},
    }


def _name_on_host(vm: StoredVm) -> str:
    return (vm.metadata and vm.metadata.name) or vm.vm


def _isoformat(at: datetime | None) -> str | None:
    return None if at is None else at.isoformat()


def _age(newest: StoredPoint, now: datetime) -> float:
    return round((now - newest.record.instant).total_seconds(), 1)


def describe_points(vm: StoredVm, now: datetime) -> dict[str, Any]:
    """Describe the usable recovery points, and the damage of the others."""
    damage = {each.path.name: each.damage() for each in vm.points}
    unreadable = explain_unreadable(vm.unreadable)
    damaged = {path.name: f"its metadata cannot be read: {cause}" for path, cause in unreadable}
    damaged |= {name: "; ".join(map(": ".join, each.items())) for name, each in damage.items() if each}
    return {
        "points": [describe_point(each, now) for each in vm.points if not damage[each.path.name]],
        "damaged": damaged,
    }


def describe_failover(failover: FailoverRecord) -> dict[str, Any]:
    return {"at": failover.at.isoformat(), "by": failover.by, "point": failover.point}


def describe_point(point: StoredPoint, now: datetime) -> dict[str, Any]:
    record = point.record
    return {
        "point": point.path.name,
        "instant": record.instant.isoformat(),
        "age": _age(point, now),
        "started": _isoformat(point.sealed.started),
        "arrived": point.sealed.arrived.isoformat(),
        "verified": _isoformat(verified_at(point, now)),
        "host": record.host,
        "hypervisor": record.hypervisor,
        "frozen": record.frozen,
        "not_frozen_why": record.not_frozen_why,
        "every": record.every_seconds,
        "keep": record.keep,
        "late": point.diverged,
        "stopped": record.stopped,
        "disks": [
            {
                "name": disk.name,
                "size": disk.size,
                "sha256": cached_sha256(point, disk.name),
                "encrypted": disk.encrypted,
            }
            for disk in record.disks
        ],
        "state": [each.name for each in record.state[:MAX_STATE_FILES]],
        "left_out": excluded_disks(record),
    }


def describe_drill(directory: Path) -> dict[str, Any] | None:
    """Describe the last drill (test failover) of all VMs, or return None if there was none."""
    result = drill_result.read(directory)
    if result is None:
        return None
    times = {"at": result.at.isoformat(), "held": result.held and result.held.isoformat()}
    return {key: value for key, value in {**asdict(result), **times}.items() if key != "format"}
