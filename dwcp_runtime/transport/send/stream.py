"""One data stream of a sender, which takes blocks from the feed and sends them one at a time.

Normally the event loop sends blocks that workers have prepared. On a path with very low latency, a block is
sent in less than a millisecond, and the two thread switches per block take a third of the sender's CPU time.
In that case one thread takes over the connection for a while and both prepares and sends blocks. This is
called a burst.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from typing import Final

from dwcp_runtime.process.shield import shield
from dwcp_runtime.transport.connection import tcp_info
from dwcp_runtime.transport.connection.frame_connection import HANDSHAKE_TIMEOUT_SECONDS, FrameConnection
from dwcp_runtime.transport.connection.in_thread import discard_exception
from dwcp_runtime.transport.send.block_feed import BlockFeed, ReadyBlock
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode_block_prefix
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.frames import Attached, Frame, Ping, Pong

STALL_SECONDS: Final = 60.0
"""Time that the receiver has to acknowledge a stream's oldest block.

A peer or middlebox that takes longer is considered stuck. Under a rate limit, a block takes up to 15 s.
"""


BURST_SECONDS: Final = 0.1
"""A burst starts no new block after this long. Its thread may be needed elsewhere, and its blocks are counted
only when it ends.
"""


class SendStream:
    """A data connection that has joined a transfer. `on_sent` is called after each block."""

    def __init__(
        self,
        connection: FrameConnection,
        *,
        number: int,
        feed: BlockFeed,
        file: FileState,
        on_sent: Callable[[], None],
    ) -> None:
        self.connection = connection
        self.number = number
        self.sent_bytes = 0
        """Total size of the block frames that were sent."""
        self.sending_since: float | None = None
        """The time at which the current block started to be sent; None between blocks."""
        self.accepted = False
        """Whether the receiver has accepted the stream. Blocks are sent without waiting for this."""
        self._idle = False
        self._oldest: int | None = None
        self._waiting_since = 0.0
        self._feed = feed
        self._file = file
        self._on_sent = on_sent
        self._free = asyncio.Event()
        self._free.set()
        self.retired = False
        """Whether the stream has been asked to stop."""
        # Serializes writes, so that a PONG is never written in the middle of a block.
        self._writing = asyncio.Lock()
        self._pumping: asyncio.Task[None] | None = None
        self._loop = asyncio.get_running_loop()

    def retire(self) -> None:
        """Stop after the block that is currently being sent."""
        self.retired = True
        if self._idle and self._pumping is not None:
            self._pumping.cancel()

    def stalled(self, now: float, oldest: int | None) -> bool:
        """Return whether the `oldest` block has gone unacknowledged for longer than `STALL_SECONDS`.

        Having sent the block is not enough, because a middlebox may accept bytes and never forward them.
        """
        if oldest != self._oldest:
            self._oldest, self._waiting_since = oldest, now
        return oldest is not None and now - self._waiting_since > STALL_SECONDS

    async def run(self) -> None:
        """Send blocks until the stream is retired. Sent blocks stay recorded in the schedule.

        Raises:
            DwcpError: The connection was lost.
        """
        self._pumping = self._loop.create_task(self._pump())
        listening = self._loop.create_task(self._listen())
        try:
            done, _ = await asyncio.wait({self._pumping, listening}, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                if not task.cancelled():
                    task.result()
        finally:
            self._pumping.cancel()
            listening.cancel()
            await asyncio.gather(self._pumping, listening, return_exceptions=True)
            await self.connection.channel.close_gracefully()

    def hold(self, held: bool) -> None:
        """Pause or resume the stream. It takes no new block while `held` is true."""
        if held:
            self._free.clear()
        else:
            self._free.set()

    async def _pump(self) -> None:
        info = tcp_info.read(self.connection.channel.sock)
        low_latency = info is not None and info.is_near
        with self._feed.low_latency_stream() if low_latency else nullcontext():
            while not self.retired:
                if low_latency and self._free.is_set() and self._feed.can_burst:
                    await self._burst()
                else:
                    await self._send(await self._next())

    async def _next(self) -> ReadyBlock:
        self._idle = True
        try:
            return await self._feed.next(self._free)
        finally:
            self._idle = False

    async def _burst(self) -> None:
        channel, feed = self.connection.channel, self._feed
        sent: list[tuple[ReadyBlock, int]] = []
        async with feed.burst() as buffer, self._writing:
            self.sending_since = self._loop.time()
            thread_work = asyncio.ensure_future(
                channel.lend_to_thread(feed.threads, self.send_now, buffer, sent)
            )
            try:
                failure = await shield(thread_work)
            except asyncio.CancelledError:
                # Stop the thread and wait for it, because its blocks must be recorded before the stream is
                # abandoned.
                channel.close()
                while not thread_work.done():
                    # This task may be cancelled again while it waits.
                    with suppress(asyncio.CancelledError):
                        await asyncio.wait({thread_work})
                discard_exception(thread_work)
                raise
            finally:
                self.sending_since = None
                for ready, wire in sent:
                    feed.observe(ready)
                    self._count(ready, wire)
                self._on_sent()
        if failure is not None:
            feed.fail(failure)

    def send_now(self, buffer: memoryview, sent: list[tuple[ReadyBlock, int]]) -> Exception | None:
        """Prepare and send blocks in a worker thread.

        Stop when none is left, the burst is over, or the stream is held or retired.

        Each block is appended to `sent` with its size on the wire. Return the exception if a block could not
        be prepared.

        Raises:
            DwcpError: The connection was lost.
        """
        feed, deadline = self._feed, time.monotonic() + BURST_SECONDS
        while not self.retired and self._free.is_set() and time.monotonic() < deadline:
            if (index := feed.take()) is None:
                break
            begin = time.perf_counter()
            try:
                ready = feed.prepare(index, buffer, feed.level())
            except Exception as error:
                return error
            feed.starved_seconds += time.perf_counter() - begin
            cpu = time.thread_time()
            with self._sending(ready) as head:
                self.connection.channel.send_blocking(head, *ready.encoded.parts)
            feed.sending_seconds += time.thread_time() - cpu
            sent.append((ready, len(head) + ready.encoded.body_length))
        return None

    @contextmanager
    def _sending(self, ready: ReadyBlock) -> Iterator[bytes]:
        """Mark a block as being sent, and yield its frame header. Requeue the block if sending fails."""
        schedule = self._file.schedule
        schedule.mark_sending(self.number, ready.start, ready.count)
        try:
            yield encode_block_prefix(self.number, ready.start, ready.count, ready.encoded)
        except BaseException:
            schedule.send_failed(self.number, ready.start, ready.count)
            raise

    def _count(self, ready: ReadyBlock, wire: int) -> None:
        self.sent_bytes += wire
        self._file.count_sent(ready.start, ready.count, ready.encoded, wire)

    async def _listen(self) -> None:
        """Wait for ATTACHED, then keep responding to PING. Raise DwcpError when the connection ends."""
        try:
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_SECONDS):
                while not isinstance(await self._receive(), Attached):
                    pass
            self.accepted = True
        except TimeoutError as error:
            raise DwcpError(
                ErrorCode.TIMEOUT,
                f"stream {self.number} was not accepted within {HANDSHAKE_TIMEOUT_SECONDS:g} s",
            ) from error
        while True:
            await self._receive()

    async def _receive(self) -> Frame:
        event = await self.connection.receive()
        if event is None:
            raise DwcpError(ErrorCode.CLOSED, f"{self.connection.channel.peer} closed stream {self.number}")
        assert isinstance(event, FrameArrived)
        if isinstance(event.frame, Ping):
            async with self._writing:
                await self.connection.send(Pong(nonce=event.frame.nonce))
        return event.frame

    async def _send(self, ready: ReadyBlock) -> None:
        try:
            if self._file.schedule.is_durable(ready.start, ready.count):
                # The block was queued for resending, but its earlier copy has arrived in the meantime.
                return
            self.sending_since = self._loop.time()
            with self._sending(ready) as head:
                async with self._writing:
                    await self.connection.channel.send(head, *ready.encoded.parts)
        finally:
            self.sending_since = None
            self._feed.release(ready)
        self._count(ready, len(head) + ready.encoded.body_length)
        self._on_sent()
