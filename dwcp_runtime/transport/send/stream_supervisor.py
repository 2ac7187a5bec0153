"""Supervise a session's data streams: open as many as steering requests, and replace those that stall."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Final

from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.send import endgame
from dwcp_runtime.transport.send.block_feed import BlockFeed
from dwcp_runtime.transport.send.block_schedule import ACK_GRACE_SECONDS
from dwcp_runtime.transport.send.connections import MAX_JOINING, ControlConnection, DataConnections
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.pacing import SAMPLE_INTERVAL_SECONDS
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.steering import SendSteering
from dwcp_runtime.transport.send.stream import STALL_SECONDS, SendStream
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frames import Attach, Opened

TICK_SECONDS: Final = 0.25
"""Time between two checks of the streams."""

ENDGAME_TICK_SECONDS: Final = TICK_SECONDS / 4
"""Time between two checks once every block is in flight."""

RENEW_BYTES: Final = 256 << 30
"""Replace a data connection after this many bytes.

RFC 8446, section 5.5, calls for new AES-GCM keys after 2^24.5 records (388 GB), and OpenSSL does not update
them automatically.
"""

SILENT_SECONDS: Final = 1.5
"""Stop duplicating slow blocks if the control connection has been silent for this long. A receiver that
reports so rarely is stuck, and another stream would be no faster.
"""

RETIRED_ACK_GRACE_SECONDS: Final = 10.0
"""Time that the receiver has to acknowledge the blocks of a stream that was closed deliberately."""

StartTask = Callable[[Coroutine[None, None, None]], None]
"""Starts a task that is cancelled when the session ends, and that ends the session if it fails."""


class StreamSupervisor:
    """Manages the streams of one session, keyed by their number on the wire.

    `on_sent` is called after each block.
    """

    def __init__(
        self,
        request: SendRequest,
        *,
        transfer: bytes,
        file: FileState,
        steering: SendSteering,
        connections: DataConnections,
        on_sent: Callable[[], None],
    ) -> None:
        self.running: dict[int, SendStream] = {}
        self.finishing = False
        """Whether FINISH has been sent. The receiver then closes the streams itself once it has every
        block.
        """
        self._request = request
        self._transfer = transfer
        self._file = file
        self._steering = steering
        self._connections = connections
        self._on_sent = on_sent
        self._joining: set[int] = set()
        self._last_number = 0
        self._loop = asyncio.get_running_loop()
        self._last_progress = 0.0
        self._control: ControlConnection | None = None

    def record_progress(self) -> None:
        self._last_progress = self._loop.time()

    async def run(
        self, control: ControlConnection, opened: Opened, feed: BlockFeed, start: StartTask
    ) -> None:
        """Keep the desired number of streams running, and monitor them, until cancelled."""
        self._control = control
        self.record_progress()
        start(self._pace())
        allowed = min(opened.streams, control.agreement.max_streams)
        self._steering.receiver_max_streams = allowed
        while True:
            now = self._loop.time()
            oldest = self._file.schedule.oldest()
            for stream in list(self.running.values()):
                if stream.stalled(now, oldest.get(stream.number)):
                    stream.connection.channel.close()
                elif stream.sent_bytes > RENEW_BYTES:
                    stream.retire()
            desired = self._steering.tick(now, self.running.values(), feed, self._file)
            if self._file.schedule.requeue_overdue(now) or self._endgame(now, control):
                feed.wake()
            staying = [stream for stream in self.running.values() if not stream.retired]
            for stream in staying[desired:]:
                stream.retire()
            # A retired stream keeps its number until it has ended.
            shortfall = min(desired - len(staying), allowed - len(self.running))
            if self._file.schedule.done:
                # All blocks are durable, so no more streams are needed, even if publishing takes a long time.
                shortfall = 0
            waiting = len(self._joining) + sum(not stream.accepted for stream in self.running.values())
            for _ in range(min(shortfall - len(self._joining), MAX_JOINING - waiting)):
                number = self._free_number(allowed)
                self._joining.add(number)
                feed.pool.grow(2 * feed.workers + 2 + len(staying) + len(self._joining))
                start(self._run_stream(number, opened.token, feed))
            await asyncio.sleep(TICK_SECONDS if self._file.schedule.pending else ENDGAME_TICK_SECONDS)

    async def _pace(self) -> None:
        """Update the pacing caps. This runs more often than the other checks."""
        while True:
            self._steering.pace(self._loop.time(), self.running.values())
            await asyncio.sleep(SAMPLE_INTERVAL_SECONDS)

    def _endgame(self, now: float, control: ControlConnection) -> int:
        """Keep the last blocks away from slow streams, and return the number of blocks that were duplicated.

        When there are no blocks left to take, blocks that are stuck in a slow stream are also sent on idle
        streams, once.
        """
        # Under a rate limit, every stream is slow on purpose.
        if self._steering.rate_limit is not None:
            return 0
        file, loads = self._file, self._steering.loads
        untaken = max(0, file.schedule.count - file.schedule.durable_count - file.schedule.unconfirmed)
        slow = endgame.streams_to_hold(loads, untaken=untaken * file.block_size, block=file.block_size)
        for number, stream in self.running.items():
            stream.hold(number in slow)
        # If the receiver is not even reporting, it is stuck, and no stream is slower than any other.
        if untaken or now - control.last_received > SILENT_SECONDS:
            return 0
        return sum(
            file.schedule.duplicate(number)
            for number in endgame.streams_to_duplicate(loads, block=file.block_size)
        )

    def _free_number(self, allowed: int) -> int:
        """Return a free stream number.

        Avoid the last one if possible, because the receiver may still be reading that stream.
        """
        first = self._last_number % allowed
        numbers = (1 + (first + step) % allowed for step in range(allowed))
        self._last_number = next(n for n in numbers if n not in self.running and n not in self._joining)
        return self._last_number

    async def _run_stream(self, number: int, token: bytes, feed: BlockFeed) -> None:
        """Open one data connection, and run it until it ends."""
        try:
            stream = await self._join(number, token, feed)
        except DwcpError as error:
            await self._handle_stream_error(error)
            return
        finally:
            self._joining.discard(number)
        self.running[number] = stream
        self._steering.peak_streams = max(self._steering.peak_streams, len(self.running))
        grace = ACK_GRACE_SECONDS
        lost: DwcpError | None = None
        try:
            await stream.run()
            grace = RETIRED_ACK_GRACE_SECONDS
        except DwcpError as error:
            self._file.lost_streams += not self.finishing
            lost = error
        finally:
            del self.running[number]
            self._file.schedule.stream_lost(number, self._loop.time(), grace=grace)
            feed.wake()
        if lost is not None:
            await self._handle_stream_error(lost)

    async def _join(self, number: int, token: bytes, feed: BlockFeed) -> SendStream:
        channel, agreement = await self._connections.next()
        try:
            connection = FrameConnection(channel, agreement, ConnectionRole.DATA_FROM_RECEIVER, stream=number)
            stream = SendStream(connection, number=number, feed=feed, file=self._file, on_sent=self._on_sent)
            self._steering.prepare_socket(channel.sock)
            # Blocks may follow immediately: the response is a round trip away and almost always positive.
            await connection.send(Attach(transfer=self._transfer, token=token))
        except BaseException:
            channel.close()
            raise
        return stream

    async def _handle_stream_error(self, error: DwcpError) -> None:
        """Handle a stream that was lost or could not connect.

        Raise `error`, which ends the session, if another stream would fail in the same way or there has been
        no progress for the request's retry timeout.
        """
        if error.from_peer and not error.retryable:
            raise error
        # If the whole transfer is ending, give the control connection time to report the reason.
        await asyncio.sleep(TICK_SECONDS)
        if self._file.schedule.done:
            return
        if self._control is not None and self._control.patience.is_receiver_stalled:
            # The control connection gives up in time, and names the real cause.
            return
        stalled_seconds = self._loop.time() - self._last_progress
        if self.running:
            # The blocks in flight on other streams may need this long. Do not wait forever, though: every
            # stream may be closed before its block arrives.
            give_up = stalled_seconds > max(self._request.retry_timeout, STALL_SECONDS)
        else:
            give_up = stalled_seconds > self._request.retry_timeout or not error.retryable
        if give_up:
            raise error
