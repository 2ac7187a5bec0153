"""Replicates one VM to a receiver, once or at an interval.

A sync opens a point-in-time view of the VM, sends the changed blocks of each disk, and then sends the record
that completes the recovery point.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final, NoReturn

from charts_py.contract import path_checks
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import negotiate
from dwcp_runtime.transport.connection.patience import ReceiverStalledError
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.first_error import as_dwcp_error, first_error
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query import sync_report
from dwcp_runtime.transport.query.sync_report import FinalPointQuery, SyncReport
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.combined_progress import CombinedProgress
from dwcp_runtime.transport.send.connections import ControlConnection, ControlConnectionCache
from dwcp_runtime.transport.send.request import MAX_CONTROL_CONNECTION_BYTES, DiskDelta, SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.vms.errors import FinalPointCurrentError, RetryableError, VmError
from dwcp_runtime.vms.protect.disk_source import DigestCache, DiskSource, KnownBlocks, TextSource
from dwcp_runtime.vms.protect.failure_report import announcement, report_for
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.point_in_time import IdentifiableSource, PointInTimeView, ReplicationSource
from dwcp_runtime.vms.protect.state_directory import companion_file
from dwcp_runtime.vms.protect.tracking_check import Mismatch, Position, compare_slices
from dwcp_runtime.vms.recovery_points.capacity import RetentionCost
from dwcp_runtime.vms.recovery_points.limits import DEFAULT_KEEP
from dwcp_runtime.vms.recovery_points.record import OPTIONAL_SETTINGS, Disk, Record
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest
from dwcp_runtime.vms.recovery_points.state_files import describe_state_files, encode_record
from dwcp_runtime.vms.recovery_points.store_layout import name_to_send
from dwcp_runtime.vms.recovery_points.vm_config import read_failover_ids

MAX_CONCURRENT_DISKS: Final = 4
"""Disks are sent concurrently because each transfer spends a few round trips on setup and completion."""


KnownDisks = Mapping[str, KnownBlocks]
"""The known block digests, by disk name."""

SYNC_ERRORS: Final = (DwcpError, VmError)

INITIAL_BACKOFF_SECONDS: Final = 5.0
"""The delay after the first failure. It doubles with each further failure, up to the replication interval."""

MIN_DELAY_SECONDS: Final = 1.0
"""The delay between syncs when a sync takes longer than the replication interval."""

REPORT_INTERVAL_SECONDS: Final = 3600.0
"""An error that persists is reported again after this long."""

SYNC_REPORT_TIMEOUT_SECONDS: Final = 5.0
"""How long reporting a failure to the receiver may delay the retry."""

FINAL_POINT_QUERY_TIMEOUT_SECONDS: Final = 60.0
"""A replica store that has just started may first have to read the metadata of all VMs."""


@dataclass(frozen=True, kw_only=True)
class ReplicationSettings:
    """The settings of a replication that are stored in each recovery point's record.

    If `every_seconds` or `keep` is None, the VM keeps the value that it has.
    """

    vm: str
    host: str
    every_seconds: int | None
    keep: int | None


class PointSender:
    """Sends one recovery point. `run` may be called only once.

    `previous` has the block digests of each disk as of the previous view.
    """

    def __init__(
        self,
        view: PointInTimeView,
        settings: ReplicationSettings,
        request: SendRequest,
        dial: Dial,
        previous: KnownDisks,
    ) -> None:
        self._view = view
        self._settings = settings
        self._request = request
        self._dial = dial
        self._previous = previous
        self.known: dict[str, KnownBlocks] | None = None
        """The digests as of this view, even if the sync failed. None until the disks have been mapped."""
        self.dirty_bytes = 0
        """The number of bytes that may differ from the previous view."""
        self.diverged_reason: str | None = None
        """Why the receiver has set the recovery point aside as diverged. None if it is the latest."""
        self.retention_cost: RetentionCost | None = None
        """Reported by a receiver without reflinks for the first recovery point, and while it does not fit."""
        self._retention: RetentionRequest | None = None
        if settings.keep is not None:
            self._retention = RetentionRequest.for_vm(settings.keep, read_failover_ids(self._record(())))
        self._progress = CombinedProgress(name=settings.vm, peer=request.peer)
        self._started_at = asyncio.get_running_loop().time()

    async def run(self) -> Record:
        """Send the recovery point, and return its record once the receiver has all of it.

        Raises DwcpError.
        """
        view_id = self._view.timestamp.isoformat()
        sources = await asyncio.gather(
            *(
                asyncio.to_thread(DiskSource, disk, view_id=view_id, known=self._previous.get(disk.name))
                for disk in self._view.disks
            )
        )
        self.known = {each.name: each.known for each in sources if each.known}
        self._progress.size = sum(each.size for each in sources)
        self.dirty_bytes = sum(each.dirty_bytes for each in sources)
        limit = asyncio.Semaphore(1 if self._is_rate_limited() else MAX_CONCURRENT_DISKS)
        try:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(self._send_disk(each, limit)) for each in sources]
        except ExceptionGroup as errors:
            raise first_error(errors) from None
        if self._view.check_unchanged is not None:
            await self._view.check_unchanged()
        record = self._record([each.result() for each in tasks])
        text = TextSource(await asyncio.to_thread(encode_record, record, self._view.firmware_state.contents))
        sender = self._sender(None, text, count=text.size)
        await self._run_sender(sender, carries_data=False)
        for _, outcome, detail in sender.outcomes:
            if outcome is Outcome.CHANGED:
                self.retention_cost = RetentionCost.decode(detail)
            else:
                self.diverged_reason = detail.decode(errors="replace")
        return record

    async def _send_disk(self, source: DiskSource, limit: asyncio.Semaphore) -> Disk:
        async with limit:
            sender = self._sender(source.name, source, count=source.dirty_bytes, since=source.since)
            try:
                await self._run_sender(sender, carries_data=True)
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
        self, disk: str | None, source: BlockSource, *, count: int, since: DiskDelta | None = None
    ) -> Sender:
        name = name_to_send(self._settings.vm, disk, uuid=self._view.uuid)
        request = replace(
            self._request.with_streams_for(count),
            name=name if self._retention is None else self._retention.add_to(name),
            source=lambda: source,
            delta=since
            if since and self._previous[str(disk)].block_size == self._request.block_size
            else None,
            use_control_connection=count <= MAX_CONTROL_CONNECTION_BYTES and not self._is_rate_limited(),
        )
        return Sender(request, dial=self._dial)

    def _is_rate_limited(self) -> bool:
        return bool(self._request.rate_limit or self._request.current_rate_limit())

    async def _run_sender(self, sender: Sender, *, carries_data: bool) -> None:
        with self._progress.watch(sender, carries_content=carries_data):
            await sender.run()
        if sender.error is not None:
            raise sender.error

    def _record(self, disks: Sequence[Disk]) -> Record:
        return Record(
            vm=self._settings.vm,
            instant=self._view.timestamp,
            host=self._settings.host,
            hypervisor=self._view.hypervisor,
            definition=self._view.definition,
            frozen=self._view.not_frozen_reason is None,
            not_frozen_why=self._view.not_frozen_reason,
            every_seconds=self._settings.every_seconds,
            keep=self._settings.keep or DEFAULT_KEEP,
            omitted=tuple(name for name in OPTIONAL_SETTINGS if getattr(self._settings, name) is None),
            disks=tuple(disks),
            state=describe_state_files(self._view.firmware_state.contents),
            display_password=self._view.display_password,
            stopped=self._view.stopped,
            autostart=self._view.autostart,
        )

    def progress(self) -> Progress:
        return self._progress.snapshot(asyncio.get_running_loop().time() - self._started_at)


@dataclass(frozen=True, kw_only=True)
class SyncResult:
    """The outcome of a successful sync."""

    record: Record
    age: float
    """The replication lag: seconds from the recovery point's timestamp to its arrival."""
    seconds: float
    """The duration of the sync."""
    dirty_bytes: int
    progress: Progress
    diverged_reason: str | None
    """Why the receiver has set the recovery point aside as diverged. None if it is the latest."""
    retention_cost: RetentionCost | None = None


