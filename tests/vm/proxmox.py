"""Hosts with Proxmox VE, as far as others see them: files below a folder, and machines that are started as
Proxmox starts its own, by `src/test/cfg2cmd` of its qemu-server. It speaks to them as its QMPClient.pm does.
"""

from __future__ import annotations

import fcntl
import json
import os
import shlex
import subprocess
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

from tests.harness.processes import Supervisor
from tests.harness.wait import until
from tests.vm.guest import AGENT, Guest
from tests.vm.other_tool import Line
from tests.vm.qemu_vm import Running
from tests.vm.site import COMMAND, HERE, Site, told

LOCK_SECONDS: Final = 10
"""Proxmox waits so long for the lock of a machine."""

MACHINE: Final = """\
qemu-system-x86_64 -accel tcg -name web-{number},debug-threads=on -no-shutdown
-chardev socket,id=qmp,path={running}/{number}.qmp,server=on,wait=off -mon chardev=qmp,mode=control
-chardev socket,id=qmp-event,path={running}/qmeventd.sock,reconnect=5 -mon chardev=qmp-event,mode=control
-pidfile {running}/{number}.pid -smbios type=1,uuid={uuid} -m 256 -smp 1,sockets=1,cores=1,maxcpus=1
-nodefaults -display none -serial stdio
-chardev socket,path={running}/{number}.qga,server=on,wait=off,id=qga0 -device virtio-serial,id=qga0
-device virtserialport,chardev=qga0,name={agent} {arguments}
"""
DISK: Final = """\
-object iothread,id=iothread-virtioscsi{place}
-device virtio-scsi-pci,id=virtioscsi{place},iothread=iothread-virtioscsi{place}
-device scsi-hd,bus=virtioscsi{place}.0,channel=0,scsi-id=0,lun={place},drive=drive-scsi{place},id=scsi{place}
"""
CONFIGURATION: Final = """\
#Notes of people
agent: 1
args: {arguments}
boot: order=scsi0
cores: 1
cipassword: $5$secret
kvm: 0
memory: 256
name: web-{number}
{disks}
scsihw: virtio-scsi-single
smbios1: uuid={uuid}

[before]
memory: 128
"""


