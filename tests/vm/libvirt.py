"""A libvirtd of a test's own, as root: it sees its folders where any other has them, and nobody else does."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
from collections.abc import Sequence
from pathlib import Path

from tests.harness.processes import Process, Supervisor
from tests.harness.report import NotRunError
from tests.vm.guest import AGENT, Guest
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
"""Security drivers and control groups are the machine's own, and a test must leave them alone."""


STATE = Path("/var/lib/libvirt")


class Libvirt:
    """Runs commands where this libvirtd is the machine's."""

    def __init__(self, supervisor: Supervisor, name: str) -> None:
        if os.geteuid() != 0 or not shutil.which("libvirtd"):
            raise NotRunError("needs root, and Debian's libvirt-daemon-system")
        self.folder = supervisor.folder / f"{name}-libvirt"
        self.folder.mkdir()
        # Its machines are nobody's children. They end with the shell, which buries them, too.
        command = ["unshare", "--mount", "--pid", "--mount-proc", "--fork", "--kill-child"]
        command += ["--propagation", "private", "sh", "-c", SCRIPT, "sh", str(self.folder)]
        self._process: Process = supervisor.start(f"{name}-libvirtd", command)
        supervisor.ready(self._process, lambda: self.virsh("version", check=False))

    @property
    def inside(self) -> Sequence[str]:
        """What goes before a command."""
        parent = self._process.handle.pid
        first = Path(f"/proc/{parent}/task/{parent}/children").read_text().strip()
        return ["nsenter", "--mount", "--pid", f"--target={first}", f"--wd={Path.cwd()}"]

    def virsh(self, *words: str, check: bool = True) -> str:
        done = subprocess.run([*self.inside, "virsh", *words], capture_output=True, text=True)
        assert not check or done.returncode == 0, f"virsh {' '.join(words)}: {done.stderr}"
        return done.stdout if done.returncode == 0 else ""

    def end(self) -> None:
        """Kill it with all its machines, and remove what it had."""
        os.killpg(self._process.handle.pid, signal.SIGKILL)
        self._process.handle.wait()
        shutil.rmtree(self.folder)

    def console(self, name: str) -> Console:
        """That of a domain that writes it to a file."""
        found = re.search(r"<serial type='file'>\s*<source path='([^']+)'", self.virsh("dumpxml", name))
        assert found, self.virsh("dumpxml", name)
        inside = Path(found[1])
        if inside.is_relative_to(STATE):
            return Console(self.folder / "lib" / inside.relative_to(STATE))
        return Console(inside)

    def start(
        self,
        guest: Guest,
        name: str,
        disks: Sequence[Path],
        *,
        kernel_words: str = "",
        has_network: bool = False,
    ) -> Console:
        """With a network it has no guest agent."""
        console = self.folder / f"{name}.console"
        definition = self.folder / f"{name}.xml"
        definition.write_text(_definition(guest, name, disks, console, kernel_words, has_network))
        self.virsh("define", str(definition))
        self.virsh("start", name)
        return Console(console)


def _definition(
    guest: Guest, name: str, disks: Sequence[Path], console: Path, kernel_words: str, has_network: bool
) -> str:
    shown = "".join(
        f"<disk type='file'><driver name='qemu' type='{disk.suffix[1:]}'/><source file='{disk}'/>"
        f"<target dev='vd{'abcdef'[number]}' bus='virtio'/></disk>"
        for number, disk in enumerate(disks)
    )
    own = f"<channel type='unix'><target type='virtio' name='{AGENT}'/></channel>"
    if has_network:
        own = "<interface type='user'><model type='virtio'/></interface>"
    return f"""\
<domain type='qemu'>
  <name>{name}</name><memory unit='MiB'>256</memory>
  <os>
    <type arch='x86_64'>hvm</type><kernel>{guest.kernel}</kernel><initrd>{guest.first_files}</initrd>
    <cmdline>console=ttyS0 quiet panic=-1 {kernel_words}</cmdline>
  </os>
  <features><acpi/></features>
  <devices>
    {shown}
    <serial type='file'><source path='{console}'/></serial>
    {own}
  </devices>
</domain>
"""
