"""Problems in fleet files, and their rendering as text and as JSON."""

from __future__ import annotations

import json
import re
import unicodedata
from collections.abc import Iterable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from charts_py.contract.finding import Cause, Finding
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

_URL_LOGIN = re.compile(r"((?:https?|oci)://)([^\s/@]{1,1000})@")

_MAX_SEARCHED_COLUMNS = 1000
"""How much of a line is searched for Unicode spaces. A one-megabyte line can have thousands of problems."""

_MAX_SHOWN_COLUMNS = 100
"""How much of a long source line is shown."""

_MAX_QUOTED_LENGTH = 80
"""How much of a long value is quoted."""


INVALID_FLEET = "invalid-fleet"
"""The rule of every mistake in a settings file. No waiver accepts it."""


def file_problem(
    file: Path | str,
    message: str,
    *,
    line: int = 0,
    column: int = 0,
    path: KeyPath = (),
    allowed: tuple[str, ...] = (),
    nearest: str | None = None,
) -> Finding:
    """Return an error in a file. `allowed` has the valid keys or values, if there are only a few."""
    name = file if isinstance(file, str) else file.as_posix()
    cause = Cause(file=name, line=line, column=column, path=format_path(path))
    return Finding(INVALID_FLEET, message, cause=cause, keys=path, candidates=allowed, nearest=nearest)


def headline(problem: Finding) -> str:
    """Format a problem on one line: `file:line:column: path: message; found ...; did you mean ...?`."""
    cluster = f" in {problem.cluster}" if problem.cluster else ""
    text = ": ".join(filter(None, (str(problem.location), problem.subject + cluster, problem.problem)))
    if problem.fix:
        text += f"; {problem.fix}"
    if problem.found is not None and not (problem.keys and str(problem.keys[-1]) == problem.found):
        text += f"; found {problem.found}"
    if problem.nearest is not None:
        text += f"; did you mean {problem.nearest}?"
    if problem.candidates:
        text += f"{'' if problem.nearest is not None else ';'} allowed: {', '.join(problem.candidates)}"
    return f"{text} (see {problem.related})" if problem.related else text


def with_excerpt(problem: Finding) -> str:
    """Return the headline, followed by the source line and a caret under the column if they are known."""
    if problem.excerpt is None:
        return headline(problem)
    column = problem.location.column
    start = max(0, column - 1 - _MAX_SHOWN_COLUMNS // 2)
    line = printable(_without_logins(problem.excerpt)[start : start + _MAX_SHOWN_COLUMNS]).rstrip()
    return f"{headline(problem)}\n    {line}\n    {' ' * (column - 1 - start)}^"


def problem_json(problem: Finding) -> dict[str, Any]:
    location = problem.location
    entries: dict[str, Any] = {
        "file": location.file,
        "line": location.line or None,
        "column": location.column or None,
        "path": location.path or None,
        "message": problem.message,
        "found": problem.found,
        "allowed": list(problem.candidates) or None,
        "nearest": problem.nearest,
    }
    return {key: value for key, value in entries.items() if value is not None}


class FleetError(UserError):
    """A fleet file is not valid. The message lists every problem with its file and line."""

    def __init__(self, problems: Iterable[Finding]) -> None:
        self.problems = tuple(sorted(dict.fromkeys(problems), key=_sort_key))
        super().__init__(self.problems)

    def __str__(self) -> str:
        shown = [with_excerpt(problem) for problem in self.problems[:MAX_SHOWN_PROBLEMS]]
        total = len(self.problems)
        if total > MAX_SHOWN_PROBLEMS:
            shown.append(f"{total} problems; the first {MAX_SHOWN_PROBLEMS} are shown")
        return "\n".join(shown)

    def to_json(self) -> dict[str, Any]:
        shown = [problem_json(problem) for problem in self.problems[:MAX_SHOWN_PROBLEMS]]
        return {"count": len(self.problems), "problems": shown}


@dataclass(frozen=True, kw_only=True)
class SourceFile:
    """The name and lines of a file, from which problems with a source excerpt are created."""

    file: str
    """The file's name as the user gave it."""
    lines: tuple[str, ...] = ()
    shared: SourceFile | None = None
    """The file from which this one inherits values."""

    def problem(
        self,
        mark: Mark,
        path: KeyPath,
        message: str,
        *,
        found: str | None = None,
        allowed: tuple[str, ...] = (),
        nearest: str | None = None,
    ) -> Finding:
        """Return a problem at a position in this file.

        If the line contains a Unicode character that only looks like a space, that character is reported as
        the cause instead.
        """
        if mark.file and self.shared:
            return self.shared.problem(mark, path, message, found=found, allowed=allowed, nearest=nearest)

        line = self.lines[mark.line - 1] if mark.line <= len(self.lines) else None
        if line is not None and (space := _UNICODE_SPACE.match(line, 0, _MAX_SEARCHED_COLUMNS)) is not None:
            name = unicodedata.name(space[1]).lower()
            message = (
                f"this line contains a {name} (U+{ord(space[1]):04X}); replace it with an ordinary space"
            )
            mark, found, allowed, nearest = Mark(mark.line, space.start(1) + 1), None, (), None
        problem = file_problem(
            self.file,
            message,
            line=mark.line,
            column=mark.column,
            path=path,
            allowed=allowed,
            nearest=nearest,
        )
        return replace(problem, found=found, excerpt=line)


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
    text = _without_logins(text)
    truncated = text if len(text) <= _MAX_QUOTED_LENGTH else f"{text[:_MAX_QUOTED_LENGTH]}…"
    return printable(json.dumps(truncated, ensure_ascii=False))


def _without_logins(text: str) -> str:
    """Hide the user and password of each URL from CI logs, without moving any column."""
    return _URL_LOGIN.sub(lambda url: f"{url[1]}{'*' * len(url[2])}@", text)


def printable(text: str) -> str:
    """Replace tabs and unprintable characters.

    Afterwards, each character takes one column, and none is a control code.
    """
    return "".join(" " if char == "\t" else char if char.isprintable() else "�" for char in text)


def _sort_key(problem: Finding) -> tuple[Cause, str, str]:
    return problem.location, problem.location.path, problem.problem
