import struct

import pytest
import xxhash
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport.wire import frames, limits
from dwcp_runtime.transport.wire.capabilities import ALL, Capability
from dwcp_runtime.transport.wire.conftest import feed
from dwcp_runtime.transport.wire.connection_role import ALLOWED_FRAMES, CODEC_CAPABILITIES, ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode, encode_block
from dwcp_runtime.transport.wire.frame_decoder import (
    BlockArrived,
    BlockStarted,
    FrameArrived,
    FrameDecoder,
    _Phase,
)
from dwcp_runtime.transport.wire.frames import BlockHeader, Codec
from dwcp_runtime.transport.wire.payloads import LAYOUTS
from tests.fakes.frame_examples import EXAMPLES

MAX_BLOCK = limits.MIN_BLOCK


@st.composite
def blocks(draw):
    body = draw(st.binary(min_size=1, max_size=300))
    codec = draw(st.sampled_from(sorted(CODEC_CAPABILITIES)))
    extra_length = 0 if codec is Codec.RAW else draw(st.integers(0, 200))
    header = BlockHeader(index=7, codec=codec, raw_length=len(body) + extra_length, digest=bytes(range(16)))
    return header, body


def role_for(frame_type):
    return next(role for role in ConnectionRole if frame_type in ALLOWED_FRAMES[role])


def stream_for(role, frame_type):
    return 3 if role.is_data or frame_type == frames.Attach.TYPE else 0


def decoder(role, *, max_block=MAX_BLOCK, **options):
    return FrameDecoder(role=role, max_block=max_block, **options)


@st.composite
def encoded_frames(draw):
    """Draw a connection role, the bytes of a frame that it allows, and the expected event."""
    if draw(st.integers(0, 4)) == 0:
        header, body = draw(blocks())
        data = encode_block(3, header, [body]) + body
        return (
            ConnectionRole.DATA_FROM_SENDER,
            data,
            BlockArrived(stream=3, header=header, body=memoryview(body)),
        )
    frame, _ = draw(st.sampled_from(EXAMPLES))
    role = role_for(frame.TYPE)
    stream = stream_for(role, frame.TYPE)
    return role, encode(frame, stream), FrameArrived(stream=stream, frame=frame)


def chunks(data, sizes):
    offset = 0
    for size in sizes:
        yield data[offset : offset + size]
        offset += size
    yield data[offset:]


def feed_in_chunks(reader, data, sizes=()):
    return [event for chunk in chunks(data, sizes) for event in feed(reader, chunk)]


def complete_frames(events):
    return [event for event in events if not isinstance(event, BlockStarted)]


def frame_with_valid_tag(frame_type, payload, stream=0, flags=0):
    """Return a frame with a correct tag, whether or not its content is valid."""
    head = struct.pack(">BBHI", frame_type, flags, stream, len(payload))
    return head + struct.pack(">Q", xxhash.xxh3_64_intdigest(payload, int.from_bytes(head, "big"))) + payload


def decode_error(reader, data):
    with pytest.raises(DwcpError) as raised:
        feed(reader, data)
    return raised.value


sizes = st.lists(st.integers(1, 60), max_size=30)


@given(encoded_frames(), sizes)
def test_every_frame_round_trips_however_it_is_chunked(case, sizes):
    role, data, expected = case
    reader = decoder(role, max_block=limits.MAX_BLOCK)
    assert complete_frames(feed_in_chunks(reader, data, sizes)) == [expected]
    assert reader.at_boundary
    reader.eof()


@given(st.sampled_from(ConnectionRole), st.binary(max_size=400), sizes)
def test_arbitrary_bytes_produce_frames_or_a_dwcp_error(role, data, sizes):
    read_to_the_end(decoder(role), data, sizes)


