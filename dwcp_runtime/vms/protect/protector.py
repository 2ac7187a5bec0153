"""Copies a machine to a receiver, once or for as long as it is asked to."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, NoReturn, TypeVar

from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import greet
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.first_error import as_dwcp_error, first_error
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.combined_progress import JointProgress
from dwcp_runtime.transport.send.connections import ControlConnection, ControlLine
from dwcp_runtime.transport.send.request import FEW_BYTES, SendRequest, Since
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.vms.errors import MachineError, NotNowError
from dwcp_runtime.vms.protect.disk_source import DiskSource, KnownBlocks, Memory, TextSource
from dwcp_runtime.vms.protect.point_in_time import RunningMachine, View
from dwcp_runtime.vms.protect.state_directory import companion_file
from dwcp_runtime.vms.protect.tracking_check import Mismatch, Position, compare_slices
from dwcp_runtime.vms.recovery_points.capacity import RetentionCost
from dwcp_runtime.vms.recovery_points.record import Disk, Record
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest
from dwcp_runtime.vms.recovery_points.state_files import described, written
from dwcp_runtime.vms.recovery_points.store_layout import name_to_send
from dwcp_runtime.vms.recovery_points.vm_config import starts_of

T = TypeVar("T")

DISKS_AT_A_TIME: Final = 4
"""Each transfer spends a few round trips on its beginning and end."""


Known = Mapping[str, KnownBlocks]
"""By disk."""

HINDRANCES: Final = (DwcpError, MachineError)

FIRST_PAUSE_SECONDS: Final = 5.0
"""After a first failure. Each further one doubles it, up to the time between two copies."""

LEAST_PAUSE_SECONDS: Final = 1.0
"""Where a copy takes longer than the time to the next one."""

SAY_AGAIN_SECONDS: Final = 3600.0
"""What still holds a copy up is told again after that."""


@dataclass(frozen=True, kw_only=True)
class Protection:
    vm: str
    host: str
    every_seconds: int | None
    keep: int


class PointSender:
    """One point. `run` may be called once. `before` is what is known of each disk as of the last view."""

    def __init__(
        self, view: View, protection: Protection, request: SendRequest, dial: Dial, before: Known
    ) -> None:
        self._view = view
        self._protection = protection
        self._request = request
        self._dial = dial
        self._before = before
        self.known: dict[str, KnownBlocks] | None = None
        """The same as of this view, whatever came of the point; None where the view was not looked at."""
        self.written = 0
        """Bytes of the disks that may differ from the last view."""
        self.late: str | None = None
        """Why the receiver has put the point aside; None: it is the newest there."""
        self.retention_cost: RetentionCost | None = None
        """Reported by a receiver without reflinks for the first recovery point, and while it does not fit."""
        # A receiver without the capability would refuse the name.
        self._told_uuid = view.uuid if Capability.UUID in request.needs else None
        self._retention: RetentionRequest | None = None
        if Capability.RETENTION in request.needs:
            self._retention = RetentionRequest.of(protection.keep, starts_of(self._record(())))
        self._joint = JointProgress(name=protection.vm, peer=request.peer)
        self._begin = asyncio.get_running_loop().time()

    async def run(self) -> Record:
        """The record of the point, once the receiver has all of it. DwcpError."""
        moment = self._view.instant.isoformat()
        sources = await asyncio.gather(
            *(
                asyncio.to_thread(DiskSource, disk, moment=moment, known=self._before.get(disk.name))
                for disk in self._view.disks
            )
        )
        self.known = {each.name: each.known for each in sources if each.known}
        self._joint.size = sum(each.size for each in sources)
        self.written = sum(each.written for each in sources)
        limit = asyncio.Semaphore(1 if self._is_limited() else DISKS_AT_A_TIME)
        try:
            async with asyncio.TaskGroup() as group:
                sent = [group.create_task(self._send_disk(each, limit)) for each in sources]
        except ExceptionGroup as errors:
            raise first_error(errors) from None
        if self._view.check_unchanged is not None:
            await self._view.check_unchanged()
        found = self._record([each.result() for each in sent])
        text = TextSource(await asyncio.to_thread(written, found, self._view.kept.contents))
        sender = self._sender(None, text, count=text.size)
        await self._finish(sender, carries=False)
        for _, outcome, detail in sender.outcomes:
            if outcome is Outcome.CHANGED:
                self.retention_cost = RetentionCost.decode(detail)
            else:
                self.late = detail.decode(errors="replace")
        return found

    async def _send_disk(self, source: DiskSource, limit: asyncio.Semaphore) -> Disk:
        async with limit:
            sender = self._sender(source.name, source, count=source.written, since=source.since)
            try:
                await self._finish(sender, carries=True)
            finally:
                known = KnownBlocks(size=source.size, block_size=sender.block_size, digests=sender.digests)
                if known.digests.count and self.known is not None:
                    self.known[source.name] = known
        return Disk(
            name=source.name,
            size=source.size,
            block_size=known.block_size,
            root=known.digests.root(source.size, known.block_size).hex(),
            encrypted=any(each.encrypted for each in self._view.disks if each.name == source.name),
        )

    def _sender(
        self, disk: str | None, source: BlockSource, *, count: int, since: Since | None = None
    ) -> Sender:
        name = name_to_send(self._protection.vm, disk, uuid=self._told_uuid)
        request = replace(
            self._request.with_streams_for(count),
            name=name if self._retention is None else self._retention.add_to(name),
            source=lambda: source,
            since=since if since and self._before[str(disk)].block_size == self._request.block_size else None,
            by_control=count <= FEW_BYTES and not self._is_limited(),
        )
        return Sender(request, dial=self._dial)

    def _is_limited(self) -> bool:
        return bool(self._request.rate_limit or self._request.rate_now())

    async def _finish(self, sender: Sender, *, carries: bool) -> None:
        with self._joint.watch(sender, carries=carries):
            await sender.run()
        if sender.error is not None:
            raise sender.error

    def _record(self, disks: Sequence[Disk]) -> Record:
        return Record(
            vm=self._protection.vm,
            instant=self._view.instant,
            host=self._protection.host,
            hypervisor=self._view.hypervisor,
            definition=self._view.definition,
            frozen=self._view.not_frozen_why is None,
            not_frozen_why=self._view.not_frozen_why,
            every_seconds=self._protection.every_seconds,
            keep=self._protection.keep,
            disks=tuple(disks),
            state=described(self._view.kept.contents),
            display_password=self._view.display_password,
            stopped=self._view.stopped,
            autostart=self._view.autostart,
        )

    def progress(self) -> Progress:
        return self._joint.now(asyncio.get_running_loop().time() - self._begin)


@dataclass(frozen=True, kw_only=True)
class Copied:
    record: Record
    age: float
    """Seconds from its instant to its arrival."""
    seconds: float
    """From the begin of the copy to then."""
    written: int
    progress: Progress
    late: str | None
    """Why the receiver has put it aside; None: it is the newest there."""
    retention_cost: RetentionCost | None = None


@dataclass(frozen=True, kw_only=True)
class Reports:
    begun: Callable[[View, Memory], None]
    copied: Callable[[Copied], None]
    held_up: Callable[[str, float], None]
    """Why, and in how many seconds it tries again."""
    mismatch: Callable[[Mismatch], None] = lambda _: None


@dataclass(frozen=True, kw_only=True)
class Schedule:
    """When the next copy is due, and what to say meanwhile. Times are seconds of one clock."""

    every: float
    failures: int = 0
    last_reason: str | None = None
    reported_at: float = 0.0

    def copied(self, *, began: float, now: float) -> tuple[Schedule, float]:
        """A copy that began then is complete. How long to wait for the next one."""
        pause = max(LEAST_PAUSE_SECONDS, began + self.every - now)
        return Schedule(every=self.every), pause

    def held_up(self, why: str, *, now: float) -> tuple[Schedule, float, bool]:
        """There is no copy. How long to wait, and whether to say why."""
        pause = min(self.every, FIRST_PAUSE_SECONDS * 2 ** min(self.failures, 20))
        news = why != self.last_reason or now - self.reported_at >= SAY_AGAIN_SECONDS
        after = replace(self, failures=self.failures + 1)
        if news:
            after = replace(after, last_reason=why, reported_at=now)
        return after, pause, news


@dataclass
class Protector:
    """One machine to one receiver. `memory` is the file in which it remembers between two copies."""

    machine: RunningMachine
    protection: Protection
    request: SendRequest
    dial: Dial
    memory: Path
    reports: Reports
    compare_all: bool = False
    """Whether to read all blocks, including those that changed block tracking reports as unchanged."""
    checked_blocks: int = 0
    """Blocks that the tracking check has covered. It shows progress while nothing is being sent."""
    _sender: PointSender | None = None

    def progress(self) -> Progress | None:
        return self._sender.progress() if self._sender else None

    async def run(self, every: float) -> NoReturn:
        loop = asyncio.get_running_loop()
        schedule = Schedule(every=every)
        while True:
            began = loop.time()
            try:
                await self.copy()
                schedule, pause = schedule.copied(began=began, now=loop.time())
            except HINDRANCES as error:
                schedule, pause, news = schedule.held_up(told(error), now=loop.time())
                if news:
                    self.reports.held_up(told(error), pause)
            await asyncio.sleep(pause)

    async def copy(self) -> Copied:
        """Make one recovery point. One of HINDRANCES where that can't be."""
        try:
            return await self._copy()
        except DwcpError as error:
            if error.code is ErrorCode.IO and not error.from_peer:
                raise NotNowError(error.message) from error
            raise
        except MachineError:
            raise
        except OSError as error:
            raise of_this_host(error) from error
        except Exception as error:
            raise as_dwcp_error(error) from error

    async def _copy(self) -> Copied:
        began, line = time.monotonic(), ControlLine()
        try:
            # The machine is left alone while nobody would take a copy.
            known = await self._reach(line)
            optional = known & (Capability.UUID | Capability.RETENTION)
            request = replace(self.request, line=line, needs=self.request.needs | optional)
            return await self._copy_by(request, began)
        finally:
            await line.shut()

    async def _copy_by(self, request: SendRequest, began: float) -> Copied:
        memory = await asyncio.to_thread(Memory.read, self.memory)
        mark = f"{datetime.now(UTC):%Y%m%dT%H%M%S.%f}"
        async with self.machine.view(mark, since=memory.mark) as view:
            # Another machine may have taken the name.
            memory = memory.of(view.uuid)
            self.reports.begun(view, memory)
            known, position = await self._trusted_digests(view, memory)
            sender = self._sender = PointSender(view, self.protection, request, self.dial, known)
            try:
                record = await _unless_given_up(sender.run(), view)
                age = (datetime.now(UTC) - record.instant).total_seconds()
                seconds = time.monotonic() - began
            finally:
                self._sender = None
                # Without a new bitmap, the stored digests remain the base of the next sync.
                if sender.known is not None and view.check_unchanged is None:
                    Memory(mark=view.mark or mark, uuid=view.uuid, known=sender.known).write(self.memory)
        position.write(self._position_file)
        copied = Copied(
            record=record,
            age=age,
            seconds=seconds,
            written=sender.written,
            progress=sender.progress(),
            late=sender.late,
            retention_cost=sender.retention_cost,
        )
        self.reports.copied(copied)
        return copied

    @property
    def _position_file(self) -> Path:
        return companion_file(self.memory, "compared")

    def _count_checked(self, blocks: int) -> None:
        self.checked_blocks += blocks

    async def _trusted_digests(self, view: View, memory: Memory) -> tuple[Known, Position]:
        """Check changed block tracking against the source. Returns the digests that this sync can rely on,
        and the position of the next check."""
        position = Position.read(self._position_file)
        if not self.compare_all:
            interval = self.protection.every_seconds
            comparing = compare_slices(
                view.disks,
                memory.known,
                position,
                now=time.time(),
                interval=interval,
                on_progress=self._count_checked,
            )
            position, mismatch = await _unless_given_up(comparing, view)
            if mismatch is None:
                return memory.known, position
            if view.check_unchanged is not None:
                # A VM that has started in the meantime explains the difference.
                await view.check_unchanged()
            self.reports.mismatch(mismatch)
        # If this sync is killed, the next one must not rely on the digests either.
        replace(memory, known={}).write(self.memory)
        return {}, position

    async def _reach(self, line: ControlLine) -> Capability:
        """What the receiver and this side can do."""
        channel = await self.dial(SocketPlan())
        try:
            agreement = await greet(channel, self.request.offer, initiator=True)
            if Capability.POINTS not in agreement.capabilities:
                raise DwcpError(
                    ErrorCode.VERSION,
                    f"{self.request.peer} runs a version that cannot store recovery points; upgrade it",
                )
            line.keep(ControlConnection(channel, agreement, name=self.request.peer))
            return agreement.capabilities
        except BaseException:
            channel.close()
            raise


def of_this_host(error: OSError) -> NotNowError:
    return NotNowError(f"{error.filename or 'this host'}: {error.strerror or error}")


def told(error: Exception) -> str:
    """One of HINDRANCES in words."""
    return error.told if isinstance(error, DwcpError) else str(error)


async def _unless_given_up(work: Awaitable[T], view: View) -> T:
    sending = asyncio.ensure_future(work)
    watching = asyncio.ensure_future(view.given_up())
    try:
        await asyncio.wait({sending, watching}, return_when=asyncio.FIRST_COMPLETED)
        if not sending.done():
            raise NotNowError(watching.result())
        return sending.result()
    finally:
        for each in (sending, watching):
            each.cancel()
        await asyncio.wait({sending, watching})
