"""The event loop of every program: uvloop, with a workaround for a double close of a file descriptor."""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Awaitable
from typing import Any

import uvloop


class EventLoop(uvloop.Loop):
    """Keeps a socket from closing a descriptor that libuv has already closed.

    aiohttp connects a socket itself, and passes it to `create_connection`. If the peer resets the connection
    before that call resumes, uvloop 0.23 closes the descriptor without detaching the socket. The socket later
    closes the same number again, which can then belong to any other file. If libuv polls that file, it aborts
    the process with SIGABRT.
    """

    async def create_connection(self, *args: Any, **options: Any) -> Any:
        return await _detach_if_closed(super().create_connection(*args, **options), options.get("sock"))

    async def create_unix_connection(self, *args: Any, **options: Any) -> Any:
        return await _detach_if_closed(super().create_unix_connection(*args, **options), options.get("sock"))


async def _detach_if_closed(connecting: Awaitable[Any], sock: socket.socket | None) -> Any:
    if sock is None:
        return await connecting
    try:
        transport, protocol = await connecting
    except (OSError, asyncio.CancelledError):
        sock.detach()
        raise
    if transport.is_closing():
        sock.detach()
    return transport, protocol
