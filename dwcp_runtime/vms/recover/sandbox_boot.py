"""A copy that runs until it answers: what it writes is thrown away, and it reaches no others but copies."""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
import socket
import time
from collections.abc import AsyncIterator, Collection, Coroutine, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from typing import Any, Final

from charts_py.contract.program.terminal import line
from dwcp_runtime.process.parent_death import tied_to
from dwcp_runtime.vms.errors import NeverError, NotStartedError
from dwcp_runtime.vms.hardware import VARIABLES, DefinitionError, Hardware, Wishes
from dwcp_runtime.vms.protect import guest_agent
from dwcp_runtime.vms.qemu_options import joined
from dwcp_runtime.vms.recover.boot_files import is_boot_image
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.start import qemu_builder
from dwcp_runtime.vms.start.firmware_state import TPM_FILE, TPM_SOCKET, tpm_words
from dwcp_runtime.vms.start.libvirt import lasting
from dwcp_runtime.vms.start.targets import drill_hardware

ANSWERED_BY: Final = {"console": "its console", "agent": "its guest agent"}
"""For people, what `Answer.by` says."""

_TPM_PROGRAM: Final = "swtpm"
_TPM_SECONDS: Final = 10.0

_KEPT_CHARACTERS: Final = 4096

_SHOWN_LINES: Final = 3


@dataclass(frozen=True, kw_only=True)
class LocalCopy:
    record: Record
    disks: Mapping[str, Path]
    kept: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    """What it has beside its disks, by the names of `state_files`."""

    def age(self) -> float:
        """Seconds since its instant."""
        return (datetime.now(UTC) - self.record.instant).total_seconds()


def command_line(
    copy: LocalCopy,
    *,
    agent: int,
    variables: Path | None = None,
    has_tpm: bool = False,
    taps: Sequence[str] = (),
    machine_types: Collection[str] = (),
) -> list[str]:
    """Return the QEMU command line of a test VM. Its console is standard output. Raises NotStartedError.

    Args:
        agent: The file descriptor of the guest agent's port.
        variables: A writable file with the VM's UEFI variables.
        taps: One tap device for each network interface. An interface without one can reach nothing.
        machine_types: The machine types of this host's QEMU. As in a real failover, a missing type is
            replaced by the newest one of its family.
    """

    def drive(disk: str, node: str) -> list[str]:
        # QEMU opens the file for reading, and writes to one of its own that has no name.
        form = copy.disks[disk].suffix.removeprefix(".")
        own = {"if": "none", "id": node, "format": form, "snapshot": "on"}
        return ["-drive", joined({"file": str(copy.disks[disk])} | own)]

    def network(index: int) -> dict[str, str]:
        if index >= len(taps):
            # QEMU answers DHCP, so that the guest does not wait for an address, and forwards nothing.
            return {"type": "user", "restrict": "on"}
        return {"type": "tap", "ifname": taps[index], "script": "no", "downscript": "no"}

    found = _hardware(copy.record)
    if found.chipset not in machine_types:
        found = replace(found, chipset=lasting(found.chipset))
    own = qemu_builder.variables_in(copy.record, str(variables)) if variables else None
    machine = qemu_builder.machine_words(
        copy.record.vm, found, Wishes(processor=found.processor), variables=own, drive=drive, network=network
    )
    port = {"driver": "virtserialport", "chardev": "agent", "name": guest_agent.PORT}
    return [
        *chain.from_iterable(machine),
        *(chain.from_iterable(tpm_words(found.architecture)) if has_tpm else ()),
        *("-no-reboot", "-chardev", f"socket,id=agent,fd={agent}"),
        *("-device", "virtio-serial", "-device", joined(port, "driver")),
    ]


def needed_files(record: Record) -> list[str]:
    """NotStartedError."""
    return qemu_builder.needed_files(_hardware(record), qemu_builder.variables_in(record, ""))


def check(record: Record, *, with_tpm: bool = False) -> None:
    """NeverError for all that the copy starts with and this machine lacks, NotStartedError. Most start also
    without their TPM."""
    # Reading a device can do something to this machine.
    missing = [
        f"{record.vm} needs {file} to boot: copy that file to this host"
        for file in needed_files(record)
        if not Path(file).is_file()
    ]
    boot = _hardware(record).boot
    missing += [
        f"{record.vm} boots from {file}, which is not a readable kernel or initramfs"
        for file in (boot.files if boot else ())
        if Path(file).is_file() and not is_boot_image(Path(file))
    ]
    programs = {f"qemu-system-{_hardware(record).architecture}": "qemu-system"}
    if with_tpm and any(each.name == TPM for each in record.state):
        programs[_TPM_PROGRAM] = "swtpm"
    missing += [
        f"{program} is not installed (Debian: {package})"
        for program, package in programs.items()
        if shutil.which(program) is None
    ]
    if missing:
        raise NeverError("; ".join(missing))


def _hardware(record: Record) -> Hardware:
    try:
        return drill_hardware(record)
    except DefinitionError as error:
        raise NotStartedError(str(error)) from None


async def _machine_types(found: Hardware) -> list[str]:
    """Return the machine types of this host's QEMU if the VM needs a particular version of one."""
    if lasting(found.chipset) == found.chipset:
        return []
    process = await asyncio.create_subprocess_exec(
        *(f"qemu-system-{found.architecture}", "-machine", "help"),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
        preexec_fn=tied_to(os.getpid()),
    )
    listed, _ = await process.communicate()
    return [row.partition(" ")[0] for row in listed.decode(errors="replace").splitlines()]


