import socket

import pytest

from dwcp_runtime.encoding.block_digest import digest, root
from dwcp_runtime.transport.connection.channel import PlainChannel
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.receive.connection_reuse import wait_for_next
from dwcp_runtime.transport.receive.point_parts import is_part
from dwcp_runtime.transport.wire.capabilities import ALL, Agreement
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frames import Changes, Finish, Finished, Open, Opened, Ping
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import random_bytes
from tests.fakes.transfer_peer import TRANSFER, connect, next_frame, send

NEXT = "recovery-points/web-1/next"


def part(disk, blocks, *, baseline=None, name=None):
    return Open(
        transfer=TRANSFER,
        size=blocks * MIN_BLOCK,
        block_size=MIN_BLOCK,
        mode=0o600,
        name=name or f"{NEXT}/{disk}.raw",
        baseline=baseline,
    )


def root_of(*blocks):
    return root(len(blocks) * MIN_BLOCK, MIN_BLOCK, b"".join(map(digest, blocks)))


async def send_blocks_and_finish(connection, *blocks):
    """Send all blocks over the control connection, and wait for FINISHED."""
    for index, content in enumerate(blocks):
        await send(connection, index, content)
    await connection.send(Finish(root=root_of(*blocks)))
    await next_frame(connection, Finished)


async def test_disks_and_their_blocks_are_received_in_sequence_over_one_connection(ends):
    one, two, three = (random_bytes(MIN_BLOCK, seed=seed) for seed in (1, 2, 3))
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, part("vda", 2))
    await next_frame(connection, Opened)
    await send_blocks_and_finish(connection, one, two)
    # A frame that was still in flight is harmless.
    await connection.send(Ping(nonce=1))
    await connection.send(part("vdb", 1))
    await next_frame(connection, Opened)
    await send_blocks_and_finish(connection, three)
    stored_disk = ends.directory / NEXT / "vda.raw"
    assert stored_disk.read_bytes() == one + two
    assert stored_disk.with_name("vdb.raw").read_bytes() == three

    # If the receiver has the baseline, it expects only the blocks in CHANGES.
    await connection.send(part("vda", 2, baseline=root_of(one, two)))
    await connection.send(Changes(runs=((1, 1),)))
    opened = await next_frame(connection, Opened)
    assert (opened.baseline_known, opened.have) == (True, 0)
    await send(connection, 1, three)
    await connection.send(Finish(root=root_of(one, three)))
    await next_frame(connection, Finished)
    assert stored_disk.read_bytes() == one + three

    await connection.send(part("vda", 2, baseline=root_of(one, two)))
    await connection.send(Changes(runs=()))
    opened = await next_frame(connection, Opened)
    assert (opened.baseline_known, opened.have) == (False, 2)


@pytest.mark.parametrize(
    "frames",
    [
        [part("vda", 2), part("vdb", 2)],
        [part("vda", 2, baseline=b"\1" * 32), part("vdb", 2)],
        [part("vda", 2), Changes(runs=())],
    ],
    ids=["a part within another", "a baseline without changes", "changes too late"],
)
async def test_out_of_order_frame_is_malformed(ends, frames):
    first, *rest = frames
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, first)
    for frame in rest:
        await connection.send(frame)
    with pytest.raises(DwcpError, match="malformed: "):
        await next_frame(connection, Finished)


async def test_changes_beyond_the_end_of_the_disk_are_refused(ends):
    content = random_bytes(MIN_BLOCK)
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, part("vda", 1))
    await next_frame(connection, Opened)
    await send_blocks_and_finish(connection, content)
    await connection.send(part("vda", 1, baseline=root_of(content)))
    await connection.send(Changes(runs=((1, 1),)))
    with pytest.raises(DwcpError, match="CHANGES extends to block 2, but the file has 1"):
        await next_frame(connection, Opened)


async def test_ordinary_file_rejects_blocks_on_its_control_connection(ends):
    connection = await connect(ends, ConnectionRole.CONTROL_FROM_RECEIVER, part(None, 1, name="disk.img"))
    await next_frame(connection, Opened)
    await send(connection, 0, random_bytes(MIN_BLOCK))
    with pytest.raises(DwcpError, match="malformed: "):
        await next_frame(connection, Finished)


async def test_connection_lost_between_two_parts_is_not_an_error():
    left, right = socket.socketpair()
    agreement = Agreement(capabilities=ALL, max_block=MIN_BLOCK, max_streams=1)
    connection = FrameConnection(PlainChannel(left), agreement, ConnectionRole.POINT_FROM_SENDER)
    right.sendall(encode(part("vda", 1))[:20])
    right.close()
    assert await wait_for_next(connection, is_part) is None
    connection.channel.close()
