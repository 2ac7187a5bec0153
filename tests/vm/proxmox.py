"""Simulate a Proxmox VE host: its configuration, lock and socket files under one directory, and real VMs.

The QEMU command lines follow `src/test/cfg2cmd` in Proxmox's qemu-server, and QMP is used as in its
QMPClient.pm.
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
from tests.harness.wait import wait_until
from tests.vm.guest import AGENT_PORT, Guest
from tests.vm.other_tool import QmpConnection
from tests.vm.qemu_vm import QemuVm
from tests.vm.site import CHECKOUT_ENV, DWCP_COMMAND, Site, run_json

LOCK_TIMEOUT_SECONDS: Final = 10
"""How long Proxmox VE waits for a VM's lock."""

QEMU_COMMAND: Final = """\
qemu-system-x86_64 -accel tcg -name web-{number},debug-threads=on -no-shutdown
-chardev socket,id=qmp,path={running}/{number}.qmp,server=on,wait=off -mon chardev=qmp,mode=control
-chardev socket,id=qmp-event,path={running}/qmeventd.sock,reconnect=5 -mon chardev=qmp-event,mode=control
-pidfile {running}/{number}.pid -smbios type=1,uuid={uuid} -m 256 -smp 1,sockets=1,cores=1,maxcpus=1
-nodefaults -display none -serial stdio
-chardev socket,path={running}/{number}.qga,server=on,wait=off,id=qga0 -device virtio-serial,id=qga0
-device virtserialport,chardev=qga0,name={agent} {arguments}
"""
DISK_OPTIONS: Final = """\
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
        self.root = supervisor.directory / f"{name}-pve"
        self._config_dir, self._lock_dir, self._run_dir = (
            self.root / each
            for each in ("etc/pve/qemu-server", "var/lock/qemu-server", "var/run/qemu-server")
        )
        for each in (self._config_dir, self._lock_dir, self._run_dir):
            each.mkdir(parents=True)
        self._commands: dict[int, list[str]] = {}

    def command(self, site: Site, *args: str) -> list[str]:
        """Return the `dwcp protect` command for this host."""
        options = (f"127.0.0.1:{site.port}", "--insecure", "--state", str(self.root / "state"))
        return ["env", f"DWCP_PROXMOX_ROOT={self.root}", *DWCP_COMMAND, "protect", *args, *options]

    def protect(self, site: Site, vmid: int, *args: str, code: int = 0) -> dict[str, Any]:
        """Create one recovery point, and return the JSON output."""
        return run_json(self.command(site, str(vmid), "--once", "--json", *args), code)

    def protect_all(self, site: Site) -> None:
        subprocess.run(self.command(site, "--all", "--once"), env={**os.environ, **CHECKOUT_ENV}, check=True)

    def start(
        self,
        guest: Guest,
        vmid: int,
        disks: Sequence[Path],
        *,
        drives: bool = False,
        kernel_args: str = "",
    ) -> QemuVm:
        """Start a VM, and wait until it is counting.

        With `drives`, disks are attached with `-drive`, as for machine types before 10.0.
        """
        kernel = ["-kernel", str(guest.kernel), "-initrd", str(guest.initramfs)]
        kernel += ["-append", f"console=ttyS0 quiet panic=-1 {kernel_args}"]
        names = {"number": vmid, "uuid": uuid4(), "arguments": shlex.join(kernel)}
        volumes = (f"scsi{index}: local:{disk.name},iothread=1" for index, disk in enumerate(disks))
        self.configuration(vmid).write_text(CONFIGURATION.format(disks="\n".join(volumes), **names))
        command = shlex.split(QEMU_COMMAND.format(running=self._run_dir, agent=AGENT_PORT, **names))
        for index, disk in enumerate(disks):
            command += (_drive_options if drives else _blockdev_options)(f"scsi{index}", disk)
            command += shlex.split(DISK_OPTIONS.format(place=index))
        vm = self._run(vmid, command)
        vm.wait_for_count()
        return vm

    def _run(self, vmid: int, command: list[str]) -> QemuVm:
        self._commands[vmid] = command
        monitor, agent = (self._run_dir / f"{vmid}.{each}" for each in ("qmp", "qga"))
        process = self._supervisor.start(f"{self.root.name}-{vmid}-{len(self._commands)}", command)
        return QemuVm(process, monitor, monitor, agent)

    def configuration(self, vmid: int) -> Path:
        return self._config_dir / f"{vmid}.conf"

    def migrate(self, vmid: int, to: ProxmoxHost) -> QemuVm:
        """Live-migrate a VM to the host `to`."""
        socket_path = to.root / "migration"
        command = [each.replace(str(self.root), str(to.root)) for each in self._commands[vmid]]
        with self.locked(vmid):
            vm = to._run(vmid, [*command, "-incoming", f"unix:{socket_path}"])
            wait_until("the target host is listening", socket_path.exists, seconds=60)
            capabilities = [{"capability": "dirty-bitmaps", "state": True}]
            for host in (to, self):
                host.qmp(vmid, "migrate-set-capabilities", capabilities=capabilities)
            self.qmp(vmid, "migrate", uri=f"unix:{socket_path}")
            wait_until(
                "the migration completes",
                lambda: self.qmp(vmid, "query-migrate")["status"] == "completed",
                seconds=120,
            )
            self.qmp(vmid, "quit")
            self.configuration(vmid).rename(to.configuration(vmid))
        vm.wait_for_count()
        return vm

    def qmp(self, vmid: int, command: str, *, seconds: float = 60, **arguments: Any) -> Any:
        """Run a QMP command over a new connection."""
        with closing(QmpConnection(self._run_dir / f"{vmid}.qmp", seconds=seconds)) as monitor:
            monitor.read()
            monitor.execute("qmp_capabilities")
            return monitor.execute(command, **arguments)

    @contextmanager
    def locked(self, vmid: int) -> Iterator[None]:
        """Hold the VM's lock, as Proxmox VE does before it changes a VM."""
        started_at = time.monotonic()
        with (self._lock_dir / f"lock-{vmid}.conf").open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            waited = time.monotonic() - started_at
            assert waited < LOCK_TIMEOUT_SECONDS, (
                f"Proxmox VE would have timed out on the lock: {waited:.1f} s"
            )
            yield

    def is_locked(self, vmid: int) -> bool:
        with (self._lock_dir / f"lock-{vmid}.conf").open("a") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    @contextmanager
    def poll_status(self, vmid: int) -> Iterator[None]:
        """Query the VM's status every second, and fail if any query takes 3 seconds or more."""
        stop, latencies = threading.Event(), []

        def poll() -> None:
            while not stop.wait(1):
                started_at = time.monotonic()
                self.qmp(vmid, "query-status")
                latencies.append(time.monotonic() - started_at)

        poller = threading.Thread(target=poll)
        poller.start()
        try:
            yield
        finally:
            stop.set()
            poller.join()
        assert latencies and max(latencies) < 3, f"the monitor was busy for {max(latencies, default=0):.1f} s"


def _drive_options(slot: str, disk: Path) -> list[str]:
    kind = disk.suffix[1:]
    return ["-drive", f"file={disk},if=none,id=drive-{slot},format={kind},cache=none,detect-zeroes=on"]


def _blockdev_options(slot: str, disk: Path) -> list[str]:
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
