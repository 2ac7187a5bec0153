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

from charts_py.contract.program.terminal import line
from dwcp_runtime.vms.protect.host_resources import last_will
from dwcp_runtime.vms.start.start_script import MISSING_HEADER

_KEPT_BYTES: Final = 1 << 16

_PROGRESS: Final = re.compile(r"\s*(% Total|Dload|\d+\s+[\d.]+[kMGTP]?\s+\d+\s).*")
"""What curl shows while it gets a disk."""

_MISMATCH: Final = re.compile(r"([A-Za-z0-9_-]+\.qcow2): FAILED")
"""A line of `sha256sum -c` in the C locale."""

_BEGIN: Final = 'read -r go && exec sh "$0"'
"""So it begins only when somebody watches over it."""


@dataclass(frozen=True, kw_only=True)
class Said:
    """How the commands ended."""

    done: bool
    lacks: tuple[str, ...]
    """What the host has not, as they tell it."""
    why: str
    """What they said last."""
    mismatched: tuple[str, ...] = ()
    """The downloaded disk files that did not match their checksums."""


async def run(commands: str, *, lock: int | None = None, until: Literal["looked", "defined"]) -> Said:
    """All of them, as far as `until`: see `start.start_script`. Whoever holds `lock`, a descriptor,
    works on the machine: the commands do until they are gone, also if this process is killed."""
    # The commands hold a right to the copy, which is in no file and in no list of processes.
    script = os.memfd_create("start")
    try:
        os.write(script, commands.encode())
        process = await asyncio.create_subprocess_exec(
            *("sh", "-c", _BEGIN, f"/dev/fd/{script}"),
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
    end = ["sh", "-c", 'kill -s KILL -- "-$0"', str(process.pid)]
    try:
        with last_will(end):
            process.stdin.write(b"go\n")
            text = b""
            while more := await process.stdout.read(_KEPT_BYTES):
                text = (text + more)[-_KEPT_BYTES:]
            code = await process.wait()
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await process.wait()
    return said(code, text.decode(errors="replace"))


def said(code: int, text: str) -> Said:
    lines = [each for each in re.split(r"[\r\n]+", text) if each.strip() and not _PROGRESS.fullmatch(each)]
    lacks: tuple[str, ...] = ()
    if code and MISSING_HEADER in lines:
        lacks = tuple(map(_by_options, _entries(lines[lines.index(MISSING_HEADER) + 1 :])))
    last = lines[-1:] if not lines or not lines[-1].startswith("error: ") else _errors(lines)
    why = "; ".join(lacks) or " ".join(last) or f"the script exited with code {code}"
    mismatched = tuple(found[1] for each in lines if (found := _MISMATCH.fullmatch(each)))
    return Said(done=code == 0, lacks=lacks, why=_by_options(line(why)), mismatched=mismatched)


def _by_options(text: str) -> str:
    """The scripts of older regions name only the API's query parameter."""
    return text.replace("ask for the commands with &network=", "use --network ")


def _entries(lines: Iterable[str]) -> list[str]:
    """What one command said may have several lines."""
    found: list[str] = []
    for each in lines:
        if each.startswith("- ") or not found:
            found.append(line(each.removeprefix("- ").removeprefix("error: ")))
        else:
            found[-1] += f" {line(each.removeprefix('error: '))}"
    return found


def _errors(lines: list[str]) -> list[str]:
    """Those of libvirt go from what failed to why."""
    first = len(lines)
    while first and lines[first - 1].startswith("error: "):
        first -= 1
    return [each.removeprefix("error: ") for each in lines[first:]]
