import pytest

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frame_codec import encode
from dwcp_runtime.transport.wire.frames import Error


@pytest.mark.parametrize("code", ErrorCode)
@pytest.mark.parametrize("retryable", [None, True, False])
def test_error_survives_the_round_trip_through_an_error_frame(code, retryable):
    local = DwcpError(code, "what, where, what is allowed", retryable=retryable)
    remote = Error.from_error(local).to_error()
    assert (remote.code, remote.retryable, remote.message) == (local.code, local.retryable, local.message)
    assert (local.from_peer, remote.from_peer) == (False, True)


def test_unknown_error_code_becomes_internal_and_keeps_its_message():
    error = Error(code=999, retryable=True, message="new").to_error()
    assert (error.code, error.retryable) == (ErrorCode.INTERNAL, True)
    assert "999" in str(error) and "new" in str(error)


def test_control_characters_in_a_peer_message_are_replaced():
    assert Error(code=1, retryable=False, message="a\x1b[2Jb\nc\u202e").to_error().message == "a?[2Jb?c?"


@pytest.mark.parametrize("message", ["x" * 5000, "é" * 1000, "a" + "é" * 1000, "\ud800" * 2000])
def test_long_message_is_truncated_to_fit_the_frame(message):
    frame = Error.from_error(DwcpError(ErrorCode.INTERNAL, message))
    assert 1000 < len(frame.message.encode()) <= 1024
    assert len(encode(frame)) <= 16 + 3 + 1024
