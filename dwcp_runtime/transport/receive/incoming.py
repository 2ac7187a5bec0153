"""One file on its way in: the control connection, the syncs, and the end.

Memory: one buffer of a block for each stream, two for each processor and two more, as far as the budget of
all transfers has them; a stream without one waits. Up to 18 bytes a block of the file, one more while HAVE is
said, and 16 for each page of `MAX_ANSWERED`.
"""

from __future__ import annotations

import asyncio
import secrets
import time
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.file_version import Origin, Version
from dwcp_runtime.transport.lifetime import Lifetime
from dwcp_runtime.transport.progress import BlockTally, Progress, State
from dwcp_runtime.transport.receive.block_sink import BlockSink, Stored
from dwcp_runtime.transport.receive.budgets import BufferQuota, DiskSpace
from dwcp_runtime.transport.receive.image_indexer import KnownImages
from dwcp_runtime.transport.receive.known_pages import KnownPages
from dwcp_runtime.transport.receive.point_handler import Keeper, keeper_of
from dwcp_runtime.transport.receive.stage_work import StageWork
from dwcp_runtime.transport.receive.staging import Since, Staging
from dwcp_runtime.transport.receive.streams import BlockIntake, BlockReader, ReceiveStreams
from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.limits import MAX_ENTRIES, MAX_OUTCOMES

SYNC_BYTES: Final = 64 << 20
"""Bytes written after which a sync begins without waiting for its time."""

SYNC_SECONDS: Final = 0.25
"""Seconds after which whatever was written is synced: how long a sender waits for DURABLE."""

REPORT_SECONDS: Final = 0.5


@dataclass(frozen=True, kw_only=True)
class Shared:
    """What all transfers of a receiver use."""

    folder: Path
    threads: Executor
    bursts: asyncio.Semaphore
    images: KnownImages
    space: DiskSpace
    write_devices: bool
    super_user: bool


