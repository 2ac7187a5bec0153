"""Writing to streams that may be closed, full, or read by nobody."""

from __future__ import annotations

import contextlib
import os
import sys
from typing import TextIO

from charts_py.contract.program import terminal


class OutputLostError(Exception):
    """The answer of a command could not be written. What the command does besides has been done."""


def print_output(text: str) -> None:
    """Print what a command was asked for. AnswerLostError for a full disk, but not for a reader that has
    gone: it has read what it wanted."""
    try:
        print(text, flush=True)
    except BrokenPipeError:
        _redirect_to_devnull(sys.stdout)
    except OSError as error:
        _redirect_to_devnull(sys.stdout)
        raise OutputLostError(f"cannot write the output: {error.strerror}") from error


def print_diagnostic(text: str, stream: TextIO | None = None, *, end: str = "\n", codes: str = "") -> None:
    """Print on standard error, or `stream`, after control sequences of our own. Never raises: a run doesn't
    fail because nobody can read this."""
    stream = stream or sys.stderr
    try:
        terminal.write_control_codes(stream, codes)
        print(text, file=stream, end=end, flush=True)
    except (OSError, ValueError):
        _redirect_to_devnull(stream)


def prepare() -> None:
    """Make the three standard streams usable, and what is printed harmless to terminals.

    A stream that the caller closed is opened again: otherwise the next file that is opened would get its
    number, and with it what is printed. A character that the stream's encoding doesn't have is written as an
    escape.
    """
    for descriptor in range(3):
        try:
            os.fstat(descriptor)
        except OSError:
            os.open(os.devnull, os.O_RDWR)
    sys.stdin = sys.stdin or open(0, encoding="utf-8", closefd=False)  # noqa: SIM115 - lives as long as the process
    sys.stdout = sys.stdout or open(1, "w", encoding="utf-8", closefd=False)  # noqa: SIM115 - lives as long as the process
    sys.stderr = sys.stderr or open(2, "w", encoding="utf-8", closefd=False)  # noqa: SIM115 - lives as long as the process
    for stream in (sys.stdout, sys.stderr):
        if hasattr(stream, "reconfigure"):
            stream.reconfigure(errors="backslashreplace")
    terminal.sanitize_std_streams()


def _redirect_to_devnull(stream: TextIO) -> None:
    """Connect a stream to /dev/null: at its end Python writes what is left in the buffer, and would fail
    again."""
    with contextlib.suppress(OSError, ValueError):
        devnull = os.open(os.devnull, os.O_WRONLY)
        os.dup2(devnull, stream.fileno())
        os.close(devnull)
