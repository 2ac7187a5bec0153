"""Pass a connection on to another agent as it is: under TLS only its two ends can read it."""

from __future__ import annotations

import asyncio
import socket
from typing import Final

from dwcp_runtime.transport.connection import socket_options
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.splice import splice_bytes, wait_readable

CLIENT_CLOSE_TIMEOUT_SECONDS: Final = 5.0
"""How long a peer that was answered has to leave: longer than another agent reads on, see `Channel.shut`."""


async def wait_for_first_byte(sock: socket.socket) -> bool:
    """Wait until the peer has said something, which stays to be read. False where it left without a word."""
    await wait_readable(sock)
    try:
        return bool(sock.recv(1, socket.MSG_PEEK))
    except OSError:
        return False


async def forward_connection(sock: socket.socket, upstream: str) -> None:
    """Join `sock` with a new connection to `place`, a `host:port`, until both directions have ended.

    The kernel moves the bytes; none is copied here. Raises DwcpError where nobody answers. A connection that
    breaks ends both, so that each end sees what it would see without this one between them. Where that place
    has ended its direction, nobody waits long for the peer: it was answered, and may never leave.
    """
    # The sender may be far away: without this its first bytes wait for a window that grows by round trips.
    socket_options.widen_receive_window(sock, socket_options.RECEIVE_WINDOW_BYTES)
    host, _, port = upstream.rpartition(":")
    upstream_channel = await dial(host, int(port), contexts=None)
    try:
        async with asyncio.TaskGroup() as group:
            from_client = group.create_task(_relay(sock, upstream_channel.sock))
            await _relay(upstream_channel.sock, sock)
            await asyncio.wait({from_client}, timeout=CLIENT_CLOSE_TIMEOUT_SECONDS)
            from_client.cancel()
    except* OSError:
        pass
    finally:
        upstream_channel.close()


async def _relay(source: socket.socket, target: socket.socket) -> None:
    await splice_bytes(source, target)
    target.shutdown(socket.SHUT_WR)
