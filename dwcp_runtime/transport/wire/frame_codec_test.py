import pytest

from dwcp_runtime.encoding.encoded import EncodedBlock
from dwcp_runtime.transport.wire.conftest import feed
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.frame_codec import encode_block, encode_block_prefix
from dwcp_runtime.transport.wire.frame_decoder import BlockArrived, FrameArrived, FrameDecoder
from dwcp_runtime.transport.wire.frames import Attach, BlockHeader, Codec, Opened, Zeros


def header(codec=Codec.ZSTD, raw_length=10):
    return BlockHeader(index=7, codec=codec, raw_length=raw_length, digest=bytes(range(16)))


@pytest.mark.parametrize(
    ("codec", "body"), [(Codec.RAW, b"123456789"), (Codec.RAW, b"12345678901"), (Codec.ZSTD, b"12345678901")]
)
def test_encode_block_rejects_a_body_whose_length_does_not_fit_raw_length(codec, body):
    with pytest.raises(ValueError, match=r"raw_length is 10|expected 1\.\.10"):
        encode_block(1, header(codec), [body])


def test_encoded_block_decodes_as_a_block_and_a_zero_run_as_one_frame():
    decoder = FrameDecoder(role=ConnectionRole.DATA_FROM_SENDER, max_block=65536)
    encoded = EncodedBlock(codec=Codec.ZSTD, raw_length=10, digest=bytes(range(16)), parts=(b"ab", b"c"))
    _, arrived = feed(decoder, encode_block_prefix(2, 7, 1, encoded) + b"abc")
    assert arrived == BlockArrived(stream=2, header=header(), body=memoryview(b"abc"))
    zeros = EncodedBlock(codec=Codec.ZERO, raw_length=10, digest=bytes(16), parts=())
    assert feed(decoder, encode_block_prefix(2, 7, 5, zeros)) == [
        FrameArrived(stream=2, frame=Zeros(start=7, count=5))
    ]


def test_frame_repr_omits_the_token():
    token = b"\x07" * 16
    assert "token" not in repr(Attach(transfer=bytes(16), token=token))
    assert "token" not in repr(Opened(transfer=bytes(16), token=token, streams=1))
