"""One session of a sender: all that is said by its control connection, from HELLO to FINISHED, or to the
error that ends it. Blocks go one way by other connections, and the other way comes which of them the receiver
has."""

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
from dwcp_runtime.transport.connection.frame_connection import greet
from dwcp_runtime.transport.connection.in_thread import drop_failure
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.file_version import Origin, Version
from dwcp_runtime.transport.first_error import first_error
from dwcp_runtime.transport.send.block_feed import WORKERS, BlockFeed
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.connections import ControlConnection, DataConnections
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.known_pages import KnownPages
from dwcp_runtime.transport.send.pipe_source import MOST_BYTES, PipeSource
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.resume_by_content import compare
from dwcp_runtime.transport.send.steering import SendSteering
from dwcp_runtime.transport.send.stream_supervisor import StreamKeeper
from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode, LacksError, NoBundlesError
from dwcp_runtime.transport.wire.frame_codec import block_head, encode
from dwcp_runtime.transport.wire.frames import Open, Opened, Outcome, Review
from dwcp_runtime.transport.wire.runs import merged

if TYPE_CHECKING:
    from dwcp_runtime.encoding.baseline import Baseline

ANSWER_SECONDS: Final = 10.0
"""Seconds in which a receiver may still say FINISHED to a transfer that is cancelled after FINISH: it may be
publishing the file, which takes a sync."""

_FULL_SECONDS: Final = 0.01
"""Seconds between two looks at whether more of a pipe can be kept in memory."""

MOST_REFUSALS: Final = 3
"""Times that one block may be refused: for its references, and for copies that were on their way."""

_CHANGED_SECONDS: Final = 1.0
"""From one look at whether the source was written to, to the next."""

_CONTROL_STREAM: Final = 0


class SmallerBlocksError(Exception):
    """The receiver takes blocks of `largest` bytes at most, fewer than the file was cut into."""

    def __init__(self, largest: int) -> None:
        super().__init__(f"the maximum block size is {largest} bytes")
        self.largest = largest