class ProxmoxHost:
    def __init__(self, supervisor: Supervisor, name: str) -> None:
        self._supervisor = supervisor
        self.root = supervisor.folder / f"{name}-pve"
        self._machines, self._locks, self._running = (
            self.root / each
            for each in ("etc/pve/qemu-server", "var/lock/qemu-server", "var/run/qemu-server")
        )
        for each in (self._machines, self._locks, self._running):
            each.mkdir(parents=True)
        self._commands: dict[int, list[str]] = {}

    def command(self, site: Site, *words: str) -> list[str]:
        """`dwcp protect` on this host."""
        there = (f"127.0.0.1:{site.port}", "--insecure", "--state", str(self.root / "state"))
        return ["env", f"DWCP_PROXMOX_ROOT={self.root}", *COMMAND, "protect", *words, *there]

    def protect(self, site: Site, number: int, *words: str, code: int = 0) -> dict[str, Any]:
        """Make one copy, and return what its line of JSON says."""
        return told(self.command(site, str(number), "--once", "--json", *words), code)

    def protect_all(self, site: Site) -> None:
        subprocess.run(self.command(site, "--all", "--once"), env={**os.environ, **HERE}, check=True)

    def start(
        self,
        guest: Guest,
        number: int,
        disks: Sequence[Path],
        *,
        drives: bool = False,
        kernel_words: str = "",
    ) -> Running:
        """It counts when this returns. `drives`: its disks are as with a machine type before 10.0."""
        kernel = ["-kernel", str(guest.kernel), "-initrd", str(guest.first_files)]
        kernel += ["-append", f"console=ttyS0 quiet panic=-1 {kernel_words}"]
        names = {"number": number, "uuid": uuid4(), "arguments": shlex.join(kernel)}
        volumes = (f"scsi{place}: local:{disk.name},iothread=1" for place, disk in enumerate(disks))
        self.configuration(number).write_text(CONFIGURATION.format(disks="\n".join(volumes), **names))
        command = shlex.split(MACHINE.format(running=self._running, agent=AGENT, **names))
        for place, disk in enumerate(disks):
            command += (_drive if drives else _nodes)(f"scsi{place}", disk)
            command += shlex.split(DISK.format(place=place))
        running = self._run(number, command)
        running.counts_on()
        return running

    def _run(self, number: int, command: list[str]) -> Running:
        self._commands[number] = command
        monitor, agent = (self._running / f"{number}.{each}" for each in ("qmp", "qga"))
        process = self._supervisor.start(f"{self.root.name}-{number}-{len(self._commands)}", command)
        return Running(process, monitor, monitor, agent)

    def configuration(self, number: int) -> Path:
        return self._machines / f"{number}.conf"

    def move(self, number: int, to: ProxmoxHost) -> Running:
        """Have it go on there while it runs."""
        way = to.root / "migration"
        moved = [each.replace(str(self.root), str(to.root)) for each in self._commands[number]]
        with self.locked(number):
            running = to._run(number, [*moved, "-incoming", f"unix:{way}"])
            until("the other host waits for the machine", way.exists, seconds=60)
            lists = [{"capability": "dirty-bitmaps", "state": True}]
            for host in (to, self):
                host.ask(number, "migrate-set-capabilities", capabilities=lists)
            self.ask(number, "migrate", uri=f"unix:{way}")
            until(
                "it is there", lambda: self.ask(number, "query-migrate")["status"] == "completed", seconds=120
            )
            self.ask(number, "quit")
            self.configuration(number).rename(to.configuration(number))
        running.counts_on()
        return running

    def ask(self, number: int, command: str, *, seconds: float = 60, **arguments: Any) -> Any:
        """By a connection for this command alone."""
        with closing(Line(self._running / f"{number}.qmp", seconds=seconds)) as monitor:
            monitor.read()
            monitor.do("qmp_capabilities")
            return monitor.do(command, **arguments)

    @contextmanager
    def locked(self, number: int) -> Iterator[None]:
        """As before Proxmox changes a machine."""
        began = time.monotonic()
        with (self._locks / f"lock-{number}.conf").open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            waited = time.monotonic() - began
            assert waited < LOCK_SECONDS, f"Proxmox would have given up: it had the lock after {waited:.1f} s"
            yield

    def is_locked(self, number: int) -> bool:
        with (self._locks / f"lock-{number}.conf").open("a") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    @contextmanager
    def watched(self, number: int) -> Iterator[None]:
        """Ask how the machine is each second. Nobody may wait for 3 seconds."""
        ended, waited = threading.Event(), []

        def ask() -> None:
            while not ended.wait(1):
                began = time.monotonic()
                self.ask(number, "query-status")
                waited.append(time.monotonic() - began)

        asking = threading.Thread(target=ask)
        asking.start()
        try:
            yield
        finally:
            ended.set()
            asking.join()
        assert waited and max(waited) < 3, f"the monitor was taken for {max(waited, default=0):.1f} s"


def _drive(slot: str, disk: Path) -> list[str]:
    kind = disk.suffix[1:]
    return ["-drive", f"file={disk},if=none,id=drive-{slot},format={kind},cache=none,detect-zeroes=on"]


def _nodes(slot: str, disk: Path) -> list[str]:
    common = {"detect-zeroes": "on", "discard": "ignore", "read-only": False}
    cache = {"cache": {"direct": True, "no-flush": False}}
    file = {"driver": "file", "filename": str(disk), "node-name": f"e{slot}", **common, **cache}
    image = {"driver": disk.suffix[1:], "file": file, "node-name": f"f{slot}", **common, **cache}
    group = f"throttle-drive-{slot}"
    top = {
        "driver": "throttle",
        "file": image,
        "node-name": f"drive-{slot}",
        "throttle-group": group,
        **common,
    }
    return [
        *("-object", json.dumps({"id": group, "limits": {}, "qom-type": "throttle-group"})),
        *("-blockdev", json.dumps(top)),
    ]
