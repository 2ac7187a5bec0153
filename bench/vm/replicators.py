"""A host with a machine under libvirt at one end of a line, and two ways to copy that to the other end again
and again."""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final, NamedTuple

from bench.dwcp.sample_files import write_random
from bench.dwcp.wan_link import Line
from bench.dwcp.workspace import RECEIVER, SENDER, write_certificates
from bench.measure import MeasureError, Started, measure, run_command
from tests import worker
from tests.harness.processes import Supervisor
from tests.harness.toolchain import CHECKOUT
from tests.vm.guest import Guest
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import Console

DISK_MIB: Final = 1024
CONTENT_MIB: Final = 256
"""Of what can't be made smaller."""

VOLUME_MIB: Final = 8192
"""Of the receiver. It takes only what is written to it."""

VM: Final = "web-1"

ON_VOLUME: Final = 'mount -o loop "$1" "$2" && shift 2 && exec "$@"'

LIMIT_S: Final = 600.0
LOOK_S: Final = 0.005
SETTLE_S: Final = 0.5
"""What a copy of ours has left to do at its host after it has arrived."""

_DWCP: Final = (sys.executable, "-m", "dwcp_runtime.cli.dwcp")
_HERE: Final = {"PYTHONPATH": str(CHECKOUT)}


class Copied(NamedTuple):
    """What one more copy of a machine took. `seconds` is from the begin to the arrival, `age` from the
    instant of the copy to then, `cpu` the CPU seconds of all programs at the host that copy. `wire`: bytes on
    the line, both ways, with headers."""

    wire: int
    seconds: float
    age: float
    cpu: float


class Host:
    """`load` is given to the guest with its kernel."""

    def __init__(self, supervisor: Supervisor, guest: Guest, line: Line, name: str, *, load: str) -> None:
        self.supervisor = supervisor
        self.guest = guest
        self.line = line
        self.folder = supervisor.folder / name
        self.folder.mkdir()
        self._libvirt = Libvirt(supervisor, name)
        self._console: Console = self._libvirt.start(guest, VM, [self._disk()], kernel_words=load)
        self._console.counts_on(beyond=3)

    def _disk(self) -> Path:
        content, raw, disk = (self.folder / each for each in ("content", "disk.raw", "disk.qcow2"))
        content.mkdir()
        write_random(content / "data", CONTENT_MIB << 20)
        with raw.open("wb") as file:
            file.truncate(DISK_MIB << 20)
        run_command("mkfs.ext4", "-q", "-F", "-d", content, raw)
        run_command("qemu-img", "convert", "-f", "raw", "-O", "qcow2", raw, disk)
        shutil.rmtree(content)
        raw.unlink()
        return disk

    @property
    def prefix(self) -> Sequence[str]:
        """What goes before a command there. It becomes the command: no process stays around it."""
        inside = [word for word in self._libvirt.inside if word != "--pid"]
        return [*self.line.a.prefix, *inside]

    def there(self, place: Path) -> Sequence[str]:
        """What goes before a command at the other end, which finds an empty volume in a new folder. Its file
        system is that of a new region's store. The volume goes with the command."""
        place.mkdir()
        volume = place.with_suffix(".volume")
        with volume.open("wb") as file:
            file.truncate(VOLUME_MIB << 20)
        run_command("mkfs.xfs", "-q", volume)
        mounted = ["unshare", "--mount", "sh", "-c", ON_VOLUME, "sh", str(volume), str(place)]
        return [*self.line.b.prefix, *mounted]

    def carried(self) -> int:
        """Bytes on its line so far."""
        return self.line.carried() or 0

    def virsh(self, *words: str) -> str:
        return self._libvirt.virsh(*words)

    def lose_changes(self) -> None:
        """Kill the machine, and start it again: nobody knows what has changed."""
        script = f"kill -9 $(cat /run/libvirt/qemu/{VM}.pid)"
        run_command(*self._libvirt.inside, "sh", "-c", script)
        while "shut off" not in self.virsh("domstate", VM):
            continue
        self.virsh("start", VM)
        self._console.counts_on(beyond=0)


