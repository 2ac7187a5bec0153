import struct

import pytest
import xxhash
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport.wire import frames, limits
from dwcp_runtime.transport.wire.capabilities import ALL, Capability
from dwcp_runtime.transport.wire.conftest import feed
from dwcp_runtime.transport.wire.connection_role import CODEC_NEEDS, MAY_ARRIVE, Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode, encode_block
from dwcp_runtime.transport.wire.frame_decoder import (
    BlockArrived,
    BlockStarted,
    FrameArrived,
    FrameDecoder,
    _Phase,
)
from dwcp_runtime.transport.wire.frame_examples_test import EXAMPLES
from dwcp_runtime.transport.wire.frames import BlockHeader, Codec
from dwcp_runtime.transport.wire.payloads import LAYOUTS

MAX_BLOCK = limits.MIN_BLOCK


@st.composite
def blocks(draw):
    body = draw(st.binary(min_size=1, max_size=300))
    codec = draw(st.sampled_from(sorted(CODEC_NEEDS)))
    longer = 0 if codec is Codec.RAW else draw(st.integers(0, 200))
    header = BlockHeader(index=7, codec=codec, raw_length=len(body) + longer, digest=bytes(range(16)))
    return header, body


def lane_of(kind):
    return next(lane for lane in Lane if kind in MAY_ARRIVE[lane])


def stream_of(lane, kind):
    return 3 if lane.is_data or kind == frames.Attach.TYPE else 0


def decoder(lane, *, max_block=MAX_BLOCK, **options):
    return FrameDecoder(lane=lane, max_block=max_block, **options)


@st.composite
def wire(draw):
    """A lane, the bytes of one frame that may arrive there, and the event that they must give."""
    if draw(st.integers(0, 4)) == 0:
        header, body = draw(blocks())
        data = encode_block(3, header, [body]) + body
        return Lane.DATA_FROM_SENDER, data, BlockArrived(stream=3, header=header, body=memoryview(body))
    frame, _ = draw(st.sampled_from(EXAMPLES))
    lane = lane_of(frame.TYPE)
    stream = stream_of(lane, frame.TYPE)
    return lane, encode(frame, stream), FrameArrived(stream=stream, frame=frame)


def chunks(data, sizes):
    at = 0
    for size in sizes:
        yield data[at : at + size]
        at += size
    yield data[at:]


def fed(reader, data, sizes=()):
    return [event for chunk in chunks(data, sizes) for event in feed(reader, chunk)]


def whole(events):
    return [event for event in events if not isinstance(event, BlockStarted)]


def sealed(kind, payload, stream=0, flags=0):
    """A frame whose tag holds, whatever is in it."""
    head = struct.pack(">BBHI", kind, flags, stream, len(payload))
    return head + struct.pack(">Q", xxhash.xxh3_64_intdigest(payload, int.from_bytes(head, "big"))) + payload


def refusal(reader, data):
    with pytest.raises(DwcpError) as raised:
        feed(reader, data)
    return raised.value


sizes = st.lists(st.integers(1, 60), max_size=30)


@given(wire(), sizes)
def test_every_frame_comes_out_as_it_went_in_however_it_is_cut(case, sizes):
    lane, data, expected = case
    reader = decoder(lane, max_block=limits.MAX_BLOCK)
    assert whole(fed(reader, data, sizes)) == [expected]
    assert reader.at_boundary
    reader.eof()


@given(st.sampled_from(Lane), st.binary(max_size=400), sizes)
def test_any_bytes_give_frames_or_a_typed_error(lane, data, sizes):
    read_to_the_end(decoder(lane), data, sizes)


@given(
    st.sampled_from([(lane, kind) for lane in Lane for kind in sorted(MAY_ARRIVE[lane])]),
    st.binary(max_size=130),
    sizes,
)
def test_any_payload_under_a_tag_that_holds_gives_a_frame_or_a_typed_error(where, payload, sizes):
    lane, kind = where
    read_to_the_end(decoder(lane), sealed(kind, payload, stream_of(lane, kind)), sizes)


def read_to_the_end(reader, data, sizes):
    longest = longest_of(reader.lane)
    try:
        for chunk in chunks(data, sizes):
            feed(reader, chunk)
            longest = max(longest, longest_of(reader.lane))
            if reader._phase is not _Phase.NO_BODY:
                assert 1 <= len(reader.wanted()) <= longest
        reader.eof()
    except DwcpError as error:
        with pytest.raises(DwcpError) as again:
            feed(reader, b"x")
        assert again.value is error
        assert not reader.at_boundary


def longest_of(lane):
    kinds = MAY_ARRIVE[lane]
    block = MAX_BLOCK if BlockHeader.TYPE in kinds else 0
    return max(block, *(LAYOUTS[kind].longest for kind in kinds if kind in LAYOUTS))


