"""The exit codes that all `novacron` commands share."""

from __future__ import annotations

from typing import Final

from charts_py.contract.program.exit_code import BAD_INPUT as BAD_INPUT
from charts_py.contract.program.exit_code import INTERNAL_ERROR as INTERNAL_ERROR
from charts_py.contract.program.exit_code import MISSING_TOOL as MISSING_TOOL
from charts_py.contract.program.exit_code import ExitCode

OK: Final = ExitCode(0, "success")
CHECK_FAILED: Final = ExitCode(
    1,
    "generated manifests are out of date, validation failed, or the cluster rejected an object",
)
OUTPUT_LOST: Final = ExitCode(
    4, "the command succeeded, but its output could not be written, for example because the disk is full"
)
INTERRUPTED: Final = ExitCode(130, "interrupted by Ctrl-C; run the command again to finish")
TERMINATED: Final = ExitCode(143, "terminated by SIGTERM; run the command again to finish")

TABLE: Final = (
    OK,
    CHECK_FAILED,
    BAD_INPUT,
    MISSING_TOOL,
    OUTPUT_LOST,
    INTERNAL_ERROR,
    INTERRUPTED,
    TERMINATED,
)
