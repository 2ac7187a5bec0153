import pytest

from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


def of(code, **how):
    return exit_codes.of(DwcpError(code, "why", **how))


@pytest.mark.parametrize("code", ErrorCode)
@pytest.mark.parametrize("from_peer", [True, False])
def test_every_error_has_an_exit_code_that_the_help_explains(code, from_peer):
    assert of(code, from_peer=from_peer) in set(exit_codes.SEND) - {exit_codes.OK}


def test_what_to_do_next_differs_by_whose_disk_failed():
    assert of(ErrorCode.IO, from_peer=True) == exit_codes.NO_SPACE
    assert of(ErrorCode.IO, from_peer=False) == exit_codes.BAD_INPUT


def test_a_getter_stores_on_its_own_disk_what_lies_on_the_peers():
    assert exit_codes.of_get(DwcpError(ErrorCode.IO, "why", from_peer=True)) == exit_codes.BAD_INPUT
    assert exit_codes.of_get(DwcpError(ErrorCode.IO, "why")) == exit_codes.NO_SPACE
    assert exit_codes.of_get(DwcpError(ErrorCode.SOURCE_CHANGED, "why")) == exit_codes.NOT_WHOLE


def test_a_limit_that_no_other_try_escapes_is_no_reason_to_try_again():
    assert of(ErrorCode.LIMIT, retryable=False, from_peer=True) == exit_codes.BAD_INPUT
    assert of(ErrorCode.LIMIT, retryable=True, from_peer=True) == exit_codes.UNREACHABLE
