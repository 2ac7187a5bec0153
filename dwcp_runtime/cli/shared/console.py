"""Write to standard output and standard error without ever raising.

A stream's reader may have exited, or its disk may be full. That does not change what the command has done,
and the exit code still reports it.
"""

from __future__ import annotations

import io
import json
import os
import sys
from collections.abc import Iterator
from itertools import islice
from typing import Any, Final, NoReturn, TextIO

from charts_py.contract.program import terminal
from charts_py.contract.program.exit_code import BAD_INPUT

_STANDARD_STREAMS: Final = 3

_JSON_BATCH_SIZE: Final = 1000
"""Number of items of a long list that are printed at a time."""


def open_streams() -> None:
    """Make the three standard streams usable, and make output safe for terminals.

    Call this before opening any file. A stream that the caller has closed is connected to /dev/null.
    Otherwise the next file or socket would get its descriptor, and with it the output. A character that the
    locale cannot encode is written as an escape sequence.
    """
    for number in range(_STANDARD_STREAMS):
        try:
            os.fstat(number)
        except OSError:
            # POSIX guarantees that open() returns the lowest free descriptor.
            os.open(os.devnull, os.O_RDWR)
    if sys.stdout is None:
        sys.stdout = os.fdopen(1, "w", closefd=False)
    if sys.stderr is None:
        sys.stderr = os.fdopen(2, "w", closefd=False)
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")
    terminal.sanitize_std_streams()


def out(text: str) -> bool:
    """Write one line to standard output, and return whether that succeeded."""
    return _write(sys.stdout, f"{text}\n")


def print_json(report: dict[str, Any]) -> None:
    """Print the `--json` result of a transfer. An iterator in it is printed as a list, which may be long."""
    if not all(_write(sys.stdout, chunk) for chunk in _json_chunks(report)):
        err("dwcp: could not write the result to standard output; the exit code still reports the outcome")


def _json_chunks(report: dict[str, Any]) -> Iterator[str]:
    """Yield the report as one line of JSON, in chunks."""
    text = "{"
    for number, (key, value) in enumerate(report.items()):
        text += f"{', ' if number else ''}{json.dumps(key)}: "
        if isinstance(value, Iterator):
            text, comma = f"{text}[", ""
            while batch := list(islice(value, _JSON_BATCH_SIZE)):
                yield text + comma + json.dumps(batch)[1:-1]
                text, comma = "", ", "
            text += "]"
        else:
            text += json.dumps(value)
    yield text + "}\n"


def err(text: str, *, end: str = "\n", codes: str = "") -> bool:
    """Write the terminal control sequences `codes` and then `text` to standard error.

    Return whether that succeeded.
    """
    return _write(sys.stderr, f"{text}{end}", codes)


def fail(message: str, code: int = BAD_INPUT) -> int:
    err(message)
    return code


def exit_now(code: int) -> NoReturn:
    """Exit the process immediately, even if a thread is still waiting for DNS or a disk."""
    for stream in (sys.stdout, sys.stderr):
        try:
            stream.flush()
        except (OSError, ValueError):
            continue
    os._exit(code)


def _write(stream: TextIO, text: str, codes: str = "") -> bool:
    try:
        terminal.write_control_codes(stream, codes)
        stream.write(text)
        stream.flush()
    except (OSError, ValueError):
        _discard(stream)
        return False
    return True


def _discard(stream: TextIO) -> None:
    """Connect a stream to /dev/null. Otherwise Python would fail again when it flushes the buffer at exit."""
    try:
        null_fd = os.open(os.devnull, os.O_WRONLY)
        os.dup2(null_fd, stream.fileno())
        os.close(null_fd)
    except (OSError, ValueError):
        return
