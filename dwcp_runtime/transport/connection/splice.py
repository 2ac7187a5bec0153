"""Move bytes from one socket to another with splice(2), without copying them into this process."""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import os
import socket
from collections.abc import Callable
from typing import Any, Final

_PIPE_BYTES: Final = 1 << 18
"""The capacity of a pipe, and so the most that one call moves. Linux's default of 64 KiB took 1.6 times the
CPU time. An unprivileged user gets 256 pipes of this size (pipe-user-pages-soft), and smaller ones after
that.
"""

_idle_pipes: Final[list[tuple[int, int]]] = []
"""A pool of empty pipes. A connection takes one while it moves bytes, and holds on to it only if the target
is slow.
"""


async def wait_readable(sock: socket.socket) -> None:
    """Wait until the peer sends data or ends the stream."""
    loop = asyncio.get_running_loop()
    await _wait(sock, loop.add_reader, loop.remove_reader)


async def splice_bytes(
    source: socket.socket,
    target: socket.socket,
    max_bytes: int | None = None,
    *,
    read_timeout: float | None = None,
    write_timeout: float | None = None,
) -> int:
    """Move bytes from `source` to `target` until the stream ends or `max_bytes` are moved. Return the count.

    Both sockets must be non-blocking. The timeouts, in seconds, apply to each wait for one of them.

    Raises:
        OSError: Either connection failed or timed out.
    """
    moved = 0
    while max_bytes is None or moved < max_bytes:
        async with asyncio.timeout(read_timeout):
            await wait_readable(source)
        read_end, write_end = _idle_pipes.pop() if _idle_pipes else _new_pipe()
        buffered = 0
        try:
            with contextlib.suppress(BlockingIOError):
                while max_bytes is None or moved < max_bytes:
                    count = _PIPE_BYTES if max_bytes is None else min(_PIPE_BYTES, max_bytes - moved)
                    buffered = os.splice(source.fileno(), write_end, count)
                    if not buffered:
                        return moved
                    moved += buffered
                    while buffered:
                        buffered -= await _drain_pipe(read_end, target, buffered, write_timeout)
        finally:
            if buffered:
                os.close(read_end)
                os.close(write_end)
            else:
                _idle_pipes.append((read_end, write_end))
    return moved


def _new_pipe() -> tuple[int, int]:
    """Create a pipe and return its read end and its write end."""
    ends = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    with contextlib.suppress(OSError):
        fcntl.fcntl(ends[1], fcntl.F_SETPIPE_SZ, _PIPE_BYTES)
    return ends


async def _drain_pipe(read_end: int, target: socket.socket, count: int, timeout: float | None) -> int:
    while True:
        try:
            return os.splice(read_end, target.fileno(), count)
        except BlockingIOError:
            loop = asyncio.get_running_loop()
            async with asyncio.timeout(timeout):
                await _wait(target, loop.add_writer, loop.remove_writer)


async def _wait(sock: socket.socket, add: Callable[..., Any], remove: Callable[[int], Any]) -> None:
    ready = asyncio.Event()
    add(sock.fileno(), ready.set)
    try:
        await ready.wait()
    finally:
        remove(sock.fileno())
