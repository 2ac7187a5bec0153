import pytest

from dwcp_runtime.transport.receive import block_sink
from dwcp_runtime.transport.receive.block_sink import BlockSink
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import BlockHeader, Codec, Zeros
from dwcp_runtime.transport.wire.limits import MIN_BLOCK


@pytest.fixture
def sink(stage):
    return BlockSink(stage)


def header(index, length=MIN_BLOCK):
    return BlockHeader(index=index, codec=Codec.RAW, raw_length=length, digest=bytes(16))


@pytest.mark.parametrize(
    ("block", "expected_text"),
    [(header(4), "block 4 is out of range"), (header(3), "expected 100"), (header(0, 7), "7 bytes")],
)
def test_block_with_an_invalid_index_or_length_is_malformed(sink, block, expected_text):
    with pytest.raises(DwcpError, match=expected_text) as caught:
        sink.check(block)
    assert caught.value.code is ErrorCode.MALFORMED


def test_zeros_beyond_the_end_of_the_file_are_malformed(sink):
    sink.check_zeros(Zeros(start=0, count=4))
    with pytest.raises(DwcpError, match="ZEROS extends to block 5, but the file has 4"):
        sink.check_zeros(Zeros(start=3, count=2))


def test_oldest_page_readers_are_evicted_beyond_the_limit(sink, monkeypatch):
    pages = MIN_BLOCK // block_sink.PAGE
    monkeypatch.setattr(block_sink, "MAX_ANSWERED_PAGES", 2 * pages)
    for index in range(3):
        sink.add_page_reader(index, object())
    sink.remove_page_reader(2)

    assert list(sink._page_readers) == [1]
