"""Read blocks from the connections of a transfer, and pass them to threads that store them.

Normally the event loop reads each block and a worker thread stores it. That takes two thread switches and one
loop iteration, which is a third of the CPU time for receiving a block. When data arrives faster than that and
accumulates in the socket, one thread borrows the connection for a while and moves block after block from the
socket to the disk. This is called a *burst*.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import Executor
from dataclasses import dataclass
from functools import partial
from typing import Final

from dwcp_runtime.process import processors
from dwcp_runtime.process.shield import shield
from dwcp_runtime.transport.buffer_pool import BufferPool
from dwcp_runtime.transport.connection import socket_options, tcp_info
from dwcp_runtime.transport.connection.channel import WAKE_BYTES
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.connection.in_thread import in_thread
from dwcp_runtime.transport.first_error import as_dwcp_error
from dwcp_runtime.transport.receive.block_sink import BlockSink, StoreResult
from dwcp_runtime.transport.receive.budgets import BufferQuota
from dwcp_runtime.transport.receive.stage_work import StageWork
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import BlockArrived, BlockStarted, Event, FrameArrived
from dwcp_runtime.transport.wire.frames import Attached, Ping, Pong, Zeros

WORKING_BUFFERS: Final = 2 + 2 * processors.usable()
"""Buffers in addition to one per stream, for the blocks that worker threads are storing."""

MAX_BURST_SECONDS: Final = 0.2
"""A burst ends after this long, because other streams need the thread and its blocks are counted only
afterwards.
"""

BURST_IDLE_TIMEOUT_SECONDS: Final = 0.002
"""A burst ends if no data arrives for this long."""


class StoreError(Exception):
    """A block could not be stored; `__cause__` is the reason.

    This ends the transfer, not just the connection.
    """


@dataclass(kw_only=True)
class BlockIntake:
    """The resources that the connections of one transfer share for storing blocks.

    Each block holds a buffer from `pool` until it is stored. There are more `threads` than `bursts`, so that
    some remain to store blocks from other streams.
    """

    sink: BlockSink
    pool: BufferPool
    work: StageWork
    threads: Executor
    bursts: asyncio.Semaphore
    on_stored: Callable[[StoreResult], Awaitable[None]]
    is_complete: bool = False
    """Once set, no more blocks are stored, so that a duplicate block cannot modify the verified file."""

    async def store(self, work: Callable[[], StoreResult], buffer: memoryview) -> None:
        """Run `work` in a thread, and then release `buffer`.

        No caller awaits the result, so an error stops the transfer, which would otherwise wait for the block
        forever.
        """
        try:
            if not self.is_complete:
                await self.on_stored(await in_thread(self.threads, work))
        except Exception as error:
            reason = as_dwcp_error(error)
            # The reader of the control connection reports if that connection is lost.
            if reason.code is not ErrorCode.CLOSED:
                self.work.stop(reason)
        finally:
            self.pool.release(buffer)


class BlockReader:
    """Reads one connection, stores its blocks, and returns all other frames to the caller."""

    def __init__(self, connection: FrameConnection, intake: BlockIntake) -> None:
        self._connection = connection
        self._intake = intake
        self._buffer: memoryview | None = None
        """The buffer of a partly received block."""
        connection.decoder.max_block = intake.pool.size

    async def next(self) -> FrameArrived | None:
        """Return the next frame other than BLOCK, ZEROS and PING, or None at the end of the stream.

        Raises:
            DwcpError: The connection failed, or a block is out of range (`malformed`).
        """
        connection, intake = self._connection, self._intake
        event: Event | None = None
        while (event := event or await connection.receive()) is not None:
            if isinstance(event, BlockStarted):
                intake.sink.check(event.header)
                self._buffer = await intake.pool.acquire()
                connection.decoder.provide_body_buffer(self._buffer[: event.body_length])
                event = await self._burst(self._buffer) if self._should_burst else None
            elif (work := self._store_job(event)) is not None:
                buffer, self._buffer = self._buffer or await intake.pool.acquire(), None
                intake.work.start_task(intake.store(work, buffer))
                event = None
            elif isinstance(event, FrameArrived) and isinstance(event.frame, Ping):
                await connection.send(Pong(nonce=event.frame.nonce))
                event = None
            else:
                assert isinstance(event, FrameArrived)
                return event
        return None

    def _store_job(self, event: Event | None) -> Callable[[], StoreResult] | None:
        """Return a function that stores a complete BLOCK or ZEROS, or None for any other event."""
        sink = self._intake.sink
        match event:
            case BlockArrived(header=header, body=body):
                return partial(sink.store, header, body)
            case FrameArrived(frame=Zeros() as zeros):
                sink.check_zeros(zeros)
                return partial(sink.store_zeros, zeros)
        return None

    @property
    def _should_burst(self) -> bool:
        """Whether a burst slot is free and enough data has arrived to outweigh the two thread switches.

        The control connection never bursts, because it must stay responsive for other frames.
        """
        unread = self._connection.channel.unread_bytes if self._connection.stream else 0
        return unread >= WAKE_BYTES and not self._intake.bursts.locked()

    async def _burst(self, buffer: memoryview) -> Event | None:
        """Lend the connection to a thread.

        Return the event that ended the burst, if the event loop must handle it.
        """
        running = self._intake.work.start_task(self._lend_connection(buffer))
        self._buffer = None
        try:
            event, self._buffer = await shield(running)
        except asyncio.CancelledError:
            # This stops the thread, after which the buffer is released.
            self._connection.channel.close()
            raise
        self._connection.record_received(event)
        return event

    async def _lend_connection(self, buffer: memoryview) -> tuple[Event | None, memoryview | None]:
        """Run the burst. Return its last event, and the buffer if that holds a partly received block."""
        connection, intake = self._connection, self._intake
        results: list[StoreResult] = []
        event, buffer_in_use = None, False
        try:
            async with intake.bursts:
                event = await connection.channel.lend_to_thread(
                    intake.threads, self.receive_burst, buffer, results
                )
            buffer_in_use = connection.decoder.is_reading_body and not connection.channel.closed
        except StoreError as error:
            assert error.__cause__ is not None
            intake.work.stop(as_dwcp_error(error.__cause__))
        finally:
            if not buffer_in_use:
                intake.pool.release(buffer)
            for result in results:
                await intake.on_stored(result)
        return event, buffer if buffer_in_use else None

    def receive_burst(self, buffer: memoryview, results: list[StoreResult]) -> Event | None:
        """Receive and store blocks in a thread, and append the results to `results`.

        The burst ends after `MAX_BURST_SECONDS`, when the data pauses, or at another kind of frame, which is
        returned. If it ends in the middle of a block, `buffer` is still in use.

        Raises:
            StoreError: A block could not be stored.
            DwcpError: The connection failed, or a frame is invalid.
        """
        intake, decoder = self._intake, self._connection.decoder
        deadline = time.monotonic() + MAX_BURST_SECONDS
        while not (intake.is_complete or intake.work.stopped) and (
            count := self._connection.channel.read_blocking(decoder.get_buffer(), BURST_IDLE_TIMEOUT_SECONDS)
        ):
            event = decoder.buffer_updated(count)
            if isinstance(event, BlockStarted):
                intake.sink.check(event.header)
                decoder.provide_body_buffer(buffer[: event.body_length])
            elif (work := self._store_job(event)) is not None:
                try:
                    results.append(work())
                except Exception as error:
                    raise StoreError from error
                if time.monotonic() >= deadline:
                    break
            elif event is not None:
                return event
        return None

    def close(self) -> None:
        if self._buffer is not None:
            self._intake.pool.release(self._buffer)


class ReceiveStreams:
    """The data connections of one transfer, and their buffer pool."""

    def __init__(self, *, allowed: int, quota: BufferQuota, block_size: int) -> None:
        self.allowed = allowed
        self.peak_count = 0
        self.pool = BufferPool(count=quota.grow(WORKING_BUFFERS), size=block_size)
        self._quota = quota
        self._connections: dict[int, FrameConnection] = {}

    def __len__(self) -> int:
        return len(self._connections)

    async def run(self, connection: FrameConnection, intake: BlockIntake) -> None:
        """Receive blocks on a data connection until either side closes it.

        Raises:
            DwcpError: The stream number is too high, the connection is lost, or a block is out of range.
        """
        if connection.stream > self.allowed:
            raise DwcpError(
                ErrorCode.LIMIT, f"stream {connection.stream} is out of range; expected 1 to {self.allowed}"
            )
        if (old := self._connections.get(connection.stream)) is not None:
            # The sender has replaced that connection before this side noticed that it was lost.
            old.channel.close()
        self._connections[connection.stream] = connection
        self.peak_count = max(self.peak_count, len(self._connections))
        self.grow()
        info = tcp_info.read(connection.channel.sock)
        if info is not None and not info.is_near:
            socket_options.widen_receive_window(connection.channel.sock, socket_options.RECEIVE_WINDOW_BYTES)
        blocks = BlockReader(connection, intake)
        try:
            await connection.send(Attached())
            while await blocks.next() is not None:
                pass
        except DwcpError as error:
            if error.code is not ErrorCode.CLOSED or not connection.channel.closed:
                raise
        finally:
            blocks.close()
            if self._connections.get(connection.stream) is connection:
                del self._connections[connection.stream]

    def grow(self) -> None:
        """Grow the pool to one buffer per stream, as far as the shared memory budget allows."""
        self.pool.grow(self._quota.grow(len(self._connections) + WORKING_BUFFERS))

    def close(self) -> None:
        for connection in list(self._connections.values()):
            connection.channel.close()