@asynccontextmanager
async def _tpm(folder: Path) -> AsyncIterator[bool]:
    """Whether one listens in the machine's folder. Without swtpm it has none: most start so, too."""
    if not (folder / TPM_FILE).exists() or not shutil.which(_TPM_PROGRAM):
        yield False
        return
    process = await asyncio.create_subprocess_exec(
        *(_TPM_PROGRAM, "socket", "--tpm2", "--tpmstate", f"dir={Path(TPM_FILE).parent}"),
        *("--ctrl", f"type=unixio,path={TPM_SOCKET}"),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.DEVNULL,
        preexec_fn=tied_to(os.getpid()),
        cwd=folder,
    )
    try:
        deadline = time.monotonic() + _TPM_SECONDS
        while process.returncode is None and not (folder / TPM_SOCKET).exists():
            if time.monotonic() > deadline:
                raise NotStartedError(
                    f"the TPM emulator did not start. Check that {_TPM_PROGRAM} works on this host"
                )
            await asyncio.sleep(0.01)
        yield True
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()


@dataclass(frozen=True, kw_only=True)
class Answer:
    by: str
    """What answered first: `console` or `agent`."""
    seconds: float
    """From its start."""


class Console:
    def __init__(self, stream: asyncio.StreamReader) -> None:
        self._stream = stream
        self._text = ""

    async def says(self, words: str) -> str | None:
        """Wait until it says these words: `console`. None: it ended before."""
        while words not in self._text:
            if not (more := await self._stream.read(_KEPT_CHARACTERS)):
                return None
            self._text = (self._text + more.decode(errors="replace"))[-_KEPT_CHARACTERS - len(words) :]
        return "console"

    async def ends(self) -> None:
        """Wait until it says nothing more."""
        while await self._stream.read(_KEPT_CHARACTERS):
            pass

    async def first_answer(
        self,
        *answers: Coroutine[Any, Any, str | None],
        seconds: float,
        silent: str = "the VM did not respond",
    ) -> str:
        """Who of these is first. One that says None knows that the machine has ended. NotStartedError, with
        `silent` where nobody answers."""
        waiting = [asyncio.ensure_future(each) for each in answers]
        try:
            done, _ = await asyncio.wait(waiting, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
            if who := next(filter(None, (each.result() for each in done)), None):
                return who
            why = "the VM stopped before it responded" if done else f"{silent} within {seconds:.0f} s"
            raise NotStartedError(f"{why}; {self._last_words()}")
        finally:
            for each in waiting:
                each.cancel()
            await asyncio.gather(*waiting, return_exceptions=True)

    def _last_words(self) -> str:
        found = [line(each.strip()) for each in self._text.splitlines() if each.strip()]
        return (
            "there was no console output"
            if not found
            else f"last console output: {' / '.join(found[-_SHOWN_LINES:])}"
        )


@asynccontextmanager
async def running(
    copy: LocalCopy,
    folder: Path,
    *,
    expected: str,
    seconds: float,
    taps: Sequence[str] = (),
    inside: Sequence[str] = (),
) -> AsyncIterator[Answer]:
    """Start the copy in `folder`, and wait until its console says what is `expected` or its guest agent
    answers. It runs until the end of the block, and ends also when this is cancelled. `inside` goes before
    its command. NeverError, NotStartedError."""
    check(copy.record)
    # It has the rest where the commands of `start` put that for a plain QEMU.
    variables = None
    if NVRAM in copy.kept:
        variables = folder / VARIABLES
        variables.write_bytes(copy.kept[NVRAM])
    if TPM in copy.kept:
        (folder / TPM_FILE).parent.mkdir(mode=0o700)
        (folder / TPM_FILE).write_bytes(copy.kept[TPM])
    agent, other = socket.socketpair()
    with agent, other:
        async with _tpm(folder) as has_tpm:
            words = command_line(
                copy,
                agent=other.fileno(),
                variables=variables,
                has_tpm=has_tpm,
                taps=taps,
                machine_types=await _machine_types(_hardware(copy.record)),
            )
            begun = time.monotonic()
            async with _started([*inside, *words], other.fileno(), folder) as console:
                by = await console.first_answer(_answers(agent), console.says(expected), seconds=seconds)
                # Whoever says more than is read waits.
                reading = asyncio.ensure_future(console.ends())
                try:
                    yield Answer(by=by, seconds=time.monotonic() - begun)
                finally:
                    reading.cancel()
                    await asyncio.gather(reading, return_exceptions=True)


@asynccontextmanager
async def _started(words: Sequence[str], agent: int, folder: Path) -> AsyncIterator[Console]:
    process = await asyncio.create_subprocess_exec(
        *words,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        pass_fds=[agent],
        preexec_fn=tied_to(os.getpid()),
        start_new_session=True,
        cwd=folder,
        env={**os.environ, "TMPDIR": str(folder)},
    )
    assert process.stdout is not None
    try:
        yield Console(process.stdout)
    finally:
        # What is called so may be a script that starts the real one, which would run on.
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()


async def _answers(agent: socket.socket) -> str:
    # What is no agent may say anything. Then its console alone can tell.
    with suppress(Exception):
        await guest_agent.answered(agent)
        return "agent"
    await asyncio.Event().wait()
    return ""
