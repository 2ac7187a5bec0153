"""Get the raw socket of an asyncio connection, so that the kernel can send file data with sendfile(2)."""

from __future__ import annotations

import asyncio
import os
import socket
from typing import Final

from charts_py.contract.access import http_paths

SEND_TIMEOUT_SECONDS: Final = 2.0 * http_paths.STALL_SECONDS
"""How long a peer may go without reading. Socket buffers make a slow reader look silent for long periods."""

_POLL_INTERVAL_SECONDS: Final = 0.001


async def duplicate_socket(transport: asyncio.Transport) -> socket.socket:
    """Wait for the transport's write buffer to drain, and return a non-blocking duplicate of its socket.

    The caller must close the duplicate, and must not write to the transport until then.

    Raises:
        OSError: The peer has disconnected.
        TimeoutError: The peer is not reading.
    """
    async with asyncio.timeout(SEND_TIMEOUT_SECONDS):
        while transport.get_write_buffer_size():
            await asyncio.sleep(_POLL_INTERVAL_SECONDS)
    if transport.is_closing():
        raise ConnectionResetError("the peer disconnected")
    # An event loop does not let other code wait on a socket that one of its transports owns.
    return socket.socket(fileno=os.dup(transport.get_extra_info("socket").fileno()))
