"""The exit codes of `dwcp drill`."""

from __future__ import annotations

from typing import Final

from charts_py.contract.program.exit_code import ExitCode
from dwcp_runtime.cli.shared import exit_codes

OK: Final = ExitCode(0, "the VM booted from the recovery point")
NO_RECOVERY_POINT: Final = ExitCode(
    exit_codes.UNREACHABLE, "there is no complete recovery point yet, or the API is unreachable; try again"
)
REFUSED: Final = ExitCode(exit_codes.REFUSED, "the API rejected the token")
NO_SPACE: Final = ExitCode(
    exit_codes.NO_SPACE, "this host does not have enough free space for the VM's disks"
)
NOT_STARTED: Final = ExitCode(
    exit_codes.VERIFICATION_FAILED, "the recovery point is damaged, or the VM did not boot in time"
)
FELL_BACK: Final = ExitCode(
    exit_codes.PARTIAL, "the VM booted, but from an older recovery point, because a newer one is damaged"
)
ALL: Final = (
    OK,
    exit_codes.BAD_INPUT,
    NO_RECOVERY_POINT,
    REFUSED,
    NO_SPACE,
    NOT_STARTED,
    FELL_BACK,
    exit_codes.INTERNAL_ERROR,
    ExitCode(
        exit_codes.INTERRUPTED, "interrupted by Ctrl-C or SIGTERM; the test VM and its files were removed"
    ),
)
"""Every exit code of the command, in the order that `--help` lists them."""
