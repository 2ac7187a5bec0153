"""Runs the start script that the region generates for a VM, and parses its output.

No process of the script outlives this process.
"""

from __future__ import annotations

import asyncio
import os
import re
import signal
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.process.memory_file import create_memory_file
from dwcp_runtime.vms.protect.host_resources import run_if_killed
from dwcp_runtime.vms.start.start_script import MISSING_HEADER

_MAX_OUTPUT_BYTES: Final = 1 << 16

_PROGRESS: Final = re.compile(r"\s*(% Total|Dload|\d+\s+[\d.]+[kMGTP]?\s+\d+\s).*")
"""Matches the progress meter that curl prints while it downloads a disk."""

_MISMATCH: Final = re.compile(r"([A-Za-z0-9_-]+\.qcow2): FAILED")
"""A line of `sha256sum -c` in the C locale."""

_LAUNCHER: Final = 'read -r go && exec sh "$0"'
"""Delays the script until the watchdog that would kill it is running."""


class Stage(StrEnum):
    """The stage after which a start script exits. Scripts of every version read the values from `UNTIL`."""

    CHECKED = "looked"
    """The script has only checked the prerequisites."""
    DEFINED = "defined"
    """The script has set the VM up, but has left it off."""


@dataclass(frozen=True, kw_only=True)
class ScriptResult:
    """The outcome of a start script."""

    succeeded: bool
    missing: tuple[str, ...]
    """The prerequisites that the script reported as missing on the host."""
    message: str
    """The reason for a failure, taken from the end of the output."""
    mismatched: tuple[str, ...] = ()
    """The downloaded disk files that did not match their checksums."""


async def run(commands: str, *, lock: int | None = None, until: Stage) -> ScriptResult:
    """Run a start script up to the stage `until`.

    `lock` is the descriptor of the VM's lock. The script inherits it, so the lock is held until the script
    has exited, even if this process is killed.
    """
    # The script contains a scoped token, which must not appear in a file or in the process list.
    script = create_memory_file("start")
    try:
        os.write(script, commands.encode())
        process = await asyncio.create_subprocess_exec(
            *("sh", "-c", _LAUNCHER, f"/dev/fd/{script}"),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
            pass_fds=[script, *([] if lock is None else [lock])],
            start_new_session=True,
            env={**os.environ, "LC_ALL": "C", "UNTIL": until},
        )
    finally:
        os.close(script)
    assert process.stdin is not None
    assert process.stdout is not None
    kill_command = ["sh", "-c", 'kill -s KILL -- "-$0"', str(process.pid)]
    try:
        with run_if_killed(kill_command):
            process.stdin.write(b"go\n")
            text = b""
            while chunk := await process.stdout.read(_MAX_OUTPUT_BYTES):
                text = (text + chunk)[-_MAX_OUTPUT_BYTES:]
            code = await process.wait()
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.wait()
    return parse_result(code, text.decode(errors="replace"))


def parse_result(code: int, text: str) -> ScriptResult:
    """Extract the missing prerequisites, the error and the checksum mismatches from a script's output."""
    lines = [each for each in re.split(r"[\r\n]+", text) if each.strip() and not _PROGRESS.fullmatch(each)]
    missing: tuple[str, ...] = ()
    if code and MISSING_HEADER in lines:
        missing = tuple(map(_with_cli_options, _parse_entries(lines[lines.index(MISSING_HEADER) + 1 :])))
    last = lines[-1:] if not lines or not lines[-1].startswith("error: ") else _trailing_errors(lines)
    message = "; ".join(missing) or " ".join(last) or f"the script exited with code {code}"
    mismatched = tuple(match[1] for each in lines if (match := _MISMATCH.fullmatch(each)))
    return ScriptResult(
        succeeded=code == 0,
        missing=missing,
        message=_with_cli_options(escape_line(message.removeprefix("# "))),
        mismatched=mismatched,
    )


def _with_cli_options(text: str) -> str:
    """Name the CLI option instead. The scripts of older regions name only the API's query parameter."""
    return text.replace("ask for the commands with &network=", "use --network ")


def _parse_entries(lines: Iterable[str]) -> list[str]:
    """Parse a bulleted list whose entries may span several lines."""
    entries: list[str] = []
    for text in lines:
        if text.startswith("- ") or not entries:
            entries.append(escape_line(text.removeprefix("- ").removeprefix("error: ")))
        else:
            entries[-1] += f" {escape_line(text.removeprefix('error: '))}"
    return entries


def _trailing_errors(lines: list[str]) -> list[str]:
    """Return the error lines at the end. libvirt prints the failed operation first, and then the cause."""
    first = len(lines)
    while first and lines[first - 1].startswith("error: "):
        first -= 1
    return [each.removeprefix("error: ") for each in lines[first:]]
