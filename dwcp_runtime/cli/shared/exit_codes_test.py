import pytest

from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


def exit_code_for(code, **fields):
    return exit_codes.for_error(DwcpError(code, "why", **fields))


@pytest.mark.parametrize("code", ErrorCode)
@pytest.mark.parametrize("from_peer", [True, False])
def test_every_error_maps_to_an_exit_code_that_the_help_lists(code, from_peer):
    assert exit_code_for(code, from_peer=from_peer) in set(exit_codes.SEND) - {exit_codes.OK}


def test_send_io_error_is_no_space_if_remote_and_bad_input_if_local():
    assert exit_code_for(ErrorCode.IO, from_peer=True) == exit_codes.NO_SPACE
    assert exit_code_for(ErrorCode.IO, from_peer=False) == exit_codes.BAD_INPUT


def test_get_io_error_is_no_space_if_local_and_bad_input_if_remote():
    assert exit_codes.for_get_error(DwcpError(ErrorCode.IO, "why", from_peer=True)) == exit_codes.BAD_INPUT
    assert exit_codes.for_get_error(DwcpError(ErrorCode.IO, "why")) == exit_codes.NO_SPACE
    assert (
        exit_codes.for_get_error(DwcpError(ErrorCode.SOURCE_CHANGED, "why")) == exit_codes.VERIFICATION_FAILED
    )


def test_limit_error_is_bad_input_unless_retryable():
    assert exit_code_for(ErrorCode.LIMIT, retryable=False, from_peer=True) == exit_codes.BAD_INPUT
    assert exit_code_for(ErrorCode.LIMIT, retryable=True, from_peer=True) == exit_codes.UNREACHABLE
