"""libvirt, spoken to by its own command.

A process of its own freezes the file systems of a machine, and thaws what it has frozen: also when this one
is killed, and also when the guest takes so long that nobody waits any more. What others have frozen libvirt
refuses to freeze again, so it isn't thawed.
"""

from __future__ import annotations

import asyncio
import os
import shlex
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final, TypeAlias

from dwcp_runtime.vms.errors import PermanentError, RetryableError
from dwcp_runtime.vms.protect.guest_agent import FREEZE_TIMEOUT_SECONDS, THAW_TIMEOUT_SECONDS

PROGRAM: Final = "virsh"

RESPONSE_TIMEOUT_SECONDS: Final = 60.0
"""libvirt itself gives up on another job of the same machine after 30."""

_SEPARATOR: Final = "//dwcp//"
"""What `virsh` is told to say behind each command. No answer of libvirt has it."""

_STDERR_SEPARATOR: Final = f"error: {_SEPARATOR}\n"

CommandResult: TypeAlias = "str | VirshError"

_FROZEN: Final = b"//frozen//\n"

_FREEZE_SCRIPT: Final = f"""\
trap '' PIPE
why=$("$1" --quiet domfsfreeze "$2" 2>&1) || {{ echo "$why"; exit; }}
echo {_FROZEN.decode().strip()}
read -r thawed && exit
for _ in 1 2 3 4 5 6 7 8 9 10; do "$1" --quiet domfsthaw "$2" && exit; sleep 1; done
exit 1
"""
"""The end of its standard input is how the shell learns that nobody else will thaw the guest."""


class VirshError(RetryableError):
    """libvirt refused, or can't be reached; the message is its own."""


async def virsh(*command: str, timeout: float = RESPONSE_TIMEOUT_SECONDS) -> str:
    """What it prints. VirshError, NeverError where it isn't installed, NotNowError after `seconds`."""
    (result,) = await virsh_batch(command, timeout=timeout)
    return checked(result)


async def virsh_batch(
    *commands: Sequence[str], timeout: float = RESPONSE_TIMEOUT_SECONDS
) -> list[CommandResult]:
    """Each is given whatever becomes of those before: starting `virsh` takes ten times the CPU time of a
    command. VirshError if it doesn't get to all, NotNowError if it doesn't answer."""
    script = "; ".join(f"{shlex.join(each)}; echo {_SEPARATOR}; echo --err {_SEPARATOR}" for each in commands)
    try:
        process = await asyncio.create_subprocess_exec(
            PROGRAM,
            "--quiet",
            script,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            # Its words are compared.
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
    """What `virsh` said to each of so many commands. VirshError if it did not get to all."""
    outputs, error_outputs = output.split(_SEPARATOR), errors.split(_STDERR_SEPARATOR)
    if len(outputs) != count + 1 or len(error_outputs) != count + 1:
        raise VirshError(f"libvirt: {format_error(error_outputs[-1]) or 'virsh exited unexpectedly'}")
    return [
        VirshError(f"libvirt: {format_error(stderr)}") if "error: " in stderr else text
        for text, stderr in zip(outputs[:-1], error_outputs[:-1], strict=True)
    ]


def format_error(stderr: str) -> str:
    """What `virsh` says on its standard error, in one line."""
    return "; ".join(line.removeprefix("error: ") for line in stderr.strip().splitlines())


def checked(result: CommandResult) -> str:
    """The answer to a command that had to work. VirshError if it did not."""
    if isinstance(result, VirshError):
        raise result
    return result


@dataclass
class Freeze:
    failure: str | None = None
    """Why the guest isn't frozen; None if it is."""
    is_thawed: bool = False
    """To be set by whoever has thawed it, which is quicker than to have it done."""


@asynccontextmanager
async def frozen(name: str) -> AsyncIterator[Freeze]:
    """During the block the file systems are frozen, if the guest can do that."""
    process = await asyncio.create_subprocess_exec(
        *("/bin/sh", "-c", _FREEZE_SCRIPT, "dwcp-freeze", PROGRAM, name),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
        env={**os.environ, "LC_ALL": "C"},
        # What is typed at a terminal doesn't reach it.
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
