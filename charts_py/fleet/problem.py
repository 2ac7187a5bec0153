"""Problems in fleet files, and their rendering as text and as JSON."""

from __future__ import annotations

import json
import re
import unicodedata
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from charts_py.contract.program.user_error import UserError
from charts_py.inputs.positions import KeyPath, Mark
from charts_py.inputs.text import UNICODE_SPACES

MAX_SHOWN_PROBLEMS = 200
"""Maximum number of problems to show. If there are more, most of them have the same cause."""

_PLAIN_KEY = re.compile(r"[A-Za-z0-9_-]{1,64}")
_UNICODE_SPACE = re.compile(rf"""(?:[^"'#\s]|[ \t]|"[^"]*"|'[^']*')*([{UNICODE_SPACES}])""")
"""Matches up to a Unicode space outside quotes and comments. YAML treats such a space as an ordinary
character.
"""

_MAX_SEARCHED_COLUMNS = 1000
"""How much of a line is searched for Unicode spaces. A one-megabyte line can have thousands of problems."""

_MAX_SHOWN_COLUMNS = 100
"""How much of a long source line is shown."""

_MAX_QUOTED_LENGTH = 80
"""How much of a long value is quoted."""


@dataclass(frozen=True, kw_only=True)
class Problem:
    """One error or warning in a fleet file."""

    file: str
    """The file's name as the user gave it."""
    message: str
    path: KeyPath = ()
    """The keys and list indexes that lead to the invalid value."""
    line: int | None = None
    """Starts at 1, like `column`. Both are None if the problem concerns the whole file."""
    column: int | None = None
    found: str | None = None
    allowed: tuple[str, ...] = ()
    """The valid keys or values, if there are only a few."""
    nearest: str | None = None
    """The valid key or value that the user probably meant."""
    source: str | None = None

    def headline(self) -> str:
        """Format the problem on one line: `file:line:column: path: message; found ...; did you mean ...?`."""
        location = self.file if self.line is None else f"{self.file}:{self.line}:{self.column}"
        text = f"{location}: {format_path(self.path)}: " if self.path else f"{location}: "
        text += self.message
        if self.found is not None and not (self.path and str(self.path[-1]) == self.found):
            text += f"; found {self.found}"
        if self.nearest is not None:
            text += f"; did you mean {self.nearest}?"
        if self.allowed:
            text += f"{'' if self.nearest is not None else ';'} allowed: {', '.join(self.allowed)}"
        return text

    def render(self) -> str:
        """Return the headline, followed by the source line and a caret under the column if they are known."""
        if self.source is None or self.column is None:
            return self.headline()
        start = max(0, self.column - 1 - _MAX_SHOWN_COLUMNS // 2)
        line = printable(self.source[start : start + _MAX_SHOWN_COLUMNS]).rstrip()
        return f"{self.headline()}\n    {line}\n    {' ' * (self.column - 1 - start)}^"

    def to_json(self) -> dict[str, Any]:
        entries: dict[str, Any] = {
            "file": self.file,
            "line": self.line,
            "column": self.column,
            "path": format_path(self.path) or None,
            "message": self.message,
            "found": self.found,
            "allowed": list(self.allowed) or None,
            "nearest": self.nearest,
        }
        return {key: value for key, value in entries.items() if value is not None}


def file_problem(
    path: Path, message: str, *, allowed: tuple[str, ...] = (), nearest: str | None = None
) -> Problem:
    return Problem(file=path.as_posix(), message=message, allowed=allowed, nearest=nearest)


class FleetError(UserError):
    """A fleet file is not valid. The message lists every problem with its file and line."""

    def __init__(self, problems: Iterable[Problem]) -> None:
        self.problems = tuple(sorted(problems, key=_sort_key))
        super().__init__(self.problems)

    def __str__(self) -> str:
        shown = [problem.render() for problem in self.problems[:MAX_SHOWN_PROBLEMS]]
        total = len(self.problems)
        if total > MAX_SHOWN_PROBLEMS:
            shown.append(f"{total} problems; the first {MAX_SHOWN_PROBLEMS} are shown")
        return "\n".join(shown)

    def to_json(self) -> dict[str, Any]:
        shown = [problem.to_json() for problem in self.problems[:MAX_SHOWN_PROBLEMS]]
        return {"count": len(self.problems), "problems": shown}


@dataclass(frozen=True, kw_only=True)
class SourceFile:
    """The name and lines of a file, from which problems with a source excerpt are created."""

    file: str
    """The file's name as the user gave it."""
    lines: tuple[str, ...] = ()

    def problem(
        self,
        mark: Mark,
        path: KeyPath,
        message: str,
        *,
        found: str | None = None,
        allowed: tuple[str, ...] = (),
        nearest: str | None = None,
    ) -> Problem:
        """Return a problem at a position in this file.

        If the line contains a Unicode character that only looks like a space, that character is reported as
        the cause instead.
        """
        line = self.lines[mark.line - 1] if mark.line <= len(self.lines) else None
        if line is not None and (space := _UNICODE_SPACE.match(line, 0, _MAX_SEARCHED_COLUMNS)) is not None:
            name = unicodedata.name(space[1]).lower()
            message = (
                f"this line contains a {name} (U+{ord(space[1]):04X}); replace it with an ordinary space"
            )
            mark, found, allowed, nearest = Mark(mark.line, space.start(1) + 1), None, (), None
        return Problem(
            file=self.file,
            line=mark.line,
            column=mark.column,
            path=path,
            message=message,
            found=found,
            allowed=allowed,
            nearest=nearest,
            source=line,
        )


def format_path(path: KeyPath) -> str:
    """Format a path as in `regions[0].api.minReplicas`."""
    text = ""
    for step in path:
        if isinstance(step, int):
            text += f"[{step}]"
        elif _PLAIN_KEY.fullmatch(step):
            text += f".{step}" if text else step
        else:
            text += f"[{quoted(step)}]"
    return text


def quoted(text: str) -> str:
    """Return `text` in double quotes on one line, truncated if it is long."""
    truncated = text if len(text) <= _MAX_QUOTED_LENGTH else f"{text[:_MAX_QUOTED_LENGTH]}…"
    return printable(json.dumps(truncated, ensure_ascii=False))


def printable(text: str) -> str:
    """Replace tabs and unprintable characters.

    Afterwards, each character takes one column, and none is a control code.
    """
    return "".join(" " if char == "\t" else char if char.isprintable() else "�" for char in text)


def _sort_key(problem: Problem) -> tuple[str, int, int, str, str]:
    return problem.file, problem.line or 0, problem.column or 0, format_path(problem.path), problem.message
