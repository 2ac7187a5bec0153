"""Receive several transfers in sequence over one control connection, which saves a handshake for each."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from dwcp_runtime.transport.connection.frame_connection import HANDSHAKE_TIMEOUT_SECONDS, FrameConnection
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.frames import Open, Ping, Pong, Unpack


def is_bundle_in_series(connection: FrameConnection, request: Open) -> bool:
    """Return whether `request` opens a bundle that further bundles may follow on this connection."""
    return isinstance(request, Unpack)


async def wait_for_next(
    connection: FrameConnection, may_follow: Callable[[FrameConnection, Open], bool]
) -> Open | None:
    """Return the frame that opens the next transfer, or None if none arrives.

    Raises:
        DwcpError: `malformed` if `may_follow` rejects the transfer.
    """
    try:
        async with asyncio.timeout(HANDSHAKE_TIMEOUT_SECONDS):
            while (event := await connection.receive()) is not None:
                match event:
                    case FrameArrived(frame=Open() as request) if may_follow(connection, request):
                        return request
                    case FrameArrived(frame=Ping(nonce=nonce)):
                        await connection.send(Pong(nonce=nonce))
                    case FrameArrived(frame=frame) if not isinstance(frame, Open):
                        # This frame was in flight when the previous transfer completed.
                        pass
                    case _:
                        raise DwcpError(
                            ErrorCode.MALFORMED,
                            "only bundles or the parts of a recovery point can reuse a control connection",
                        )
    except TimeoutError:
        pass
    except DwcpError as error:
        # Losing an idle connection loses no data.
        if error.code is not ErrorCode.CLOSED:
            raise
    return None