@given(
    st.sampled_from(
        [(role, frame_type) for role in ConnectionRole for frame_type in sorted(ALLOWED_FRAMES[role])]
    ),
    st.binary(max_size=130),
    sizes,
)
def test_arbitrary_payload_with_a_valid_tag_produces_a_frame_or_a_dwcp_error(case, payload, sizes):
    role, frame_type = case
    read_to_the_end(
        decoder(role), frame_with_valid_tag(frame_type, payload, stream_for(role, frame_type)), sizes
    )


def read_to_the_end(reader, data, sizes):
    max_length = max_payload_for(reader.role)
    try:
        for chunk in chunks(data, sizes):
            feed(reader, chunk)
            max_length = max(max_length, max_payload_for(reader.role))
            if reader._phase is not _Phase.AWAITING_BUFFER:
                assert 1 <= len(reader.get_buffer()) <= max_length
        reader.eof()
    except DwcpError as error:
        with pytest.raises(DwcpError) as again:
            feed(reader, b"x")
        assert again.value is error
        assert not reader.at_boundary


def max_payload_for(role):
    kinds = ALLOWED_FRAMES[role]
    block = MAX_BLOCK if BlockHeader.TYPE in kinds else 0
    return max(block, *(LAYOUTS[frame_type].max_length for frame_type in kinds if frame_type in LAYOUTS))