@dataclass(frozen=True, kw_only=True)
class SyncCallbacks:
    """The callbacks through which a `Protector` reports its events."""

    on_start: Callable[[PointInTimeView, DigestCache], None]
    on_complete: Callable[[SyncResult], None]
    on_retry: Callable[[str, float], None]
    """Receives the reason for a failure, and the seconds until the retry."""
    on_mismatch: Callable[[Mismatch], None] = lambda _: None
    on_notice: Callable[[str], None] = lambda _: None


@dataclass(frozen=True, kw_only=True)
class SyncSchedule:
    """Decides when the next sync is due and which failures to report. Times are seconds on one clock."""

    interval: float
    failures: int = 0
    last_reason: str | None = None
    reported_at: float = 0.0

    def after_success(self, *, started_at: float, now: float) -> tuple[SyncSchedule, float]:
        """Return the new schedule and the delay until the next sync."""
        delay = max(MIN_DELAY_SECONDS, started_at + self.interval - now)
        return SyncSchedule(interval=self.interval), delay

    def after_failure(self, reason: str, *, now: float) -> tuple[SyncSchedule, float, bool]:
        """Return the new schedule, the delay until the retry, and whether to report the failure."""
        delay = min(self.interval, INITIAL_BACKOFF_SECONDS * 2 ** min(self.failures, 20))
        should_report = reason != self.last_reason or now - self.reported_at >= REPORT_INTERVAL_SECONDS
        after = replace(self, failures=self.failures + 1)
        if should_report:
            after = replace(after, last_reason=reason, reported_at=now)
        return after, delay, should_report


