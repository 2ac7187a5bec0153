"""The socket of a server's connection, for what the kernel can send by itself."""

from __future__ import annotations

import asyncio
import os
import socket
from typing import Final

SEND_TIMEOUT_SECONDS: Final = 60.0
"""How long a peer may read nothing."""

_POLL_INTERVAL_SECONDS: Final = 0.001


async def duplicate_socket(transport: asyncio.Transport) -> socket.socket:
    """A further socket of the same connection, which doesn't block, once all that was written before is on
    its way. For the caller to close. Meanwhile nothing may be written to the transport. OSError where the
    peer has gone, TimeoutError where it reads nothing."""
    async with asyncio.timeout(SEND_TIMEOUT_SECONDS):
        while transport.get_write_buffer_size():
            await asyncio.sleep(_POLL_INTERVAL_SECONDS)
    if transport.is_closing():
        raise ConnectionResetError("the peer disconnected")
    # Event loops don't let anybody else wait for a socket of theirs.
    return socket.socket(fileno=os.dup(transport.get_extra_info("socket").fileno()))
