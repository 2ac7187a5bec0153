"""Looks after the copies of machines in a store: their figures for Prometheus, and disks that have changed
without a trace."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Hashable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.machines.recovery_points import held_drill, machines
from dwcp_runtime.machines.recovery_points.folder import Point, arriving, forget_gone, handles
from dwcp_runtime.machines.recovery_points.held_drill import Drill
from dwcp_runtime.machines.recovery_points.machines import Machine
from dwcp_runtime.machines.recovery_points.reading import next_to_read, read_disk
from dwcp_runtime.machines.recovery_points.reason import Coming, due
from dwcp_runtime.machines.recovery_points.record import Disk, PointsError
from dwcp_runtime.node_agent.confinement import confined
from dwcp_runtime.process import logs
from dwcp_runtime.transport.progress import FINAL, Progress, State

LOOK_SECONDS: Final = 15.0
"""Between two looks: more often than Prometheus asks."""

_PART_SECONDS: Final = 0.3
"""How long a look takes for machines of which no copy came or went. It goes on with the others next time."""

_WAY_FACTOR: Final = 3.0
"""Reading pauses for so many times as long as it reads: transfers and downloads go first."""

_log = logs.logger("points")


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


@dataclass(frozen=True, kw_only=True)
class _Looked:
    """What a look has found of a machine."""

    at: float
    change: Hashable
    figures: Figures


class CopyWatch:
    """Copies in `folder`. For one event loop. Close it."""

    def __init__(self, folder: Path) -> None:
        self.figures: list[Figures] = []
        self.drill: Drill | None = None
        """The last one of all machines."""
        self._folder = folder
        self._threads = ThreadPoolExecutor(1, thread_name_prefix="copies")
        self._reading: Future[None] | None = None
        self._looked: dict[str, _Looked] = {}

    async def refresh(self) -> None:
        self.figures, wanted = await asyncio.to_thread(self._read_copies)
        self.drill = await asyncio.to_thread(held_drill.read, self._folder)
        if wanted is not None and (self._reading is None or self._reading.done()):
            self._reading = self._threads.submit(self._read, *wanted)

    def _read_copies(self) -> tuple[list[Figures], tuple[Point, Disk] | None]:
        """Of machines whose copies changed, and of as many others as there is time for: first those that
        were looked at longest ago."""
        begin, there = time.monotonic(), handles(self._folder)
        forget_gone(self._folder, there)
        before, self._looked = self._looked, {}
        changes = {vm: machines.newest_change(self._folder, vm) for vm in there}
        found = []
        for vm in sorted(there, key=lambda vm: before[vm].at if vm in before else 0.0):
            known = before.get(vm)
            is_late = time.monotonic() - begin >= _PART_SECONDS
            if known is not None and known.change == changes[vm] and is_late:
                self._looked[vm] = known
            elif loaded := confined(self._folder, vm, lambda each: (each, _figures(each)), _unreadable):
                machine, figures = loaded
                found.append(machine)
                self._looked[vm] = _Looked(at=time.monotonic(), change=changes[vm], figures=figures)
        figures_of_all = [self._looked[vm].figures for vm in there if vm in self._looked]
        return figures_of_all, next_to_read(found, datetime.now(UTC))

    def _read(self, point: Point, disk: Disk) -> None:
        began = time.monotonic()

        def give_way(_done: int) -> None:
            nonlocal began
            time.sleep(_WAY_FACTOR * (time.monotonic() - began))
            began = time.monotonic()

        facts: dict[str, Any] = {"vm": point.vm, "point": point.path.name, "disk": disk.name}
        try:
            damage = read_disk(self._folder, point, disk, sha256=False, on_progress=give_way)
        except Exception as error:
            # Most likely the copy was removed. If not, it stays due. Nobody else hears of this thread.
            logs.event(_log, "disk-not-read", level=logging.WARNING, **facts, error=str(error))
            return
        if damage is None:
            logs.event(_log, "disk-read", **facts)
        else:
            logs.event(_log, "disk-damaged", level=logging.ERROR, **facts, why=damage)

    def close(self) -> None:
        self._threads.shutdown(wait=False, cancel_futures=True)


def _figures(machine: Machine) -> Figures:
    newest = machine.newest
    ends = None
    if newest is not None and machine.awaits_copies:
        ends = due(newest)
    elif newest is None and machine.points:
        # All are damaged: whatever was asked for, none is new enough.
        ends = machine.points[0].as_of
    return Figures(
        vm=machine.vm,
        copies=sum(not each.late and not each.damage() for each in machine.points),
        newest=None if newest is None else newest.as_of.timestamp(),
        due=None if ends is None else ends.timestamp(),
    )


def _unreadable(empty: Machine, _problem: str) -> tuple[Machine, Figures]:
    """A VM whose data cannot be read is overdue, so that an alert names it."""
    return empty, replace(_figures(empty), due=time.time())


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
