"""Receive one file: serve its control connection, sync the stage, and publish the file when it is complete.

Memory use is one block buffer per stream, plus two per CPU, plus two, as far as the shared budget allows; a
stream without a buffer waits. In addition, each block of the file needs up to 18 bytes (one more while HAVE
is sent), and each of the `MAX_ANSWERED_PAGES` pages needs 16.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from collections.abc import Callable
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final

from dwcp_runtime.process.shield import shield
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.file_version import Origin, Version
from dwcp_runtime.transport.lifetime import Lifetime
from dwcp_runtime.transport.progress import BlockTally, Progress, State
from dwcp_runtime.transport.receive import point_parts
from dwcp_runtime.transport.receive.block_sink import BlockSink, StoreResult
from dwcp_runtime.transport.receive.budgets import BufferQuota, DiskSpace
from dwcp_runtime.transport.receive.image_indexer import ImageIndexer
from dwcp_runtime.transport.receive.known_pages import KnownPages
from dwcp_runtime.transport.receive.point_handler import PointHandler, handler_for
from dwcp_runtime.transport.receive.stage_work import StageWork
from dwcp_runtime.transport.receive.staging import BaselineChanges, Staging
from dwcp_runtime.transport.receive.streams import BlockIntake, BlockReader, ReceiveStreams
from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.limits import MAX_ENTRIES, MAX_OUTCOMES
from dwcp_runtime.transport.wire.runs import Run

SYNC_THRESHOLD_BYTES: Final = 64 << 20
"""Sync early once this many bytes have been written."""

SYNC_INTERVAL_SECONDS: Final = 0.25
"""Written blocks are synced after this long, which determines how long a sender waits for DURABLE."""

REPORT_INTERVAL_SECONDS: Final = 0.5


@dataclass(frozen=True, kw_only=True)
class SharedResources:
    """The resources and settings that all transfers of a receiver share."""

    directory: Path
    threads: Executor
    bursts: asyncio.Semaphore
    images: ImageIndexer
    space: DiskSpace
    write_devices: bool
    super_user: bool


async def refuse_late_stream(connection: FrameConnection) -> None:
    """Tell the sender that its transfer has ended, without reporting a failure on this side.

    A short transfer can finish while some of its data connections are still in their handshake.
    """
    await connection.send_error(DwcpError(ErrorCode.UNKNOWN_TRANSFER, "the transfer has already ended"))


class IncomingTransfer:
    """A transfer that is being received. `token` is the secret with which data connections attach to it.

    `on_progress` is called from any thread when a block has been read, copied or synced.
    """

    def __init__(
        self,
        shared: SharedResources,
        connection: FrameConnection,
        request: frames.Open,
        *,
        peer: str,
        streams: int,
        quota: BufferQuota,
        on_progress: Callable[[], None],
        changes: BaselineChanges | None = None,
        point_handler: PointHandler | None = None,
    ) -> None:
        self.token = secrets.token_bytes(16)
        self.ended = asyncio.Event()
        self.published: Path | None = None
        self.trace_context: bytes | None = None
        """The sender's trace context, if it sent TRACE."""
        self._shared = shared
        self._connection = connection
        self._request = request
        self._changes = changes
        self._point_handler = point_handler
        self._peer = peer
        self._on_progress = on_progress
        self._version: Version | None = None
        self._pages: KnownPages | None = None
        self._offered_baseline = request.baseline if changes is None else None
        self._loop = asyncio.get_running_loop()
        self._quota = quota
        self._streams = ReceiveStreams(allowed=streams, quota=quota, block_size=request.block_size)
        self._staging: Staging | None = None
        self._work = StageWork()
        self._intake: BlockIntake | None = None
        self._opening: asyncio.Future[Staging] | None = None
        # Both are set for each stored block. `_sync_loop` waits for the first, and `_publish` for the second.
        self._unsynced_blocks = asyncio.Event()
        self._more_stored = asyncio.Event()
        self._expected_root: asyncio.Future[bytes] = self._loop.create_future()
        self._lifetime = Lifetime(State.RUNNING)
        self._started_at = time.time()
        self._started_monotonic = time.monotonic()
        self._resumed_bytes = 0
        self._fit_at_start = True
        """Whether the disk had enough space for the file when the transfer started."""
        self._tally = BlockTally()
        self._sync_seconds = 0.0
        self._refused_entries = 0
        """The number of files in a bundle that could not be stored as they were sent."""

    def supersede(self) -> None:
        """Stop this session because another connection has opened the same transfer.

        Usually the sender has reconnected. The error is not retryable, because otherwise two processes that
        send the same file would keep superseding each other.
        """
        self._work.stop(
            DwcpError(
                ErrorCode.BUSY,
                "another connection has taken over this transfer: either the sender reconnected, or two "
                "commands are sending the same file",
                retryable=False,
            )
        )

    async def interrupt(self) -> None:
        """Ask the sender to retry later, and wait until the transfer has stopped."""
        self._work.stop(
            DwcpError(ErrorCode.DRAINING, "this receiver is shutting down; the transfer can resume later")
        )
        await self.ended.wait()

    async def run(self) -> None:
        """Run the transfer to completion and release its resources. Raise `DwcpError` if it failed."""
        try:
            await self._lifetime.run(self._run())
            error = self._lifetime.error
            if error is not None and error.code is ErrorCode.DRAINING:
                # Flushing the partial file can take long. Until then, the sender would see only that its
                # streams were closed, and could fail with that error instead.
                await self._connection.send_error(error)
        finally:
            await asyncio.shield(self._close_and_reclaim())
            self._streams.pool.close()
            self._quota.close()
            self.ended.set()
        if (error := self._lifetime.error) is not None:
            raise error from error.__cause__

    async def _run(self) -> None:
        staging = self._staging = await self._open_stage()
        async with asyncio.TaskGroup() as group:
            stop_waiter = group.create_task(self._work.wait_stopped())
            background = [group.create_task(self._sync_loop(staging)), stop_waiter]
            intake = await self._send_opened(staging)
            background.append(group.create_task(self._report_loop(staging, intake.sink)))
            background.append(group.create_task(self._read_control_frames(staging, intake)))
            expected = await self._expected_root
            await self._publish(staging, intake, expected)
            for task in background:
                task.cancel()
            await self._connection.send(frames.Finished(root=expected))

    async def _open_stage(self) -> Staging:
        """Open the stage in a thread, and send PINGs while the blocks of an earlier attempt are verified."""
        # Use a dedicated thread. Verifying a large file is slow, and all transfers need the event loop's few
        # default threads to sync and publish.
        thread = ThreadPoolExecutor(max_workers=1, thread_name_prefix="open")
        self._opening = self._loop.run_in_executor(thread, self._open_stage_blocking)
        thread.shutdown(wait=False)
        return await self._connection.with_pings(shield(self._opening))

    def _open_stage_blocking(self) -> Staging:
        staging = Staging.open(
            self._shared.directory,
            self._request,
            changes=self._changes,
            point_handler=self._point_handler,
            on_progress=self._on_block_read,
            write_devices=self._shared.write_devices,
            super_user=self._shared.super_user,
        )
        if staging.target.is_image or isinstance(self._request, frames.Unpack):
            self._shared.images.catch_up(staging.target.path, self._request.size, self._offered_baseline)
        return staging

    def _on_block_read(self, _done: int) -> None:
        # Abort the verification if the transfer stops.
        self._work.raise_if_stopped()
        self._on_progress()

    async def _send_opened(self, staging: Staging) -> BlockIntake:
        """Prepare to store blocks, then send OPENED and the HAVE frames."""
        have, entries = staging.block_map.durable_blocks, staging.block_map.durable()
        zero_runs: list[Run] = []
        if staging.has_baseline:
            have, entries = 0, iter(())
        elif have and self._lists_zero_runs:
            zero_runs, entries = await self._work.run(staging.block_map.durable_with_zero_runs)
        pages = self._pages = KnownPages(staging, self._shared.images.inventory)
        await self._work.run(pages.open_baseline, self._offered_baseline)
        sink = BlockSink(staging, baseline=pages.baseline)
        intake = self._intake = BlockIntake(
            sink=sink,
            pool=self._streams.pool,
            work=self._work,
            threads=self._shared.threads,
            bursts=self._shared.bursts,
            on_stored=partial(self._on_stored, sink),
        )
        await self._connection.send(
            frames.Opened(
                transfer=self._request.transfer,
                token=self.token,
                streams=self._streams.allowed,
                have=have,
                inventory_pages=pages.count,
                baseline_known=staging.has_baseline or pages.baseline is not None,
            )
        )
        self._resumed_bytes = staging.block_map.durable_bytes
        for first in range(0, len(zero_runs), MAX_ENTRIES):
            await self._connection.send(frames.HaveZeros(runs=zero_runs[first : first + MAX_ENTRIES]))
        while batch := list(islice(entries, MAX_ENTRIES)):
            await self._connection.send(frames.Have(entries=batch))
        return intake

    @property
    def _lists_zero_runs(self) -> bool:
        """A VM's disk starts as the previous one, so all its blocks are listed, and most may be holes."""
        return point_parts.is_part(self._connection, self._request)

    async def _read_control_frames(self, staging: Staging, intake: BlockIntake) -> None:
        """Handle frames from the control connection until cancelled."""
        blocks = BlockReader(self._connection, intake)
        while True:
            event = await self._connection.with_pings(blocks.next(), require_response=True)
            if event is None:
                raise DwcpError(ErrorCode.CLOSED, "the sender disconnected")
            match event:
                case FrameArrived(frame=frames.Open() | frames.Changes()):
                    raise DwcpError(
                        ErrorCode.MALFORMED, "a transfer started before the previous one had finished"
                    )
                case FrameArrived(frame=frames.Allocation(stored=stored)):
                    self._fit_at_start = False
                    await self._work.run(self._reserve_space, staging, stored)
                    self._fit_at_start = True
                case FrameArrived(frame=frames.Trace(context=context)):
                    self.trace_context = context
                case FrameArrived(frame=frames.Origin(body=origin_json)):
                    await self._apply_origin(staging, origin_json)
                case FrameArrived(frame=frames.Query() as query):
                    await self._answer_query(intake.sink, query)
                case FrameArrived(frame=frames.Review() as review):
                    await self._answer_query(intake.sink, review.to_query())
                case FrameArrived(frame=frames.Ends(size=size)):
                    staging.set_final_size(size)
                case FrameArrived(frame=frames.Finish(root=root)) if not self._expected_root.done():
                    self._expected_root.set_result(root)
                case FrameArrived(frame=frames.Cancel()) if not intake.is_complete:
                    staging.discard()
                    raise DwcpError(ErrorCode.CANCELLED, "the sender cancelled the transfer")
                case _:
                    pass

    def _reserve_space(self, staging: Staging, stored: int) -> None:
        remaining = partial(staging.remaining_space_needed, min(stored, self._request.size))
        self._shared.space.reserve(self._request.transfer, self._request.name, remaining)
        if staging.target.quota is not None and staging.is_resumable:
            staging.target.quota.require(remaining())

    async def _apply_origin(self, staging: Staging, origin_json: str) -> None:
        try:
            origin = Origin.read(origin_json)
        except ValueError as error:
            raise DwcpError(ErrorCode.MALFORMED, f"ORIGIN: {error}") from None
        self._version = origin.version
        await self._work.run(staging.set_origin, origin, self._peer)

    async def _answer_query(self, sink: BlockSink, query: frames.Query) -> None:
        """Report which of the queried pages are known, and keep their locations until the block arrives."""
        assert self._pages is not None
        known, read = await self._loop.run_in_executor(self._shared.threads, self._pages.look_up, query)
        if read is not None:
            sink.add_page_reader(query.index, read)
        await self._connection.send(frames.Answer(index=query.index, known=known))

    async def _publish(self, staging: Staging, intake: BlockIntake, root: bytes) -> None:
        """Publish the file once all blocks are stored. FINISH can overtake the last blocks."""
        while staging.block_map.missing:
            self._more_stored.clear()
            await self._more_stored.wait()
        intake.is_complete = True
        await self._work.wait_idle()
        path = await self._work.run(staging.publish, root)
        outcomes = staging.target.outcomes
        self._refused_entries = sum(outcome is frames.Outcome.REFUSED for _, outcome, _ in outcomes)
        for first in range(0, len(outcomes), MAX_OUTCOMES):
            await self._connection.send(frames.Unpacked(entries=outcomes[first : first + MAX_OUTCOMES]))
        self.published = path if staging.target.is_image else None

    async def serve_stream(self, connection: FrameConnection) -> None:
        """Receive blocks on a data connection until the sender closes it.

        A connection error ends only this connection, while a disk error ends the transfer.
        """
        if self._intake is None or self._work.stopped:
            await refuse_late_stream(connection)
            return
        await self._streams.run(connection, self._intake)

    async def _on_stored(self, sink: BlockSink, result: StoreResult) -> None:
        sink.remove_page_reader(result.index)
        self._tally.add(result.codec, count=result.count, file=result.file_bytes, wire=result.wire_bytes)
        if result.resend_reason is not None:
            self._tally.failures += 1
            await self._connection.send(frames.Resend(index=result.index, reason=result.resend_reason))
        self._unsynced_blocks.set()
        self._more_stored.set()

    async def _sync_loop(self, staging: Staging) -> None:
        """Sync stored blocks and confirm them with DURABLE, after a short delay or after enough data."""
        while True:
            await self._unsynced_blocks.wait()
            self._unsynced_blocks.clear()
            deadline = self._loop.time() + SYNC_INTERVAL_SECONDS
            block_map = staging.block_map
            while (
                block_map.unsynced_bytes < SYNC_THRESHOLD_BYTES
                and block_map.missing
                and self._loop.time() < deadline
            ):
                await asyncio.sleep(SYNC_INTERVAL_SECONDS / 10)
            started = self._loop.time()
            runs = await self._work.run(staging.sync)
            self._sync_seconds += self._loop.time() - started
            self._on_progress()
            for first in range(0, len(runs), MAX_ENTRIES):
                await self._connection.send(frames.Durable(runs=runs[first : first + MAX_ENTRIES]))

    async def _report_loop(self, staging: Staging, sink: BlockSink) -> None:
        """Periodically report how this side spends its time, so that the sender can find the bottleneck."""
        before = (self._loop.time(), 0.0, 0.0)
        while True:
            await asyncio.sleep(REPORT_INTERVAL_SECONDS)
            self._streams.grow()
            now = (self._loop.time(), sink.disk_seconds + self._sync_seconds, sink.decode_seconds)
            elapsed, disk, decoding = (after - earlier for after, earlier in zip(now, before, strict=True))
            before = now
            await self._connection.send(
                frames.Report(
                    # Threads update these totals without a lock, so a total can appear to decrease.
                    disk_sink=max(0, int(disk * 1e6)),
                    decode=max(0, int(decoding * 1e6)),
                    idle=int(max(0.0, elapsed - disk - decoding) * 1e6),
                    stored=staging.block_map.durable_bytes,
                )
            )

    async def _close_and_reclaim(self) -> None:
        await self._close()
        error = self._lifetime.error
        directory, name = self._shared.directory, self._request.name
        with suppress(DwcpError):
            point_handler = handler_for(self._request, self._point_handler)
            if point_handler is None:
                return
            if error is not None and error.code is ErrorCode.NO_SPACE:
                await asyncio.to_thread(point_handler.on_no_space, directory, name)
                return
            is_complete = self._staging is not None and self._staging.published
            await asyncio.to_thread(
                point_handler.on_closed,
                directory,
                name,
                started=self._started_monotonic,
                is_complete=is_complete,
            )

    async def _close(self) -> None:
        """Wait for the workers, sync or discard the stage, and close the streams and files."""
        self._work.stop(DwcpError(ErrorCode.CLOSED, "the transfer has finished"))
        self._streams.close()
        await self._work.wait_idle()
        if self._staging is None and self._opening is not None:
            # If opening failed, that error has already ended the transfer.
            with suppress(Exception):
                self._staging = await self._opening
        if self._staging is None:
            return
        staging = self._staging
        self._shared.space.release(self._request.transfer)
        try:
            error = self._lifetime.error
            is_disk_full = error is not None and error.code is ErrorCode.NO_SPACE
            if error is not None and error.code is ErrorCode.PRECONDITION and staging.has_unknown_size:
                # A pipe cannot be sent again, so nothing would resume this stage.
                await self._loop.run_in_executor(None, staging.discard)
            elif not staging.is_resumable or (
                is_disk_full and (self._fit_at_start or not self._resumed_bytes)
            ):
                # Otherwise a full disk would stay full and block all senders. The data of an earlier attempt
                # is kept if the rest did not fit at the start, because other transfers may need the space
                # only temporarily.
                await self._loop.run_in_executor(None, staging.discard)
            elif not staging.published:
                await self._loop.run_in_executor(None, staging.sync)
        except (DwcpError, OSError):
            pass
        finally:
            await self._loop.run_in_executor(None, staging.close)
            if self._pages is not None:
                self._pages.close()

    def progress(self) -> Progress:
        elapsed = self._lifetime.elapsed
        durable = self._staging.block_map.durable_bytes if self._staging else 0
        return Progress(
            transfer=self._request.transfer.hex(),
            name=self._request.name,
            peer=self._peer,
            direction="in",
            size=self._staging.size if self._staging else self._request.size,
            durable=durable,
            resumed=self._resumed_bytes,
            wire=self._tally.wire,
            begun=self._started_at,
            ended=self._started_at + elapsed if self._lifetime.ended else None,
            version=self._version,
            rate=(durable - self._resumed_bytes) / elapsed if elapsed else 0.0,
            streams=len(self._streams),
            most_streams=self._streams.peak_count,
            **self._tally.progress_fields(),
            **self._lifetime.progress_fields(),
            refused=self._refused_entries,
        )
