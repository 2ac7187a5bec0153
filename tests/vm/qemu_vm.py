"""A test's machine under a plain QEMU."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from pathlib import Path

from tests.harness.processes import Process, Supervisor
from tests.harness.wait import wait_until
from tests.vm.guest import AGENT_PORT, Guest


class Console:
    """What a machine prints, in a file."""

    def __init__(self, path: Path) -> None:
        self._path = path

    @property
    def text(self) -> str:
        return self._path.read_text(errors="replace") if self._path.exists() else ""

    @property
    def count(self) -> int:
        """The last number that it has written; 0 before the first."""
        matches = re.findall(r"vm: count (\d+)", self.text)
        return int(matches[-1]) if matches else 0

    def wait_for_count(self, *, beyond: int | None = None) -> int:
        """Wait until it writes a higher number, and return that."""
        threshold = self.count if beyond is None else beyond
        wait_until(
            f"the VM counts beyond {threshold}",
            lambda: self.count > threshold,
            seconds=180,
            details=lambda: self.text[-1000:],
        )
        return self.count


class QemuVm(Console):
    """A QEMU with its monitor's socket, one for other programs, and that of its guest agent."""

    def __init__(self, process: Process, qmp: Path, second_qmp: Path, agent: Path) -> None:
        super().__init__(process.log)
        self.process = process
        self.qmp = qmp
        self.second_qmp = second_qmp
        self.agent = agent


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
    """Start a machine; it counts some seconds later. `agent`: with a guest agent. `io_thread`: its disks have
    one of their own. `drives`: others know its disks by the names of drives, not by those of nodes."""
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
