"""A sender's connections: the control connection, and data connections until they join a transfer."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import (
    HANDSHAKE_TIMEOUT_SECONDS,
    FrameConnection,
    dial_and_negotiate,
)
from dwcp_runtime.transport.connection.patience import Patience
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.wire.capabilities import Agreement, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Cancel, Drain, Frame

MAX_IDLE_SECONDS: Final = HANDSHAKE_TIMEOUT_SECONDS / 2
"""Discard a connection that has been waiting unused for this long.

A receiver closes a connection that has not sent ATTACH after `HANDSHAKE_TIMEOUT_SECONDS`, and any blocks in
flight on it would be lost.
"""

MAX_JOINING: Final = 64
"""Maximum number of a transfer's data connections that may be waiting for acceptance.

A receiver allows 256 such connections from all senders together, and rejects the rest.
"""

GreetedConnection = tuple[Channel, Agreement]
"""A connection after the HELLO exchange."""


class ControlConnection(FrameConnection):
    """The control connection to a receiver. `name` is the receiver's name in messages."""

    def __init__(self, channel: Channel, agreement: Agreement, *, name: str) -> None:
        super().__init__(channel, agreement, ConnectionRole.CONTROL_FROM_RECEIVER)
        self._name = name
        self.patience = Patience(math.inf, name)
        """Each transfer that uses this connection sets its own."""

    async def next(self) -> Frame:
        frame = await self.patience.next_frame(self)
        if frame is None:
            raise DwcpError(ErrorCode.CLOSED, f"{self._name} disconnected")
        if isinstance(frame, Cancel):
            raise DwcpError(ErrorCode.CANCELLED, f"{self._name} cancelled the transfer")
        if isinstance(frame, Drain):
            raise DwcpError(ErrorCode.DRAINING, f"{self._name} is shutting down")
        return frame


class ControlConnectionCache:
    """Keeps at most one control connection open between bundles, or between the parts of a recovery point."""

    def __init__(self) -> None:
        self._cached: ControlConnection | None = None
        self._cached_at = 0.0

    def put(self, connection: ControlConnection) -> bool:
        """Store a connection for the next transfer. Return False if one is already stored."""
        if self._cached is not None:
            return False
        self._cached, self._cached_at = connection, asyncio.get_running_loop().time()
        return True

    def take(self) -> ControlConnection | None:
        """Return the stored connection, or None if there is none or the receiver may have given it up."""
        cached, self._cached = self._cached, None
        if cached is not None and asyncio.get_running_loop().time() - self._cached_at > MAX_IDLE_SECONDS:
            cached.channel.close()
            return None
        return cached

    def abort(self) -> None:
        """Close the stored connection without waiting for the receiver."""
        cached, self._cached = self._cached, None
        if cached is not None:
            cached.channel.close()

    async def close(self) -> None:
        """Close the stored connection after the last transfer."""
        cached, self._cached = self._cached, None
        if cached is not None:
            await cached.channel.close_gracefully()


class DataConnections:
    """Opens data connections and exchanges HELLO. `plan` is called for each one to get its socket options."""

    def __init__(self, dial: Dial, *, offer: Offer, plan: Callable[[], SocketOptions]) -> None:
        self._dial = dial
        self._offer = offer
        self._plan = plan
        self._predialed: list[asyncio.Task[GreetedConnection]] = []

    @contextmanager
    def predial(self, count: int) -> Iterator[None]:
        """Open `count` connections, at most `MAX_JOINING`, in parallel with the control connection.

        They are set up while the receiver opens its stage, which saves several round trips. Unused
        connections are closed when the context exits.
        """
        loop = asyncio.get_running_loop()
        self._predialed = [loop.create_task(self._greet()) for _ in range(min(count, MAX_JOINING))]
        stale = loop.call_later(MAX_IDLE_SECONDS, self._drop_predialed)
        try:
            yield
        finally:
            stale.cancel()
            self._drop_predialed()

    async def next(self) -> GreetedConnection:
        return await (self._predialed.pop() if self._predialed else self._greet())

    async def _greet(self) -> GreetedConnection:
        return await dial_and_negotiate(self._dial, self._offer, self._plan())

    def _drop_predialed(self) -> None:
        for task in self._predialed:
            task.cancel()
            task.add_done_callback(_close_unused)
        self._predialed.clear()


def _close_unused(task: asyncio.Task[GreetedConnection]) -> None:
    if not task.cancelled() and task.exception() is None:
        task.result()[0].close()
