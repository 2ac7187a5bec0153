import asyncio
from contextlib import asynccontextmanager, contextmanager
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding.encoded import Codec, Encoded
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.send import stream as stream_module
from dwcp_runtime.transport.send.block_feed import Ready
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.stream import SendStream
from dwcp_runtime.transport.wire.capabilities import ALL, Agreement
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Attached, Ping, Pong, Zeros
from dwcp_runtime.transport.wire.limits import MAX_BLOCK, MIN_BLOCK


def zeros(index):
    encoded = Encoded(codec=Codec.ZERO, raw_length=MIN_BLOCK, digest=bytes(16), parts=())
    return Ready(start=index, count=1, encoded=encoded, buffer=None)


class Feed:
    """Gives one block after the other, and knows which came back."""

    def __init__(self, blocks):
        self.blocks = asyncio.Queue()
        self.released = []
        for index in range(blocks):
            self.blocks.put_nowait(zeros(index))

    @contextmanager
    def near(self):
        yield

    leaves_to_streams = False

    async def next(self, free):
        return await self.blocks.get()

    def release(self, ready):
        self.released.append(ready.start)


@pytest.fixture
def ends(plain_pair):
    """The sender's end of a connection, and the peer's."""

    @asynccontextmanager
    async def connected():
        agreement = Agreement(capabilities=ALL, max_block=MAX_BLOCK, max_streams=1)
        async with plain_pair as (own, peer):
            yield (
                FrameConnection(own, agreement, Lane.DATA_FROM_RECEIVER, stream=1),
                FrameConnection(peer, agreement, Lane.DATA_FROM_SENDER, stream=1),
            )

    return connected()


def start(connection, feed, file):
    stream = SendStream(connection, number=1, feed=feed, file=file, sent=lambda: None)
    return stream, asyncio.ensure_future(stream.run())


async def test_a_block_that_has_arrived_while_it_waited_to_go_again_does_not_go_again(ends):
    own, peer = ends
    file, feed = FileState(size=3 * MIN_BLOCK, block_size=MIN_BLOCK), Feed(3)
    for index in range(3):
        assert file.schedule.take() == index
    file.confirm((1, 1))
    await peer.send(Attached())
    stream, running = start(own, feed, file)
    assert [(await peer.receive()).frame.start for _ in range(2)] == [0, 2]
    stream.retire()
    await running
    assert await peer.receive() is None
    assert feed.released == [0, 1, 2]
    assert (stream.sent, file.resent) == (own.channel.bytes_out, 0)


class Source:
    """Gives blocks to a stream that prepares them itself, and breaks with one of them."""

    starved_seconds = sending_seconds = 0.0

    def __init__(self, file, breaks=None):
        self.take, self.breaks, self.begun = file.schedule.take, breaks, []

    def level(self):
        return None

    def prepare(self, index, buffer, level):
        self.begun.append(index)
        if index == self.breaks:
            raise ZeroDivisionError
        return zeros(index)


class Wire:
    """Takes so many blocks."""

    def __init__(self, frames=99):
        self.left, self.data = frames, b""

    def send_now(self, *buffers):
        if not self.left:
            raise DwcpError(ErrorCode.CLOSED, "cut")
        self.left -= 1
        self.data += b"".join(buffers)


@pytest.fixture
def burst():
    """What a thread does with four blocks: the source, what was sent, and what is to be sent then."""

    async def burst(wire, *, breaks=None, held=False, retired=False):
        file = FileState(size=4 * MIN_BLOCK, block_size=MIN_BLOCK)
        source, sent = Source(file, breaks), []
        stream = SendStream(Mock(channel=wire), number=1, feed=source, file=file, sent=None)
        stream.hold(held)
        stream.retired = retired
        try:
            error = stream.send_now(None, sent)
        except DwcpError as lost:
            error = lost
        assert sum(count for _, count in sent) == len(wire.data)
        return source.begun, [ready.start for ready, _ in sent], file.schedule, error

    return burst


async def test_a_thread_sends_one_block_after_the_other_until_there_is_none(burst):
    begun, sent, schedule, error = await burst(Wire())
    assert (begun, sent, error) == ([0, 1, 2, 3], [0, 1, 2, 3], None)
    assert not schedule.pending


async def test_a_thread_begins_nothing_for_a_stream_that_is_held_or_to_end_or_after_its_time(
    burst, monkeypatch
):
    assert (await burst(Wire(), held=True))[0] == (await burst(Wire(), retired=True))[0] == []
    monkeypatch.setattr(stream_module, "BURST_SECONDS", 0.0)
    assert (await burst(Wire()))[0] == []


async def test_a_block_in_whose_middle_the_connection_was_lost_goes_again(burst):
    begun, sent, schedule, error = await burst(Wire(frames=1))
    assert (begun, sent, error.code) == ([0, 1], [0], ErrorCode.CLOSED)
    assert schedule.take() == 1


async def test_a_source_that_cannot_be_read_is_told_apart_from_a_lost_connection(burst):
    _, sent, _, error = await burst(Wire(), breaks=2)
    assert (sent, type(error)) == ([0, 1], ZeroDivisionError)


async def test_a_stream_answers_ping_and_goes_on_whatever_harmless_frame_comes(ends):
    own, peer = ends
    feed = Feed(1)
    stream, running = start(own, feed, FileState(size=2 * MIN_BLOCK, block_size=MIN_BLOCK))
    for frame in (Ping(nonce=1), Attached(), Pong(nonce=5), Attached(), Ping(nonce=2)):
        await peer.send(frame)
    said = [(await peer.receive()).frame for _ in range(3)]
    feed.blocks.put_nowait(zeros(1))
    said.append((await peer.receive()).frame)
    assert said == [Zeros(start=0, count=1), Pong(nonce=1), Pong(nonce=2), Zeros(start=1, count=1)]
    stream.retire()
    assert await peer.receive() is None
    peer.channel.close()
    await running