@given(encoded_frames(), st.data())
def test_flipped_bit_never_produces_a_frame(case, data):
    role, good, _ = case
    bit = data.draw(st.integers(0, len(good) * 8 - 1))
    corrupted = bytearray(good)
    corrupted[bit // 8] ^= 1 << bit % 8
    reader = decoder(role)
    try:
        assert complete_frames(feed_in_chunks(reader, bytes(corrupted) + good)) == []
    except DwcpError:
        return
    assert not reader.at_boundary


@given(encoded_frames(), st.data())
def test_truncated_frame_raises_retryable_closed_at_eof(case, data):
    role, good, _ = case
    reader = decoder(role)
    feed(reader, good[: data.draw(st.integers(1, len(good) - 1))])
    assert not reader.at_boundary
    with pytest.raises(DwcpError) as raised:
        reader.eof()
    assert raised.value.code is ErrorCode.CLOSED
    assert raised.value.retryable


def block(body=b"0123456789", *, codec=Codec.RAW, raw_length=None):
    """Return a block header and the complete encoded BLOCK."""
    header = BlockHeader(index=1, codec=codec, raw_length=raw_length or len(body), digest=bytes(16))
    return header, encode_block(3, header, [body]) + body


def test_block_body_is_written_only_to_the_provided_buffer():
    body = bytes(range(250)) * 4
    header, data = block(body)
    reader = decoder(ConnectionRole.DATA_FROM_SENDER)
    pool = bytearray(b"!" * 1002)
    events, offset = [], 0
    while len(events) < 2:
        target = reader.get_buffer()[:70]
        target[:] = data[offset : offset + len(target)]
        offset += len(target)
        if (event := reader.buffer_updated(len(target))) is not None:
            events.append(event)
            if len(events) == 1:
                assert offset == 48
                reader.provide_body_buffer(memoryview(pool)[1:1001])
    assert events[0] == BlockStarted(stream=3, header=header, body_length=1000)
    assert events[1] == BlockArrived(stream=3, header=header, body=memoryview(body))
    assert events[1].body.obj is pool
    assert pool[0] == pool[-1] == ord("!")


def test_block_body_requires_a_writable_buffer_of_the_exact_size():
    reader = decoder(ConnectionRole.DATA_FROM_SENDER)
    feed(reader, block()[1][:48])
    with pytest.raises(RuntimeError, match="provide"):
        reader.get_buffer()
    for buffer in (bytearray(9), bytearray(11), bytes(10)):
        with pytest.raises(ValueError, match="10 bytes"):
            reader.provide_body_buffer(memoryview(buffer))


def bounds(frame_type):
    """Return the minimum and maximum payload length of a frame type."""
    if frame_type == BlockHeader.TYPE:
        return 33, 32 + MAX_BLOCK
    return LAYOUTS[frame_type].min_length, LAYOUTS[frame_type].max_length


@pytest.mark.parametrize("frame_type", sorted([*LAYOUTS, BlockHeader.TYPE]))
def test_out_of_range_length_is_rejected_from_the_header_alone(frame_type):
    role = role_for(frame_type)
    min_length, max_length = bounds(frame_type)

    def read(length):
        reader = decoder(role)
        assert (
            feed(reader, struct.pack(">BBHIQ", frame_type, 0, stream_for(role, frame_type), length, 0)) == []
        )
        return len(reader.get_buffer())

    for length, code in (
        (min_length - 1, ErrorCode.MALFORMED),
        (max_length + 1, ErrorCode.OVERSIZED),
        (2**32 - 1, ErrorCode.OVERSIZED),
    ):
        if length >= 0:
            with pytest.raises(DwcpError) as refused:
                read(length)
            assert refused.value.code is code
    if min_length:
        assert read(min_length) <= min_length
        assert read(max_length) <= max_length


@pytest.mark.parametrize("role", ConnectionRole)
@pytest.mark.parametrize("frame_type", [0, 0x05, *sorted(LAYOUTS), BlockHeader.TYPE, 0xFF])
def test_frame_not_allowed_for_the_connection_role_is_malformed(role, frame_type):
    length = (
        33
        if frame_type == BlockHeader.TYPE
        else LAYOUTS[frame_type].min_length
        if frame_type in LAYOUTS
        else 0
    )
    head = struct.pack(">BBHIQ", frame_type, 0, stream_for(role, frame_type), length, 0)
    reader = decoder(role)
    if frame_type in ALLOWED_FRAMES[role] and length:
        assert feed(reader, head) == []
        return
    error = decode_error(reader, head)
    assert error.code is (ErrorCode.CORRUPT if frame_type in ALLOWED_FRAMES[role] else ErrorCode.MALFORMED)


@pytest.mark.parametrize(
    ("role", "frame_type", "stream"),
    [
        (ConnectionRole.CONTROL_FROM_SENDER, frames.Ping.TYPE, 1),
        (ConnectionRole.DATA_FROM_SENDER, frames.Ping.TYPE, 0),
        (ConnectionRole.UNDECIDED, frames.Open.TYPE, 1),
        (ConnectionRole.UNDECIDED, frames.Attach.TYPE, 0),
        (ConnectionRole.HELLO, frames.Hello.TYPE, 1),
    ],
)
def test_stream_number_that_does_not_match_the_connection_role_is_malformed(role, frame_type, stream):
    length = LAYOUTS[frame_type].min_length
    assert decode_error(decoder(role), struct.pack(">BBHIQ", frame_type, 0, stream, length, 0)).code is (
        ErrorCode.MALFORMED
    )


def test_error_on_stream_0_does_not_change_the_stream_of_a_data_connection():
    reader = decoder(ConnectionRole.DATA_FROM_RECEIVER)
    frame = frames.Error(code=6, retryable=True, message="no ATTACH came")
    assert feed(reader, encode(frame, 0)) == [FrameArrived(stream=0, frame=frame)]
    feed(reader, encode(frames.Attached(), 2))
    assert decode_error(reader, encode(frames.Attached(), 3)).code is ErrorCode.MALFORMED


@pytest.mark.parametrize(
    ("feature", "needed"),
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
def test_frame_or_codec_without_its_negotiated_capability_is_malformed(feature, needed):
    if isinstance(feature, Codec):
        role, data = ConnectionRole.DATA_FROM_SENDER, block(b"12345", codec=feature, raw_length=10)[1]
    else:
        role = role_for(feature.TYPE)
        data = encode(feature, stream_for(role, feature.TYPE))
    for capability in needed:
        assert feed(decoder(role, capabilities=capability), data)
    error = decode_error(decoder(role, capabilities=ALL & ~needed), data)
    assert error.code is ErrorCode.MALFORMED
    assert " or ".join(capability.name for capability in needed) in str(error)


def test_open_with_a_block_size_above_the_negotiated_maximum_is_malformed():
    data = encode(frames.Open(transfer=bytes(16), size=0, block_size=2 * MAX_BLOCK, mode=0, name="a"))
    error = decode_error(decoder(ConnectionRole.UNDECIDED), data)
    assert (error.code, error.retryable) == (ErrorCode.MALFORMED, False)
    assert str(MAX_BLOCK) in str(error)


OPEN, OPENED, BLOCK = ">16sQIH32s", ">16s16sHQQB", ">QB3sI16s"


@pytest.mark.parametrize(
    ("frame_type", "struct_format", "fields", "rest"),
    [
        # Not a power of two, block too small, no streams, control characters, and invalid UTF-8.
        (frames.Hello, ">QIH", (0, 65537, 1), b""),
        (frames.Hello, ">QIH", (0, 32768, 1), b""),
        (frames.Hello, ">QIH", (0, 65536, 0), b""),
        (frames.Hello, ">QIH", (0, 65536, 1), b"\x1b[2J"),
        (frames.Hello, ">QIH", (0, 65536, 1), b"\xff"),
        (frames.Error, ">HB", (0, 0), b""),
        (frames.Error, ">HB", (1, 2), b""),
        (frames.Error, ">HB", (1, 1), b"\xed\xa0\x80"),
        # Invalid size, block size, mode (set-user-ID) and name.
        (frames.Open, OPEN, (b"", 2**63, 65536, 0, b""), b"a"),
        (frames.Open, OPEN, (b"", 0, 2**24, 0, b""), b"a"),
        (frames.Open, OPEN, (b"", 0, 65536, 0o4755, b""), b"a"),
        (frames.Open, OPEN, (b"", 0, 65536, 0, b""), b"\xc0\xaf"),
        (frames.Opened, OPENED, (b"", b"", 0, 0, 0, 0), b""),
        (frames.Opened, OPENED, (b"", b"", 513, 0, 0, 0), b""),
        (frames.Opened, OPENED, (b"", b"", 1, 0, 0, 2), b""),
        (frames.Have, ">Q16s", (2**63, b""), b""),
        # Runs that are empty or extend beyond the largest possible file.
        (frames.Zeros, ">QQ", (1, 0), b""),
        (frames.Zeros, ">QQ", (2**63 - 1, 1), b""),
        (frames.Durable, ">QQQQ", (0, 1, 5, 0), b""),
        (frames.Resend, ">QB", (1, 0), b""),
        (frames.Resend, ">QB", (1, 5), b""),
        # Unknown codec, nonzero reserved bytes, invalid content length, body too long, and RAW body too
        # short.
        (BlockHeader, BLOCK, (1, 4, b"", 10, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"a", 10, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"", 0, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"", MAX_BLOCK + 1, b""), b"x"),
        (BlockHeader, BLOCK, (1, 1, b"", 10, b""), bytes(11)),
        (BlockHeader, BLOCK, (1, 0, b"", 10, b""), bytes(9)),
    ],
)
def test_out_of_range_field_is_malformed_despite_a_valid_tag(frame_type, struct_format, fields, rest):
    role = role_for(frame_type.TYPE)
    payload = struct.pack(struct_format, *fields) + rest
    error = decode_error(
        decoder(role), frame_with_valid_tag(frame_type.TYPE, payload, stream_for(role, frame_type.TYPE))
    )
    assert error.code is ErrorCode.MALFORMED
    assert error.retryable == (frame_type is BlockHeader)


def test_nonzero_header_flags_are_rejected():
    assert "flags" in str(
        decode_error(
            decoder(ConnectionRole.HELLO), frame_with_valid_tag(frames.Hello.TYPE, bytes(20), flags=1)
        )
    )
