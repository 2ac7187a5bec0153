"""The source of `dwcp send -`: standard input, or the output of `--command`."""

from __future__ import annotations

import argparse
import os
import shutil
import stat
import subprocess
import sys
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.file_version import NOTHING
from dwcp_runtime.transport.send.pipe_source import PIPE_BLOCK, PipeSource
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import StoreFlags

STDIN: Final = "-"
"""The PATH that means standard input. Use `./-` for a file with that name."""

_SHELL_OPTIONS: Final = ("-e", "-o", "pipefail")
"""Without these, `dump | gzip` and `dump; cleanup` would report only the exit status of their last program.

A shell that lacks `pipefail` fails before it runs the command.
"""

_COMMAND_EXAMPLE: Final = "`dwcp send - HOST/NAME --command 'pg_dump db | gzip'`"

REPLACEMENT_REFUSAL: Final = (
    "the file exists and was not replaced, because dwcp cannot tell whether the program that writes to a "
    f"pipe succeeded. Run that program with --command, as in {_COMMAND_EXAMPLE}, pass the expected size "
    "with --size, or choose a new name"
)


def check_not_a_pipe(path: str) -> None:
    """Raise ValueError if `path` is a named pipe or a process substitution.

    With --archive, the pipe itself would replace the receiver's file.
    """
    with suppress(OSError):
        if stat.S_ISFIFO(Path(path).stat().st_mode):
            raise ValueError(
                f"{path} is a pipe; run the program that writes to it with --command, as in "
                f"{_COMMAND_EXAMPLE}, or redirect the pipe to standard input and pass its size with --size"
            )


def stream_request(arguments: argparse.Namespace, request: SendRequest) -> SendRequest:
    """Return the request for sending standard input or the output of `--command`.

    Raises:
        ValueError: The other arguments cannot be used with a stream, or standard input is a terminal.
    """
    if len(arguments.paths) > 1:
        raise ValueError(
            "- (standard input) cannot be combined with other paths; for a file with that name, use ./-"
        )
    if arguments.archive or arguments.dry_run or arguments.baseline is not None:
        raise ValueError("--archive, --dry-run and --baseline cannot be used with standard input")
    if request.store_flags:
        raise ValueError(
            "--in-place and --preallocate cannot be used with standard input, because its size is unknown"
        )
    if request.name.endswith(f"/{STDIN}") or request.name == STDIN:
        raise ValueError("standard input needs a name on the receiver, for example HOST/dumps/today.sql")
    command: str | None = arguments.command
    expected: int | None = arguments.size
    if command is None and sys.stdin.isatty():
        raise ValueError("standard input is a terminal; pipe data into dwcp, or pass a file")

    def source() -> PipeSource:
        if command is None:
            return PipeSource(sys.stdin.fileno(), check_end=partial(_check_size, expected))
        shell = shutil.which("bash") or "/bin/sh"
        process = subprocess.Popen([shell, *_SHELL_OPTIONS, "-c", command], stdout=subprocess.PIPE)
        assert process.stdout is not None

        def check(length: int) -> None:
            if code := process.wait():
                raise DwcpError(
                    ErrorCode.SOURCE_CHANGED,
                    f"the command failed with {_describe_exit_status(code)}; nothing was stored",
                )
            _check_size(expected, length)

        return PipeSource(process.stdout.fileno(), check_end=check)

    if command is None and expected is None and not _is_stored_data(sys.stdin.fileno()):
        request = replace(request, source_name=STDIN, replaces=NOTHING)
    return replace(
        request,
        path=None,
        source=source,
        block_size=PIPE_BLOCK,
        store_flags=StoreFlags.UNKNOWN_SIZE,
        needs=Capability.PUT,
    )


def _is_stored_data(file: int) -> bool:
    """Return whether `file` ends where its data ends. A pipe also ends when its writer fails."""
    return stat.S_IFMT(os.fstat(file).st_mode) in (stat.S_IFREG, stat.S_IFBLK)


def _check_size(expected: int | None, length: int) -> None:
    if expected not in (None, length):
        raise DwcpError(
            ErrorCode.SOURCE_CHANGED,
            f"read {length} bytes, but --size is {expected}; nothing was stored",
        )


def _describe_exit_status(code: int) -> str:
    return f"signal {-code}" if code < 0 else f"exit code {code}"
