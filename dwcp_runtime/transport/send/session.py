"""One session of a sender: the exchange on one control connection, from HELLO to FINISHED or an error.

Blocks are sent on separate data connections. The receiver acknowledges them on the control connection.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Coroutine
from concurrent.futures import Executor
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from dwcp_runtime.encoding.encoded import ResendReason
from dwcp_runtime.encoding.encoder import BlockEncoder
from dwcp_runtime.process import traces
from dwcp_runtime.transport import spans
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import negotiate
from dwcp_runtime.transport.connection.in_thread import discard_exception
from dwcp_runtime.transport.connection.patience import Patience, ReceiverStalledError
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.file_version import Origin, Version
from dwcp_runtime.transport.first_error import first_error
from dwcp_runtime.transport.send.block_feed import WORKERS, BlockFeed
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.connections import ControlConnection, DataConnections
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.known_pages import KnownPages
from dwcp_runtime.transport.send.pipe_source import MAX_PIPE_BYTES, PipeSource
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.resume_by_content import compare_existing_blocks
from dwcp_runtime.transport.send.steering import SendSteering
from dwcp_runtime.transport.send.stream_supervisor import StreamSupervisor
from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.capabilities import Agreement, Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode, encode_block_prefix
from dwcp_runtime.transport.wire.frames import Open, Opened, Outcome, Review
from dwcp_runtime.transport.wire.runs import merge_runs

if TYPE_CHECKING:
    from dwcp_runtime.encoding.baseline import Baseline

CANCEL_TIMEOUT_SECONDS: Final = 10.0
"""Time to wait for FINISHED if a transfer is cancelled after FINISH. The receiver may be publishing the file,
which requires a sync.
"""

_PIPE_POLL_INTERVAL_SECONDS: Final = 0.01
"""How often to check whether there is memory for more data from a pipe."""

MAX_REJECTIONS: Final = 3
"""How many times one block may be rejected. This allows for bad references and for duplicates that were
already in flight.
"""

_SOURCE_CHECK_INTERVAL_SECONDS: Final = 1.0
"""How often to check whether the source was modified."""

_CONTROL_STREAM: Final = 0


class BlockSizeTooLargeError(Exception):
    """The file's block size exceeds the receiver's maximum, `max_block_size` bytes."""

    def __init__(self, max_block_size: int) -> None:
        super().__init__(f"the maximum block size is {max_block_size} bytes")
        self.max_block_size = max_block_size


class SendSession:
    """The state and tasks of one control connection.

    Setting `cancelled` makes the receiver discard its partial file.
    """

    def __init__(
        self,
        request: SendRequest,
        *,
        source: BlockSource,
        file: FileState,
        threads: Executor,
        dial: Dial,
        steering: SendSteering,
        baseline: Baseline | None,
        cancelled: asyncio.Event,
        version: Version | None = None,
    ) -> None:
        self.published = asyncio.Event()
        """Set when the receiver has published the file."""
        self.outcomes: list[tuple[int, Outcome, bytes]] = []
        """The receiver's results for the entries of a bundle."""
        self._request = request
        self._source = source
        self._file = file
        self._threads = threads
        self._dial = dial
        self._steering = steering
        self._baseline = baseline
        self._version = version
        self._transfer = source.transfer_id(request.name, file.block_size)
        # The delta is expressed in blocks of the requested size, so it is unusable with any other size.
        self._delta = request.delta if file.block_size == request.block_size else None
        self._cancelled = cancelled
        self._loop = asyncio.get_running_loop()
        self._channel: Channel | None = None
        self._connection: ControlConnection | None = None
        self._outdated = False
        """Whether the receiver has outdated content for any block."""
        self._known_pages: KnownPages | None = None
        self._feed: BlockFeed | None = None
        self._rejections: Counter[int] = Counter()
        self._all_sent = asyncio.Event()
        self._root = b""
        self._connections = DataConnections(dial, offer=request.offer, plan=steering.socket_plan)
        self.streams = StreamSupervisor(
            request,
            transfer=self._transfer,
            file=file,
            steering=steering,
            connections=self._connections,
            on_sent=self._check_all_sent,
        )

    async def run(self) -> None:
        """Run the session until the file is published. The `FileState` records how far it got.

        Raises:
            DwcpError: The session failed. `retryable` says whether another session may resume the transfer.
            BlockSizeTooLargeError: The file must be split into smaller blocks.
        """
        self._file.schedule.connection_lost()
        work = asyncio.create_task(self._work())
        cancelling = asyncio.create_task(self._cancelled.wait())
        try:
            await asyncio.wait({work, cancelling}, return_when=asyncio.FIRST_COMPLETED)
            if not work.done():
                await self._cancel_at_receiver(work)
            await work
        finally:
            cancelling.cancel()
            await self._stop(work)
            self._file.may_be_published |= self.streams.finishing
            if self._channel is not None:
                self._channel.close()
            if self._feed is not None:
                self._feed.pool.close()

    async def _work(self) -> None:
        with self._connections.predial(
            0 if self._request.use_control_connection else self._steering.initial_streams
        ):
            try:
                with spans.phase("connect", self._transfer):
                    connection = await self._connect()
                    connection.patience = Patience(self._request.retry_timeout, self._request.peer)
                    # The receiver sends PING while it rereads the data from an earlier run.
                    while not isinstance(opened := await connection.next(), Opened):
                        pass
                with spans.phase("compare", self._transfer):
                    if self._delta is not None and opened.baseline_known:
                        self._file.confirm_all_except(self._delta.changes)
                    else:
                        self._outdated = await compare_existing_blocks(
                            connection,
                            opened.have,
                            file=self._file,
                            source=self._source,
                            threads=self._threads,
                        )
                try:
                    await self._exchange(connection, opened)
                except ExceptionGroup as group:
                    raise first_error(group) from None
                cache = self._request.connection_cache
                if cache is not None and cache.put(connection):
                    self._channel = None
                else:
                    await connection.channel.close_gracefully()
            except ReceiverStalledError as error:
                # Do not wait for the receiver to close the connection, because it cannot.
                await connection.send_error(error)
                raise
            except DwcpError as error:
                if self._connection is not None:
                    await self._connection.fail(error)
                raise

    async def _connect(self) -> ControlConnection:
        """Return the control connection after the HELLO exchange and after sending OPEN."""
        if (
            self._request.connection_cache is not None
            and (cached := self._request.connection_cache.take()) is not None
        ):
            self._channel = cached.channel
            self._check_agreement(cached.agreement)
            self._connection = cached
            self._steering.on_connected(cached.channel.sock)
            await self._open(cached)
            return cached
        channel = self._channel = await self._dial(SocketOptions())
        self._steering.on_connected(channel.sock)
        opening = self._open_frame()
        # Send OPEN early only if every receiver accepts it. Otherwise check the capabilities first.
        early_open = None if self._request.needs else opening
        agreement = await negotiate(channel, self._request.offer, initiator=True, first=early_open)
        self._check_agreement(agreement)
        connection = self._connection = ControlConnection(channel, agreement, name=self._request.peer)
        if early_open is None:
            await self._open(connection)
        return connection

    def _check_agreement(self, agreement: Agreement) -> None:
        """Raise an error if the receiver lacks a required capability or needs smaller blocks."""
        if missing := self._request.needs & ~agreement.capabilities:
            raise DwcpError(
                ErrorCode.VERSION,
                f"{self._request.peer} lacks the capabilities that this transfer needs: {missing.name}",
            )
        if agreement.max_block < self._file.block_size:
            # If OPEN was sent before the limit was known, the receiver has rejected it.
            raise BlockSizeTooLargeError(agreement.max_block)

    async def _open(self, connection: ControlConnection) -> None:
        opening = encode(self._open_frame())
        if self._delta is not None:
            opening += encode(frames.Changes(runs=self._delta.changes))
        await connection.send_encoded(opening)

    async def _cancel_at_receiver(self, work: asyncio.Task[None]) -> None:
        """Have the receiver discard its partial file.

        Raise DwcpError `cancelled` unless the file was already published.
        """
        with suppress(TimeoutError):
            async with asyncio.timeout(CANCEL_TIMEOUT_SECONDS):
                if self._connection is not None:
                    # After FINISHED, the receiver may already have closed the connection.
                    with suppress(DwcpError):
                        await self._connection.send(frames.Cancel())
                if self.streams.finishing:
                    # If the receiver already has every block, CANCEL arrives too late and it sends FINISHED.
                    await asyncio.wait({work})
        if self.published.is_set():
            return
        failure = work.exception() if work.done() else None
        dropped = isinstance(failure, DwcpError) and failure.code is ErrorCode.CANCELLED
        self._file.may_be_published |= self.streams.finishing and not dropped
        self.streams.finishing = False
        error = self._file.cancellation_error(self._request.peer)
        if not work.done():
            await self._stop(work)
            if self._connection is not None:
                await self._connection.fail(error)
        raise error

    async def _stop(self, work: asyncio.Task[None]) -> None:
        work.cancel()
        await asyncio.wait({work})
        discard_exception(work)

    def _open_frame(self) -> Open:
        baseline = self._baseline.digest if self._baseline else None
        fields: dict[str, Any] = {
            "transfer": self._transfer,
            "size": MAX_PIPE_BYTES if isinstance(self._source, PipeSource) else self._file.size,
            "block_size": self._file.block_size,
            "mode": self._source.mode,
            "name": self._request.name,
            "baseline": self._delta.root if self._delta else baseline,
        }
        if self._request.store_flags:
            return frames.Put(store_flags=self._request.store_flags, **fields)
        return frames.Unpack(**fields) if self._request.is_bundle else Open(**fields)

    async def _exchange(self, connection: ControlConnection, opened: Opened) -> None:
        """Send blocks until the receiver has published the file.

        Failures raise an ExceptionGroup of DwcpErrors.
        """
        trace_context = traces.context()
        if trace_context is not None and Capability.TRACE in connection.agreement.capabilities:
            await connection.send(frames.Trace(context=trace_context))
        if self._version is not None:
            origin = Origin(version=self._version, replaces=self._request.replaces)
            await connection.send(frames.Origin(body=origin.to_json()))
        feed = self._feed = self._create_feed(connection, opened)
        tasks: set[asyncio.Task[None]] = set()
        async with asyncio.TaskGroup() as group:

            def start(work: Coroutine[None, None, None]) -> None:
                task = group.create_task(work)
                tasks.add(task)
                task.add_done_callback(tasks.discard)

            start(self._receive(connection, feed))
            start(self._watch_source())
            start(feed.run())
            if isinstance(self._source, PipeSource):
                start(self._read_pipe(self._source, feed))
            if self._known_pages is not None:
                start(self._known_pages.run())
            if self._request.use_control_connection:
                start(self._send_on_control_connection(connection, feed))
            else:
                start(self.streams.run(connection, opened, feed, start))
            self._check_all_sent()
            with spans.phase("send blocks", self._transfer):
                # Do this in parallel with the blocks, because a file may have millions of holes, but before
                # FINISH, or the receiver would miss it.
                await self._send_allocation(connection)
                await self._all_sent.wait()
            with spans.phase("finish", self._transfer):
                await self._finish(connection)
                await self.published.wait()
            for task in tasks:
                task.cancel()

    async def _send_on_control_connection(self, connection: ControlConnection, feed: BlockFeed) -> None:
        """Send blocks on the control connection.

        A few blocks are not worth the handshake of a data connection.
        """
        free = asyncio.Event()
        free.set()
        while True:
            ready = await feed.next(free)
            encoded = ready.encoded
            self._file.schedule.mark_sending(_CONTROL_STREAM, ready.start, ready.count)
            head = encode_block_prefix(_CONTROL_STREAM, ready.start, ready.count, encoded)
            await connection.send_encoded(head, *encoded.parts)
            feed.release(ready)
            self._file.count_sent(ready.start, ready.count, encoded, len(head) + encoded.body_length)
            self._check_all_sent()

    async def _read_pipe(self, pipe: PipeSource, feed: BlockFeed) -> None:
        """Read the pipe to its end, as fast as the receiver accepts the data."""
        schedule = self._file.schedule
        while True:
            self._file.grow(pipe.size)
            feed.wake()
            if pipe.ended:
                break
            pipe.release_durable(schedule.is_durable)
            if pipe.is_full:
                await asyncio.sleep(_PIPE_POLL_INTERVAL_SECONDS)
            else:
                await self._loop.run_in_executor(self._threads, pipe.read_more)
        schedule.growing = False
        self._check_all_sent()

    async def _watch_source(self) -> None:
        """Flag a modification of the source in the progress as soon as it is detected.

        The transfer continues, because the next attempt does not have to send the blocks that the receiver
        gets now.
        """
        while not self._file.source_changed:
            self._file.source_changed = await self._loop.run_in_executor(
                self._threads, self._source.was_written
            )
            await asyncio.sleep(_SOURCE_CHECK_INTERVAL_SECONDS)

    async def _send_allocation(self, connection: ControlConnection) -> None:
        if Capability.ALLOCATION in connection.agreement.capabilities:
            stored = await self._loop.run_in_executor(self._threads, self._source.stored_bytes)
            await connection.send(frames.Allocation(stored=stored))

    def _create_feed(self, connection: ControlConnection, opened: Opened) -> BlockFeed:
        """Create the block feed according to the receiver's capabilities and the data that it already has."""
        capabilities = connection.agreement.capabilities
        usable = opened.baseline_known and Capability.PREFIX in capabilities
        baseline = self._baseline if usable else None
        if self._baseline is not None:
            self._file.baseline_used = baseline is not None
        # The inventory includes the baseline. Skip page queries if it has nothing else, or if everything is
        # sent uncompressed.
        other_pages = opened.inventory_pages - (baseline.pages if baseline is not None else 0)
        if self._request.level and Capability.REFERENCES in capabilities and other_pages > 0:
            delta = self._delta if opened.baseline_known else None
            self._known_pages = KnownPages(
                self._file,
                self._source,
                send_query=(lambda query: connection.send(Review.from_query(query)))
                if delta
                else connection.send,
                threads=self._threads,
                baseline=baseline,
                written=delta.written if delta else None,
            )
        self._steering.configure_encoding(
            threads=WORKERS, references=self._known_pages is not None or baseline is not None
        )
        return BlockFeed(
            self._file,
            self._source,
            encoder=BlockEncoder(
                zstd=Capability.ZSTD in capabilities,
                prefix=Capability.PREFIX in capabilities,
                references=Capability.REFERENCES in capabilities,
                sparse=Capability.SPARSE in capabilities,
                ceiling=max(1, self._request.level),
            ),
            threads=self._threads,
            level=self._steering.next_level,
            observe=self._steering.on_encoded,
            sparse=Capability.SPARSE in capabilities,
            baseline=baseline,
            known=self._known_pages,
        )

    def _check_all_sent(self) -> None:
        """Set `_all_sent` once every block is in flight.

        If the receiver has outdated content for any block, wait until every block is durable instead. Until
        the new content arrives, the receiver would take the old content as part of the file.
        """
        schedule = self._file.schedule
        if schedule.done if self._outdated else not schedule.pending:
            self._all_sent.set()

    async def _finish(self, connection: ControlConnection) -> None:
        """Send FINISH without waiting for the acknowledgements.

        The receiver then publishes one round trip earlier.
        """
        self.streams.finishing = True
        # Copy the digests: a block that is resent is read again, possibly after this check of the source.
        sent = self._file.digests.copy()
        await self._loop.run_in_executor(
            self._threads, self._source.check_unchanged, sent, self._file.block_size
        )
        size = self._file.size
        if isinstance(self._source, PipeSource):
            size = self._source.length
            await connection.send(frames.Ends(size=size))
        self._root = sent.root(size, self._file.block_size)
        await connection.send(frames.Finish(root=self._root))

    async def _receive(self, connection: ControlConnection, feed: BlockFeed) -> None:
        file = self._file
        while True:
            frame = await connection.next()
            match frame:
                case frames.Durable(runs=runs):
                    # Merge the runs, so that a frame that repeats blocks cannot cost more work than the file
                    # has blocks.
                    for start, count in merge_runs(sorted(runs)):
                        if start + count > file.schedule.count:
                            raise DwcpError(
                                ErrorCode.MALFORMED, "the receiver reported blocks that do not exist"
                            )
                        if file.confirm((start, count)):
                            self.streams.record_progress()
                    feed.wake()
                    self._check_all_sent()
                case frames.Resend(index=index, reason=reason):
                    self._on_block_rejected(index, reason, feed)
                case frames.Answer() as response if self._known_pages is not None:
                    self._known_pages.on_response(response)
                case frames.Report() as report:
                    self._steering.reports.append(report)
                case frames.Unpacked(entries=entries):
                    self.outcomes.extend(entries)
                case frames.Finished(root=stored):
                    if stored != self._root:
                        raise DwcpError(
                            ErrorCode.MALFORMED,
                            f"{self._request.peer} confirmed a different file than the one that was sent, "
                            "which violates the DWCP protocol",
                        )
                    # Publishing the file made all of its blocks durable.
                    file.confirm((0, file.schedule.count))
                    if isinstance(self._source, PipeSource):
                        file.set_final_size(self._source.length)
                    self.published.set()
                case _:
                    pass

    def _on_block_rejected(self, index: int, reason: ResendReason, feed: BlockFeed) -> None:
        """Resend a rejected block without references.

        Fail the transfer if the block is rejected too often.
        """
        if index >= self._file.schedule.count:
            raise DwcpError(ErrorCode.MALFORMED, f"the receiver rejected block {index}, which does not exist")
        self._rejections[index] += 1
        # An unknown reference is not an encoding failure, because the inventory may have changed in the
        # meantime.
        self._file.tally.failures += reason in (ResendReason.DIGEST_MISMATCH, ResendReason.UNDECODABLE)
        if self._rejections[index] > MAX_REJECTIONS:
            raise DwcpError(
                ErrorCode.CORRUPT,
                f"{self._request.peer} rejected block {index} {MAX_REJECTIONS + 1} times (last reason: "
                f"{reason.name.lower().replace('_', ' ')}); check both hosts for faulty memory",
                retryable=False,
            )
        feed.rejected_blocks.add(index)
        if self._file.schedule.resend(index):
            feed.wake()
