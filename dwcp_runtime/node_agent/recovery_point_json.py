"""Copies of machines as the admin port tells of them: plain data."""

from __future__ import annotations

from dataclasses import asdict
from datetime import datetime
from pathlib import Path
from typing import Any

from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.vms.recovery_points import drill_result
from dwcp_runtime.vms.recovery_points.failover_state import Takeover
from dwcp_runtime.vms.recovery_points.lag_reason import Coming, why
from dwcp_runtime.vms.recovery_points.limits import MAX_STATE_FILES
from dwcp_runtime.vms.recovery_points.scrub_state import verified_at
from dwcp_runtime.vms.recovery_points.start_order import group
from dwcp_runtime.vms.recovery_points.store_layout import Point
from dwcp_runtime.vms.recovery_points.stored_vms import Machine
from dwcp_runtime.vms.recovery_points.verification import known_sha256
from dwcp_runtime.vms.recovery_points.vm_config import left_out


def machine(found: Machine, coming: Coming | None, double: str | None, now: datetime) -> dict[str, Any]:
    newest, mark = found.newest, found.mark
    reasons = [words for words in (why(found, coming, now), double) if words]
    intact = {each.path.name for each in found.points if not each.damage()}
    return {
        "name": found.vm,
        "called": _called(found),
        # A mark that can't be read has none.
        "owner": (mark and mark.owner) or None,
        "uuid": None if mark is None else mark.uuid,
        "newest": None if newest is None else point(newest, now),
        "why": "; ".join(reasons) or None,
        "takeover": None if found.takeover is None else takeover(found.takeover),
        "complete": sum(not each.late and each.path.name in intact for each in found.points),
        "late": sum(each.late and each.path.name in intact for each in found.points),
        "damaged_points": sum(each.path.name not in intact and each.is_damaged for each in found.points),
        "verified": _time(found.verified_at(now)),
    }


def in_order(found: Machine, wanted: Recovery, now: datetime) -> dict[str, Any]:
    """When its turn is among all that are started."""
    newest, mark, taken = found.newest, found.mark, found.takeover
    # At the store, and at its host.
    names = (found.vm,) if mark is None else (found.vm, mark.name)
    return {
        "name": found.vm,
        "called": _called(found),
        "group": group(wanted, names),
        "uuid": None if mark is None else mark.uuid,
        "point": None if newest is None else newest.path.name,
        "age": None if newest is None else _age(newest, now),
        "why": why(found, None, now),
        "takeover": None if taken is None else {**takeover(taken), "start": taken.start},
    }


def _called(found: Machine) -> str:
    """By its host."""
    return (found.mark and found.mark.name) or found.vm


def _time(at: datetime | None) -> str | None:
    return None if at is None else at.isoformat()


def _age(newest: Point, now: datetime) -> float:
    return round((now - newest.record.instant).total_seconds(), 1)


def points(found: Machine, now: datetime) -> dict[str, Any]:
    """Those that can be used, and why others can't."""
    damage = {each.path.name: each.damage() for each in found.points}
    return {
        "points": [point(each, now) for each in found.points if not damage[each.path.name]],
        "damaged": {name: "; ".join(map(": ".join, each.items())) for name, each in damage.items() if each},
    }


def takeover(taken: Takeover) -> dict[str, Any]:
    return {"at": taken.at.isoformat(), "by": taken.by, "point": taken.point}


def point(found: Point, now: datetime) -> dict[str, Any]:
    record = found.record
    return {
        "point": found.path.name,
        "instant": record.instant.isoformat(),
        "age": _age(found, now),
        "arrived": found.sealed.arrived.isoformat(),
        "verified": _time(verified_at(found, now)),
        "host": record.host,
        "hypervisor": record.hypervisor,
        "frozen": record.frozen,
        "not_frozen_why": record.not_frozen_why,
        "every": record.every_seconds,
        "keep": record.keep,
        "late": found.late,
        "stopped": record.stopped,
        "disks": [
            {
                "name": disk.name,
                "size": disk.size,
                "sha256": known_sha256(found, disk.name),
                "encrypted": disk.encrypted,
            }
            for disk in record.disks
        ],
        "state": [each.name for each in record.state[:MAX_STATE_FILES]],
        "left_out": left_out(record),
    }


def drill(folder: Path) -> dict[str, Any] | None:
    """The last one of all machines."""
    found = drill_result.read(folder)
    if found is None:
        return None
    times = {"at": found.at.isoformat(), "held": found.held and found.held.isoformat()}
    return {key: value for key, value in {**asdict(found), **times}.items() if key != "format"}
