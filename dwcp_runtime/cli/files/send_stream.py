"""The source of `dwcp send -`: standard input, or the output of `--command`."""

from __future__ import annotations

import argparse
import shutil
import subprocess
import sys
from dataclasses import replace
from functools import partial
from typing import Final

from dwcp_runtime.transport.send.pipe_source import PIPE_BLOCK, PipeSource
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import StoreFlags

STDIN: Final = "-"
"""The PATH that means standard input. Use `./-` for a file with that name."""

_PIPEFAIL: Final = "(set -o pipefail) 2> /dev/null && set -o pipefail\n"
"""Prefix for `--command`. Without it, `dump | gzip` would report only the exit status of gzip.

bash supports `pipefail`, but not every sh does.
"""


def stream_request(arguments: argparse.Namespace, request: SendRequest) -> SendRequest:
    """Return the request for sending standard input or the output of `--command`.

    Raises:
        ValueError: The other arguments cannot be used with a stream, or standard input is a terminal.
    """
    if len(arguments.paths) > 1:
        raise ValueError(
            "- (standard input) cannot be combined with other paths; for a file with that name, use ./-"
        )
    if arguments.archive or arguments.baseline is not None:
        raise ValueError("--archive and --baseline cannot be used with standard input")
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
        process = subprocess.Popen([shell, "-c", _PIPEFAIL + command], stdout=subprocess.PIPE)
        assert process.stdout is not None

        def check(length: int) -> None:
            if code := process.wait():
                raise DwcpError(
                    ErrorCode.SOURCE_CHANGED,
                    f"the command failed with {_describe_exit_status(code)}; nothing was stored",
                )
            _check_size(expected, length)

        return PipeSource(process.stdout.fileno(), check_end=check)

    return replace(
        request,
        path=None,
        source=source,
        block_size=PIPE_BLOCK,
        store_flags=StoreFlags.UNKNOWN_SIZE,
        needs=Capability.PUT,
    )


def _check_size(expected: int | None, length: int) -> None:
    if expected not in (None, length):
        raise DwcpError(
            ErrorCode.SOURCE_CHANGED,
            f"read {length} bytes, but --size is {expected}; nothing was stored",
        )


def _describe_exit_status(code: int) -> str:
    return f"signal {-code}" if code < 0 else f"exit code {code}"
