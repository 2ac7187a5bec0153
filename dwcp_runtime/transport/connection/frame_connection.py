"""Send and receive DWCP frames over a channel, including the HELLO exchange, keepalive and ERROR frames."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable
from typing import Final

from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.process.shield import shield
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

HANDSHAKE_TIMEOUT_SECONDS: Final = 10.0
"""Covers the preamble, HELLO and the first frame. It allows for several round trips around the world."""

IDLE_TIMEOUT_SECONDS: Final = 30.0
"""A peer counts as dead if it sends nothing, not even PONG, or reads nothing for this long."""

PING_INTERVAL_SECONDS: Final = 5.0
"""The time between two PINGs while this side is waiting."""


class FrameConnection:
    """A channel that has completed the handshake and carries the frames of one stream."""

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
        """The event loop time at which the last byte arrived."""

    async def send(self, frame: Frame) -> None:
        """Send one frame. Several tasks may call this concurrently.

        A frame that has been started is completed even if the task is cancelled, so that other frames can
        follow it.

        Raises:
            DwcpError: `timeout` if the peer does not read the frame.
        """
        await self.send_encoded(encode(frame, self.stream))

    async def send_encoded(self, *buffers: Bytes) -> None:
        """Like `send`, for a frame that is already encoded.

        The caller must not modify the buffers afterwards.
        """
        try:
            async with asyncio.timeout(IDLE_TIMEOUT_SECONDS):
                await self._send_lock.acquire()
                writing = self._loop.create_task(self.channel.send(*buffers))
                writing.add_done_callback(self._on_written)
                await shield(writing)
        except TimeoutError as error:
            raise DwcpError(
                ErrorCode.TIMEOUT, f"{self.channel.peer} has not read any data for {IDLE_TIMEOUT_SECONDS:g} s"
            ) from error

    def _on_written(self, writing: asyncio.Task[None]) -> None:
        self._send_lock.release()
        discard_exception(writing)

    async def receive(self) -> Event | None:
        """Return the next event, or None at the end of the stream.

        Raises:
            DwcpError: The connection or the decoder failed, or the peer sent ERROR.
        """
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
        """Record that bytes arrived. If they completed an ERROR frame, raise the peer's error."""
        self.last_received = self._loop.time()
        if isinstance(event, FrameArrived) and isinstance(event.frame, Error):
            raise event.frame.to_error()

    async def receive_with_pings(self) -> Event | None:
        """Like `receive`, but send PINGs while waiting, and raise `timeout` if the peer stays silent."""
        return await self.with_pings(self.receive(), require_response=True)

    async def next_frame(self) -> Frame | None:
        """Like `receive_with_pings`, for a connection without blocks.

        Return the frame, after answering it if it is a PING.
        """
        event = await self.receive_with_pings()
        if event is None:
            return None
        assert isinstance(event, FrameArrived)
        if isinstance(event.frame, Ping):
            await self.send(Pong(nonce=event.frame.nonce))
        return event.frame

    async def with_pings[T](self, work: Awaitable[T], *, require_response: bool = False) -> T:
        """Await `work` while sending PINGs, so that the peer knows that this side is alive.

        Raises:
            DwcpError: `timeout` if `require_response` is set and the peer stays silent.
        """
        task = asyncio.ensure_future(work)
        last_seen, silent_seconds = self.last_received, 0.0
        try:
            while not (await asyncio.wait({task}, timeout=PING_INTERVAL_SECONDS))[0]:
                # Count PINGs rather than elapsed time. If this process was suspended for a minute (SIGSTOP),
                # it sent no PING during that minute, and the peer may well be alive.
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

    async def expect[FrameT: Frame](self, frame_class: type[FrameT]) -> FrameT:
        """Return the next frame, which must be an instance of `frame_class`.

        Raises:
            DwcpError: `closed` if the peer disconnected, or `malformed` for any other frame.
        """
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
    """Open a connection and run the handshake as its initiator. See `negotiate`."""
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
    """Exchange the preamble and HELLO, and return the negotiated parameters.

    Args:
        refusal: An error that the acceptor sends instead of HELLO, and then raises.
        first: A frame on stream 0 that the initiator pipelines after its HELLO, which saves a round trip.

    Raises:
        DwcpError: `not-dwcp`, `version`, `malformed`, `timeout`, `closed`, the peer's error, or `refusal`.
    """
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
