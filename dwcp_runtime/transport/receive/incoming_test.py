import asyncio
import os
import threading
from dataclasses import replace

import pytest

from dwcp_runtime.encoding.baseline import BaselineFile
from dwcp_runtime.encoding.inventory import Inventory
from dwcp_runtime.transport.receive import known_pages
from dwcp_runtime.transport.receive.staging import Staging
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frames import Cancel, Durable, Finish, Finished, Ping, Pong, Zeros
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import image, random_bytes, until
from tests.fakes.transfer_peer import connect, control, data, finished, heard, opening, send, whole_of

CONTENT = random_bytes(MIN_BLOCK)
_, ROOT = whole_of(CONTENT)


async def begun(ends, size=MIN_BLOCK):
    """The control connection of a transfer, and one for its blocks."""
    connection, token = await control(ends, size)
    return connection, await data(ends, token)


async def test_a_finish_that_overtakes_the_last_block_is_answered_when_that_is_there(ends):
    content = random_bytes(3 * MIN_BLOCK)
    blocks, expected = whole_of(content)
    connection, stream = await begun(ends, len(content))
    for index in (0, 1):
        await send(stream, index, blocks[index])
    await connection.send(Finish(root=expected))
    answer = asyncio.ensure_future(finished(connection))
    await asyncio.sleep(0.1)
    assert ends.published() == {}
    assert not answer.done()
    await send(stream, 2, blocks[2])
    assert await answer == Finished(root=expected)
    assert ends.published() == {"disk.img": content}


async def test_a_block_that_comes_while_the_file_gets_its_name_changes_nothing(ends, halted):
    publishing, go_on = halted(Staging, "publish")
    connection, stream = await begun(ends)
    await connection.send(Finish(root=ROOT))
    await send(stream, 0, CONTENT)
    await until(lambda: bool(publishing))
    await send(stream, 0, random_bytes(MIN_BLOCK, seed=2))
    await asyncio.sleep(0.1)
    go_on.set()
    await finished(connection)
    assert ends.published() == {"disk.img": CONTENT}


async def test_zeros_that_a_thread_still_writes_are_waited_for_before_the_file_gets_its_name(ends, halted):
    zeros, go_on = halted(Staging, "store_zeros")
    publishing, at_once = halted(Staging, "publish")
    at_once.set()
    connection, token = await control(ends, MIN_BLOCK)
    first, second = await data(ends, token), await data(ends, token, stream=2)
    await first.send(Zeros(start=0, count=1))
    await until(lambda: bool(zeros))
    await send(second, 0, CONTENT)
    await connection.send(Finish(root=ROOT))
    await heard(connection, Durable)
    await asyncio.sleep(0.1)
    assert not publishing
    go_on.set()
    # The zeros came last, so it is the root of another file.
    with pytest.raises(DwcpError, match="root-mismatch: "):
        await finished(connection)
    assert ends.published() == {}


async def test_a_cancel_that_comes_when_the_file_is_whole_comes_too_late(ends, halted):
    publishing, go_on = halted(Staging, "publish")
    connection, stream = await begun(ends)
    await send(stream, 0, CONTENT)
    await connection.send(Finish(root=ROOT))
    await until(lambda: bool(publishing))
    await connection.send(Cancel())
    await connection.send(Ping(nonce=9))
    # It has been read when the answer comes.
    await heard(connection, Pong)
    go_on.set()
    await finished(connection)
    assert ends.published() == {"disk.img": CONTENT}


@pytest.mark.parametrize("blocks", [0, 1, 64])
async def test_a_ping_on_a_data_connection_is_answered_in_its_place(ends, blocks):
    _, stream = await begun(ends, 64 * MIN_BLOCK)
    for index in range(blocks):
        await send(stream, index, CONTENT)
    await stream.send(Ping(nonce=9))
    assert await heard(stream, Pong) == Pong(nonce=9)


async def test_a_block_that_comes_twice_counts_once(ends):
    connection, stream = await begun(ends, 2 * MIN_BLOCK)
    await send(stream, 0, CONTENT)
    await heard(connection, Durable)
    await send(stream, 0, CONTENT)
    await stream.send(Zeros(start=1, count=1))
    assert await heard(connection, Durable) == Durable(runs=((1, 1),))
    for each in (connection, stream):
        each.channel.close()
    await ends.receiver.wait_idle()
    assert [last.durable for last in ends.ended] == [2 * MIN_BLOCK]


async def test_a_baseline_that_is_found_when_the_transfer_is_over_is_closed(ends, tmp_path, monkeypatch):
    finding, go_on, opened = threading.Event(), threading.Event(), []

    def slowly(self, baseline):
        finding.set()
        go_on.wait(10)
        return source

    def note(path):
        opened.append(BaselineFile(path))
        return opened[-1]

    monkeypatch.setattr(Inventory, "find", slowly)
    monkeypatch.setattr(known_pages, "BaselineFile", note)
    source = image(tmp_path / "baseline.img", MIN_BLOCK)
    await until(lambda: ends.receiver._images.inventory is not None)
    wanted = replace(opening(MIN_BLOCK), baseline=bytes(range(32)))
    await connect(ends, Lane.CONTROL_FROM_RECEIVER, wanted)
    await until(finding.is_set)
    ended = asyncio.ensure_future(ends.receiver.interrupt())
    await asyncio.sleep(0.1)
    go_on.set()
    await ended
    await until(lambda: bool(opened))
    with pytest.raises(OSError):
        os.fstat(opened[0]._descriptor)
