import os
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.transport.receive import streams
from dwcp_runtime.transport.receive.block_sink import BlockSink
from dwcp_runtime.transport.receive.streams import BlockReader, StoreError
from dwcp_runtime.transport.wire.connection_role import Lane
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


class Wire:
    """Gives bytes a piece at a time, then silence."""

    def __init__(self, data, *, piece=10_000):
        self.data, self.piece = memoryview(data), piece

    def read_now(self, view, timeout):
        count = min(len(view), self.piece, len(self.data))
        view[:count] = self.data[:count]
        self.data = self.data[count:]
        return count or None


@pytest.fixture
def take(stage):
    """Blocks that a thread takes in, and the frame that ended it; it goes on where the last one ended."""
    intake = Mock(sink=BlockSink(stage), whole=False, work=Mock(stopped=False))
    intake.pool.size = MIN_BLOCK
    decoder = FrameDecoder(lane=Lane.DATA_FROM_SENDER, max_block=MIN_BLOCK)
    connection, buffer, stored = Mock(decoder=decoder), page_buffer(MIN_BLOCK), []

    def take(wire, *, whole=False):
        stored.clear()
        connection.channel, intake.whole = wire, whole
        event = BlockReader(connection, intake).take_in(buffer, stored)
        return take.indexes(), event

    take.indexes = lambda: [each.index for each in stored]
    return take


def test_blocks_and_zeros_are_stored_until_nothing_comes(stage, take):
    assert take(Wire(frame(0) + encode(Zeros(start=2, count=2), 1) + frame(1))) == ([0, 2, 1], None)
    assert stage.block_map.missing == 0


def test_a_burst_that_stops_within_a_block_is_taken_up_where_it_stopped(take):
    data = frame(0) + frame(1)
    for at in (5, 47, 100, len(data) - 1):
        take(Wire(data[:at]))
        assert take(Wire(data[at:]))[0][-1] == 1


def test_a_frame_that_is_no_block_ends_it_and_comes_out(take):
    done = take(Wire(frame(0) + encode(Ping(nonce=3), 1) + frame(1)))
    assert done == ([0], FrameArrived(stream=1, frame=Ping(nonce=3)))


def test_it_ends_after_its_time_or_when_the_file_is_whole(take, monkeypatch):
    assert take(Wire(frame(0)), whole=True) == ([], None)
    monkeypatch.setattr(streams, "BURST_SECONDS", 0.0)
    assert take(Wire(frame(0) + frame(1))) == ([0], None)


def test_what_was_stored_before_an_error_is_told_beside_it(take):
    wrong = bytearray(frame(1))
    wrong[-1] ^= 1
    with pytest.raises(DwcpError, match="corrupt: "):
        take(Wire(frame(0) + wrong))
    assert take.indexes() == [0]


def test_a_block_that_the_file_does_not_have_is_refused_before_its_body_is_read(take):
    wire = Wire(frame(9), piece=1 << 20)
    with pytest.raises(DwcpError, match="malformed: "):
        take(wire)
    assert len(wire.data) == MIN_BLOCK


def test_whatever_keeps_a_block_from_the_disk_is_told_apart_from_a_broken_stream(take, monkeypatch):
    monkeypatch.setattr(BlockSink, "store", Mock(side_effect=ZeroDivisionError))
    with pytest.raises(StoreError) as raised:
        take(Wire(frame(0) + frame(1)))
    assert isinstance(raised.value.__cause__, ZeroDivisionError)
