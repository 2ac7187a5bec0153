"""Copies all machines of a host to a receiver: those that are there, and those that come. A few at a time,
and none waits for the trouble of another one."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager, ExitStack, suppress
from dataclasses import dataclass, field, replace
from typing import Final, NoReturn, Self, TypeVar

from dwcp_runtime.vms.errors import AwayError, NoPointDueError, UnreadableWhileOffError
from dwcp_runtime.vms.protect.discovery import Resident
from dwcp_runtime.vms.protect.protector import HINDRANCES, Protector, Schedule, of_this_host, told

K = TypeVar("K")

AT_ONCE: Final = 2
"""Copies that run at the same time."""

MOST_AT_ONCE: Final = 2 * AT_ONCE
"""The same with those that take long, so that the others go on beside them."""

MOST_OPEN: Final = 2 * MOST_AT_ONCE
"""The same with those that stand still, as where a machine hangs. They take nothing but room."""

LONG_SECONDS: Final = 30.0

STUCK_SECONDS: Final = 120.0
"""More than QEMU, libvirt or a receiver gets to answer. What stands still for longer may do so until a dead
storage is back, and nobody waits for that."""

NEVER: Final = float("-inf")

LOOK_SECONDS: Final = 10.0
"""From one look at which machines there are to the next."""

APART_SECONDS: Final = 1.0
"""From the begin of one copy to that of another one, unless there are too many machines for that."""

LEAST_APART_SECONDS: Final = 0.1

AWAY_TRIES: Final = 5
"""A machine that moves needs no words. One that does so for longer may be stuck."""


@dataclass(frozen=True, kw_only=True)
class Turn:
    """A machine's. Times are seconds of one clock."""

    due: float
    copied: float = NEVER
    """When the last copy began that became complete."""
    tried: float = NEVER
    """The same, whatever became of it."""
    is_slow: bool = True
    """Whether the next copy probably takes long: it is the first one, or the last try hung."""
    runs: bool = False
    """Since `tried`."""
    moved: float = NEVER
    """When the copy that runs was last seen to go on."""

    def is_stuck(self, now: float) -> bool:
        return self.runs and now - self.moved >= STUCK_SECONDS

    def begun(self, now: float) -> Self:
        return replace(self, tried=now, moved=now, runs=True)

    def ended(self, now: float, *, complete: bool, pause: float) -> Self:
        """The next copy is due after `pause`."""
        if complete:
            return replace(self, due=now + pause, copied=self.tried, is_slow=False, runs=False)
        hung = now - self.tried >= LONG_SECONDS
        return replace(self, due=now + pause, is_slow=hung or self.copied == NEVER, runs=False)


def following(turns: Mapping[K, Turn], now: float) -> K | None:
    """Whose copy is to begin now: of those that are due, the one whose copy is the oldest."""
    running = [each for each in turns.values() if each.runs and not each.is_stuck(now)]
    fresh = sum(now - each.tried < LONG_SECONDS for each in running)
    moving = sum(now - each.moved < LONG_SECONDS for each in running)
    if fresh >= AT_ONCE or moving >= MOST_AT_ONCE or len(running) >= MOST_OPEN:
        return None
    slow_too = sum(each.is_slow for each in running) < AT_ONCE
    waiting = {
        key: turn
        for key, turn in turns.items()
        if not turn.runs and turn.due <= now and (slow_too or not turn.is_slow)
    }
    return min(waiting, key=lambda key: (waiting[key].copied, waiting[key].tried), default=None)


@dataclass(kw_only=True, eq=False)
class _Guest:
    resident: Resident
    protector: Protector
    leave: ExitStack
    turn: Turn
    schedule: Schedule
    arrived: int = 0
    """Bytes of the copy that runs, when it was last looked at."""
    is_told: bool = False
    """Whether it was said that this copy stands still."""

    def look(self, now: float) -> None:
        """Note whether the copy goes on."""
        progress = self.protector.progress()
        arrived = progress.durable + progress.wire if progress else self.protector.checked_blocks
        if arrived != self.arrived:
            self.arrived, self.turn = arrived, replace(self.turn, moved=now)


