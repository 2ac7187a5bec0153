import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport.wire import limits, preamble
from dwcp_runtime.transport.wire.capabilities import ALL, Agreement, Capability, Offer
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frames import Hello, Ping
from dwcp_runtime.transport.wire.handshake import Handshake, error_without_handshake

offers = st.builds(
    Offer,
    capabilities=st.integers(0, 2**64 - 1).map(lambda bits: Capability(bits) | Capability.STALLS),
    max_block=st.integers(16, 23).map(lambda power: 2**power),
    max_streams=st.integers(1, 512),
    agent=st.text("abc/.123", max_size=64),
)
sizes = st.lists(st.integers(1, 20), min_size=1, max_size=20)


def receive(side, data):
    """Feed `data` to one side until its handshake is complete. Return the number of bytes consumed."""
    taken = 0
    while taken < len(data) and side.agreement is None:
        target = side.get_buffer()
        count = min(len(target), len(data) - taken)
        target[:count] = data[taken : taken + count]
        taken += count
        side.buffer_updated(count)
    return taken


def pair(local_offer=None, remote_offer=None, **options):
    return (
        Handshake(initiator=True, offer=local_offer or Offer(), **options),
        Handshake(initiator=False, offer=remote_offer or Offer(), **options),
    )


def deliver(data, side, step):
    """Feed `data` in chunks of `step` bytes. Return the completed `side`, its error, or None."""
    try:
        for offset in range(0, len(data), step):
            receive(side, data[offset : offset + step])
            if side.agreement:
                return side
    except DwcpError as error:
        return error
    return None


def run_handshake(left, right, step=1000):
    """Exchange bytes until neither side has more to send, and return both outcomes."""
    outcome = {left: None, right: None}
    progressing = True
    while progressing:
        progressing = False
        for source, target in ((left, right), (right, left)):
            data = source.data_to_send()
            if data and outcome[target] is None:
                progressing = True
                outcome[target] = deliver(data, target, step)
    return outcome[left], outcome[right]


def raised(call, *arguments):
    with pytest.raises(DwcpError) as error:
        call(*arguments)
    return error.value


@given(offers, offers, st.integers(1, 50))
def test_both_sides_negotiate_the_same_agreement_for_any_offers(mine, theirs, step):
    left, right = run_handshake(*pair(mine, theirs), step)
    assert left.agreement == right.agreement
    assert left.agreement.max_block == min(mine.max_block, theirs.max_block)
    assert left.agreement.max_streams == min(mine.max_streams, theirs.max_streams)
    assert left.agreement.capabilities == mine.capabilities & theirs.capabilities & ALL


@pytest.mark.parametrize(
    ("versions", "expected_text"),
    [((2, 3), "version 1, but the peer supports 2 to 3; upgrade this side"), ((1, 9), None), ((1, 1), None)],
)
def test_version_mismatch_sends_the_preamble_and_names_the_side_to_upgrade(versions, expected_text):
    side = Handshake(initiator=False, offer=Offer())
    peer_preamble = b"DWCP" + bytes([*versions, 0, 0])
    if expected_text is None:
        receive(side, peer_preamble)
    else:
        error = raised(receive, side, peer_preamble)
        assert error.code is ErrorCode.VERSION
        assert expected_text in error.message
    assert side.data_to_send().startswith(preamble.LOCAL_PREAMBLE)


@given(st.booleans(), st.binary(min_size=1, max_size=200), sizes, st.booleans())
def test_arbitrary_bytes_produce_an_agreement_or_a_dwcp_error(initiator, data, chunk_sizes, valid_preamble):
    side = Handshake(initiator=initiator, offer=Offer())
    offset = 0
    data = preamble.LOCAL_PREAMBLE + data if valid_preamble else data
    try:
        for size in chunk_sizes:
            if side.agreement is None:
                assert 1 <= len(side.get_buffer()) <= 1027
                receive(side, data[offset : offset + size])
            offset += size
        if side.agreement is None:
            side.eof()
    except DwcpError as error:
        assert raised(side.get_buffer) is error


