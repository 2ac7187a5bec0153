"""The connections by which the blocks of a transfer come, and the way of these blocks to the disk.

The event loop reads what comes, and a thread stores each block. That costs two changes of thread and a turn
of the loop, which is a third of the CPU time of receiving a block. Where the bytes come faster than that, and
so lie in the socket already, one thread keeps the connection for a while, and takes one block after another
from the socket to the disk: a burst.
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
"""Buffers beside those of the streams, for blocks that worker threads are storing."""

MAX_BURST_SECONDS: Final = 0.2
"""Seconds after which a thread gives the stream back: other streams need the thread, and what it stored is
counted only then."""

BURST_IDLE_TIMEOUT_SECONDS: Final = 0.002
"""Seconds without a byte after which a thread gives the stream back."""


class StoreError(Exception):
    """Why a block is not on the disk is its cause: that ends the transfer, not only a connection."""


@dataclass(kw_only=True)
class BlockIntake:
    """What the connections of a transfer share. Each block has a buffer of `pool` until it is stored. There
    are more `threads` than `bursts`: the others store what comes by other streams."""

    sink: BlockSink
    pool: BufferPool
    work: StageWork
    threads: Executor
    bursts: asyncio.Semaphore
    on_stored: Callable[[StoreResult], Awaitable[None]]
    is_complete: bool = False
    """Then nothing more is stored: a block that comes twice must not change what has been verified."""

    async def store(self, work: Callable[[], StoreResult], buffer: memoryview) -> None:
        """Have a thread do it. Nobody waits for this: an error stops the transfer, which would wait for the
        block for ever."""
        try:
            if not self.is_complete:
                await self.on_stored(await in_thread(self.threads, work))
        except Exception as error:
            reason = as_dwcp_error(error)
            # Who reads from a control connection that is lost says so.
            if reason.code is not ErrorCode.CLOSED:
                self.work.stop(reason)
        finally:
            self.pool.release(buffer)


class BlockReader:
    """Has the blocks stored that come by one connection, and hands out what else does."""

    def __init__(self, connection: FrameConnection, intake: BlockIntake) -> None:
        self._connection = connection
        self._intake = intake
        self._buffer: memoryview | None = None
        """Of a block that is half there."""
        connection.decoder.max_block = intake.pool.size

    async def next(self) -> FrameArrived | None:
        """The next frame that is neither a block nor PING; None at the end. DwcpError, such as `malformed`
        for a block that the file does not have."""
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
        """What stores a block or zeros that have come; None for all else."""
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
        """Whether one is free, and enough has come: with less the two changes of thread cost more than the
        event loop does. The control connection has to be there for other frames."""
        unread = self._connection.channel.unread_bytes if self._connection.stream else 0
        return unread >= WAKE_BYTES and not self._intake.bursts.locked()

    async def _burst(self, buffer: memoryview) -> Event | None:
        """Leave the connection to a thread for a while. What ended that, if the event loop has to deal with
        it."""
        running = self._intake.work.start_task(self._lend_connection(buffer))
        self._buffer = None
        try:
            event, self._buffer = await asyncio.shield(running)
        except asyncio.CancelledError:
            # That ends the thread, which then releases the buffer.
            self._connection.channel.close()
            raise
        self._connection.record_received(event)
        return event

    async def _lend_connection(self, buffer: memoryview) -> tuple[Event | None, memoryview | None]:
        """The same, and the buffer if a block is half in it."""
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
        """In a thread: receive and store until `MAX_BURST_SECONDS` are over, nothing comes, or something else,
        which is told. When it returns in the middle of a block, `buffer` is still used. StoreError,
        DwcpError."""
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
    def __init__(self, *, allowed: int, quota: BufferQuota, block_size: int) -> None:
        self.allowed = allowed
        self.peak_count = 0
        self.pool = BufferPool(count=quota.grow(WORKING_BUFFERS), size=block_size)
        self._quota = quota
        self._connections: dict[int, FrameConnection] = {}

    def __len__(self) -> int:
        return len(self._connections)

    async def run(self, connection: FrameConnection, intake: BlockIntake) -> None:
        """Until the sender ends it or it is closed here. DwcpError when it is one too many, is lost, or
        brings what the file does not have."""
        if connection.stream > self.allowed:
            raise DwcpError(
                ErrorCode.LIMIT, f"stream {connection.stream} is out of range; expected 1 to {self.allowed}"
            )
        if (old := self._connections.get(connection.stream)) is not None:
            # The sender lost that connection and came back by this one, before it was missed here.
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
        """Have a buffer for each stream, as far as other transfers leave them."""
        self.pool.grow(self._quota.grow(len(self._connections) + WORKING_BUFFERS))

    def close(self) -> None:
        for connection in list(self._connections.values()):
            connection.channel.close()
