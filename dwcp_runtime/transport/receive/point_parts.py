"""The parts of a recovery point, which may come one after the other by one control connection."""

from __future__ import annotations

import asyncio

from dwcp_runtime.transport.connection.frame_connection import GREETING_SECONDS, FrameConnection
from dwcp_runtime.transport.receive.staging import Since
from dwcp_runtime.transport.target_name import POINTS
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.frames import Changes, Open, Ping, Pong


def is_part(connection: FrameConnection, opening: Open) -> bool:
    """Whether a part of a recovery point is opened."""
    known = Capability.POINTS in connection.agreement.capabilities
    return known and type(opening) is Open and opening.name.startswith(f"{POINTS}/")


async def begin(connection: FrameConnection, opening: Open) -> Since | None:
    """Read the connection as that of a part from now on. What the sender knows of the disk, if it does."""
    connection.decoder.enter(Lane.POINT_FROM_SENDER)
    connection.decoder.max_block = connection.agreement.max_block
    if opening.baseline is None:
        return None
    try:
        async with asyncio.timeout(GREETING_SECONDS):
            changes = await connection.expect(Changes)
    except TimeoutError as error:
        raise DwcpError(
            ErrorCode.TIMEOUT, f"no CHANGES frame arrived within {GREETING_SECONDS:g} s"
        ) from error
    return Since(root=opening.baseline, changes=changes.runs)


async def following(connection: FrameConnection) -> Open | None:
    """What opens the next part; None when none comes."""
    try:
        async with asyncio.timeout(GREETING_SECONDS):
            while (event := await connection.receive()) is not None:
                match event:
                    case FrameArrived(frame=Open() as opening) if is_part(connection, opening):
                        return opening
                    case FrameArrived(frame=Ping(nonce=nonce)):
                        await connection.send(Pong(nonce=nonce))
                    case FrameArrived(frame=frame) if not isinstance(frame, Open):
                        # It was on its way when the last part was complete.
                        pass
                    case _:
                        raise DwcpError(
                            ErrorCode.MALFORMED,
                            "only the parts of a recovery point can reuse a control connection",
                        )
    except TimeoutError:
        pass
    except DwcpError as error:
        # Nothing is lost with a connection that has nothing under way.
        if error.code is not ErrorCode.CLOSED:
            raise
    return None
