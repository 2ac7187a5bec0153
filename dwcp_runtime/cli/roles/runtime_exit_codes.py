"""The exit codes of `dwcp-runtime`, and the errors that have their own exit code.

A role runs until it receives a signal. The commands below `dwcp-runtime consensus` do one thing and exit, and
they give some of the same numbers a different meaning.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract.program.exit_code import BAD_INPUT as BAD_INPUT
from charts_py.contract.program.exit_code import INTERNAL_ERROR as INTERNAL_ERROR
from charts_py.contract.program.exit_code import ExitCode
from charts_py.contract.program.user_error import UserError

OK: Final = ExitCode(0, "shut down gracefully after a signal")
NO_PORT: Final = ExitCode(3, "a port is in use, or the address does not belong to this host")
TRANSFERS_INTERRUPTED: Final = ExitCode(
    4, "the grace period expired during transfers; they resume with the next agent"
)
FORCED_STOP: Final = ExitCode(143, "stopped immediately by a second signal")

NODE_AGENT: Final = (OK, BAD_INPUT, NO_PORT, TRANSFERS_INTERRUPTED, INTERNAL_ERROR, FORCED_STOP)
CONSENSUS: Final = (OK, BAD_INPUT, NO_PORT, INTERNAL_ERROR, FORCED_STOP)
OPERATOR: Final = (OK, BAD_INPUT, NO_PORT, INTERNAL_ERROR)

DRILL_PASSED: Final = ExitCode(0, "the latest backup was restored, and its etcd cluster started")
DRILL_FAILED: Final = ExitCode(4, "the restore test failed; the message gives the reason")
DRILL: Final = (DRILL_PASSED, BAD_INPUT, DRILL_FAILED, INTERNAL_ERROR)

REQUESTS_ABORTED: Final = ExitCode(
    4, "requests were still running at the end of the drain period and were aborted"
)
API: Final = (OK, BAD_INPUT, NO_PORT, REQUESTS_ABORTED, INTERNAL_ERROR, FORCED_STOP)
TOKEN_CREATED: Final = ExitCode(0, "the token was created")
API_TOKEN: Final = (TOKEN_CREATED, BAD_INPUT)

DONE: Final = ExitCode(0, "success")
UNREACHABLE: Final = ExitCode(3, "the agent is unreachable")
REFUSED: Final = ExitCode(4, "the operation is not possible now; the message gives the reason")
NO_QUORUM: Final = ExitCode(5, "`status` only: the member is not part of a quorum")

CONSENSUS_COMMANDS: Final = (DONE, BAD_INPUT, UNREACHABLE, REFUSED, NO_QUORUM)


class NoPortError(UserError):
    exit_code = NO_PORT


class UnreachableError(UserError):
    exit_code = UNREACHABLE


class RefusedError(UserError):
    exit_code = REFUSED
