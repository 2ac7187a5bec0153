"""The connections of a sender: the control connection, and data connections before they join a transfer."""

from __future__ import annotations

import asyncio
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
from dwcp_runtime.transport.connection.socket_options import SocketOptions
from dwcp_runtime.transport.wire.capabilities import Agreement, Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Cancel, Drain, Frame

MAX_IDLE_SECONDS: Final = HANDSHAKE_TIMEOUT_SECONDS / 2
"""Seconds after which connections that wait for their use are given up. A receiver ends a connection without
ATTACH after `HANDSHAKE_TIMEOUT_SECONDS`, and blocks that were on their way by it would be lost."""

MAX_JOINING: Final = 64
"""Most data connections of a transfer that wait to be let in. A receiver has room for 256 of them, whoever
they are from, and turns the rest away."""

GreetedConnection = tuple[Channel, Agreement]
"""A connection after HELLO."""


class ControlConnection(FrameConnection):
    """A connection to the receiver that the user knows as `name`."""

    def __init__(self, channel: Channel, agreement: Agreement, *, name: str) -> None:
        super().__init__(channel, agreement, ConnectionRole.CONTROL_FROM_RECEIVER)
        self._name = name

    async def next(self) -> Frame:
        frame = await self.next_frame()
        if frame is None:
            raise DwcpError(ErrorCode.CLOSED, f"{self._name} disconnected")
        if isinstance(frame, Cancel):
            raise DwcpError(ErrorCode.CANCELLED, f"{self._name} cancelled the transfer")
        if isinstance(frame, Drain):
            raise DwcpError(ErrorCode.DRAINING, f"{self._name} is shutting down")
        return frame


class ControlConnectionCache:
    """Keeps at most one control connection from one part of a recovery point to the next."""

    def __init__(self) -> None:
        self._cached: ControlConnection | None = None
        self._cached_at = 0.0

    def put(self, connection: ControlConnection) -> bool:
        """Leave a connection to the next transfer. False if there is one already."""
        if self._cached is not None:
            return False
        self._cached, self._cached_at = connection, asyncio.get_running_loop().time()
        return True

    def take(self) -> ControlConnection | None:
        """The connection, if there is one that the receiver still waits at."""
        cached, self._cached = self._cached, None
        if cached is not None and asyncio.get_running_loop().time() - self._cached_at > MAX_IDLE_SECONDS:
            cached.channel.close()
            return None
        return cached

    async def close(self) -> None:
        """No transfer follows."""
        cached, self._cached = self._cached, None
        if cached is not None:
            await cached.channel.close_gracefully()


class DataConnections:
    """Makes connections up to HELLO, with sockets as `plan` says at the time."""

    def __init__(self, dial: Dial, *, offer: Offer, plan: Callable[[], SocketOptions]) -> None:
        self._dial = dial
        self._offer = offer
        self._plan = plan
        self._predialed: list[asyncio.Task[GreetedConnection]] = []

    @contextmanager
    def predial(self, count: int) -> Iterator[None]:
        """Make so many, at most `MAX_JOINING`, beside the control connection, while the receiver opens its stage:
        several round trips less to wait for. Those that nobody took are closed at the end."""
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
