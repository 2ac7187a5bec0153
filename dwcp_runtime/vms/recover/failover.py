"""The start of one machine from its copy, or the rest of one that was cut. What is noted of it lies beside
the disks of all, in `.starts/NAME.json`."""

from __future__ import annotations

import asyncio
import fcntl
import os
import time
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime
from itertools import groupby
from pathlib import Path
from typing import Final, Literal

import msgspec

from charts_py.contract.program.terminal import line
from dwcp_runtime.api.models.recovery import Machine
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.vms.errors import DamagedError, MachineError, NotNowError, NotStartedError
from dwcp_runtime.vms.recover import hypervisor, partial_downloads, point_in_time, script_runner
from dwcp_runtime.vms.recover.hypervisor import Domain
from dwcp_runtime.vms.recover.region_client import Region
from dwcp_runtime.vms.recover.selection import Selection, describe_skipped, select
from dwcp_runtime.vms.recovery_points.start_order import is_among
from dwcp_runtime.vms.recovery_points.store_layout import THIN_SUFFIX, encoded
from dwcp_runtime.vms.start.autostart import autostart

_STARTS: Final = ".starts"

_WAIT_SECONDS: Final = 10.0
"""What was killed is gone by then."""

State = Literal["answered", "started", "stopped", "failed"]
"""`started`: the VM runs, but has no console or guest agent. `stopped`: the VM was restored but not started,
because it was shut off at its recovery point."""

_MISMATCHED_TWICE: Final = "two downloads did not match their checksums"

_MAX_UNCONFIRMED: Final = 3
"""Stop after this many mismatches that the region does not confirm, because this host may be at fault."""

HINDRANCES: Final = (MachineError, OSError)


@dataclass(frozen=True, kw_only=True)
class NotedStart:
    """The last start that was begun here."""

    format: Literal[1] = 1
    point: str
    start: str
    """The mark that the machine gets."""
    folder: str
    """Where its disks lie."""
    is_ready: bool = False
    """Whether all is here, and libvirt has the machine."""
    stopped: bool = False
    """True if the VM was shut off at the recovery point."""
    autostart: bool = False
    """True if the source VM started when its host booted."""
    point_in_time: datetime | None = None
    """The limit with which the recovery point was selected."""