class Ours:
    """`dwcp protect` as a service, and the receiver at the other end. The state stays from run to run."""

    name: Final = "dwcp protect"

    def __init__(self, host: Host) -> None:
        self._host = host
        self._certificates = host.folder / "certificates"
        write_certificates(self._certificates)
        self._to = f"{host.line.b.address}:{worker.port()}"
        received = host.folder / "received"
        command = [*host.there(received), *_DWCP, "receive", str(received), "--listen", self._to]
        command += ["--tls", str(self._certificates / "receiver"), "--allow", SENDER]
        process = host.supervisor.start(f"{host.folder.name}-receiver", command, environment=_HERE)
        host.supervisor.ready(process, lambda: "listening on" in process.log.read_text())

    def whole(self) -> Copied:
        """A first copy, or one after which nobody knows any more what has changed."""
        return self._copies(1, every=1)[0]

    def copies(self, count: int, *, every: float) -> Sequence[Copied]:
        """So many more copies, without the first one of the process: it runs for months."""
        return self._copies(count + 1, every=every)[1:]

    def _copies(self, count: int, *, every: float) -> Sequence[Copied]:
        command = [*self._host.prefix, *_DWCP, "protect", VM, self._to, "--json", "--every", f"{every:g}"]
        command += ["--tls", str(self._certificates / "sender"), "--peer", RECEIVER]
        command += ["--state", str(self._host.folder / "state")]
        output = self._host.folder / "copies"
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", **_HERE}
        wire, cpu, found = self._host.carried(), 0.0, []
        with Started(command, output=output, environment=environment) as protecting:
            for told in _told(output, protecting, count):
                time.sleep(SETTLE_S)
                wire_now, cpu_now = self._host.carried(), protecting.cpu_s
                found.append(Copied(wire_now - wire, told["seconds"], told["age"], cpu_now - cpu))
                wire, cpu = wire_now, cpu_now
            protecting.stop(grace_s=10)
        return found


def _told(output: Path, protecting: Started, count: int) -> Iterator[dict[str, Any]]:
    end = time.monotonic() + LIMIT_S
    for number in range(count):
        while len(lines := output.read_text().splitlines()) <= number:
            if not protecting.running or time.monotonic() > end:
                raise MeasureError(protecting.errors())
            time.sleep(LOOK_S)
        told = json.loads(lines[number])
        if told["error"] is not None:
            raise MeasureError(told["error"])
        yield told


class Theirs:
    """`virtnbdbackup` to a folder of the host, and rsync from there."""

    name: Final = "virtnbdbackup, rsync"

    def __init__(self, host: Host) -> None:
        self._host = host
        self._spool, kept = host.folder / "spool", host.folder / "kept"
        address, port = host.line.b.address, worker.port()
        self._to = f"rsync://{address}:{port}/kept/"
        settings = host.folder / "rsyncd.conf"
        settings.write_text(
            f"address = {address}\nport = {port}\nuse chroot = no\nuid = root\ngid = root\n"
            f"[kept]\npath = {kept}\nread only = no\n"
        )
        command = [*host.there(kept), "rsync", "--daemon", "--no-detach", "--config", str(settings)]
        process = host.supervisor.start(f"{host.folder.name}-rsync", command)
        ask = [*host.line.a.prefix, "rsync", self._to]
        host.supervisor.ready(process, lambda: not subprocess.run(ask, capture_output=True).returncode)

    def whole(self) -> Copied:
        """A first copy, or one after which nobody knows any more what has changed. The receiver's old files
        serve rsync."""
        shutil.rmtree(self._spool, ignore_errors=True)
        for name in self._host.virsh("checkpoint-list", VM, "--name").split():
            if name.startswith("virtnbdbackup"):
                self._host.virsh("checkpoint-delete", VM, name, "--metadata")
        return self._copy("full")

    def copies(self, count: int, *, every: float) -> Sequence[Copied]:
        found = []
        for _ in range(count):
            begun = time.monotonic()
            found.append(self._copy("inc"))
            time.sleep(max(0.0, begun + every - time.monotonic()))
        return found

    def _copy(self, level: str) -> Copied:
        host = self._host
        socket = host.folder / "nbd"
        socket.unlink(missing_ok=True)
        options = ("-n", "-z", "-f", str(socket))
        backup = ["virtnbdbackup", "-d", VM, "-l", level, "-o", str(self._spool), *options]
        # It keeps the kernel and the first files with each copy. Other machines have those on their disks.
        given = [f"--exclude={path.name}.*" for path in (host.guest.kernel, host.guest.first_files)]
        sync = ["rsync", "-a", "--delete", *given, f"{self._spool}/", self._to]
        script = f"{shlex.join(backup)} && {shlex.join(sync)}"
        wire, instant = host.carried(), _Instant(socket)
        run = measure([*host.prefix, "sh", "-c", script], output=host.folder / "backup", limit_s=LIMIT_S)
        return Copied(host.carried() - wire, run.wall_s, time.monotonic() - instant.found(), run.cpu_s)


class _Instant(threading.Thread):
    """When the socket is there by which the disks are read, they are as of then."""

    def __init__(self, socket: Path) -> None:
        super().__init__(daemon=True)
        self._socket = socket
        self._end = time.monotonic() + LIMIT_S
        self.start()

    def run(self) -> None:
        while not self._socket.exists() and time.monotonic() < self._end:
            time.sleep(LOOK_S)
        self._at = time.monotonic()

    def found(self) -> float:
        self.join()
        return self._at
