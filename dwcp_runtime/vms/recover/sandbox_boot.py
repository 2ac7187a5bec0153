"""Boots a recovery point in an isolated QEMU, and waits until the guest responds.

The guest's writes are discarded, and it can reach nothing except other VMs of the same drill.
"""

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

from charts_py.contract import path_checks
from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.process.parent_death import die_with_parent
from dwcp_runtime.vms.errors import PermanentError, StartFailedError
from dwcp_runtime.vms.hardware import NVRAM_FILE, DefinitionError, Hardware, StartOverrides
from dwcp_runtime.vms.protect import guest_agent
from dwcp_runtime.vms.qemu_options import format_properties
from dwcp_runtime.vms.recover.boot_files import is_boot_image
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.start import qemu_builder
from dwcp_runtime.vms.start.firmware_state import TPM_FILE, TPM_SOCKET, tpm_options
from dwcp_runtime.vms.start.libvirt import unversioned_machine_type
from dwcp_runtime.vms.start.targets import drill_hardware

RESPONDER_LABELS: Final = {"console": "its console", "agent": "its guest agent"}
"""The user-facing label for each value of `BootResult.responder`."""

_TPM_PROGRAM: Final = "swtpm"
_TPM_START_TIMEOUT_SECONDS: Final = 10.0

_CONSOLE_BUFFER_SIZE: Final = 4096

_CONSOLE_TAIL_LINES: Final = 3


@dataclass(frozen=True, kw_only=True)
class LocalPoint:
    """A recovery point whose disks are files on this host."""

    record: Record
    disks: Mapping[str, Path]
    firmware_state: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    """The UEFI variables and TPM state, keyed by the names in `state_files`."""

    def age(self) -> float:
        """Return the seconds since the recovery point's timestamp."""
        return (datetime.now(UTC) - self.record.instant).total_seconds()


def command_line(
    point: LocalPoint,
    *,
    agent: int,
    nvram_path: Path | None = None,
    has_tpm: bool = False,
    taps: Sequence[str] = (),
    machine_types: Collection[str] = (),
) -> list[str]:
    """Return the QEMU command line of a test VM. Its console is standard output. Raises StartFailedError.

    Args:
        agent: The file descriptor of the guest agent's port.
        nvram_path: A writable file with the VM's UEFI variables.
        taps: One tap device for each network interface. An interface without one can reach nothing.
        machine_types: The machine types of this host's QEMU. As in a real failover, a missing type is
            replaced by the newest one of its family.
    """

    def drive(disk: str, node: str) -> list[str]:
        # QEMU opens the file read-only, and writes to an anonymous overlay.
        image_format = point.disks[disk].suffix.removeprefix(".")
        options = {"if": "none", "id": node, "format": image_format, "snapshot": "on"}
        return ["-drive", format_properties({"file": str(point.disks[disk])} | options)]

    def network(index: int) -> dict[str, str]:
        if index >= len(taps):
            # QEMU answers DHCP, so that the guest does not wait for an address, and forwards nothing.
            return {"type": "user", "restrict": "on"}
        return {"type": "tap", "ifname": taps[index], "script": "no", "downscript": "no"}

    vm_hardware = _hardware(point.record)
    if vm_hardware.chipset not in machine_types:
        vm_hardware = replace(vm_hardware, chipset=unversioned_machine_type(vm_hardware.chipset))
    nvram = qemu_builder.find_uefi_variables(point.record, str(nvram_path)) if nvram_path else None
    vm_arguments = qemu_builder.build_command(
        point.record.vm,
        vm_hardware,
        StartOverrides(cpu_model=vm_hardware.cpu_model),
        variables=nvram,
        drive=drive,
        network=network,
    )
    port = {"driver": "virtserialport", "chardev": "agent", "name": guest_agent.PORT}
    return [
        *chain.from_iterable(vm_arguments),
        *(chain.from_iterable(tpm_options(vm_hardware.architecture)) if has_tpm else ()),
        *("-no-reboot", "-chardev", f"socket,id=agent,fd={agent}"),
        *("-device", "virtio-serial", "-device", format_properties(port, "driver")),
    ]


