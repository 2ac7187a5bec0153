import os
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.transport.receive import streams
from dwcp_runtime.transport.receive.block_sink import BlockSink
from dwcp_runtime.transport.receive.streams import BlockReader, StoreError
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.frame_codec import encode, encode_block
from dwcp_runtime.transport.wire.frame_decoder import FrameArrived, FrameDecoder
from dwcp_runtime.transport.wire.frames import BlockHeader, Codec, Ping, Zeros
from dwcp_runtime.transport.wire.limits import MIN_BLOCK

BLOCKS = [os.urandom(MIN_BLOCK) for _ in range(3)]


def header(index):
    return BlockHeader(index=index, codec=Codec.RAW, raw_length=MIN_BLOCK, digest=digest(BLOCKS[index % 3]))


def frame(index):
    content = BLOCKS[index % 3]
    return encode_block(1, header(index), [content]) + content


class FakeChannel:
    """Returns its data in chunks, and then times out."""

    def __init__(self, data, *, chunk_size=10_000):
        self.data, self.chunk_size = memoryview(data), chunk_size

    def read_blocking(self, view, timeout):
        count = min(len(view), self.chunk_size, len(self.data))
        view[:count] = self.data[:count]
        self.data = self.data[count:]
        return count or None


@pytest.fixture
def burst(stage):
    """Return a function that runs a burst, which continues where the previous one stopped.

    It returns the indexes of the stored blocks and the frame that ended the burst.
    """
    intake = Mock(sink=BlockSink(stage), is_complete=False, work=Mock(stopped=False))
    intake.pool.size = MIN_BLOCK
    decoder = FrameDecoder(role=ConnectionRole.DATA_FROM_SENDER, max_block=MIN_BLOCK)
    connection, buffer, results = Mock(decoder=decoder), page_buffer(MIN_BLOCK), []

    def run_burst(channel, *, is_complete=False):
        results.clear()
        connection.channel, intake.is_complete = channel, is_complete
        event = BlockReader(connection, intake).receive_burst(buffer, results)
        return run_burst.indexes(), event

    run_burst.indexes = lambda: [each.index for each in results]
    return run_burst


def test_burst_stores_blocks_and_zeros_until_the_data_pauses(stage, burst):
    assert burst(FakeChannel(frame(0) + encode(Zeros(start=2, count=2), 1) + frame(1))) == ([0, 2, 1], None)
    assert stage.block_map.missing == 0


def test_burst_that_stops_within_a_block_resumes_there(burst):
    data = frame(0) + frame(1)
    for split_at in (5, 47, 100, len(data) - 1):
        burst(FakeChannel(data[:split_at]))
        assert burst(FakeChannel(data[split_at:]))[0][-1] == 1


def test_burst_ends_at_a_control_frame_and_returns_it(burst):
    done = burst(FakeChannel(frame(0) + encode(Ping(nonce=3), 1) + frame(1)))
    assert done == ([0], FrameArrived(stream=1, frame=Ping(nonce=3)))


def test_burst_ends_at_its_deadline_or_when_the_file_is_complete(burst, monkeypatch):
    assert burst(FakeChannel(frame(0)), is_complete=True) == ([], None)
    monkeypatch.setattr(streams, "MAX_BURST_SECONDS", 0.0)
    assert burst(FakeChannel(frame(0) + frame(1))) == ([0], None)


def test_blocks_stored_before_an_error_are_still_reported(burst):
    corrupted = bytearray(frame(1))
    corrupted[-1] ^= 1
    with pytest.raises(DwcpError, match="corrupt: "):
        burst(FakeChannel(frame(0) + corrupted))
    assert burst.indexes() == [0]


def test_out_of_range_block_is_refused_before_its_body_is_read(burst):
    channel = FakeChannel(frame(9), chunk_size=1 << 20)
    with pytest.raises(DwcpError, match="malformed: "):
        burst(channel)
    assert len(channel.data) == MIN_BLOCK


def test_storage_failure_is_wrapped_in_store_error(burst, monkeypatch):
    monkeypatch.setattr(BlockSink, "store", Mock(side_effect=ZeroDivisionError))
    with pytest.raises(StoreError) as raised:
        burst(FakeChannel(frame(0) + frame(1)))
    assert isinstance(raised.value.__cause__, ZeroDivisionError)
