"""A connection as the wire protocol knows it: frames over a channel."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from typing import Final, TypeVar

from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.in_thread import discard_exception
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.wire.capabilities import Agreement, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frame_decoder import Event, FrameArrived, FrameDecoder
from dwcp_runtime.transport.wire.frames import Error, Frame, Ping, Pong
from dwcp_runtime.transport.wire.handshake import Handshake

FrameT = TypeVar("FrameT", bound=Frame)
T = TypeVar("T")

HANDSHAKE_TIMEOUT_SECONDS: Final = 10.0
"""Seconds for preamble, HELLO and the first frame: enough for several round trips around the world."""

IDLE_TIMEOUT_SECONDS: Final = 30.0
"""Seconds in which a peer has sent nothing, not even PONG, or has read nothing: then it is taken for dead."""

PING_INTERVAL_SECONDS: Final = 5.0
"""Seconds between two PINGs while this side waits for the peer."""


class FrameConnection:
    """Frames of one stream over one channel."""

    def __init__(
        self, channel: Channel, agreement: Agreement, role: ConnectionRole, *, stream: int = 0
    ) -> None:
        self.channel = channel
        self._error_sent = False
        self.agreement = agreement
        self.stream = stream
        self.decoder = FrameDecoder(
            role=role, max_block=agreement.max_block, capabilities=agreement.capabilities
        )
        self._send_lock = asyncio.Lock()
        self._loop = asyncio.get_running_loop()
        self.last_received = self._loop.time()
        """When the last byte came, on the loop's clock."""

    async def send(self, frame: Frame) -> None:
        """Send one frame; several tasks may. A frame that was begun is written to its end also when the task
        is cancelled, so that others can follow it. DwcpError `timeout` when the peer does not read it."""
        await self.send_encoded(encode(frame, self.stream))

    async def send_encoded(self, *buffers: Bytes) -> None:
        """The same for a frame as it goes over the wire, in parts that must not change any more."""
        try:
            async with asyncio.timeout(IDLE_TIMEOUT_SECONDS):
                await self._send_lock.acquire()
                writing = self._loop.create_task(self.channel.send(*buffers))
                writing.add_done_callback(self._on_written)
                await asyncio.shield(writing)
        except TimeoutError as error:
            raise DwcpError(
                ErrorCode.TIMEOUT, f"{self.channel.peer} has not read any data for {IDLE_TIMEOUT_SECONDS:g} s"
            ) from error

    def _on_written(self, writing: asyncio.Task[None]) -> None:
        self._send_lock.release()
        discard_exception(writing)

    async def receive(self) -> Event | None:
        """The next event; None at the end of the stream. DwcpError, also the peer's own."""
        while True:
            count = await self.channel.read_some(self.decoder.get_buffer())
            if not count:
                self.decoder.eof()
                return None
            event = self.decoder.buffer_updated(count)
            self.record_received(event)
            if event is not None:
                return event

    def record_received(self, event: Event | None) -> None:
        """Something came, perhaps a whole event. Raises the DwcpError that the peer says."""
        self.last_received = self._loop.time()
        if isinstance(event, FrameArrived) and isinstance(event.frame, Error):
            raise event.frame.to_error()

    async def receive_with_pings(self) -> Event | None:
        """Like `receive`, with PINGs while nothing comes. DwcpError `timeout` when no PONG comes either."""
        return await self.with_pings(self.receive(), require_response=True)

    async def next_frame(self) -> Frame | None:
        """The same where no blocks come: a frame. A PING of the peer is answered, too."""
        event = await self.receive_with_pings()
        if event is None:
            return None
        assert isinstance(event, FrameArrived)
        if isinstance(event.frame, Ping):
            await self.send(Pong(nonce=event.frame.nonce))
        return event.frame

    async def with_pings(self, work: Awaitable[T], *, require_response: bool = False) -> T:
        """The result of `work`. Meanwhile the peer gets PINGs, so that it knows that this side is alive;
        DwcpError `timeout` when it `must_answer` them and does not."""
        task = asyncio.ensure_future(work)
        last_seen, silent_seconds = self.last_received, 0.0
        try:
            while not (await asyncio.wait({task}, timeout=PING_INTERVAL_SECONDS))[0]:
                # PINGs are counted, not the time: if this process was stopped for a minute (SIGSTOP), the
                # peer was not asked during that minute, and may be alive.
                silent_seconds = (
                    0.0 if self.last_received > last_seen else silent_seconds + PING_INTERVAL_SECONDS
                )
                last_seen = self.last_received
                if require_response and silent_seconds >= IDLE_TIMEOUT_SECONDS:
                    raise DwcpError(
                        ErrorCode.TIMEOUT,
                        f"{self.channel.peer} has not responded for {IDLE_TIMEOUT_SECONDS:g} s",
                    )
                await self.send(Ping(nonce=0))
            return task.result()
        finally:
            if not task.cancel():
                discard_exception(task)

    async def expect(self, frame_class: type[FrameT]) -> FrameT:
        """The next frame, which must be of one kind; `closed` if the peer went instead."""
        event = await self.receive()
        if event is None:
            raise DwcpError(
                ErrorCode.CLOSED,
                f"{self.channel.peer} disconnected instead of sending {frame_class.__name__}",
            )
        if not isinstance(event, FrameArrived) or not isinstance(event.frame, frame_class):
            raise DwcpError(
                ErrorCode.MALFORMED,
                f"{self.channel.peer} sent an unexpected frame instead of {frame_class.__name__}",
            )
        return event.frame

    async def send_error(self, error: DwcpError) -> None:
        """Send the peer the reason why this connection ends, at most once and only if it still listens."""
        if self._error_sent or error.from_peer or error.code in (ErrorCode.CLOSED, ErrorCode.NOT_DWCP):
            return
        self._error_sent = True
        try:
            async with asyncio.timeout(2.0):
                await self.send(Error.from_error(error))
        except (DwcpError, TimeoutError):
            pass

    async def fail(self, error: DwcpError) -> None:
        """Report the error to the peer, and close the connection."""
        await self.send_error(error)
        await self.channel.close_gracefully()


