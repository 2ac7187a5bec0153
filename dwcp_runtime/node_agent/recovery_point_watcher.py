"""Keep the metrics of the stored recovery points up to date."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Hashable, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from dwcp_runtime.node_agent.confinement import confined
from dwcp_runtime.transport.progress import FINAL, Progress, State
from dwcp_runtime.vms.recovery_points import drill_result, stored_vms
from dwcp_runtime.vms.recovery_points.drill_result import Drill
from dwcp_runtime.vms.recovery_points.lag_reason import Coming, due
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import arriving, forget_gone, handles
from dwcp_runtime.vms.recovery_points.stored_vms import Machine

LOOK_SECONDS: Final = 15.0
"""Between two looks: more often than Prometheus asks."""

_PART_SECONDS: Final = 0.3
"""How long a look takes for machines of which no copy came or went. It goes on with the others next time."""


@dataclass(frozen=True, kw_only=True)
class Figures:
    """Of one machine, as of the last look. Times are seconds since 1970."""

    vm: str
    copies: int
    """Complete ones from which it can be started."""
    newest: float | None
    due: float | None
    """When that is older than asked for; None also while somebody runs a copy that nobody
    protects."""
    damaged: int = 0
    verified: float | None = None
    unverified_since: float | None = None
    """The time from which the verification deadline counts. None if there is nothing to verify."""


@dataclass(frozen=True, kw_only=True)
class _Looked:
    """What a look has found of a machine."""

    at: float
    change: Hashable
    figures: Figures


class CopyWatch:
    """Copies in `folder`. For one event loop."""

    def __init__(self, folder: Path) -> None:
        self.figures: list[Figures] = []
        self.drill: Drill | None = None
        """The last one of all machines."""
        self._folder = folder
        self._looked: dict[str, _Looked] = {}

    async def refresh(self) -> None:
        self.figures = await asyncio.to_thread(self._read_copies)
        self.drill = await asyncio.to_thread(drill_result.read, self._folder)

    def _read_copies(self) -> list[Figures]:
        """Of machines whose copies changed, and of as many others as there is time for: first those that
        were looked at longest ago."""
        begin, there = time.monotonic(), handles(self._folder)
        forget_gone(self._folder, there)
        before, self._looked = self._looked, {}
        changes = {vm: stored_vms.newest_change(self._folder, vm) for vm in there}
        for vm in sorted(there, key=lambda vm: before[vm].at if vm in before else 0.0):
            known = before.get(vm)
            is_late = time.monotonic() - begin >= _PART_SECONDS
            if known is not None and known.change == changes[vm] and is_late:
                self._looked[vm] = known
            elif figures := confined(self._folder, vm, _figures, _unreadable):
                self._looked[vm] = _Looked(at=time.monotonic(), change=changes[vm], figures=figures)
        return [self._looked[vm].figures for vm in there if vm in self._looked]


def _figures(machine: Machine) -> Figures:
    newest = machine.newest
    ends = None
    if newest is not None and machine.awaits_copies:
        ends = due(machine)
    elif newest is None and machine.points:
        # All are damaged: whatever was asked for, none is new enough.
        ends = machine.points[0].as_of
    now = datetime.now(UTC)
    verified, since = machine.verified_at(now), machine.unverified_since(now)
    return Figures(
        vm=machine.vm,
        copies=sum(not each.late and not each.damage() for each in machine.points),
        newest=None if newest is None else newest.as_of.timestamp(),
        due=None if ends is None else ends.timestamp(),
        damaged=sum(each.is_damaged for each in machine.points),
        verified=None if verified is None else verified.timestamp(),
        unverified_since=None if since is None else since.timestamp(),
    )


def _unreadable(empty: Machine, _problem: str) -> Figures:
    """A VM whose data cannot be read is overdue, so that an alert names it."""
    return replace(_figures(empty), due=time.time())


def coming_points(transfers: Iterable[Progress]) -> dict[str, Coming]:
    """What transfers tell of the next points, by machine: the last one of a part. A running one counts more
    than those that ended."""
    found: dict[str, Coming] = {}
    for each in transfers:
        with suppress(PointsError):
            part = arriving(each.name) if each.direction == "in" else None
            if part is None:
                continue
            running = each.state not in FINAL
            if running or part.vm not in found or not found[part.vm].running:
                found[part.vm] = Coming(
                    part=part.disk or "the record",
                    running=running,
                    done=each.durable,
                    size=each.size,
                    error=None if each.state is State.DONE else each.error,
                )
    return found
