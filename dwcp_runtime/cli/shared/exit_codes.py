"""The exit codes of `dwcp`. Each code corresponds to a different next step for the caller.

The tuples list the codes that the `--help` of each command shows.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.program.exit_code import BAD_INPUT as BAD_INPUT
from charts_py.contract.program.exit_code import INTERNAL_ERROR as INTERNAL_ERROR
from charts_py.contract.program.exit_code import ExitCode
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

OK: Final = ExitCode(0, "success: the receiver has stored the complete file")
UNREACHABLE: Final = ExitCode(
    3, "the peer is unreachable, disconnected or busy; run the command again to resume"
)
REFUSED: Final = ExitCode(4, "one side rejected the other's certificate")
NO_SPACE: Final = ExitCode(
    5, "the receiver's disk is full or has failed; fix that, then run the command again to resume"
)
VERIFICATION_FAILED: Final = ExitCode(
    6, "the source changed during the transfer, or verification failed; nothing was stored"
)
PROTOCOL: Final = ExitCode(7, "the peer uses an incompatible protocol or version")
PARTIAL: Final = ExitCode(8, "some files were not transferred or deleted; the output lists the reasons")
INTERRUPTED: Final = ExitCode(130, "interrupted by Ctrl-C or SIGTERM; run the command again to resume")

SEND: Final = (
    OK,
    BAD_INPUT,
    UNREACHABLE,
    REFUSED,
    NO_SPACE,
    VERIFICATION_FAILED,
    PROTOCOL,
    PARTIAL,
    INTERNAL_ERROR,
    INTERRUPTED,
)

GET: Final = (
    ExitCode(OK, "success: the complete file is stored at PATH"),
    BAD_INPUT,
    UNREACHABLE,
    ExitCode(REFUSED, "one side rejected the other's certificate, or the peer does not allow downloads"),
    ExitCode(
        NO_SPACE, "the local disk is full or has failed; fix that, then run the command again to resume"
    ),
    VERIFICATION_FAILED,
    PROTOCOL,
    PARTIAL,
    INTERNAL_ERROR,
    INTERRUPTED,
)

DIFFERENT: Final = ExitCode(8, "there are differences; the output lists them")

QUERY: Final = (
    ExitCode(OK, "success"),
    ExitCode(BAD_INPUT, "an argument is invalid, or the file does not exist"),
    UNREACHABLE,
    ExitCode(REFUSED, "one side rejected the other's certificate, or the receiver runs without --readable"),
    PROTOCOL,
    INTERNAL_ERROR,
    INTERRUPTED,
)

CHECK: Final = (ExitCode(OK, "there are no differences"), *QUERY[1:5], DIFFERENT, *QUERY[5:])

STOPPED: Final = ExitCode(0, "stopped by Ctrl-C or SIGTERM")

RECEIVE: Final = (STOPPED, BAD_INPUT)

_BY_ERROR_CODE: Final = {
    ErrorCode.BAD_NAME: BAD_INPUT,
    ErrorCode.PRECONDITION: BAD_INPUT,
    ErrorCode.UNAUTHORISED: REFUSED,
    ErrorCode.NO_SPACE: NO_SPACE,
    ErrorCode.ROOT_MISMATCH: VERIFICATION_FAILED,
    ErrorCode.SOURCE_CHANGED: VERIFICATION_FAILED,
    ErrorCode.CORRUPT: VERIFICATION_FAILED,
    ErrorCode.NOT_DWCP: PROTOCOL,
    ErrorCode.VERSION: PROTOCOL,
    ErrorCode.MALFORMED: PROTOCOL,
    ErrorCode.OVERSIZED: PROTOCOL,
    ErrorCode.INTERNAL: INTERNAL_ERROR,
    ErrorCode.CANCELLED: INTERRUPTED,
}


def for_error(error: DwcpError) -> ExitCode:
    """Return the exit code for an error on the sending side.

    An I/O error on the sender's own disk counts as bad input. So does a limit that a retry with the same file
    would exceed again.
    """
    if error.code is ErrorCode.IO:
        return NO_SPACE if error.from_peer else BAD_INPUT
    if error.code is ErrorCode.LIMIT and not error.retryable:
        return BAD_INPUT
    return _BY_ERROR_CODE.get(error.code, UNREACHABLE)


def for_get_error(error: DwcpError) -> ExitCode:
    """Return the exit code for an error in a download, where the source is remote and the target is local."""
    if error.code is ErrorCode.IO:
        return BAD_INPUT if error.from_peer else NO_SPACE
    return for_error(error)
