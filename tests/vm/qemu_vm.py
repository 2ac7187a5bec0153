"""Start a test VM under plain QEMU, and follow its counter on the console."""

from __future__ import annotations

import asyncio
import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from dwcp_runtime.vms.protect.qmp import SharedMonitor
from tests.harness.processes import Process, Supervisor
from tests.harness.wait import wait_until
from tests.vm.guest import AGENT_PORT, Guest


class Console:
    """The console output of a VM, read from a file."""

    def __init__(self, path: Path) -> None:
        self._path = path

    @property
    def text(self) -> str:
        return self._path.read_text(errors="replace") if self._path.exists() else ""

    @property
    def count(self) -> int:
        """Return the last number that the VM has written, or 0 before the first."""
        matches = re.findall(r"vm: count (\d+)", self.text)
        return int(matches[-1]) if matches else 0

    def wait_for_count(self, *, beyond: int | None = None) -> int:
        """Wait until the counter exceeds `beyond`, by default its current value, and return it."""
        threshold = self.count if beyond is None else beyond
        wait_until(
            f"the VM counts beyond {threshold}",
            lambda: self.count > threshold,
            seconds=180,
            details=lambda: self.text[-1000:],
        )
        return self.count


class QemuVm(Console):
    """A QEMU process with its sockets: QMP for dwcp, a second QMP for other tools, and the guest agent."""

    def __init__(self, process: Process, qmp: Path, second_qmp: Path, agent: Path) -> None:
        super().__init__(process.log)
        self.process = process
        self.qmp = qmp
        self.second_qmp = second_qmp
        self.agent = agent

    def execute(self, command: str, arguments: Mapping[str, Any]) -> None:
        """Run a QMP command, as another tool would."""

        async def execute() -> None:
            await (await SharedMonitor.connect(self.second_qmp)).execute(command, arguments)

        asyncio.run(execute())


def start(
    supervisor: Supervisor,
    guest: Guest,
    name: str,
    disks: Sequence[Path],
    *,
    agent: bool = False,
    io_thread: bool = False,
    drives: bool = False,
    kernel_args: str = "",
) -> QemuVm:
    """Start a VM, which begins to count a few seconds later.

    `agent` adds the guest agent, and `io_thread` gives the disks an I/O thread. With `drives`, the disks have
    drive names instead of node names.
    """
    sockets = [supervisor.directory / f"{name}.{each}" for each in ("qmp", "others", "agent")]
    command = f"""qemu-system-x86_64 -accel tcg -m 256 -nodefaults -no-user-config -display none -no-reboot
        -serial stdio -kernel {guest.kernel} -initrd {guest.initramfs}
        -append 'console=ttyS0 quiet panic=-1 {kernel_args}'
        -qmp unix:{sockets[0]},server=on,wait=off -qmp unix:{sockets[1]},server=on,wait=off"""
    if io_thread:
        command += " -object iothread,id=io"
    for letter, disk in zip("abcdef", disks, strict=False):
        kind, node = disk.suffix[1:], f"disk-{letter}"
        if drives:
            command += f" -drive if=none,id={node},format={kind},file={disk}"
        else:
            command += f" -blockdev driver={kind},node-name={node},file.driver=file,file.filename={disk}"
        command += f" -device virtio-blk-pci,drive={node},id=vd{letter}{',iothread=io' * io_thread}"
    if agent:
        command += f""" -chardev socket,path={sockets[2]},server=on,wait=off,id=agent -device virtio-serial
            -device virtserialport,chardev=agent,name={AGENT_PORT}"""
    return QemuVm(supervisor.start(name, shlex.split(command)), *sockets)
