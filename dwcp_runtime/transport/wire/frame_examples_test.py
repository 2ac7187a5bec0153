"""Frames encode to the bytes in `tests/fakes/frame_examples.py`, and enums keep their numbers."""

import pytest

from dwcp_runtime.encoding.encoded import ResendReason
from dwcp_runtime.transport.wire import frames
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode, encode_block
from dwcp_runtime.transport.wire.frames import BlockHeader, Codec, Outcome
from dwcp_runtime.transport.wire.payloads import LAYOUTS
from tests.fakes.frame_examples import DIGEST, EXAMPLES

ON_DATA_CONNECTIONS = (frames.Attach, frames.Attached, frames.Zeros)
"""The frames whose examples use stream 3."""


@pytest.mark.parametrize(
    ("frame", "expected_hex"), EXAMPLES, ids=[type(frame).__name__ for frame, _ in EXAMPLES]
)
def test_frame_encodes_to_the_example_bytes(frame, expected_hex):
    assert encode(frame, 3 if isinstance(frame, ON_DATA_CONNECTIONS) else 0) == bytes.fromhex(expected_hex)


def test_block_encodes_to_the_example_bytes():
    header = BlockHeader(index=9, codec=Codec.ZSTD, raw_length=65536, digest=DIGEST)
    expected_hex = (
        "2000000300000024 85ffa60e34c6cc16 0000000000000009010000000001000020212223242526"
        "2728292a2b2c2d2e2f626f6479"
    )
    assert encode_block(3, header, [b"body"]) + b"body" == bytes.fromhex(expected_hex)


def test_every_frame_type_has_an_example():
    assert {type(frame) for frame, _ in EXAMPLES} == {layout.frame_class for layout in LAYOUTS.values()}


NUMBERS = {
    Capability: "1 ZSTD 2 PREFIX 4 REFERENCES 8 SPARSE 16 ALLOCATION 32 BUNDLES 64 GET 128 TRACE 256 "
    "POINTS 512 PUT 1024 TREES 2048 ASK 4096 ORIGIN 8192 UUID 16384 RENEWAL 32768 LINKS 65536 RETENTION "
    "131072 SYNC_REPORTS 262144 ZERO_RUNS 524288 REUSE 1048576 STALLS",
    ErrorCode: "1 NOT_DWCP 2 VERSION 3 MALFORMED 4 OVERSIZED 5 CORRUPT 6 TIMEOUT 7 UNAUTHORISED 8 "
    "BUSY 9 BAD_NAME 10 NO_SPACE 11 IO 12 UNKNOWN_TRANSFER 13 SOURCE_CHANGED 14 "
    "ROOT_MISMATCH 15 DRAINING 16 CANCELLED 17 LIMIT 18 INTERNAL 19 CLOSED 20 "
    "PRECONDITION",
    Codec: "0 RAW 1 ZSTD 2 PREFIX 3 PAGES",
    ResendReason: "1 DIGEST_MISMATCH 2 UNKNOWN_REFERENCE 3 NO_BASELINE 4 UNDECODABLE",
    Outcome: "1 MISSING 2 SAME_SIZE 3 REFUSED 4 CHANGED",
}


@pytest.mark.parametrize("enum_class", NUMBERS, ids=lambda enum_class: enum_class.__name__)
def test_enum_wire_values_are_stable(enum_class):
    tokens = NUMBERS[enum_class].split()
    assert [enum_class(int(number)).name for number in tokens[::2]] == tokens[1::2]
