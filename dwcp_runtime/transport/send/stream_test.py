import asyncio
from contextlib import asynccontextmanager, contextmanager
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding.encoded import Codec, EncodedBlock
from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.send import stream as stream_module
from dwcp_runtime.transport.send.block_feed import ReadyBlock
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.send.stream import SendStream
from dwcp_runtime.transport.wire.capabilities import ALL, Agreement
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Attached, Ping, Pong, Zeros
from dwcp_runtime.transport.wire.limits import MAX_BLOCK, MIN_BLOCK


def zeros(index):
    encoded = EncodedBlock(codec=Codec.ZERO, raw_length=MIN_BLOCK, digest=bytes(16), parts=())
    return ReadyBlock(start=index, count=1, encoded=encoded, buffer=None)


class FakeFeed:
    """Hands out blocks in order, and records which ones were released."""

    def __init__(self, blocks):
        self.blocks = asyncio.Queue()
        self.released = []
        for index in range(blocks):
            self.blocks.put_nowait(zeros(index))

    @contextmanager
    def low_latency_stream(self):
        yield

    can_burst = False

    async def next(self, free):
        return await self.blocks.get()

    def release(self, ready):
        self.released.append(ready.start)


@pytest.fixture
def ends(plain_pair):
    """Provide the sender's and the peer's end of a data connection."""

    @asynccontextmanager
    async def connected():
        agreement = Agreement(capabilities=ALL, max_block=MAX_BLOCK, max_streams=1)
        async with plain_pair as (local, peer):
            yield (
                FrameConnection(local, agreement, ConnectionRole.DATA_FROM_RECEIVER, stream=1),
                FrameConnection(peer, agreement, ConnectionRole.DATA_FROM_SENDER, stream=1),
            )

    return connected()


def start(connection, feed, file):
    stream = SendStream(connection, number=1, feed=feed, file=file, on_sent=lambda: None)
    return stream, asyncio.ensure_future(stream.run())


async def test_block_that_became_durable_while_queued_is_not_resent(ends):
    local, peer = ends
    file, feed = FileState(size=3 * MIN_BLOCK, block_size=MIN_BLOCK), FakeFeed(3)
    for index in range(3):
        assert file.schedule.take() == index
    file.confirm((1, 1))
    await peer.send(Attached())
    stream, running = start(local, feed, file)
    assert [(await peer.receive()).frame.start for _ in range(2)] == [0, 2]
    stream.retire()
    await running
    assert await peer.receive() is None
    assert feed.released == [0, 1, 2]
    assert (stream.sent_bytes, file.resent) == (local.channel.bytes_out, 0)


class FakeBurstFeed:
    """Prepares blocks for a stream in burst mode, and fails at the block `fails_at`."""

    starved_seconds = sending_seconds = 0.0

    def __init__(self, file, fails_at=None):
        self.take, self.fails_at, self.prepared = file.schedule.take, fails_at, []

    def level(self):
        return None

    def prepare(self, index, buffer, level):
        self.prepared.append(index)
        if index == self.fails_at:
            raise ZeroDivisionError
        return zeros(index)


class FakeChannel:
    """Accepts a given number of frames, and then fails as a lost connection."""

    def __init__(self, frames=99):
        self.remaining, self.data = frames, b""

    def send_blocking(self, *buffers):
        if not self.remaining:
            raise DwcpError(ErrorCode.CLOSED, "cut")
        self.remaining -= 1
        self.data += b"".join(buffers)


@pytest.fixture
def burst():
    """Provide a function that runs a burst of four blocks.

    It returns the prepared blocks, the sent blocks, the schedule and the error.
    """

    async def burst(wire, *, fails_at=None, held=False, retired=False):
        file = FileState(size=4 * MIN_BLOCK, block_size=MIN_BLOCK)
        source, sent = FakeBurstFeed(file, fails_at), []
        stream = SendStream(Mock(channel=wire), number=1, feed=source, file=file, on_sent=None)
        stream.hold(held)
        stream.retired = retired
        try:
            error = stream.send_now(None, sent)
        except DwcpError as lost:
            error = lost
        assert sum(count for _, count in sent) == len(wire.data)
        return source.prepared, [ready.start for ready, _ in sent], file.schedule, error

    return burst


async def test_burst_sends_blocks_until_none_is_left(burst):
    prepared, sent, schedule, error = await burst(FakeChannel())
    assert (prepared, sent, error) == ([0, 1, 2, 3], [0, 1, 2, 3], None)
    assert not schedule.pending


async def test_burst_sends_nothing_if_held_retired_or_out_of_time(burst, monkeypatch):
    assert (await burst(FakeChannel(), held=True))[0] == (await burst(FakeChannel(), retired=True))[0] == []
    monkeypatch.setattr(stream_module, "BURST_SECONDS", 0.0)
    assert (await burst(FakeChannel()))[0] == []


async def test_block_interrupted_by_a_lost_connection_is_requeued(burst):
    prepared, sent, schedule, error = await burst(FakeChannel(frames=1))
    assert (prepared, sent, error.code) == ([0, 1], [0], ErrorCode.CLOSED)
    assert schedule.take() == 1


async def test_burst_distinguishes_a_read_failure_from_a_lost_connection(burst):
    _, sent, _, error = await burst(FakeChannel(), fails_at=2)
    assert (sent, type(error)) == ([0, 1], ZeroDivisionError)


async def test_stream_answers_ping_and_ignores_harmless_frames(ends):
    local, peer = ends
    feed = FakeFeed(1)
    stream, running = start(local, feed, FileState(size=2 * MIN_BLOCK, block_size=MIN_BLOCK))
    for frame in (Ping(nonce=1), Attached(), Pong(nonce=5), Attached(), Ping(nonce=2)):
        await peer.send(frame)
    frames = [(await peer.receive()).frame for _ in range(3)]
    feed.blocks.put_nowait(zeros(1))
    frames.append((await peer.receive()).frame)
    assert frames == [Zeros(start=0, count=1), Pong(nonce=1), Pong(nonce=2), Zeros(start=1, count=1)]
    stream.retire()
    assert await peer.receive() is None
    peer.channel.close()
    await running
