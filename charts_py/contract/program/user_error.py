"""Errors that the user of a command can fix. Any other exception is a bug in NovaCron."""

from __future__ import annotations

from typing import Any, ClassVar

from charts_py.contract.program.exit_code import BAD_INPUT, MISSING_TOOL, ExitCode


class UserError(Exception):
    """An argument, file or directory is invalid.

    The user sees only the message, so it must say what is wrong, where, what is allowed and what to do.
    """

    exit_code: ClassVar[ExitCode] = BAD_INPUT

    def to_json(self) -> dict[str, Any]:
        """Return the object that a command prints instead of its result when `--json` is set."""
        return {"error": str(self)}


class MissingToolError(UserError):
    """A tool that must be installed on this computer is missing or broken."""

    exit_code = MISSING_TOOL
