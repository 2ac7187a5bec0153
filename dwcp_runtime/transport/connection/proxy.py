"""Pass a connection on to another agent as it is: under TLS only its two ends can read it."""

from __future__ import annotations

import asyncio
import socket
from typing import Final

from dwcp_runtime.transport.connection import socket_options
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.splice import move, ready_to_read

LEAVE_SECONDS: Final = 5.0
"""How long a peer that was answered has to leave: longer than another agent reads on, see `Channel.shut`."""


async def has_spoken(sock: socket.socket) -> bool:
    """Wait until the peer has said something, which stays to be read. False where it left without a word."""
    await ready_to_read(sock)
    try:
        return bool(sock.recv(1, socket.MSG_PEEK))
    except OSError:
        return False


async def pass_on(sock: socket.socket, place: str) -> None:
    """Join `sock` with a new connection to `place`, a `host:port`, until both directions have ended.

    The kernel moves the bytes; none is copied here. Raises DwcpError where nobody answers. A connection that
    breaks ends both, so that each end sees what it would see without this one between them. Where that place
    has ended its direction, nobody waits long for the peer: it was answered, and may never leave.
    """
    # The sender may be far away: without this its first bytes wait for a window that grows by round trips.
    socket_options.widen(sock, socket_options.RECEIVE_WINDOW_BYTES)
    host, _, port = place.rpartition(":")
    onward = await dial(host, int(port), contexts=None)
    try:
        async with asyncio.TaskGroup() as both:
            coming = both.create_task(_move(sock, onward.sock))
            await _move(onward.sock, sock)
            await asyncio.wait({coming}, timeout=LEAVE_SECONDS)
            coming.cancel()
    except* OSError:
        pass
    finally:
        onward.close()


async def _move(source: socket.socket, target: socket.socket) -> None:
    await move(source, target)
    target.shutdown(socket.SHUT_WR)
