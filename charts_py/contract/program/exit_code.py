"""What a process tells by its exit code, and the codes that mean the same in all of our programs.

Each program has one table of its codes: `novacron` in `charts_py/commands/exit_codes.py`, `dwcp` and
`dwcp-runtime` in `dwcp_runtime/cli`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Self


class ExitCode(int):
    """The number that a process ends with, and what it means, as `--help` says it."""

    meaning: str

    def __new__(cls, number: int, meaning: str) -> Self:
        """`meaning` is one line that goes on after the number."""
        code = super().__new__(cls, number)
        code.meaning = meaning
        return code


BAD_INPUT: Final = ExitCode(2, "invalid argument or input file; the error message says what to change")
MISSING_TOOL: Final = ExitCode(
    3, "a required tool is missing on this computer; run `novacron doctor` for details"
)
INTERNAL_ERROR: Final = ExitCode(70, "internal error (a bug in NovaCron)")


def exit_code_lines(codes: Iterable[ExitCode]) -> list[str]:
    """A line for each code, the meanings below each other."""
    listed = tuple(codes)
    width = max((len(str(int(code))) for code in listed), default=0)
    return [f"{int(code):<{width}}  {code.meaning}" for code in listed]