def needed_files(record: Record) -> list[str]:
    """Return the host files that the VM needs to boot. Raises StartFailedError."""
    return qemu_builder.needed_files(_hardware(record), qemu_builder.find_uefi_variables(record, ""))


def check_prerequisites(record: Record, *, with_tpm: bool = False) -> None:
    """Check that this host has the files and programs that the recovery point needs to boot.

    swtpm is required only if `with_tpm` is set, because most VMs also boot without their TPM.

    Raises:
        PermanentError: Something is missing. The message lists all of it.
        StartFailedError: The VM's definition is invalid.
    """
    # Accept only regular files, because reading a device can have side effects on this host.
    missing = [
        f"{record.vm} needs {file} to boot: copy that file to this host"
        for file in needed_files(record)
        if not path_checks.is_file(Path(file))
    ]
    boot = _hardware(record).boot
    missing += [
        f"{record.vm} boots from {file}, which is not a readable kernel or initramfs"
        for file in (boot.files if boot else ())
        if path_checks.is_file(Path(file)) and not is_boot_image(Path(file))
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
        raise PermanentError("; ".join(missing))


def _hardware(record: Record) -> Hardware:
    try:
        return drill_hardware(record)
    except DefinitionError as error:
        raise StartFailedError(str(error)) from None


async def _machine_types(vm_hardware: Hardware) -> list[str]:
    """Return the machine types of this host's QEMU if the VM needs a particular version of one."""
    if unversioned_machine_type(vm_hardware.chipset) == vm_hardware.chipset:
        return []
    process = await asyncio.create_subprocess_exec(
        *(f"qemu-system-{vm_hardware.architecture}", "-machine", "help"),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.DEVNULL,
        preexec_fn=die_with_parent(os.getpid()),
    )
    output, _ = await process.communicate()
    return [row.partition(" ")[0] for row in output.decode(errors="replace").splitlines()]


@asynccontextmanager
async def _tpm_emulator(directory: Path) -> AsyncIterator[bool]:
    """Run swtpm in the VM's directory, and yield whether it is running. Most VMs also boot without it."""
    if not path_checks.exists(directory / TPM_FILE) or not shutil.which(_TPM_PROGRAM):
        yield False
        return
    process = await asyncio.create_subprocess_exec(
        *(_TPM_PROGRAM, "socket", "--tpm2", "--tpmstate", f"dir={Path(TPM_FILE).parent}"),
        *("--ctrl", f"type=unixio,path={TPM_SOCKET}"),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.DEVNULL,
        stderr=asyncio.subprocess.DEVNULL,
        preexec_fn=die_with_parent(os.getpid()),
        cwd=directory,
    )
    try:
        deadline = time.monotonic() + _TPM_START_TIMEOUT_SECONDS
        while process.returncode is None and not path_checks.exists(directory / TPM_SOCKET):
            if time.monotonic() > deadline:
                raise StartFailedError(
                    f"the TPM emulator did not start. Check that {_TPM_PROGRAM} works on this host"
                )
            await asyncio.sleep(0.01)
        yield True
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()


@dataclass(frozen=True, kw_only=True)
class BootResult:
    responder: str
    """What responded first: `console` or `agent`."""
    seconds: float
    """The time from the VM's start to its response."""


class Console:
    """Watches the output of a VM's serial console."""

    def __init__(self, stream: asyncio.StreamReader) -> None:
        self._stream = stream
        self._text = ""

    async def wait_for_text(self, text: str) -> str | None:
        """Wait until the console prints `text`. Return `console`, or None if it closes first."""
        while text not in self._text:
            if not (chunk := await self._stream.read(_CONSOLE_BUFFER_SIZE)):
                return None
            self._text = (self._text + chunk.decode(errors="replace"))[-_CONSOLE_BUFFER_SIZE - len(text) :]
        return "console"

    async def drain(self) -> None:
        """Discard the output until the console closes."""
        while await self._stream.read(_CONSOLE_BUFFER_SIZE):
            pass

    async def first_response(
        self,
        *probes: Coroutine[Any, Any, str | None],
        timeout: float,
        timeout_message: str = "the VM did not respond",
    ) -> str:
        """Return the result of the first probe that finishes. A probe returns None if the VM has stopped.

        Raises:
            StartFailedError: The VM stopped, or no probe finished within `timeout` seconds.
        """
        waiting = [asyncio.ensure_future(task) for task in probes]
        try:
            done, _ = await asyncio.wait(waiting, timeout=timeout, return_when=asyncio.FIRST_COMPLETED)
            if responder := next(filter(None, (task.result() for task in done)), None):
                return responder
            reason = (
                "the VM stopped before it responded" if done else f"{timeout_message} within {timeout:.0f} s"
            )
            raise StartFailedError(f"{reason}; {self._describe_tail()}")
        finally:
            for task in waiting:
                task.cancel()
            await asyncio.gather(*waiting, return_exceptions=True)

    def _describe_tail(self) -> str:
        lines = [escape_line(each.strip()) for each in self._text.splitlines() if each.strip()]
        return (
            "there was no console output"
            if not lines
            else f"last console output: {' / '.join(lines[-_CONSOLE_TAIL_LINES:])}"
        )


@asynccontextmanager
async def boot_in_sandbox(
    point: LocalPoint,
    directory: Path,
    *,
    expected: str,
    timeout: float,
    taps: Sequence[str] = (),
    command_prefix: Sequence[str] = (),
) -> AsyncIterator[BootResult]:
    """Boot the recovery point in `directory`, and wait for `expected` on its console or for its guest agent.

    The VM runs until the block ends or is canceled. `command_prefix` precedes the QEMU command.

    Raises:
        PermanentError: This host lacks a prerequisite.
        StartFailedError: The VM did not boot.
    """
    check_prerequisites(point.record)
    # Put the firmware state where the start script for plain QEMU would put it.
    nvram_path = None
    if NVRAM in point.firmware_state:
        nvram_path = directory / NVRAM_FILE
        nvram_path.write_bytes(point.firmware_state[NVRAM])
    if TPM in point.firmware_state:
        (directory / TPM_FILE).parent.mkdir(mode=0o700)
        (directory / TPM_FILE).write_bytes(point.firmware_state[TPM])
    agent, qemu_end = socket.socketpair()
    with agent, qemu_end:
        async with _tpm_emulator(directory) as has_tpm:
            argv = command_line(
                point,
                agent=qemu_end.fileno(),
                nvram_path=nvram_path,
                has_tpm=has_tpm,
                taps=taps,
                machine_types=await _machine_types(_hardware(point.record)),
            )
            started_at = time.monotonic()
            async with _qemu_process([*command_prefix, *argv], qemu_end.fileno(), directory) as console:
                responder = await console.first_response(
                    _wait_for_agent(agent), console.wait_for_text(expected), timeout=timeout
                )
                # Keep reading, or the guest would block when the console's pipe is full.
                reading = asyncio.ensure_future(console.drain())
                try:
                    yield BootResult(responder=responder, seconds=time.monotonic() - started_at)
                finally:
                    reading.cancel()
                    await asyncio.gather(reading, return_exceptions=True)


@asynccontextmanager
async def _qemu_process(argv: Sequence[str], agent: int, directory: Path) -> AsyncIterator[Console]:
    process = await asyncio.create_subprocess_exec(
        *argv,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        pass_fds=[agent],
        preexec_fn=die_with_parent(os.getpid()),
        start_new_session=True,
        cwd=directory,
        env={**os.environ, "TMPDIR": str(directory)},
    )
    assert process.stdout is not None
    try:
        yield Console(process.stdout)
    finally:
        # Kill the whole group, because the program may be a wrapper script that starts the real QEMU.
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()


async def _wait_for_agent(agent: socket.socket) -> str:
    # A program other than the agent may send anything. Then only the console can confirm the boot.
    with suppress(Exception):
        await guest_agent.wait_until_responsive(agent)
        return "agent"
    await asyncio.Event().wait()
    return ""
