"""Runs libvirt commands through `virsh`, and freezes a guest's file systems.

A separate process freezes the file systems and thaws them again, even if this process is killed or has
stopped waiting for a slow guest. libvirt refuses to freeze a guest that another program has frozen, so such a
guest is never thawed.

libvirt-python is not used, because it has no wheels.
"""

from __future__ import annotations

import asyncio
import os
import shlex
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final

from dwcp_runtime.vms.errors import PermanentError, RetryableError
from dwcp_runtime.vms.protect.guest_agent import FREEZE_TIMEOUT_SECONDS, THAW_TIMEOUT_SECONDS

PROGRAM: Final = "virsh"

RESPONSE_TIMEOUT_SECONDS: Final = 60.0
"""libvirt itself waits up to 30 seconds for another job on the same VM."""

_SEPARATOR: Final = "//dwcp//"
"""`virsh` echoes this after each command. It does not occur in libvirt's own output."""

_STDERR_SEPARATOR: Final = f"error: {_SEPARATOR}\n"

type CommandResult = str | VirshError

_FROZEN: Final = b"//frozen//\n"

_FREEZE_SCRIPT: Final = f"""\
trap '' PIPE
why=$("$1" --quiet domfsfreeze "$2" 2>&1) || {{ echo "$why"; exit; }}
echo {_FROZEN.decode().strip()}
read -r thawed && exit
for _ in 1 2 3 4 5 6 7 8 9 10; do "$1" --quiet domfsthaw "$2" && exit; sleep 1; done
exit 1
"""
"""If standard input closes without a line, nothing else will thaw the guest, so the script does."""


class VirshError(RetryableError):
    """libvirt rejected a command or cannot be reached. The message is libvirt's own."""


async def virsh(*command: str, timeout: float = RESPONSE_TIMEOUT_SECONDS) -> str:
    """Run one command and return its output.

    Raises:
        VirshError: The command failed.
        PermanentError: `virsh` is not installed.
        RetryableError: There was no response within `timeout` seconds.
    """
    (result,) = await virsh_batch(command, timeout=timeout)
    return checked(result)


async def virsh_batch(
    *commands: Sequence[str], timeout: float = RESPONSE_TIMEOUT_SECONDS
) -> list[CommandResult]:
    """Run several commands in one `virsh` process, and return each one's output or error.

    Every command runs even if an earlier one fails. Starting `virsh` takes ten times the CPU time of a
    command.

    Raises:
        VirshError: `virsh` exited before it had run all commands.
        RetryableError: There was no response within `timeout` seconds.
    """
    script = "; ".join(f"{shlex.join(each)}; echo {_SEPARATOR}; echo --err {_SEPARATOR}" for each in commands)
    try:
        process = await asyncio.create_subprocess_exec(
            PROGRAM,
            "--quiet",
            script,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            # The error messages are matched, so they must not be translated.
            env={**os.environ, "LC_ALL": "C"},
        )
    except FileNotFoundError as error:
        raise PermanentError(
            f"{PROGRAM} is not installed (Debian package: libvirt-clients). For QEMU without libvirt, pass "
            "its socket with --qmp"
        ) from error
    try:
        async with asyncio.timeout(timeout):
            output, errors = await process.communicate()
    except TimeoutError:
        raise RetryableError("libvirt does not respond") from None
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    return split_results(output.decode(), errors.decode(errors="replace"), count=len(commands))


def split_results(output: str, errors: str, *, count: int) -> list[CommandResult]:
    """Split the output of `count` commands into their results. Raises VirshError if some are missing."""
    outputs, error_outputs = output.split(_SEPARATOR), errors.split(_STDERR_SEPARATOR)
    if len(outputs) != count + 1 or len(error_outputs) != count + 1:
        raise VirshError(f"libvirt: {format_error(error_outputs[-1]) or 'virsh exited unexpectedly'}")
    return [
        VirshError(f"libvirt: {format_error(stderr)}") if "error: " in stderr else text
        for text, stderr in zip(outputs[:-1], error_outputs[:-1], strict=True)
    ]


def format_error(stderr: str) -> str:
    """Join the standard error of `virsh` into one line."""
    return "; ".join(line.removeprefix("error: ") for line in stderr.strip().splitlines())


def checked(result: CommandResult) -> str:
    """Return the output of a command that must succeed, or raise its VirshError."""
    if isinstance(result, VirshError):
        raise result
    return result


@dataclass
class Freeze:
    failure: str | None = None
    """Why the guest is not frozen. None if it is."""
    is_thawed: bool = False
    """Set by a caller that has thawed the guest itself, which is faster than leaving it to the script."""


@asynccontextmanager
async def frozen(name: str) -> AsyncIterator[Freeze]:
    """Freeze the guest's file systems for the duration of the block, if the guest supports it."""
    process = await asyncio.create_subprocess_exec(
        *("/bin/sh", "-c", _FREEZE_SCRIPT, "dwcp-freeze", PROGRAM, name),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
        env={**os.environ, "LC_ALL": "C"},
        # Keep terminal signals, such as Ctrl-C, away from the script.
        start_new_session=True,
    )
    assert process.stdin is not None and process.stdout is not None
    freeze = Freeze()
    try:
        try:
            async with asyncio.timeout(FREEZE_TIMEOUT_SECONDS):
                await process.stdout.readuntil(_FROZEN)
        except TimeoutError:
            freeze.failure = (
                f"the guest did not freeze its file systems within {FREEZE_TIMEOUT_SECONDS:.0f} s"
            )
        except asyncio.IncompleteReadError as error:
            freeze.failure = format_error(error.partial.decode(errors="replace"))
        yield freeze
    finally:
        if freeze.failure is None and freeze.is_thawed:
            process.stdin.write(b"thawed\n")
        process.stdin.close()
        if freeze.failure is None:
            await asyncio.shield(_wait_for_thaw(process))


async def _wait_for_thaw(process: asyncio.subprocess.Process) -> None:
    try:
        async with asyncio.timeout(THAW_TIMEOUT_SECONDS):
            code = await process.wait()
    except TimeoutError:
        code = 1
    if code:
        raise RetryableError("libvirt failed to thaw the guest's file systems; check that the VM still works")