class IncomingTransfer:
    """A transfer that is being received. `token` is the secret by which data streams join it."""

    def __init__(
        self,
        shared: Shared,
        connection: FrameConnection,
        wanted: frames.Open,
        *,
        peer: str,
        streams: int,
        quota: BufferQuota,
        since: Since | None = None,
        keeper: Keeper | None = None,
    ) -> None:
        self.token = secrets.token_bytes(16)
        self.ended = asyncio.Event()
        self.published: Path | None = None
        self.sender: bytes | None = None
        """Its place in a trace, if it told that."""
        self._shared = shared
        self._connection = connection
        self._wanted = wanted
        self._since = since
        self._keeper = keeper
        self._peer = peer
        self._version: Version | None = None
        self._pages: KnownPages | None = None
        self._offered_baseline = wanted.baseline if since is None else None
        self._loop = asyncio.get_running_loop()
        self._quota = quota
        self._streams = ReceiveStreams(allowed=streams, quota=quota, block_size=wanted.block_size)
        self._staging: Staging | None = None
        self._work = StageWork()
        self._intake: BlockIntake | None = None
        self._opening: asyncio.Future[Staging] | None = None
        # Both are set with each block that was stored; `_sync` waits for the first, `_publish` for the
        # second.
        self._unsynced_blocks = asyncio.Event()
        self._more_stored = asyncio.Event()
        self._expected_root: asyncio.Future[bytes] = self._loop.create_future()
        self._lifetime = Lifetime(State.RUNNING)
        self._begun = time.time()
        self._resumed = 0
        self._fits = True
        """Whether the disk had room for it when it began."""
        self._tally = BlockTally()
        self._sync_seconds = 0.0
        self._refused = 0
        """Files of a bundle that could not be stored as they were sent."""

    def supersede(self) -> None:
        """The sender has come back by another connection. If it did not, another process sends the same file,
        and must not be superseded in turn."""
        self._work.stop(
            DwcpError(
                ErrorCode.BUSY,
                "another connection has taken over this transfer: either the sender reconnected, or two "
                "commands are sending the same file",
                retryable=False,
            )
        )

    async def interrupt(self) -> None:
        """Ask the sender to come back later, and end."""
        self._work.stop(
            DwcpError(ErrorCode.DRAINING, "this receiver is shutting down; the transfer can resume later")
        )
        await self.ended.wait()

    async def run(self) -> None:
        """To the end. DwcpError."""
        try:
            await self._lifetime.run(self._run())
            error = self._lifetime.error
            if error is not None and error.code is ErrorCode.DRAINING:
                # Flushing the partial file can take long. Until then, the sender would see only that its
                # streams were closed, and could fail with that error instead.
                await self._connection.report(error)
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
            halted = group.create_task(self._work.until_stopped())
            background = [group.create_task(self._sync(staging)), halted]
            intake = await self._announce(staging)
            background.append(group.create_task(self._report(staging, intake.sink)))
            background.append(group.create_task(self._listen(staging, intake)))
            expected = await self._expected_root
            await self._publish(staging, intake, expected)
            for task in background:
                task.cancel()
            await self._connection.send(frames.Finished(root=expected))

    async def _open_stage(self) -> Staging:
        """Open the stage in a thread, with a sign of life for the sender while an earlier run is verified."""
        # In a thread of its own: verifying a large file takes long, and the event loop's few threads sync and
        # publish for all transfers.
        thread = ThreadPoolExecutor(max_workers=1, thread_name_prefix="open")
        self._opening = self._loop.run_in_executor(thread, self._begin_stage)
        thread.shutdown(wait=False)
        return await self._connection.with_pings(asyncio.shield(self._opening))

    def _begin_stage(self) -> Staging:
        staging = Staging.open(
            self._shared.folder,
            self._wanted,
            since=self._since,
            keeper=self._keeper,
            # Ends it when the transfer ends.
            on_progress=lambda done: self._work.check(),
            write_devices=self._shared.write_devices,
            super_user=self._shared.super_user,
        )
        if staging.target.is_image or isinstance(self._wanted, frames.Unpack):
            self._shared.images.catch_up(staging.target.path, self._wanted.size, self._offered_baseline)
        return staging

    async def _announce(self, staging: Staging) -> BlockIntake:
        have, entries = staging.block_map.durable_blocks, staging.block_map.durable()
        if staging.has_baseline:
            have, entries = 0, iter(())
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
                transfer=self._wanted.transfer,
                token=self.token,
                streams=self._streams.allowed,
                have=have,
                inventory_pages=pages.count,
                baseline_known=staging.has_baseline or pages.baseline is not None,
            )
        )
        self._resumed = staging.block_map.durable_bytes
        while some := list(islice(entries, MAX_ENTRIES)):
            await self._connection.send(frames.Have(entries=some))
        return intake

    async def _listen(self, staging: Staging, intake: BlockIntake) -> None:
        """The control connection, until cancelled."""
        blocks = BlockReader(self._connection, intake)
        while True:
            event = await self._connection.with_pings(blocks.next(), must_answer=True)
            if event is None:
                raise DwcpError(ErrorCode.CLOSED, "the sender disconnected")
            match event:
                case FrameArrived(frame=frames.Open() | frames.Changes()):
                    raise DwcpError(
                        ErrorCode.MALFORMED, "a transfer started before the previous one had finished"
                    )
                case FrameArrived(frame=frames.Allocation(stored=stored)):
                    self._fits = False
                    left = partial(staging.still_to_store, min(stored, self._wanted.size))
                    self._shared.space.claim(self._wanted.transfer, self._wanted.name, left)
                    self._fits = True
                case FrameArrived(frame=frames.Trace(context=context)):
                    self.sender = context
                case FrameArrived(frame=frames.Origin(words=words)):
                    await self._comes_from(staging, words)
                case FrameArrived(frame=frames.Query() as query):
                    await self._answer(intake.sink, query)
                case FrameArrived(frame=frames.Review() as review):
                    await self._answer(intake.sink, review.query())
                case FrameArrived(frame=frames.Ends(size=size)):
                    staging.end(size)
                case FrameArrived(frame=frames.Finish(root=root)) if not self._expected_root.done():
                    self._expected_root.set_result(root)
                case FrameArrived(frame=frames.Cancel()) if not intake.whole:
                    staging.discard()
                    raise DwcpError(ErrorCode.CANCELLED, "the sender cancelled the transfer")
                case _:
                    pass

    async def _comes_from(self, staging: Staging, words: str) -> None:
        try:
            origin = Origin.read(words)
        except ValueError as error:
            raise DwcpError(ErrorCode.MALFORMED, f"ORIGIN: {error}") from None
        self._version = origin.version
        await self._work.run(staging.comes_from, origin, self._peer)

    async def _answer(self, sink: BlockSink, query: frames.Query) -> None:
        """Which pages are known; where they lie is remembered until the block has come."""
        assert self._pages is not None
        known, read = await self._loop.run_in_executor(self._shared.threads, self._pages.look_up, query)
        if read is not None:
            sink.remember(query.index, read)
        await self._connection.send(frames.Answer(index=query.index, known=known))

    async def _publish(self, staging: Staging, intake: BlockIntake, root: bytes) -> None:
        """Give the file its name as soon as it is whole: FINISH overtakes the last blocks on their way."""
        while staging.block_map.missing:
            self._more_stored.clear()
            await self._more_stored.wait()
        intake.whole = True
        await self._work.idle()
        path = await self._work.run(staging.publish, root)
        can_hear = Capability.BUNDLES in self._connection.agreement.capabilities
        told = staging.target.outcomes if can_hear else ()
        self._refused = sum(outcome is frames.Outcome.REFUSED for _, outcome, _ in told)
        for first in range(0, len(told), MAX_OUTCOMES):
            await self._connection.send(frames.Unpacked(entries=told[first : first + MAX_OUTCOMES]))
        self.published = path if staging.target.is_image else None

    async def stream(self, connection: FrameConnection) -> None:
        """Until the sender ends it. An error of the connection ends only that; one of the disk ends the
        transfer."""
        if self._intake is None or self._work.stopped:
            raise DwcpError(
                ErrorCode.UNKNOWN_TRANSFER, "the transfer has not started or has already finished"
            )
        await self._streams.run(connection, self._intake)

    async def _on_stored(self, sink: BlockSink, stored: Stored) -> None:
        sink.forget(stored.index)
        self._tally.add(stored.codec, count=stored.count, file=stored.file, wire=stored.wire)
        if stored.refused is not None:
            self._tally.failures += 1
            await self._connection.send(frames.Resend(index=stored.index, reason=stored.refused))
        self._unsynced_blocks.set()
        self._more_stored.set()

    async def _sync(self, staging: Staging) -> None:
        """Make what was stored durable, and say so: soon after it was written, sooner if it is much."""
        while True:
            await self._unsynced_blocks.wait()
            self._unsynced_blocks.clear()
            due = self._loop.time() + SYNC_SECONDS
            known = staging.block_map
            while known.unsynced < SYNC_BYTES and known.missing and self._loop.time() < due:
                await asyncio.sleep(SYNC_SECONDS / 10)
            begin = self._loop.time()
            runs = await self._work.run(staging.sync)
            self._sync_seconds += self._loop.time() - begin
            for first in range(0, len(runs), MAX_ENTRIES):
                await self._connection.send(frames.Durable(runs=runs[first : first + MAX_ENTRIES]))

    async def _report(self, staging: Staging, sink: BlockSink) -> None:
        """What this end spends its time on, for the sender's answer to what limits it."""
        before = (self._loop.time(), 0.0, 0.0)
        while True:
            await asyncio.sleep(REPORT_SECONDS)
            self._streams.grow()
            now = (self._loop.time(), sink.disk_seconds + self._sync_seconds, sink.decode_seconds)
            elapsed, disk, decoding = (after - earlier for after, earlier in zip(now, before, strict=True))
            before = now
            await self._connection.send(
                frames.Report(
                    # Threads add to these without a lock, so that a sum may seem to shrink.
                    disk_sink=max(0, int(disk * 1e6)),
                    decode=max(0, int(decoding * 1e6)),
                    idle=int(max(0.0, elapsed - disk - decoding) * 1e6),
                    stored=staging.block_map.durable_bytes,
                )
            )

    async def _close_and_reclaim(self) -> None:
        await self._close()
        error = self._lifetime.error
        if error is not None and error.code is ErrorCode.NO_SPACE:
            with suppress(DwcpError):
                if keeper := keeper_of(self._wanted, self._keeper):
                    await asyncio.to_thread(keeper.on_no_space, self._shared.folder, self._wanted.name)

    async def _close(self) -> None:
        """Wait for the workers, keep what they stored, let go of streams and files."""
        self._work.stop(DwcpError(ErrorCode.CLOSED, "the transfer has finished"))
        self._streams.close()
        await self._work.idle()
        if self._staging is None and self._opening is not None:
            # What it failed with, if it did, has ended the transfer already.
            with suppress(Exception):
                self._staging = await self._opening
        if self._staging is None:
            return
        staging = self._staging
        self._shared.space.release(self._wanted.transfer)
        try:
            error = self._lifetime.error
            full = error is not None and error.code is ErrorCode.NO_SPACE
            if not staging.is_resumable or (full and (self._fits or not self._resumed)):
                # Else a full disk would stay full, and nobody could send anything. What an earlier run has
                # brought stays if the rest doesn't fit at the start: others may need the room only for now.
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
            transfer=self._wanted.transfer.hex(),
            name=self._wanted.name,
            peer=self._peer,
            direction="in",
            size=self._staging.size if self._staging else self._wanted.size,
            durable=durable,
            resumed=self._resumed,
            wire=self._tally.wire,
            begun=self._begun,
            ended=self._begun + elapsed if self._lifetime.ended else None,
            version=self._version,
            rate=(durable - self._resumed) / elapsed if elapsed else 0.0,
            streams=len(self._streams),
            most_streams=self._streams.most,
            **self._tally.fields(),
            **self._lifetime.fields(),
            refused=self._refused,
        )
