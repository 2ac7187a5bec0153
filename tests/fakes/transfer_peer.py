"""Helpers that let a test act as a sender, frame by frame."""

from __future__ import annotations

import asyncio

from dwcp_runtime.encoding.block_digest import digest, root
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, negotiate
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frame_codec import encode_block
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived
from dwcp_runtime.transport.wire.frames import (
    Attach,
    Attached,
    BlockHeader,
    Codec,
    Finished,
    Frame,
    Open,
    Opened,
)
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import TransferEnds

TRANSFER = bytes(range(16))


async def connect(
    ends: TransferEnds, role: ConnectionRole, first: Frame, *, stream: int = 0
) -> FrameConnection:
    """Return a connection that has exchanged HELLO and sent its first frame."""
    channel = await ends.dial()
    connection = FrameConnection(
        channel, await negotiate(channel, Offer(), initiator=True), role, stream=stream
    )
    await connection.send(first)
    return connection


def open_frame(size: int) -> Open:
    return Open(transfer=TRANSFER, size=size, block_size=MIN_BLOCK, mode=0o600, name="disk.img")


async def control(ends: TransferEnds, size: int) -> tuple[FrameConnection, bytes]:
    """Open a transfer of `size` bytes. Return the control connection and the token for data connections."""
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, open_frame(size))
    try:
        return connection, (await connection.expect(Opened)).token
    except DwcpError:
        connection.channel.close()
        raise


async def data(ends: TransferEnds, token: bytes, *, stream: int = 1) -> FrameConnection:
    """Return a data connection that the receiver has attached to the transfer."""
    attach = Attach(transfer=TRANSFER, token=token)
    connection = await connect(ends, ConnectionRole.DATA_FROM_RECEIVER, attach, stream=stream)
    await connection.expect(Attached)
    return connection


async def send(connection: FrameConnection, index: int, content: bytes) -> None:
    header = BlockHeader(index=index, codec=Codec.RAW, raw_length=len(content), digest=digest(content))
    await connection.channel.send(encode_block(connection.stream, header, [content]), content)


async def next_frame[Kind: Frame](connection: FrameConnection, kind: type[Kind]) -> Kind:
    """Return the next frame of this kind, skipping all others."""
    async with asyncio.timeout(10):
        while True:
            event = await connection.receive_with_pings()
            assert isinstance(event, FrameArrived), "the receiver closed the connection"
            if isinstance(event.frame, kind):
                return event.frame


async def finished(connection: FrameConnection) -> Finished:
    """Return the FINISHED frame, skipping earlier frames."""
    return await next_frame(connection, Finished)


def blocks_and_root(content: bytes) -> tuple[list[bytes], bytes]:
    """Return the blocks of a file and its root digest."""
    blocks = [content[at : at + MIN_BLOCK] for at in range(0, len(content), MIN_BLOCK)]
    return blocks, root(len(content), MIN_BLOCK, b"".join(digest(block) for block in blocks))