@given(st.data())
def test_truncated_handshake_raises_retryable_closed(data):
    side = Handshake(initiator=False, offer=Offer())
    complete = preamble.LOCAL_PREAMBLE + encode(Hello(capabilities=ALL, max_block=65536, max_streams=1))
    receive(side, complete[: data.draw(st.integers(0, len(complete) - 1))])
    error = raised(side.eof)
    assert (error.code, error.retryable) == (ErrorCode.CLOSED, True)


def test_handshake_never_consumes_bytes_after_hello():
    side = Handshake(initiator=False, offer=Offer())
    data = preamble.LOCAL_PREAMBLE + encode(Hello(capabilities=ALL, max_block=65536, max_streams=1))
    assert receive(side, data + b"and more") == len(data)
    with pytest.raises(RuntimeError, match="complete"):
        side.get_buffer()


TLS = b"\x16\x03\x01"


@pytest.mark.parametrize("first_bytes", [b"GET / HTTP/1.1\r\n", b"S", b"DWCQ", b"DWcP\x01\x01\x00\x00", TLS])
def test_other_protocol_fails_immediately_and_only_tls_gets_an_error_frame(first_bytes):
    side = Handshake(initiator=False, offer=Offer())
    error = raised(receive, side, first_bytes)
    assert (error.code, error.retryable) == (ErrorCode.NOT_DWCP, False)
    assert side.data_to_send() == (error_without_handshake(error) if first_bytes is TLS else b"")


@pytest.mark.parametrize(
    ("data", "expected_text"),
    [
        (b"DWCP\x00\x01\x00\x00", "0..1"),
        (b"DWCP\x02\x01\x00\x00", "2..1"),
        (b"DWCP\x01\x01\x00\x01", "reserved"),
    ],
)
def test_invalid_preamble_is_malformed(data, expected_text):
    error = raised(receive, Handshake(initiator=False, offer=Offer()), data)
    assert error.code is ErrorCode.MALFORMED
    assert expected_text in str(error)


@pytest.mark.parametrize(
    ("data", "code"),
    [
        (encode(Ping(nonce=1)), ErrorCode.MALFORMED),
        (b"\x01\x00\x00\x00\xff\xff\xff\xff" + bytes(8), ErrorCode.OVERSIZED),
        (encode(Hello(capabilities=ALL, max_block=65536, max_streams=1))[:-1] + b"\x02", ErrorCode.CORRUPT),
    ],
)
def test_invalid_hello_raises_the_same_error_on_both_sides(data, code):
    left, right = pair()
    receive(right, left.data_to_send()[: limits.PREAMBLE])
    right.data_to_send()
    right_error = raised(receive, right, data)
    left_error = raised(receive, left, preamble.LOCAL_PREAMBLE + right.data_to_send())
    assert right_error.code is left_error.code is code
    assert left_error.retryable == right_error.retryable
    assert (left_error.from_peer, right_error.from_peer) == (True, False)


def test_refused_peer_receives_the_error_instead_of_hello():
    refusal = DwcpError(ErrorCode.UNAUTHORISED, "no peer of this agent")
    left = Handshake(initiator=True, offer=Offer())
    right = Handshake(initiator=False, offer=Offer(agent="secret"), refusal=refusal)
    first, second = run_handshake(left, right)
    assert second is refusal
    assert (first.code, first.from_peer, first.message) == (ErrorCode.UNAUTHORISED, True, refusal.message)


def test_unknown_capabilities_and_higher_limits_of_a_newer_peer_are_ignored():
    side = Handshake(initiator=False, offer=Offer())
    hello = Hello(capabilities=2**63 + Capability.STALLS.value, max_block=2**26, max_streams=60000)
    receive(side, b"DWCP\1\x09\0\0" + encode(hello))
    assert side.agreement == Agreement(capabilities=Capability.STALLS, max_block=2**23, max_streams=512)


@pytest.mark.parametrize("initiator", [True, False])
def test_peer_before_3_7_is_refused_and_told_why(initiator):
    side = Handshake(initiator=initiator, offer=Offer())
    hello = Hello(capabilities=ALL & ~Capability.STALLS, max_block=65536, max_streams=1)
    error = raised(receive, side, preamble.LOCAL_PREAMBLE + encode(hello))
    assert (error.code, error.retryable, side.agreement) == (ErrorCode.VERSION, False, None)
    assert b"before 3.7" in side.data_to_send()
