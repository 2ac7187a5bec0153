"""Run a private libvirtd for a test, as root.

A mount namespace puts its directories at the standard paths without affecting the host.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path

from tests.harness.processes import Process, Supervisor
from tests.harness.report import StepSkippedError
from tests.vm.guest import AGENT_PORT, Guest
from tests.vm.qemu_vm import Console

SCRIPT = """\
set -e
mkdir -p "$1/run" "$1/lib" "$1/cache" "$1/log" "$1/etc"
mount --bind "$1/run" /run
for folder in lib/libvirt cache/libvirt log/libvirt; do
  mkdir -p /var/$folder; mount --bind "$1/${folder%/libvirt}" /var/$folder
done
mount --bind "$1/etc" /etc/libvirt
cat > /etc/libvirt/qemu.conf <<END
user = "root"
group = "root"
security_driver = "none"
cgroup_controllers = [ ]
namespaces = [ ]
stdio_handler = "file"
END
libvirtd & wait
"""
"""Security drivers and cgroups are disabled, because they belong to the host and a test must not change
them.
"""


STATE_DIR = Path("/var/lib/libvirt")


class Libvirt:
    """A simulated host: a libvirtd in its own mount and PID namespaces."""

    def __init__(self, supervisor: Supervisor, name: str) -> None:
        if os.geteuid() != 0 or not shutil.which("libvirtd"):
            raise StepSkippedError("needs root, and Debian's libvirt-daemon-system")
        self.directory = supervisor.directory / f"{name}-libvirt"
        self.directory.mkdir()
        # QEMU processes are daemonized. The shell is PID 1 of the namespace, so it reaps them and they die
        # with it.
        command = ["unshare", "--mount", "--pid", "--mount-proc", "--fork", "--kill-child"]
        command += ["--propagation", "private", "sh", "-c", SCRIPT, "sh", str(self.directory)]
        self._process: Process = supervisor.start(f"{name}-libvirtd", command)
        supervisor.wait_ready(self._process, lambda: self.virsh("version", check=False))

    @property
    def prefix(self) -> Sequence[str]:
        """Return the prefix that runs a command on this host."""
        parent = self._process.handle.pid
        init_pid = Path(f"/proc/{parent}/task/{parent}/children").read_text().strip()
        return ["nsenter", "--mount", "--pid", f"--target={init_pid}", f"--wd={Path.cwd()}"]

    def virsh(self, *args: str, check: bool = True) -> str:
        result = subprocess.run([*self.prefix, "virsh", *args], capture_output=True, text=True)
        assert not check or result.returncode == 0, f"virsh {' '.join(args)}: {result.stderr}"
        return result.stdout if result.returncode == 0 else ""

    def destroy(self) -> None:
        """Kill libvirtd and all its VMs, and delete its files."""
        os.killpg(self._process.handle.pid, signal.SIGKILL)
        self._process.handle.wait()
        shutil.rmtree(self.directory)

    def console(self, name: str) -> Console:
        """Return the console of a domain whose serial port writes to a file."""
        match = re.search(r"<serial type='file'>\s*<source path='([^']+)'", self.virsh("dumpxml", name))
        assert match, self.virsh("dumpxml", name)
        path = Path(match[1])
        if path.is_relative_to(STATE_DIR):
            return Console(self.directory / "lib" / path.relative_to(STATE_DIR))
        return Console(path)

    def start(
        self,
        guest: Guest,
        name: str,
        disks: Sequence[Path],
        *,
        kernel_args: str = "",
        has_network: bool = False,
        paused: bool = False,
    ) -> Console:
        """Define and start a domain.

        With `has_network`, it has a network interface instead of a guest agent.
        """
        console = self.directory / f"{name}.console"
        definition = self.directory / f"{name}.xml"
        definition.write_text(_domain_xml(guest, name, disks, console, kernel_args, has_network))
        self.virsh("define", str(definition))
        self.virsh("start", name, *(["--paused"] if paused else []))
        return Console(console)


def _domain_xml(
    guest: Guest, name: str, disks: Sequence[Path], console: Path, kernel_args: str, has_network: bool
) -> str:
    disk_xml = "".join(
        f"<disk type='file'><driver name='qemu' type='{disk.suffix[1:]}'/><source file='{disk}'/>"
        f"<target dev='vd{'abcdef'[number]}' bus='virtio'/></disk>"
        for number, disk in enumerate(disks)
    )
    extra_device = f"<channel type='unix'><target type='virtio' name='{AGENT_PORT}'/></channel>"
    if has_network:
        extra_device = "<interface type='user'><model type='virtio'/></interface>"
    return f"""\
<domain type='qemu'>
  <name>{name}</name><memory unit='MiB'>256</memory>
  <os>
    <type arch='x86_64'>hvm</type><kernel>{guest.kernel}</kernel><initrd>{guest.initramfs}</initrd>
    <cmdline>console=ttyS0 quiet panic=-1 {kernel_args}</cmdline>
  </os>
  <features><acpi/></features>
  <devices>
    {disk_xml}
    <serial type='file'><source path='{console}'/></serial>
    {extra_device}
  </devices>
</domain>
"""
