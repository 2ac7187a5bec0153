"""Write to standard output and standard error, which may be closed, on a full disk, or a broken pipe."""

from __future__ import annotations

import contextlib
import json
import os
import sys
from typing import TextIO

from charts_py.contract.program import terminal


class OutputLostError(Exception):
    """A command's output could not be written. The rest of its work has been done."""


def print_output(text: str) -> None:
    """Print a command's result on standard output.

    A broken pipe is not an error, because the reader has read all that it wanted.

    Raises:
        OutputLostError: The write failed, for example because the disk is full.
    """
    try:
        print(text, flush=True)
    except BrokenPipeError:
        _redirect_to_devnull(sys.stdout)
    except OSError as error:
        _redirect_to_devnull(sys.stdout)
        raise OutputLostError(f"cannot write the output: {error.strerror}") from error


def print_json(value: object) -> None:
    print_output(json.dumps(value, indent=2))


def print_diagnostic(text: str, stream: TextIO | None = None, *, end: str = "\n", codes: str = "") -> None:
    """Print to standard error or `stream`, preceded by the trusted terminal control sequences in `codes`.

    Write errors are ignored: a run must not fail because its diagnostics cannot be read.
    """
    stream = stream or sys.stderr
    try:
        terminal.write_control_codes(stream, codes)
        print(text, file=stream, end=end, flush=True)
    except OSError, ValueError:
        _redirect_to_devnull(stream)


def prepare() -> None:
    """Make the three standard streams usable, and make printed text safe for terminals.

    A stream that the caller closed is reopened on /dev/null. Otherwise the next file to be opened would get
    its descriptor and receive the output. Characters that a stream's encoding lacks are written as escapes.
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
    """Keep Python from failing again when it flushes the rest of the stream's buffer at exit."""
    with contextlib.suppress(OSError, ValueError):
        devnull = os.open(os.devnull, os.O_WRONLY)
        os.dup2(devnull, stream.fileno())
        os.close(devnull)
