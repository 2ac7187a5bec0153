"""TCP passthrough to another agent. With TLS, only the two endpoints can read the forwarded traffic."""

from __future__ import annotations

import asyncio
import socket
from typing import Final

from dwcp_runtime.transport.connection import socket_options
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.connection.splice import splice_bytes, wait_readable

CLIENT_CLOSE_TIMEOUT_SECONDS: Final = 5.0
"""How long a client has to disconnect after the upstream has finished sending. This is longer than an agent
lingers in a graceful close (`LINGER_SECONDS`).
"""


async def wait_for_first_byte(sock: socket.socket) -> bool:
    """Wait until the peer sends a byte, without consuming it. Return False if it disconnects first."""
    await wait_readable(sock)
    try:
        return bool(sock.recv(1, socket.MSG_PEEK))
    except OSError:
        return False


async def forward_connection(sock: socket.socket, upstream: str) -> None:
    """Relay data between `sock` and a new connection to `upstream` (`host:port`) until both directions end.

    The kernel moves the bytes, so this process copies nothing. If either connection breaks, both are closed,
    so each endpoint sees the same as it would without the proxy. Once the upstream has finished sending, the
    client gets only a short time to disconnect: it has its response and might otherwise stay forever.

    Raises:
        DwcpError: The upstream is unreachable.
    """
    # The sender may be far away. Otherwise its first bytes would wait for a window that grows once per round
    # trip.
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
