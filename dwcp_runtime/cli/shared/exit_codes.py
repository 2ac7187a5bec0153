"""The exit codes of `dwcp`: one for each thing that a caller would do next."""

from __future__ import annotations

from typing import Final

from charts_py.contract.program.exit_code import BAD_INPUT as BAD_INPUT
from charts_py.contract.program.exit_code import FAULT as FAULT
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
NOT_WHOLE: Final = ExitCode(
    6, "the source changed during the transfer, or verification failed; nothing was stored"
)
PROTOCOL: Final = ExitCode(7, "the peer uses an incompatible protocol or version")
PARTIAL: Final = ExitCode(8, "some files were not transferred; the output lists them with the reasons")
INTERRUPTED: Final = ExitCode(130, "interrupted by Ctrl-C or SIGTERM; run the command again to resume")

SEND: Final = (
    OK,
    BAD_INPUT,
    UNREACHABLE,
    REFUSED,
    NO_SPACE,
    NOT_WHOLE,
    PROTOCOL,
    PARTIAL,
    FAULT,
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
    NOT_WHOLE,
    PROTOCOL,
    FAULT,
    INTERRUPTED,
)

DIFFERENT: Final = ExitCode(8, "there are differences; the output lists them")

ASK: Final = (
    ExitCode(OK, "success"),
    ExitCode(BAD_INPUT, "an argument is invalid, or the file does not exist"),
    UNREACHABLE,
    ExitCode(REFUSED, "one side rejected the other's certificate, or the receiver runs without --readable"),
    PROTOCOL,
    FAULT,
    INTERRUPTED,
)

CHECK: Final = (ExitCode(OK, "there are no differences"), *ASK[1:5], DIFFERENT, *ASK[5:])

STOPPED: Final = ExitCode(0, "stopped by Ctrl-C or SIGTERM")

RECEIVE: Final = (STOPPED, BAD_INPUT)

_OF: Final = {
    ErrorCode.BAD_NAME: BAD_INPUT,
    ErrorCode.UNAUTHORISED: REFUSED,
    ErrorCode.NO_SPACE: NO_SPACE,
    ErrorCode.ROOT_MISMATCH: NOT_WHOLE,
    ErrorCode.SOURCE_CHANGED: NOT_WHOLE,
    ErrorCode.CORRUPT: NOT_WHOLE,
    ErrorCode.NOT_DWCP: PROTOCOL,
    ErrorCode.VERSION: PROTOCOL,
    ErrorCode.MALFORMED: PROTOCOL,
    ErrorCode.OVERSIZED: PROTOCOL,
    ErrorCode.INTERNAL: FAULT,
    ErrorCode.CANCELLED: INTERRUPTED,
}


def of(problem: DwcpError) -> ExitCode:
    """The exit code for an error.

    A failed disk is bad input if it is the sender's own. So is a limit that the same file would meet again.
    """
    if problem.code is ErrorCode.IO:
        return NO_SPACE if problem.from_peer else BAD_INPUT
    if problem.code is ErrorCode.LIMIT and not problem.retryable:
        return BAD_INPUT
    return _OF.get(problem.code, UNREACHABLE)


def of_get(problem: DwcpError) -> ExitCode:
    """The exit code for an error of a getter: here the disk is the own one, and the file the peer's."""
    if problem.code is ErrorCode.IO:
        return BAD_INPUT if problem.from_peer else NO_SPACE
    return of(problem)