async def dial_and_negotiate(
    dial: Dial, offer: Offer, options: SocketOptions | None = None, *, first: Frame | None = None
) -> tuple[Channel, Agreement]:
    """A new connection after HELLO. See `greet`."""
    channel = await dial(options or SocketOptions())
    try:
        return channel, await negotiate(channel, offer, initiator=True, first=first)
    except BaseException:
        channel.close()
        raise


async def negotiate(
    channel: Channel,
    offer: Offer,
    *,
    initiator: bool,
    refusal: DwcpError | None = None,
    first: Frame | None = None,
) -> Agreement:
    """Preamble and HELLO both ways; an acceptor with a `refusal` says that instead. An initiator's `first`
    frame, of stream 0, goes right behind its HELLO, without a round trip to wait for. DwcpError `not-dwcp`,
    `version`, `malformed`, `timeout`, `closed`, what the peer says, or the refusal."""
    handshake = Handshake(initiator=initiator, offer=offer, refusal=refusal)
    pipelined = encode(first, 0) if first is not None else b""
    try:
        try:
            async with asyncio.timeout(HANDSHAKE_TIMEOUT_SECONDS):
                while True:
                    outgoing, pipelined = handshake.data_to_send() + pipelined, b""
                    if outgoing:
                        await channel.send(outgoing)
                    if handshake.agreement is not None:
                        return handshake.agreement
                    count = await channel.read_some(handshake.get_buffer())
                    if count:
                        handshake.buffer_updated(count)
                    else:
                        handshake.eof()
        except TimeoutError as error:
            timeout_error = DwcpError(
                ErrorCode.TIMEOUT, f"{channel.peer} did not send HELLO within {HANDSHAKE_TIMEOUT_SECONDS:g} s"
            )
            handshake.abort(timeout_error)
            raise timeout_error from error
    except DwcpError:
        if outgoing := handshake.data_to_send():
            await channel.send(outgoing)
        raise