@dataclass(kw_only=True)
class HostProtector:
    look: Callable[[], Awaitable[Collection[Resident]]]
    """Says which machines are to be copied."""
    protecting: Callable[[Resident], AbstractContextManager[Protector]]
    """Each has its protector for as long as this context lasts."""
    tell: Callable[[str], None]
    """Gets what no protector knows."""
    _guests: dict[Resident, _Guest] = field(default_factory=dict)
    _copying: dict[_Guest, asyncio.Task[Exception | None]] = field(default_factory=dict)
    """Also those that have left meanwhile."""

    def running(self) -> list[Protector]:
        """Those that make a copy now, in the order in which they began."""
        return [each.protector for each in self._copying]

    async def run(self, every: float) -> NoReturn:
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._keep_looking(every))
                while True:
                    self._begin_one(group, self._guests.values())
                    apart = every / (2 * max(1, len(self._guests)))
                    await asyncio.sleep(max(LEAST_APART_SECONDS, min(APART_SECONDS, apart)))
        finally:
            self._leave(self._guests)

    async def copy(self) -> dict[Resident, Exception | None]:
        """Copy each machine once that runs now. Why there is no copy of it, if there is none. One of
        HINDRANCES where nobody knows which machines there are."""
        begun: dict[Resident, asyncio.Task[Exception | None]] = {}
        try:
            await self._look(every=LOOK_SECONDS)
            async with asyncio.TaskGroup() as group:
                while left := [guest for key, guest in self._guests.items() if key not in begun]:
                    if (guest := self._begin_one(group, left)) is not None:
                        begun[guest.resident] = self._copying[guest]
                    await asyncio.sleep(LEAST_APART_SECONDS)
        finally:
            self._leave(self._guests)
        return {key: task.result() for key, task in begun.items()}

    async def _keep_looking(self, every: float) -> None:
        schedule = Schedule(every=LOOK_SECONDS)
        while True:
            pause = LOOK_SECONDS
            try:
                await self._look(every)
                schedule = Schedule(every=LOOK_SECONDS)
            except HINDRANCES as error:
                schedule, pause, news = schedule.held_up(told(error), now=asyncio.get_running_loop().time())
                if news:
                    self.tell(f"cannot list the VMs on this host: {told(error)}")
            await asyncio.sleep(pause)

    async def _look(self, every: float) -> None:
        try:
            found = await self.look()
            self._leave(set(self._guests) - set(found))
            for resident in found:
                if resident not in self._guests:
                    self._guests[resident] = self._arrived(resident, every)
        except OSError as error:
            raise of_this_host(error) from error

    def _arrived(self, resident: Resident, every: float) -> _Guest:
        leave = ExitStack()
        protector = leave.enter_context(self.protecting(resident))
        now = asyncio.get_running_loop().time()
        turn = Turn(due=now)
        # Else it was never copied.
        with suppress(OSError):
            age = time.time() - protector.memory.stat().st_mtime
            turn = replace(turn, copied=now - max(0.0, age), is_slow=False)
        schedule = Schedule(every=every)
        return _Guest(resident=resident, protector=protector, leave=leave, turn=turn, schedule=schedule)

    def _leave(self, residents: Collection[Resident]) -> None:
        # A copy that still runs ends by itself: its machine is away.
        for each in list(residents):
            self._guests.pop(each).leave.close()

    def _begin_one(self, group: asyncio.TaskGroup, guests: Iterable[_Guest]) -> _Guest | None:
        """Begin the copy of one of them, if it is time for one."""
        now = asyncio.get_running_loop().time()
        for each in self._copying:
            each.look(now)
            if each.turn.is_stuck(now) and not each.is_told:
                each.is_told = True
                self.tell(
                    f"{each.resident.name}: the sync has made no progress for {STUCK_SECONDS:.0f} s; it "
                    "resumes when the VM's disks and the receiver respond"
                )
        found = following({each: each.turn for each in (*guests, *self._copying)}, now)
        if found is not None:
            found.turn, found.is_told = found.turn.begun(now), False
            task = self._copying[found] = group.create_task(self._copy(found))
            task.add_done_callback(lambda _: self._copying.pop(found))
        return found

    async def _copy(self, guest: _Guest) -> Exception | None:
        """Why there is no copy, if there is none."""
        loop, before = asyncio.get_running_loop(), guest.schedule
        try:
            await guest.protector.copy()
        except HINDRANCES as error:
            guest.schedule, pause, news = before.held_up(told(error), now=loop.time())
            may_pass = isinstance(error, AwayError) and not isinstance(error, UnreadableWhileOffError)
            if isinstance(error, NoPointDueError) or (may_pass and before.failures < AWAY_TRIES):
                guest.schedule, news = replace(before, failures=before.failures + 1), False
            if news and guest.resident in self._guests:
                guest.protector.reports.held_up(told(error), pause)
            guest.turn = guest.turn.ended(loop.time(), complete=False, pause=pause)
            return error
        guest.schedule, pause = before.copied(began=guest.turn.tried, now=loop.time())
        guest.turn = guest.turn.ended(loop.time(), complete=True, pause=pause)
        return None
