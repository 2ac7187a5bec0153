"""The `ExitCode` type, and the exit codes that mean the same in all NovaCron programs.

Each program has one table of its codes: `novacron` in `charts_py/commands/exit_codes.py`, and `dwcp` and
`dwcp-runtime` in `dwcp_runtime/cli`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Self

from charts_py.contract.program.wording import align_columns


class ExitCode(int):
    """A process exit code, together with the description that `--help` shows for it."""

    meaning: str

    def __new__(cls, number: int, meaning: str) -> Self:
        """Create an exit code. `meaning` is the single line that `--help` prints after the number."""
        code = super().__new__(cls, number)
        code.meaning = meaning
        return code

    def __reduce__(self) -> tuple[type[Self], tuple[int, str]]:
        return type(self), (int(self), self.meaning)


BAD_INPUT: Final = ExitCode(2, "invalid argument or input file; the error message says what to change")
MISSING_TOOL: Final = ExitCode(
    3, "a required tool is missing on this computer; run `novacron doctor` for details"
)
INTERNAL_ERROR: Final = ExitCode(70, "internal error (a bug in NovaCron)")


def exit_code_lines(codes: Iterable[ExitCode]) -> list[str]:
    """Format one line per exit code, with the descriptions aligned in a column."""
    return align_columns([(str(int(code)), code.meaning) for code in codes])