class SendSession:
    """What lives as long as one control connection. `cancelled` has the receiver forget what it has."""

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
        self.ended = asyncio.Event()
        """Set when the receiver has published the file."""
        self.outcomes: list[tuple[int, Outcome, bytes]] = []
        """What it says of the files of a bundle."""
        self._request = request
        self._source = source
        self._file = file
        self._threads = threads
        self._dial = dial
        self._steering = steering
        self._baseline = baseline
        self._version = version
        self._transfer = source.transfer_id(request.name, file.block_size)
        # What changed, in blocks of the size that the receiver takes.
        self._since = request.since if file.block_size == request.block_size else None
        self._cancelled = cancelled
        self._loop = asyncio.get_running_loop()
        self._channel: Channel | None = None
        self._connection: ControlConnection | None = None
        self._outdated = False
        """Whether the receiver has older content of a block."""
        self._known: KnownPages | None = None
        self._feed: BlockFeed | None = None
        self._refused: Counter[int] = Counter()
        self._all_sent = asyncio.Event()
        self._root = b""
        self._connections = DataConnections(dial, offer=request.offer, plan=steering.plan)
        self.streams = StreamKeeper(
            request,
            transfer=self._transfer,
            file=file,
            steering=steering,
            connections=self._connections,
            sent=self._check_all_sent,
        )

    async def run(self) -> None:
        """To the end. DwcpError says whether another session may go on; the state of the file says how far
        this one came. SmallerBlocksError when it has to be cut into others."""
        self._file.schedule.connection_lost()
        work = asyncio.create_task(self._work())
        cancelling = asyncio.create_task(self._cancelled.wait())
        try:
            await asyncio.wait({work, cancelling}, return_when=asyncio.FIRST_COMPLETED)
            if not work.done():
                await self._withdraw(work)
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
        with self._connections.ahead(0 if self._request.by_control else self._steering.streams_at_first):
            try:
                with spans.phase("connect", self._transfer):
                    connection = await self._connect()
                    # The receiver reads again what an earlier run left, and says PING meanwhile.
                    while not isinstance(opened := await connection.next(), Opened):
                        pass
                with spans.phase("compare", self._transfer):
                    if self._since is not None and opened.baseline_known:
                        self._file.has_all_but(self._since.changes)
                    else:
                        self._outdated = await compare(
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
                if self._request.line is not None and self._request.line.keep(connection):
                    self._channel = None
                else:
                    await connection.channel.shut()
            except DwcpError as error:
                if self._connection is not None:
                    await self._connection.fail(error)
                raise

    async def _connect(self) -> ControlConnection:
        """The control connection, when both sides have said HELLO and this one OPEN."""
        if self._request.line is not None and (kept := self._request.line.take()) is not None:
            self._connection, self._channel = kept, kept.channel
            self._steering.reached(kept.channel.sock)
            await self._open(kept)
            return kept
        channel = self._channel = await self._dial(SocketPlan())
        self._steering.reached(channel.sock)
        opening = self._opening()
        # A receiver that doesn't know what this is must not hear of it.
        ahead = None if self._request.is_bundle or self._request.needs else opening
        agreement = await greet(channel, self._request.offer, initiator=True, first=ahead)
        if ahead is None and Capability.BUNDLES not in agreement.capabilities:
            raise NoBundlesError(self._request.peer)
        if self._request.needs not in agreement.capabilities:
            raise LacksError(
                ErrorCode.VERSION,
                f"{self._request.peer} runs an older version that does not support this operation; upgrade "
                "it",
            )
        if agreement.max_block < self._file.block_size:
            # OPEN went ahead of knowing that, and the receiver has refused it.
            raise SmallerBlocksError(agreement.max_block)
        connection = self._connection = ControlConnection(channel, agreement, name=self._request.peer)
        if ahead is None:
            await self._open(connection)
        return connection

    async def _open(self, connection: ControlConnection) -> None:
        opening = encode(self._opening())
        if self._since is not None:
            opening += encode(frames.Changes(runs=self._since.changes))
        await connection.send_encoded(opening)

    async def _withdraw(self, work: asyncio.Task[None]) -> None:
        """Have the receiver drop what it has. DwcpError `cancelled`, unless it had published the file."""
        with suppress(TimeoutError):
            async with asyncio.timeout(ANSWER_SECONDS):
                if self._connection is not None:
                    # After FINISHED there is nobody to say it to.
                    with suppress(DwcpError):
                        await self._connection.send(frames.Cancel())
                if self.streams.finishing:
                    # It hears this too late if it has every block by now, and says FINISHED.
                    await asyncio.wait({work})
        if self.ended.is_set():
            return
        answer = work.exception() if work.done() else None
        dropped = isinstance(answer, DwcpError) and answer.code is ErrorCode.CANCELLED
        self._file.may_be_published |= self.streams.finishing and not dropped
        self.streams.finishing = False
        error = self._file.cancelled(self._request.peer)
        if not work.done():
            await self._stop(work)
            if self._connection is not None:
                await self._connection.fail(error)
        raise error

    async def _stop(self, work: asyncio.Task[None]) -> None:
        work.cancel()
        await asyncio.wait({work})
        drop_failure(work)

    def _opening(self) -> Open:
        baseline = self._baseline.digest if self._baseline else None
        fields: dict[str, Any] = {
            "transfer": self._transfer,
            "size": MOST_BYTES if isinstance(self._source, PipeSource) else self._file.size,
            "block_size": self._file.block_size,
            "mode": self._source.mode,
            "name": self._request.name,
            "baseline": self._since.root if self._since else baseline,
        }
        if self._request.wishes:
            return frames.Put(wishes=self._request.wishes, **fields)
        return frames.Unpack(**fields) if self._request.is_bundle else Open(**fields)

    async def _exchange(self, connection: ControlConnection, opened: Opened) -> None:
        """Until the receiver has published the file. ExceptionGroup of DwcpErrors."""
        place = traces.context()
        if place is not None and Capability.TRACE in connection.agreement.capabilities:
            await connection.send(frames.Trace(context=place))
        if self._version is not None and Capability.ORIGIN in connection.agreement.capabilities:
            origin = Origin(version=self._version, replaces=self._request.replaces)
            await connection.send(frames.Origin(words=origin.words()))
        feed = self._feed = self._begin_feed(connection, opened)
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
                start(self._take_in(self._source, feed))
            if self._known is not None:
                start(self._known.run())
            if self._request.by_control:
                start(self._send_by(connection, feed))
            else:
                start(self.streams.run(connection, opened, feed, start))
            self._check_all_sent()
            with spans.phase("send blocks", self._transfer):
                # Beside the blocks, as a file may have millions of holes; before FINISH, or nobody hears it.
                await self._say_allocation(connection)
                await self._all_sent.wait()
            with spans.phase("finish", self._transfer):
                await self._finish(connection)
                await self.ended.wait()
            for task in tasks:
                task.cancel()

    async def _send_by(self, connection: ControlConnection, feed: BlockFeed) -> None:
        """Send blocks by the control connection: a few are not worth the handshake of another one."""
        free = asyncio.Event()
        free.set()
        while True:
            ready = await feed.next(free)
            encoded = ready.encoded
            self._file.schedule.sending(_CONTROL_STREAM, ready.start, ready.count)
            head = block_head(_CONTROL_STREAM, ready.start, ready.count, encoded)
            await connection.send_encoded(head, *encoded.parts)
            feed.release(ready)
            self._file.count_sent(ready.start, ready.count, encoded, len(head) + encoded.body_length)
            self._check_all_sent()

    async def _take_in(self, pipe: PipeSource, feed: BlockFeed) -> None:
        """Read the pipe to its end, as fast as the receiver takes what comes."""
        schedule = self._file.schedule
        while True:
            self._file.grow(pipe.size)
            feed.wake()
            if pipe.ended:
                break
            pipe.forget(schedule.is_durable)
            if pipe.is_full:
                await asyncio.sleep(_FULL_SECONDS)
            else:
                await self._loop.run_in_executor(self._threads, pipe.read_more)
        schedule.growing = False
        self._check_all_sent()

    async def _watch_source(self) -> None:
        """Have the progress say it as soon as the source is written to. What is under way goes on: all that
        the receiver has then is what the next try need not send."""
        while not self._file.source_changed:
            self._file.source_changed = await self._loop.run_in_executor(
                self._threads, self._source.was_written
            )
            await asyncio.sleep(_CHANGED_SECONDS)

    async def _say_allocation(self, connection: ControlConnection) -> None:
        if Capability.ALLOCATION in connection.agreement.capabilities:
            stored = await self._loop.run_in_executor(self._threads, self._source.stored_bytes)
            await connection.send(frames.Allocation(stored=stored))

    def _begin_feed(self, connection: ControlConnection, opened: Opened) -> BlockFeed:
        """What prepares the blocks, by what the receiver can and has."""
        capabilities = connection.agreement.capabilities
        usable = opened.baseline_known and Capability.PREFIX in capabilities
        baseline = self._baseline if usable else None
        if self._baseline is not None:
            self._file.baseline_used = baseline is not None
        # The baseline is in the inventory, too. Where there is nothing else, nothing needs to be asked, nor
        # where all goes raw.
        others = opened.inventory_pages - (baseline.pages if baseline is not None else 0)
        if self._request.level and Capability.REFERENCES in capabilities and others > 0:
            since = self._since if opened.baseline_known else None
            self._known = KnownPages(
                self._file,
                self._source,
                ask=(lambda query: connection.send(Review.of(query))) if since else connection.send,
                threads=self._threads,
                baseline=baseline,
                written=since.written if since else None,
            )
        self._steering.encoding(threads=WORKERS, references=self._known is not None or baseline is not None)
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
            observe=self._steering.encoded,
            sparse=Capability.SPARSE in capabilities,
            baseline=baseline,
            known=self._known,
        )

    def _check_all_sent(self) -> None:
        """Set `_all_sent` when every block is on its way. Where the receiver has older content of a block,
        every block must be durable: until the new content arrives the receiver would take the old one for the
        file's."""
        schedule = self._file.schedule
        if schedule.done if self._outdated else not schedule.pending:
            self._all_sent.set()

    async def _finish(self, connection: ControlConnection) -> None:
        """Say FINISH ahead of the acknowledgements: the receiver publishes a round trip earlier."""
        self.streams.finishing = True
        # A block that goes again is read again, perhaps after this look at the source.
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
                    # One that names the same blocks again and again must not cost more than the file has.
                    for start, count in merged(sorted(runs)):
                        if start + count > file.schedule.count:
                            raise DwcpError(
                                ErrorCode.MALFORMED, "the receiver reported blocks that do not exist"
                            )
                        if file.confirm((start, count)):
                            self.streams.moved()
                    feed.wake()
                    self._check_all_sent()
                case frames.Resend(index=index, reason=reason):
                    self._refuse(index, reason, feed)
                case frames.Answer() as answer if self._known is not None:
                    self._known.answered(answer)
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
                    # Together with the name, all of it became durable.
                    file.confirm((0, file.schedule.count))
                    if isinstance(self._source, PipeSource):
                        file.end(self._source.length)
                    self.ended.set()
                case _:
                    pass

    def _refuse(self, index: int, reason: ResendReason, feed: BlockFeed) -> None:
        """The receiver could not use a block: it goes again, without references, but not for ever."""
        if index >= self._file.schedule.count:
            raise DwcpError(ErrorCode.MALFORMED, f"the receiver rejected block {index}, which does not exist")
        self._refused[index] += 1
        # A reference that is not known any more is no failure: the inventory may have changed meanwhile.
        self._file.tally.failures += reason in (ResendReason.DIGEST_MISMATCH, ResendReason.UNDECODABLE)
        if self._refused[index] > MOST_REFUSALS:
            raise DwcpError(
                ErrorCode.CORRUPT,
                f"{self._request.peer} rejected block {index} {MOST_REFUSALS + 1} times (last reason: "
                f"{reason.name.lower().replace('_', ' ')}); check both hosts for faulty memory",
                retryable=False,
            )
        feed.plain.add(index)
        if self._file.schedule.resend(index):
            feed.wake()