@given(wire(), st.data())
def test_a_flipped_bit_never_gives_a_frame(case, data):
    lane, good, _ = case
    bit = data.draw(st.integers(0, len(good) * 8 - 1))
    spoiled = bytearray(good)
    spoiled[bit // 8] ^= 1 << bit % 8
    reader = decoder(lane)
    try:
        assert whole(fed(reader, bytes(spoiled) + good)) == []
    except DwcpError:
        return
    assert not reader.at_boundary


@given(wire(), st.data())
def test_a_cut_frame_is_a_typed_error_at_the_end(case, data):
    lane, good, _ = case
    reader = decoder(lane)
    feed(reader, good[: data.draw(st.integers(1, len(good) - 1))])
    assert not reader.at_boundary
    with pytest.raises(DwcpError) as raised:
        reader.eof()
    assert raised.value.code is ErrorCode.CLOSED
    assert raised.value.retryable


def block(body=b"0123456789", *, codec=Codec.RAW, raw_length=None):
    """A header, and the whole block."""
    header = BlockHeader(index=1, codec=codec, raw_length=raw_length or len(body), digest=bytes(16))
    return header, encode_block(3, header, [body]) + body


def test_the_body_is_written_where_the_caller_said_and_nowhere_else():
    body = bytes(range(250)) * 4
    header, data = block(body)
    reader = decoder(Lane.DATA_FROM_SENDER)
    pool = bytearray(b"!" * 1002)
    events, at = [], 0
    while len(events) < 2:
        target = reader.wanted()[:70]
        target[:] = data[at : at + len(target)]
        at += len(target)
        if (event := reader.received(len(target))) is not None:
            events.append(event)
            if len(events) == 1:
                assert at == 48
                reader.provide(memoryview(pool)[1:1001])
    assert events[0] == BlockStarted(stream=3, header=header, body_length=1000)
    assert events[1] == BlockArrived(stream=3, header=header, body=memoryview(body))
    assert events[1].body.obj is pool
    assert pool[0] == pool[-1] == ord("!")


def test_nothing_is_read_while_a_block_has_no_buffer_that_fits_its_body():
    reader = decoder(Lane.DATA_FROM_SENDER)
    feed(reader, block()[1][:48])
    with pytest.raises(RuntimeError, match="provide"):
        reader.wanted()
    for buffer in (bytearray(9), bytearray(11), bytes(10)):
        with pytest.raises(ValueError, match="10 bytes"):
            reader.provide(memoryview(buffer))


def bounds(kind):
    """The lengths of a payload."""
    if kind == BlockHeader.TYPE:
        return 33, 32 + MAX_BLOCK
    return LAYOUTS[kind].shortest, LAYOUTS[kind].longest


@pytest.mark.parametrize("kind", sorted([*LAYOUTS, BlockHeader.TYPE]))
def test_a_length_out_of_bounds_is_refused_from_the_header_alone(kind):
    lane = lane_of(kind)
    shortest, longest = bounds(kind)

    def read(length):
        reader = decoder(lane)
        assert feed(reader, struct.pack(">BBHIQ", kind, 0, stream_of(lane, kind), length, 0)) == []
        return len(reader.wanted())

    for length, code in (
        (shortest - 1, ErrorCode.MALFORMED),
        (longest + 1, ErrorCode.OVERSIZED),
        (2**32 - 1, ErrorCode.OVERSIZED),
    ):
        if length >= 0:
            with pytest.raises(DwcpError) as refused:
                read(length)
            assert refused.value.code is code
    if shortest:
        assert read(shortest) <= shortest
        assert read(longest) <= longest


@pytest.mark.parametrize("lane", Lane)
@pytest.mark.parametrize("kind", [0, 0x05, *sorted(LAYOUTS), BlockHeader.TYPE, 0xFF])
def test_a_frame_where_it_does_not_belong_is_malformed(lane, kind):
    length = 33 if kind == BlockHeader.TYPE else LAYOUTS[kind].shortest if kind in LAYOUTS else 0
    head = struct.pack(">BBHIQ", kind, 0, stream_of(lane, kind), length, 0)
    reader = decoder(lane)
    if kind in MAY_ARRIVE[lane] and length:
        assert feed(reader, head) == []
        return
    error = refusal(reader, head)
    assert error.code is (ErrorCode.CORRUPT if kind in MAY_ARRIVE[lane] else ErrorCode.MALFORMED)


@pytest.mark.parametrize(
    ("lane", "kind", "stream"),
    [
        (Lane.CONTROL_FROM_SENDER, frames.Ping.TYPE, 1),
        (Lane.DATA_FROM_SENDER, frames.Ping.TYPE, 0),
        (Lane.UNDECIDED, frames.Open.TYPE, 1),
        (Lane.UNDECIDED, frames.Attach.TYPE, 0),
        (Lane.HELLO, frames.Hello.TYPE, 1),
    ],
)
def test_a_stream_that_does_not_fit_the_connection_is_malformed(lane, kind, stream):
    length = LAYOUTS[kind].shortest
    assert refusal(decoder(lane), struct.pack(">BBHIQ", kind, 0, stream, length, 0)).code is (
        ErrorCode.MALFORMED
    )


def test_an_error_may_come_on_stream_0_of_a_data_connection_and_does_not_change_its_stream():
    reader = decoder(Lane.DATA_FROM_RECEIVER)
    frame = frames.Error(code=6, retryable=True, message="no ATTACH came")
    assert feed(reader, encode(frame, 0)) == [FrameArrived(stream=0, frame=frame)]
    feed(reader, encode(frames.Attached(), 2))
    assert refusal(reader, encode(frames.Attached(), 3)).code is ErrorCode.MALFORMED


@pytest.mark.parametrize(
    ("what", "needed"),
    [
        (frames.Zeros(start=0, count=1), Capability.SPARSE),
        (frames.Query(index=0, fingerprints=(1,)), Capability.REFERENCES),
        (frames.Answer(index=0, known=b"x"), Capability.REFERENCES),
        (Codec.ZSTD, Capability.ZSTD),
        (Codec.PREFIX, Capability.PREFIX),
        # Page operations need a baseline or known pages.
        (Codec.PAGES, Capability.PREFIX | Capability.REFERENCES),
    ],
)
def test_what_was_not_agreed_on_is_malformed(what, needed):
    if isinstance(what, Codec):
        lane, data = Lane.DATA_FROM_SENDER, block(b"12345", codec=what, raw_length=10)[1]
    else:
        lane = lane_of(what.TYPE)
        data = encode(what, stream_of(lane, what.TYPE))
    for one in needed:
        assert feed(decoder(lane, capabilities=one), data)
    error = refusal(decoder(lane, capabilities=ALL & ~needed), data)
    assert error.code is ErrorCode.MALFORMED
    assert " or ".join(one.name for one in needed) in str(error)


def test_a_transfer_keeps_to_the_largest_block_that_was_agreed_on():
    data = encode(frames.Open(transfer=bytes(16), size=0, block_size=2 * MAX_BLOCK, mode=0, name="a"))
    error = refusal(decoder(Lane.UNDECIDED), data)
    assert (error.code, error.retryable) == (ErrorCode.MALFORMED, False)
    assert str(MAX_BLOCK) in str(error)


OPEN, OPENED, BLOCK = ">16sQIH32s", ">16s16sHQQB", ">QB3sI16s"


@pytest.mark.parametrize(
    ("kind", "form", "fields", "rest"),
    [
        # No power of two, too small a block, no streams, control characters, and what is no UTF-8.
        (frames.Hello, ">QIH", (0, 65537, 1), b""),
        (frames.Hello, ">QIH", (0, 32768, 1), b""),
        (frames.Hello, ">QIH", (0, 65536, 0), b""),
        (frames.Hello, ">QIH", (0, 65536, 1), b"\x1b[2J"),
        (frames.Hello, ">QIH", (0, 65536, 1), b"\xff"),
        (frames.Error, ">HB", (0, 0), b""),
        (frames.Error, ">HB", (1, 2), b""),
        (frames.Error, ">HB", (1, 1), b"\xed\xa0\x80"),
        # A size, a block size, set-user-id, and a name.
        (frames.Open, OPEN, (b"", 2**63, 65536, 0, b""), b"a"),
        (frames.Open, OPEN, (b"", 0, 2**24, 0, b""), b"a"),
        (frames.Open, OPEN, (b"", 0, 65536, 0o4755, b""), b"a"),
        (frames.Open, OPEN, (b"", 0, 65536, 0, b""), b"\xc0\xaf"),
        (frames.Opened, OPENED, (b"", b"", 0, 0, 0, 0), b""),
        (frames.Opened, OPENED, (b"", b"", 513, 0, 0, 0), b""),
        (frames.Opened, OPENED, (b"", b"", 1, 0, 0, 2), b""),
        (frames.Have, ">Q16s", (2**63, b""), b""),
        # Runs that are empty, or end beyond any file.
        (frames.Zeros, ">QQ", (1, 0), b""),
        (frames.Zeros, ">QQ", (2**63 - 1, 1), b""),
        (frames.Durable, ">QQQQ", (0, 1, 5, 0), b""),
        (frames.Resend, ">QB", (1, 0), b""),
        (frames.Resend, ">QB", (1, 5), b""),
        # A codec, reserved bytes, no content, a body longer than it, and a short RAW one.
        (BlockHeader, BLOCK, (1, 4, b"", 10, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"a", 10, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"", 0, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"", MAX_BLOCK + 1, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"", 10, b""), bytes(11)),
        (BlockHeader, BLOCK, (1, 0, b"", 10, b""), bytes(9)),
    ],
)
def test_a_field_out_of_bounds_is_malformed_under_a_tag_that_holds(kind, form, fields, rest):
    lane = lane_of(kind.TYPE)
    payload = struct.pack(form, *fields) + rest
    error = refusal(decoder(lane), sealed(kind.TYPE, payload, stream_of(lane, kind.TYPE)))
    assert error.code is ErrorCode.MALFORMED
    assert error.retryable == (kind is BlockHeader)


def test_flags_are_reserved():
    assert "flags" in str(refusal(decoder(Lane.HELLO), sealed(frames.Hello.TYPE, bytes(20), flags=1)))
