"""Keeps the data streams of a sending session: as many as steering wants, none that has stopped."""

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
"""Seconds between two looks at the streams."""

ENDGAME_TICK_SECONDS: Final = TICK_SECONDS / 4
"""Seconds between two looks once every block is on its way."""

RENEW_BYTES: Final = 256 << 30
"""Bytes after which a data connection is replaced: RFC 8446, section 5.5, wants new keys for AES-GCM after
2^24.5 records, which are 388 GB, and OpenSSL does not see to it."""

SILENT_SECONDS: Final = 1.5
"""Seconds without a byte on the control connection after which no block is sent twice for being late: a
receiver that reports so rarely has stopped, and another stream would be no faster."""

RETIRED_ACK_GRACE_SECONDS: Final = 10.0
"""Seconds that the receiver has to report what a stream had sent that was ended on purpose."""

StartTask = Callable[[Coroutine[None, None, None]], None]
"""Begins a task that ends with the session, and ends the session when it fails."""


class StreamSupervisor:
    """The streams of one session, by their number on the wire. `sent` is called after each block."""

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
        """Whether the receiver was told FINISH: once it has every block, too, it ends the streams itself."""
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

    def record_progress(self) -> None:
        self._last_progress = self._loop.time()

    async def run(
        self, control: ControlConnection, opened: Opened, feed: BlockFeed, start: StartTask
    ) -> None:
        """Keep as many streams as steering wants, and look after those there are, until cancelled."""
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
            # A stream that leaves has its number until it has ended.
            shortfall = min(desired - len(staying), allowed - len(self.running))
            if self._file.schedule.done:
                # A receiver that publishes for long needs no stream any more.
                shortfall = 0
            waiting = len(self._joining) + sum(not stream.accepted for stream in self.running.values())
            for _ in range(min(shortfall - len(self._joining), MAX_JOINING - waiting)):
                number = self._free_number(allowed)
                self._joining.add(number)
                feed.pool.grow(2 * feed.workers + 2 + len(staying) + len(self._joining))
                start(self._run_stream(number, opened.token, feed))
            await asyncio.sleep(TICK_SECONDS if self._file.schedule.pending else ENDGAME_TICK_SECONDS)

    async def _pace(self) -> None:
        """Look at what the streams deliver, more often than at anything else."""
        while True:
            self._steering.pace(self._loop.time(), self.running.values())
            await asyncio.sleep(SAMPLE_INTERVAL_SECONDS)

    def _endgame(self, now: float, control: ControlConnection) -> int:
        """Keep the last blocks away from slow streams. With nothing left to take, what is stuck in a stream
        goes by the idle ones too, once; how many blocks do."""
        # Under a limit of the rate each stream is slow on purpose.
        if self._steering.rate_limit is not None:
            return 0
        file, loads = self._file, self._steering.loads
        untaken = max(0, file.schedule.count - file.schedule.durable_count - file.schedule.unconfirmed)
        slow = endgame.streams_to_hold(loads, untaken=untaken * file.block_size, block=file.block_size)
        for number, stream in self.running.items():
            stream.hold(number in slow)
        # A receiver that does not even report is stopped: its streams are not slower than one another.
        if untaken or now - control.last_received > SILENT_SECONDS:
            return 0
        return sum(
            file.schedule.duplicate(number)
            for number in endgame.streams_to_duplicate(loads, block=file.block_size)
        )

    def _free_number(self, allowed: int) -> int:
        """Another than the last one, if there is: the receiver may still read what that stream sent."""
        first = self._last_number % allowed
        numbers = (1 + (first + step) % allowed for step in range(allowed))
        self._last_number = next(n for n in numbers if n not in self.running and n not in self._joining)
        return self._last_number

    async def _run_stream(self, number: int, token: bytes, feed: BlockFeed) -> None:
        """One data connection from its beginning to its end."""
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
            # Blocks may follow at once: the answer is a round trip away, and nearly always yes.
            await connection.send(Attach(transfer=self._transfer, token=token))
        except BaseException:
            channel.close()
            raise
        return stream

    async def _handle_stream_error(self, error: DwcpError) -> None:
        """A stream was lost or did not come. That ends the session where another fares no better, and where
        nothing has moved for as long as the request bears."""
        if error.from_peer and not error.retryable:
            raise error
        # Where the whole transfer ends, the control connection says why.
        await asyncio.sleep(TICK_SECONDS)
        if self._file.schedule.done:
            return
        stalled_seconds = self._loop.time() - self._last_progress
        if self.running:
            # What they have under way may take as long, but not for ever: each may be cut before it arrives.
            give_up = stalled_seconds > max(self._request.retry_timeout, STALL_SECONDS)
        else:
            give_up = stalled_seconds > self._request.retry_timeout or not error.retryable
        if give_up:
            raise error
