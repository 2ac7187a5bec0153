"""Writes the current command line into a systemd unit, for `--unit`.

The rules are those of systemd.syntax(7), systemd.unit(5) and "Command lines" in systemd.service(5). A value
that a unit cannot express raises ValueError, so that the command never prints a unit that means something
else.
"""

from __future__ import annotations

import os
import shutil
import string
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

_OPTION: Final = "--unit"

_UNQUOTED: Final = frozenset(string.ascii_letters + string.digits + "-_./:=@,+[]")

_NOT_IN_PROGRAM: Final = "\"'\\$"
"""systemd rejects quotes and backslashes in the program's path, and does not unescape `$$` there."""


def current_command(*, unit_has_value: bool) -> str:
    """Return the service settings that run this process's command without `--unit`, in this directory."""
    try:
        directory = str(Path.cwd())
    except OSError as error:
        raise ValueError(
            f"--unit cannot determine the working directory: {error.strerror}; change to another directory"
        ) from error
    arguments = without_unit_option(sys.argv[1:], has_value=unit_has_value)
    return service_command([*_program(), *arguments], directory)


def _program() -> list[str]:
    if path := shutil.which(sys.argv[0]):
        return [os.path.abspath(path)]  # noqa: PTH100 - keeps the symbolic links of a virtual environment
    # Under `python -m`, the first argument is a source file that cannot be executed.
    return [sys.executable, "-m", "dwcp_runtime.cli.dwcp"]


def without_unit_option(arguments: Sequence[str], *, has_value: bool) -> Iterator[str]:
    """Drop `--unit` in every spelling that argparse accepts, such as `--uni` or `--u=timer`."""
    remaining = iter(arguments)
    for argument in remaining:
        name, equals, _ = argument.partition("=")
        if argument == "--":
            yield from (argument, *remaining)
        elif not (name.startswith("--u") and _OPTION.startswith(name)):
            yield argument
        elif has_value and not equals:
            next(remaining, None)


def service_command(command: Sequence[str], directory: str) -> str:
    """Return the settings `ExecStart` and `WorkingDirectory`."""
    if any(character in command[0] for character in _NOT_IN_PROGRAM):
        raise ValueError(
            f"--unit cannot run {command[0]!r}: systemd does not accept quotes, backslashes or $ in the path "
            "of a program; install dwcp in another directory"
        )
    # A final slash does not change the path, and protects a backslash or space before it.
    suffix = "/" if directory.endswith(("\\", " ")) else ""
    return f"ExecStart={' '.join(map(_argument, command))}\nWorkingDirectory={setting(directory + suffix)}"


def setting(text: str) -> str:
    """Escape the value of a setting that takes no quotes, such as `Description`."""
    if text.endswith("\\"):
        raise ValueError(f"--unit cannot write {text!r}: a final backslash would continue the line")
    return _without_specifiers(text)


def _argument(text: str) -> str:
    escaped = _without_specifiers(text).replace("$", "$$")
    if text and set(text) <= _UNQUOTED:
        return escaped
    return '"' + escaped.replace("\\", "\\\\").replace('"', '\\"') + '"'


def _without_specifiers(text: str) -> str:
    if not text.isprintable():
        raise ValueError(
            f"--unit cannot write {text!r}: it contains a line break, another unprintable character or "
            "invalid UTF-8"
        )
    return text.replace("%", "%%")