@dataclass
class Protector:
    """Replicates one VM to one receiver. `digest_path` is the file of its `DigestCache`."""

    source: ReplicationSource
    settings: ReplicationSettings
    request: SendRequest
    dial: Dial
    digest_path: Path
    callbacks: SyncCallbacks
    compare_all: bool = False
    """Whether to read all blocks, including those that changed block tracking reports as unchanged."""
    checked_blocks: int = 0
    """Blocks that the tracking check has covered. It shows progress while nothing is being sent."""
    _sender: PointSender | None = None
    _has_connected: bool = False
    """Whether the current sync has reached the receiver."""
    uuid: str | None = None
    """The VM's UUID, if it is known. It may come from the last view of an earlier process."""
    _is_announced: bool = False
    _stall: ReceiverStalledError | None = None
    """The error of the last sync if the receiver's volume hung, until the volume responds again."""

    def progress(self) -> Progress | None:
        return self._sender.progress() if self._sender else None

    async def run(self, interval: float) -> NoReturn:
        """Sync every `interval` seconds until canceled. Failures are retried with backoff."""
        loop = asyncio.get_running_loop()
        schedule = SyncSchedule(interval=interval)
        while True:
            started_at = loop.time()
            try:
                await self.sync()
                schedule, delay = schedule.after_success(started_at=started_at, now=loop.time())
            except SYNC_ERRORS as error:
                schedule, delay, should_report = schedule.after_failure(error_message(error), now=loop.time())
                if should_report:
                    self.callbacks.on_retry(error_message(error), delay)
            await asyncio.sleep(delay)

    async def sync(self) -> SyncResult:
        """Create one recovery point. Raises one of `SYNC_ERRORS` on failure."""
        self._has_connected = False
        try:
            return await self._sync_or_raise_sync_error()
        except ReceiverStalledError as error:
            # The receiver could not record a report.
            self._stall = error
            raise
        except SYNC_ERRORS as error:
            if self._has_connected:
                await self._report_failure(error)
            raise

    async def _report_failure(self, error: Exception) -> None:
        create_report = partial(report_for, error, vm=self.settings.vm, is_first=not self._has_synced())
        if create_report(uuid=self.uuid) is not None:
            # The VM may have been rebuilt since its last view.
            await self._refresh_uuid()
        if (report := create_report(uuid=self.uuid)) is not None:
            await self._report(report)

    async def _refresh_uuid(self) -> None:
        """Ask the hypervisor for the VM's UUID. If it does not respond, keep the last known UUID."""
        if isinstance(self.source, IdentifiableSource):
            with suppress(VmError, OSError):
                async with asyncio.timeout(SYNC_REPORT_TIMEOUT_SECONDS):
                    self.uuid = await self.source.read_uuid() or self.uuid

    async def announce(self) -> bool:
        """Have the receiver list the VM if it has never been synced. Return False if that failed."""
        self._is_announced = self._is_announced or self._has_synced()
        if not self._is_announced:
            if self.uuid is None:
                await self._refresh_uuid()
            self._is_announced = await self._report(announcement(vm=self.settings.vm, uuid=self.uuid))
        return self._is_announced

    def _has_synced(self) -> bool:
        try:
            return path_checks.exists(self._position_file)
        except OSError:
            return False

    async def _report(self, report: SyncReport) -> bool:
        """Return False if the report may be lost. The next attempt then sends another."""
        with suppress(DwcpError, OSError):
            async with asyncio.timeout(SYNC_REPORT_TIMEOUT_SECONDS):
                await sync_report.send(
                    self.dial, self.request.offer, replace(report, host=self.settings.host)
                )
                return True
        return False

    async def _raise_if_still_stalled(self) -> None:
        """Spare the VM another snapshot. The receiver acknowledges a report only if its volume responds."""
        if self._stall is not None and not await self._report(
            announcement(vm=self.settings.vm, uuid=self.uuid)
        ):
            raise self._stall.with_traceback(None)
        self._stall = None

    async def _sync_or_raise_sync_error(self) -> SyncResult:
        try:
            return await self._connect_and_sync()
        except DwcpError as error:
            if error.code is ErrorCode.IO and not error.from_peer:
                raise RetryableError(error.message) from error
            raise
        except VmError:
            raise
        except OSError as error:
            raise from_os_error(error) from error
        except Exception as error:
            raise as_dwcp_error(error) from error

    async def _connect_and_sync(self) -> SyncResult:
        started_at, line = time.monotonic(), ControlConnectionCache()
        try:
            # Connect first, so that the VM is not disturbed while the receiver is unavailable.
            await self._connect(line)
            self._has_connected = True
            await self._raise_if_still_stalled()
            # Opening the view may hang, or this process may be killed.
            await self.announce()
            request = replace(self.request, connection_cache=line)
            try:
                return await self._sync_with_request(request, started_at)
            except FinalPointCurrentError as current:
                if not await self._is_final_point_lost(current):
                    raise
                FinalPoint(self.digest_path).record_lost(current.uuid)
                self.callbacks.on_notice(
                    "the receiver cannot confirm an intact final recovery point; sending it again"
                )
            return await self._sync_with_request(request, started_at)
        finally:
            await line.close()

    async def _is_final_point_lost(self, current: FinalPointCurrentError) -> bool:
        """Ask the receiver. If it has the recovery point, it also forgets this host's earlier failure."""
        query = FinalPointQuery(point=current.point, host=self.settings.host)
        report = SyncReport(vm=self.settings.vm, uuid=current.uuid, error=None, off=True, final=query)
        try:
            async with asyncio.timeout(FINAL_POINT_QUERY_TIMEOUT_SECONDS):
                return await sync_report.send(self.dial, self.request.offer, report)
        except TimeoutError:
            raise RetryableError(
                "the receiver did not confirm that it has the final recovery point"
            ) from None

    async def _sync_with_request(self, request: SendRequest, started_at: float) -> SyncResult:
        cache = await asyncio.to_thread(DigestCache.read, self.digest_path)
        self.uuid = self.uuid or cache.uuid
        checkpoint_id = f"{datetime.now(UTC):%Y%m%dT%H%M%S.%f}"
        async with self.source.view(checkpoint_id, since=cache.checkpoint_id) as view:
            if cache.uuid not in (None, view.uuid):
                self.callbacks.on_notice(
                    f"this name used to belong to the VM with UUID {cache.uuid}. The receiver stores the two "
                    "VMs separately, and /v1/vms lists the name of each"
                )
            cache, self.uuid = cache.for_vm(view.uuid), view.uuid
            self.callbacks.on_start(view, cache)
            known, position = await self._trusted_digests(view, cache)
            sender = self._sender = PointSender(view, self.settings, request, self.dial, known)
            try:
                record = await _run_unless_aborted(sender.run(), view)
                age = (datetime.now(UTC) - record.instant).total_seconds()
                seconds = time.monotonic() - started_at
            finally:
                self._sender = None
                # Without a new bitmap, the stored digests remain the base of the next sync.
                if sender.known is not None and view.check_unchanged is None:
                    DigestCache(
                        checkpoint_id=view.checkpoint_id or checkpoint_id, uuid=view.uuid, known=sender.known
                    ).write(self.digest_path)
        position.write(self._position_file)
        FinalPoint(self.digest_path).record_point(record.point_name)
        result = SyncResult(
            record=record,
            age=age,
            seconds=seconds,
            dirty_bytes=sender.dirty_bytes,
            progress=sender.progress(),
            diverged_reason=sender.diverged_reason,
            retention_cost=sender.retention_cost,
        )
        self.callbacks.on_complete(result)
        return result

    @property
    def _position_file(self) -> Path:
        return companion_file(self.digest_path, "compared")

    def _count_checked(self, blocks: int) -> None:
        self.checked_blocks += blocks

    async def _trusted_digests(
        self, view: PointInTimeView, cache: DigestCache
    ) -> tuple[KnownDisks, Position]:
        """Check changed block tracking against the source.

        Returns the digests that this sync can rely on, and the position of the next check.
        """
        position = Position.read(self._position_file)
        if not self.compare_all:
            interval = self.settings.every_seconds
            comparing = compare_slices(
                view.disks,
                cache.known,
                position,
                now=time.time(),
                interval=interval,
                on_progress=self._count_checked,
            )
            position, mismatch = await _run_unless_aborted(comparing, view)
            if mismatch is None:
                return cache.known, position
            if view.check_unchanged is not None:
                # A VM that has started in the meantime explains the difference.
                await view.check_unchanged()
            self.callbacks.on_mismatch(mismatch)
        # If this sync is killed, the next one must not rely on the digests either.
        replace(cache, known={}).write(self.digest_path)
        return {}, position

    async def _connect(self, line: ControlConnectionCache) -> None:
        """Open the control connection."""
        channel = await self.dial(SocketOptions())
        try:
            agreement = await negotiate(channel, self.request.offer, initiator=True)
            line.put(ControlConnection(channel, agreement, name=self.request.peer))
        except BaseException:
            channel.close()
            raise


def from_os_error(error: OSError) -> RetryableError:
    return RetryableError(f"{error.filename or 'this host'}: {error.strerror or error}")


def error_message(error: Exception) -> str:
    """Return the user-facing message for one of `SYNC_ERRORS`."""
    return error.display_message if isinstance(error, DwcpError) else str(error)


async def _run_unless_aborted[T](work: Awaitable[T], view: PointInTimeView) -> T:
    """Await `work`, but cancel it and raise RetryableError if the view is aborted first."""
    work_task = asyncio.ensure_future(work)
    abort_task = asyncio.ensure_future(view.wait_for_abort())
    try:
        await asyncio.wait({work_task, abort_task}, return_when=asyncio.FIRST_COMPLETED)
        if not work_task.done():
            raise RetryableError(abort_task.result())
        return work_task.result()
    finally:
        for task in (work_task, abort_task):
            task.cancel()
        await asyncio.wait({work_task, abort_task})
