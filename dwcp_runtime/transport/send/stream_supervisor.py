"""Keeps the data streams of a sending session: as many as steering wants, none that has stopped."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Final

from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.send import endgame
from dwcp_runtime.transport.send.block_feed import BlockFeed
from dwcp_runtime.transport.send.block_schedule import DOUBT_SECONDS
from dwcp_runtime.transport.send.connections import JOINING, ControlConnection, DataConnections
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.pacing import LOOK_SECONDS
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.steering import SendSteering
from dwcp_runtime.transport.send.stream import STALL_SECONDS, SendStream
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frames import Attach, Opened

TICK_SECONDS: Final = 0.25
"""Seconds between two looks at the streams."""

LAST_TICK_SECONDS: Final = TICK_SECONDS / 4
"""Seconds between two looks once every block is on its way."""

RENEW_BYTES: Final = 256 << 30
"""Bytes after which a data connection is replaced: RFC 8446, section 5.5, wants new keys for AES-GCM after
2^24.5 records, which are 388 GB, and OpenSSL does not see to it."""

SILENT_SECONDS: Final = 1.5
"""Seconds without a byte on the control connection after which no block is sent twice for being late: a
receiver that reports so rarely has stopped, and another stream would be no faster."""

RETIRED_DOUBT_SECONDS: Final = 10.0
"""Seconds that the receiver has to report what a stream had sent that was ended on purpose."""

Start = Callable[[Coroutine[None, None, None]], None]
"""Begins a task that ends with the session, and ends the session when it fails."""


class StreamKeeper:
    """The streams of one session, by their number on the wire. `sent` is called after each block."""

    def __init__(
        self,
        request: SendRequest,
        *,
        transfer: bytes,
        file: FileState,
        steering: SendSteering,
        connections: DataConnections,
        sent: Callable[[], None],
    ) -> None:
        self.running: dict[int, SendStream] = {}
        self.finishing = False
        """Whether the receiver was told FINISH: once it has every block, too, it ends the streams itself."""
        self._request = request
        self._transfer = transfer
        self._file = file
        self._steering = steering
        self._connections = connections
        self._sent = sent
        self._joining: set[int] = set()
        self._number = 0
        self._loop = asyncio.get_running_loop()
        self._moved = 0.0

    def moved(self) -> None:
        self._moved = self._loop.time()

    async def run(self, control: ControlConnection, opened: Opened, feed: BlockFeed, start: Start) -> None:
        """Keep as many streams as steering wants, and look after those there are, until cancelled."""
        self.moved()
        start(self._pace())
        allowed = min(opened.streams, control.agreement.max_streams)
        self._steering.let_in = allowed
        while True:
            now = self._loop.time()
            oldest = self._file.schedule.oldest()
            for stream in list(self.running.values()):
                if stream.stalled(now, oldest.get(stream.number)):
                    stream.connection.channel.close()
                elif stream.sent > RENEW_BYTES:
                    stream.retire()
            wanted = self._steering.tick(now, self.running.values(), feed, self._file)
            if self._file.schedule.overdue(now) or self._end_game(now, control):
                feed.wake()
            staying = [stream for stream in self.running.values() if not stream.retired]
            for stream in staying[wanted:]:
                stream.retire()
            # A stream that leaves has its number until it has ended.
            most = min(wanted - len(staying), allowed - len(self.running))
            if self._file.schedule.done:
                # A receiver that publishes for long needs no stream any more.
                most = 0
            waiting = len(self._joining) + sum(not stream.let_in for stream in self.running.values())
            for _ in range(min(most - len(self._joining), JOINING - waiting)):
                number = self._free_number(allowed)
                self._joining.add(number)
                feed.pool.grow(2 * feed.workers + 2 + len(staying) + len(self._joining))
                start(self._stream(number, opened.token, feed))
            await asyncio.sleep(TICK_SECONDS if self._file.schedule.pending else LAST_TICK_SECONDS)

    async def _pace(self) -> None:
        """Look at what the streams deliver, more often than at anything else."""
        while True:
            self._steering.pace(self._loop.time(), self.running.values())
            await asyncio.sleep(LOOK_SECONDS)

    def _end_game(self, now: float, control: ControlConnection) -> int:
        """Keep the last blocks away from slow streams. With nothing left to take, what is stuck in a stream
        goes by the idle ones too, once; how many blocks do."""
        # Under a limit of the rate each stream is slow on purpose.
        if self._steering.rate_limit is not None:
            return 0
        file, loads = self._file, self._steering.loads
        left = max(0, file.schedule.count - file.schedule.durable_count - file.schedule.unconfirmed)
        slow = endgame.held(loads, left=left * file.block_size, block=file.block_size)
        for number, stream in self.running.items():
            stream.hold(number in slow)
        # A receiver that does not even report is stopped: its streams are not slower than one another.
        if left or now - control.last_received > SILENT_SECONDS:
            return 0
        return sum(file.schedule.duplicate(number) for number in endgame.late(loads, block=file.block_size))

    def _free_number(self, allowed: int) -> int:
        """Another than the last one, if there is: the receiver may still read what that stream sent."""
        first = self._number % allowed
        numbers = (1 + (first + step) % allowed for step in range(allowed))
        self._number = next(n for n in numbers if n not in self.running and n not in self._joining)
        return self._number

    async def _stream(self, number: int, token: bytes, feed: BlockFeed) -> None:
        """One data connection from its beginning to its end."""
        try:
            stream = await self._join(number, token, feed)
        except DwcpError as error:
            await self._bear(error)
            return
        finally:
            self._joining.discard(number)
        self.running[number] = stream
        self._steering.most_streams = max(self._steering.most_streams, len(self.running))
        doubt = DOUBT_SECONDS
        lost: DwcpError | None = None
        try:
            await stream.run()
            doubt = RETIRED_DOUBT_SECONDS
        except DwcpError as error:
            self._file.lost_streams += not self.finishing
            lost = error
        finally:
            del self.running[number]
            self._file.schedule.stream_lost(number, self._loop.time(), doubt=doubt)
            feed.wake()
        if lost is not None:
            await self._bear(lost)

    async def _join(self, number: int, token: bytes, feed: BlockFeed) -> SendStream:
        channel, agreement = await self._connections.next()
        try:
            connection = FrameConnection(channel, agreement, Lane.DATA_FROM_RECEIVER, stream=number)
            stream = SendStream(connection, number=number, feed=feed, file=self._file, sent=self._sent)
            self._steering.prepare(channel.sock)
            # Blocks may follow at once: the answer is a round trip away, and nearly always yes.
            await connection.send(Attach(transfer=self._transfer, token=token))
        except BaseException:
            channel.close()
            raise
        return stream

    async def _bear(self, error: DwcpError) -> None:
        """A stream was lost or did not come. That ends the session where another fares no better, and where
        nothing has moved for as long as the request bears."""
        if error.from_peer and not error.retryable:
            raise error
        # Where the whole transfer ends, the control connection says why.
        await asyncio.sleep(TICK_SECONDS)
        if self._file.schedule.done:
            return
        still = self._loop.time() - self._moved
        if self.running:
            # What they have under way may take as long, but not for ever: each may be cut before it arrives.
            hopeless = still > max(self._request.patience, STALL_SECONDS)
        else:
            hopeless = still > self._request.patience or not error.retryable
        if hopeless:
            raise error
