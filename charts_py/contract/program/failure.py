"""Turn an exception into a message and an exit code."""

from __future__ import annotations

import traceback
from collections.abc import Mapping
from typing import Any, NamedTuple

from charts_py.contract.program import exit_code
from charts_py.contract.program.user_error import UserError


class Failure(NamedTuple):
    code: int
    message: str
    details: Mapping[str, Any] | None = None
    traceback: str = ""
    """Set only for a bug in NovaCron."""

    def to_json(self) -> Mapping[str, Any]:
        return self.details or {"error": self.message}


def describe_failure(error: BaseException) -> Failure:
    if isinstance(error, UserError):
        return Failure(error.exit_code, str(error), error.to_json())
    if isinstance(error, BrokenPipeError):
        message = "novacron: a subprocess exited unexpectedly. Check whether this computer ran out of memory."
        return Failure(exit_code.MISSING_TOOL, message)
    if isinstance(error, OSError):
        prefix = f"{error.filename}: " if error.filename else ""
        message = f"novacron: {prefix}{error.strerror or error}. Fix this and run the command again."
        return Failure(exit_code.BAD_INPUT, message)
    message = f"novacron: internal error: {type(error).__name__}: {error}"
    return Failure(exit_code.INTERNAL_ERROR, message, traceback="".join(traceback.format_exception(error)))
