"""The connections of a sender: the control connection, and data connections before they join a transfer."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from dwcp_runtime.transport.connection.channel import Channel
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import (
    GREETING_SECONDS,
    FrameConnection,
    dial_and_greet,
)
from dwcp_runtime.transport.connection.socket_options import SocketPlan
from dwcp_runtime.transport.wire.capabilities import Agreement, Offer
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Cancel, Drain, Frame

FRESH_SECONDS: Final = GREETING_SECONDS / 2
"""Seconds after which connections that wait for their use are given up. A receiver ends a connection without
ATTACH after `GREETING_SECONDS`, and blocks that were on their way by it would be lost."""

JOINING: Final = 64
"""Most data connections of a transfer that wait to be let in. A receiver has room for 256 of them, whoever
they are from, and turns the rest away."""

Greeted = tuple[Channel, Agreement]
"""A connection after HELLO."""


class ControlConnection(FrameConnection):
    """A connection to the receiver that the user knows as `name`."""

    def __init__(self, channel: Channel, agreement: Agreement, *, name: str) -> None:
        super().__init__(channel, agreement, Lane.CONTROL_FROM_RECEIVER)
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


class ControlLine:
    """Keeps at most one control connection from one part of a recovery point to the next."""

    def __init__(self) -> None:
        self._kept: ControlConnection | None = None
        self._since = 0.0

    def keep(self, connection: ControlConnection) -> bool:
        """Leave a connection to the next transfer. False if there is one already."""
        if self._kept is not None:
            return False
        self._kept, self._since = connection, asyncio.get_running_loop().time()
        return True

    def take(self) -> ControlConnection | None:
        """The connection, if there is one that the receiver still waits at."""
        kept, self._kept = self._kept, None
        if kept is not None and asyncio.get_running_loop().time() - self._since > FRESH_SECONDS:
            kept.channel.close()
            return None
        return kept

    async def shut(self) -> None:
        """No transfer follows."""
        kept, self._kept = self._kept, None
        if kept is not None:
            await kept.channel.shut()


class DataConnections:
    """Makes connections up to HELLO, with sockets as `plan` says at the time."""

    def __init__(self, dial: Dial, *, offer: Offer, plan: Callable[[], SocketPlan]) -> None:
        self._dial = dial
        self._offer = offer
        self._plan = plan
        self._ahead: list[asyncio.Task[Greeted]] = []

    @contextmanager
    def ahead(self, count: int) -> Iterator[None]:
        """Make so many, at most `JOINING`, beside the control connection, while the receiver opens its stage:
        several round trips less to wait for. Those that nobody took are closed at the end."""
        loop = asyncio.get_running_loop()
        self._ahead = [loop.create_task(self._greet()) for _ in range(min(count, JOINING))]
        stale = loop.call_later(FRESH_SECONDS, self._drop)
        try:
            yield
        finally:
            stale.cancel()
            self._drop()

    async def next(self) -> Greeted:
        return await (self._ahead.pop() if self._ahead else self._greet())

    async def _greet(self) -> Greeted:
        return await dial_and_greet(self._dial, self._offer, self._plan())

    def _drop(self) -> None:
        for task in self._ahead:
            task.cancel()
            task.add_done_callback(_close_unused)
        self._ahead.clear()


def _close_unused(task: asyncio.Task[Greeted]) -> None:
    if not task.cancelled() and task.exception() is None:
        task.result()[0].close()
