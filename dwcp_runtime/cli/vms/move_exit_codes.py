"""The exit codes of `dwcp move`."""

from __future__ import annotations

from typing import Final

from charts_py.contract.program.exit_code import ExitCode
from dwcp_runtime.cli.shared import exit_codes

OK: Final = ExitCode(0, "the VM runs on the target host. Without --to: the VM is off and fully replicated")
PREREQUISITE_MISSING: Final = ExitCode(
    exit_codes.BAD_INPUT,
    "an argument is invalid, or the target host lacks a prerequisite; the VM keeps running here",
)
TRY_AGAIN: Final = ExitCode(
    exit_codes.UNREACHABLE,
    "the VM did not shut down, or a host is unreachable; the VM keeps running here, so try again",
)
MANUAL_CHECK_REQUIRED: Final = ExitCode(
    exit_codes.VERIFICATION_FAILED,
    "the VM was not started because it may be running elsewhere; the message explains how to check",
)
UNFINISHED: Final = ExitCode(
    exit_codes.PARTIAL, "the VM runs on the target host, but a final step failed; run the command again"
)
ALL: Final = (
    OK,
    PREREQUISITE_MISSING,
    TRY_AGAIN,
    ExitCode(exit_codes.REFUSED, "the API rejected the token, or the receiver rejected the certificate"),
    exit_codes.NO_SPACE,
    MANUAL_CHECK_REQUIRED,
    exit_codes.PROTOCOL,
    UNFINISHED,
    exit_codes.INTERNAL_ERROR,
    ExitCode(
        exit_codes.INTERRUPTED,
        "interrupted by Ctrl-C or SIGTERM; the VM keeps running here unless the message says otherwise",
    ),
)
"""Every exit code of the command, in the order that `--help` lists them."""