class Home:
    """Where the disks of one machine go, below `images`."""

    def __init__(self, images: Path, machine: Machine) -> None:
        self._images = images
        self._short = encoded(machine.name)
        self._home = images / self._short
        self._note = images / _STARTS / f"{self._short}.json"

    def read(self) -> NotedStart | None:
        try:
            return msgspec.json.decode(self._note.read_bytes(), type=NotedStart)
        except (OSError, ValueError):
            return None

    def folder(self, point: str) -> Path:
        """For the disks of this copy. Those of another one stay as they are, whoever has put them there."""
        note = self.read()
        is_free = not any(self._home.glob(f"*{THIN_SUFFIX}"))
        if is_free or (note is not None and (note.point, note.folder) == (point, str(self._home))):
            return self._home
        return self._images / f"{self._short}.{point}"

    def write(self, note: NotedStart) -> None:
        """OSError."""
        write_synced(self._note, msgspec.json.encode(note))

    @asynccontextmanager
    async def held(self) -> AsyncIterator[int]:
        """Nobody else starts the machine meanwhile. The descriptor of the lock is for those who go on with
        that. OSError, NotStartedError."""
        self._note.parent.mkdir(mode=0o700, exist_ok=True)
        lock = os.open(self._note.with_suffix(".lock"), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        try:
            deadline = time.monotonic() + _WAIT_SECONDS
            while not _locked(lock):
                if time.monotonic() > deadline:
                    raise NotStartedError("another `dwcp recover` is already starting this VM on this host")
                await asyncio.sleep(0.1)
            yield lock
        finally:
            os.close(lock)


def _locked(file: int) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """What holds for all machines."""

    images: Path
    wishes: Mapping[str, str] = field(default_factory=dict)
    """For the region's commands, such as the network."""
    expected: str
    seconds: float
    again: bool
    """Whether to start machines, too, that were started elsewhere since."""
    point_in_time: datetime | None = None
    """Use no recovery point after this time."""
    boot_stopped: bool = False
    """Also start the VMs that were shut off at their recovery point."""

    def leaves_off(self, selection: Selection) -> bool:
        return selection.stopped and not self.boot_stopped


@dataclass(frozen=True, kw_only=True)
class Attempt:
    selection: Selection
    state: State
    got: float | None = None
    """Seconds until its disks were here; None: they had been."""
    answered: float | None = None
    """Seconds from its start."""
    by: str | None = None
    """Who answered: `console` or `agent`."""
    why: str | None = None
    """Why it failed."""

    @property
    def machine(self) -> Machine:
        return self.selection.machine


class Recovery:
    """The failover of one VM: first `bring` its disks, then `start` it.

    `does` receives the current step, and `warn` a message for the operator.
    """

    def __init__(
        self,
        region: Region,
        wanted: Wanted,
        selection: Selection,
        does: Callable[[str], None],
        warn: Callable[[str], None],
    ) -> None:
        self._region = region
        self._wanted = wanted
        self.selection = selection
        self._home = Home(wanted.images, selection.machine)
        self._does = does
        self._warn = warn
        self.got: float | None = None

    @property
    def machine(self) -> Machine:
        return self.selection.machine

    async def bring(self) -> None:
        """Have the machine here, off, unless it runs. One of HINDRANCES."""
        begun = time.monotonic()
        async with self._home.held() as lock:
            found, note = await here(self._home, self.machine), self._home.read()
            if restored := already_restored(self.selection, self._wanted, found, note):
                self.selection = restored
                return
            if found is not None:
                # Without its disks, or as it was before it ran elsewhere.
                await hypervisor.undefine(found)
                # The user may have started that domain, so its disks stay.
                note = None
            await self._restore_with_fallback(lock, note)
        self.got = time.monotonic() - begun
        self._does("is ready to start")

    async def _restore_with_fallback(self, lock: int, earlier: NotedStart | None) -> None:
        """Download and define the VM. If its recovery point is damaged, continue with the next older one."""
        rejected: dict[str, str] = {}
        while (point := self.machine.point) is not None:
            if self.selection.skipped:
                self._warn(f"{describe_skipped(self.selection.skipped)}; falling back to {point}")
            if earlier is not None and not earlier.is_ready and earlier.point != point:
                await self._discard(earlier.folder, point, lock)
            try:
                await self._restore(point, lock)
                return
            except DamagedError as error:
                rejected[point] = error.damage
            earlier = self._home.read()
            self.selection = await select(self._region, self.machine, self._wanted.point_in_time, rejected)
            if self.machine.point and list(rejected.values()).count(_MISMATCHED_TWICE) >= _MAX_UNCONFIRMED:
                raise NotNowError(
                    f"the downloads of {_MAX_UNCONFIRMED} recovery points did not match their checksums, but "
                    "the region reports no damage. Check this host's disk and memory, or choose an older "
                    f"recovery point with {point_in_time.OPTION}"
                )
        raise NotNowError(no_usable_point(self.machine))

    async def _restore(self, point: str, lock: int) -> None:
        """Raise DamagedError if the recovery point is at fault. Repeat a download that went wrong once."""
        for _ in range(2):
            try:
                result = await self._run_script(point, lock)
            except NotNowError:
                # The region refuses the script if it has found damage since the point was selected.
                await self._require_intact(point)
                raise
            if result.done:
                return
            if result.mismatched:
                self._does("is waiting for the region to verify its disks")
                await self._region.reread(self.machine.name, point)
            if not result.lacks:
                await self._require_intact(point)
            if not result.mismatched:
                raise NotNowError(result.why)
            await self._discard(str(self._home.folder(point)), point, lock, only=result.mismatched)
        raise DamagedError(point, _MISMATCHED_TWICE)

    async def _require_intact(self, point: str) -> None:
        if damage := await self._region.damage(self.machine.name, point):
            raise DamagedError(point, damage)

    async def _run_script(self, point: str, lock: int) -> script_runner.Said:
        self._does("is downloading its disks")
        folder = self._home.folder(point)
        wishes = {**self._wanted.wishes, "folder": str(folder)}
        how = await self._region.how_to_start(self.machine.name, point, wishes)
        note = NotedStart(
            point=how.point,
            start=how.start,
            folder=str(folder),
            stopped=self.selection.stopped,
            autostart=bool(autostart(await self._region.record(self.machine.name, point))),
            point_in_time=self._wanted.point_in_time,
        )
        self._home.write(note)
        result = await script_runner.run(how.commands, lock=lock, until="defined")
        if result.done:
            self._home.write(replace(note, is_ready=True))
        return result

    async def _discard(self, folder: str, point: str, lock: int, *, only: Sequence[str] = ()) -> None:
        record = await self._region.record(self.machine.name, point)
        await partial_downloads.discard(folder, self.machine.name, record, lock=lock, only=only)

    async def start(self) -> Attempt:
        """Start what is here unless it runs, and wait for its answer. One of HINDRANCES."""
        async with self._home.held():
            found = await self._found()
            is_new, note = not found.is_on, self._home.read()
            if not _is_told(self.machine, found):
                # First: the region knows whether the machine has gone on elsewhere since.
                point = None if note is None else note.point
                await self._region.taken_over(self.machine.name, point, found.starts[-1])
            if is_new and self._wanted.leaves_off(self.selection):
                return Attempt(selection=self.selection, state="stopped", got=self.got)
            if is_new:
                self._does("is starting")
                # Only after the commit, or a reboot of this host could start a second instance.
                if note is not None and note.autostart and note.start == found.starts[-1]:
                    await hypervisor.enable_autostart(found)
                await hypervisor.start(found)
                found = await self._found()
        self._does("is booting")
        begun = time.monotonic()
        by = await hypervisor.first_answer(
            found, expected=self._wanted.expected, seconds=self._wanted.seconds, is_new=is_new
        )
        answered = None if by is None else time.monotonic() - begun
        state: State = "started" if by is None else "answered"
        return Attempt(selection=self.selection, state=state, got=self.got, answered=answered, by=by)

    async def _found(self) -> Domain:
        if (found := await here(self._home, self.machine)) is None:
            raise NotNowError("the VM was removed from libvirt during the failover")
        return found


async def here(home: Home, machine: Machine) -> Domain | None:
    """The machine, if it was started on this host from its copy."""
    marks = {known.start for known in (home.read(), machine.takeover) if known is not None}
    return own(machine, await hypervisor.domains(), marks)


def chosen(machines: Iterable[Machine], only: Sequence[str]) -> list[Machine]:
    return [each for each in machines if not only or is_among(only, (each.name, each.called))]


def groups(machines: Iterable[Machine]) -> list[list[Machine]]:
    """One after the other; those of one start together."""
    found = sorted(machines, key=lambda each: (each.group, each.name))
    return [list(some) for _, some in groupby(found, key=lambda each: each.group)]


def own(machine: Machine, here: Iterable[Domain], marks: Collection[str | None]) -> Domain | None:
    """The machine, where a start with one of these marks has put it here. A name alone makes nobody the
    machine, nor does a mark: a clone has its original's."""
    for each in here:
        is_it = each.uuid == machine.uuid or each.name == machine.called
        if is_it and each.starts and each.starts[-1] in marks:
            return each
    return None


def already_restored(
    selection: Selection, wanted: Wanted, found: Domain | None, note: NotedStart | None
) -> Selection | None:
    """Return the recovery point from which an earlier run restored the VM, or None if it must be restored.

    No I/O. Raises NotNowError if the VM cannot or may not be restored.
    """
    machine = selection.machine
    if found is not None and is_ready(machine, found, note):
        ours = note if note is not None and note.start == found.starts[-1] else None
        source = ours or machine.takeover
        if source is None:
            return selection
        same_request = ours is not None and ours.point_in_time == wanted.point_in_time
        if wanted.point_in_time is None or source.point == machine.point or same_request:
            return selection.resumed_from(source.point, stopped=(ours or selection).stopped)
        if machine.point is not None and (found.is_on or not wanted.again):
            raise NotNowError(
                f"this host has already restored the VM from recovery point {source.point}. To go to "
                f"{machine.point} instead, make sure that the VM is off and add --again. Its current disks "
                "are kept"
            )
    if machine.point is None:
        raise NotNowError(no_usable_point(machine))
    if found is None and machine.takeover is not None and not wanted.again:
        raise NotNowError(runs_elsewhere(machine))
    return None


def no_usable_point(machine: Machine) -> str:
    return f"the VM has no usable recovery point: {machine.why}"


def is_ready(machine: Machine, found: Domain, note: NotedStart | None) -> bool:
    """Whether it runs, or can go on from its disks here."""
    if _is_told(machine, found):
        return True
    is_whole = note is not None and note.is_ready
    if found.is_on:
        # The commands may show a machine to libvirt before it is whole, and without letting it run.
        return is_whole or not found.is_paused
    return note is not None and is_whole and note.point == machine.point


def _is_told(machine: Machine, found: Domain) -> bool:
    """Whether the region says that this one is the machine."""
    return machine.takeover is not None and machine.takeover.start == found.starts[-1]


def runs_elsewhere(machine: Machine) -> str:
    taken = machine.takeover
    assert taken is not None
    since = f"{taken.at:%Y-%m-%dT%H:%M:%SZ}"
    return (
        f"{taken.by} failed this VM over to another host at {since}. If that instance is off too, use --again"
    )


def words(error: Exception) -> str:
    if isinstance(error, OSError) and error.filename:
        return line(f"{error.filename}: {error.strerror}")
    return line(str(error))
