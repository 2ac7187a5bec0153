"""Runs the region's own commands for one machine. Nothing of them outlives this process."""

from __future__ import annotations

import asyncio
import os
import re
import signal
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, Literal

from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.vms.protect.host_resources import run_if_killed
from dwcp_runtime.vms.start.start_script import MISSING_HEADER

_MAX_OUTPUT_BYTES: Final = 1 << 16

_PROGRESS: Final = re.compile(r"\s*(% Total|Dload|\d+\s+[\d.]+[kMGTP]?\s+\d+\s).*")
"""What curl shows while it gets a disk."""

_MISMATCH: Final = re.compile(r"([A-Za-z0-9_-]+\.qcow2): FAILED")
"""A line of `sha256sum -c` in the C locale."""

_LAUNCHER: Final = 'read -r go && exec sh "$0"'
"""So it begins only when somebody watches over it."""


@dataclass(frozen=True, kw_only=True)
class ScriptResult:
    """How the commands ended."""

    succeeded: bool
    missing: tuple[str, ...]
    """What the host has not, as they tell it."""
    message: str
    """What they said last."""
    mismatched: tuple[str, ...] = ()
    """The downloaded disk files that did not match their checksums."""


async def run(commands: str, *, lock: int | None = None, until: Literal["looked", "defined"]) -> ScriptResult:
    """All of them, as far as `until`: see `start.start_script`. Whoever holds `lock`, a descriptor,
    works on the machine: the commands do until they are gone, also if this process is killed."""
    # The commands hold a right to the copy, which is in no file and in no list of processes.
    script = os.memfd_create("start")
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
        message=_with_cli_options(escape_line(message)),
        mismatched=mismatched,
    )


def _with_cli_options(text: str) -> str:
    """The scripts of older regions name only the API's query parameter."""
    return text.replace("ask for the commands with &network=", "use --network ")


def _parse_entries(lines: Iterable[str]) -> list[str]:
    """What one command said may have several lines."""
    entries: list[str] = []
    for text in lines:
        if text.startswith("- ") or not entries:
            entries.append(escape_line(text.removeprefix("- ").removeprefix("error: ")))
        else:
            entries[-1] += f" {escape_line(text.removeprefix('error: '))}"
    return entries


def _trailing_errors(lines: list[str]) -> list[str]:
    """Those of libvirt go from what failed to why."""
    first = len(lines)
    while first and lines[first - 1].startswith("error: "):
        first -= 1
    return [each.removeprefix("error: ") for each in lines[first:]]
