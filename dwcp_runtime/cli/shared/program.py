"""Parse and run a command of `dwcp` or `dwcp-runtime`, and turn user errors into messages and exit codes."""

from __future__ import annotations

import argparse
import asyncio
from collections.abc import Coroutine, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any

from charts_py.contract.program.command_line import CommandParser
from charts_py.contract.program.user_error import UserError
from dwcp_runtime.cli.shared import console


def run(parser: CommandParser, argv: Sequence[str] | None) -> int:
    """Run the command that `argv` selects, and return its exit code.

    Each command's parser must set two defaults. `run` is a function that takes the parsed arguments and
    returns the exit code. `speaker` is the prefix of the command's error messages, such as `dwcp: `.
    """
    console.open_streams()
    prefix = ""
    try:
        arguments = parser.parse_args(argv)
        prefix = arguments.speaker
        code: int = arguments.run(arguments)
    except UserError as error:
        return console.fail(f"{prefix}{error}", error.exit_code)
    return code


def add_options(parser: argparse.ArgumentParser, options: Mapping[str, str]) -> None:
    """Add options from a mapping of usage, such as `-q --quiet` or `--peer NAME`, to help text."""
    for usage, help_text in options.items():
        names = [word for word in usage.split() if word.startswith("-")]
        metavar = " ".join(usage.split()[len(names) :])
        if metavar:
            parser.add_argument(*names, metavar=metavar, help=help_text)
        else:
            parser.add_argument(*names, action="store_true", help=help_text)


def run_async[T](work: Coroutine[Any, Any, T]) -> T:
    from dwcp_runtime.process.event_loop import EventLoop

    # Do not close the runner. Closing would wait for threads, and `console.exit_now` exits without them.
    return asyncio.Runner(loop_factory=EventLoop).run(work)


@contextmanager
def user_errors(*classes: type[Exception], into: type[UserError] = UserError) -> Iterator[None]:
    """Convert exceptions of these classes into a UserError, or its subclass `into`, with the same message."""
    try:
        yield
    except classes as error:
        raise into(str(error)) from error
