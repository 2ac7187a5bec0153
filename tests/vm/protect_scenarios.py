"""What `dwcp protect` promises its host, with real machines and a real receiver. What becomes of copies is a
matter of `region_scenarios`."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.protect.nbd import NbdError
from dwcp_runtime.vms.protect.qemu import QemuMachine
from dwcp_runtime.vms.recovery_points.store_layout import points
from dwcp_runtime.vms.recovery_points.vm_config import left_out
from tests.harness.processes import Process
from tests.harness.report import NotRunError
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import until
from tests.vm.guest import counts
from tests.vm.qemu_vm import Console
from tests.vm.site import HERE, Site, scenario

PAGE: Final = CHECKOUT / "docs/guides/vm-replication.md"


@scenario("after the first copy only what changed is read")
def sends_changes(site: Site) -> None:
    site.receive()
    machine = site.machine(mebibytes=256)
    first = site.protect(machine)
    machine.counts_on()
    second = site.protect(machine)
    assert first["compared"] == 256 << 20, first
    assert second["compared"] < 16 << 20, second


@scenario("where the scratch file is full the view breaks, and the machine counts on")
def breaks_alone(site: Site) -> None:
    if os.geteuid() != 0:
        raise NotRunError("needs root, for a small file system")
    machine = site.machine(mebibytes=64, kernel_words="busy=20")
    small = site.supervisor.folder / f"{site.name}-small"
    small.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4M", "small", small], check=True)
    try:
        asyncio.run(_read_until_it_breaks(QemuMachine(path=machine.qmp, key="test", scratch=small)))
    finally:
        subprocess.run(["umount", small], check=True)
    machine.counts_on()


async def _read_until_it_breaks(machine: QemuMachine) -> None:
    async with machine.view("mark", since=None) as view:
        connection = view.disks[0].connections[0]
        with suppress(NbdError):
            async with asyncio.timeout(60):
                while True:
                    await asyncio.to_thread(connection.read, 0, memoryview(bytearray(connection.size)))


@scenario("a machine whose QEMU would not stand it is left alone")
def left_alone(site: Site) -> None:
    site.receive()
    machine = site.machine(io_thread=True)
    assert "the VM has I/O threads" in site.protect(machine, code=2)["said"]
    machine.counts_on()


@scenario("under libvirt, copies are frozen, of one moment and of what changed")
def copies_under_libvirt(site: Site) -> None:
    site.receive()
    libvirt, console = site.domain(site.images(2, mebibytes=64))
    libvirt.virsh("checkpoint-create-as", site.name, "somebody-elses")
    first = site.protect(libvirt)
    assert first["frozen"], first
    for _ in range(3):
        told = site.protect(libvirt)
        assert told["compared"] < 16 << 20, told
        one, other = (counts(site.newest().disk(disk))[-1][0] for disk in ("vda", "vdb"))
        assert one - other in (0, 1), f"one disk is of {one}, the other of {other}"
    assert "somebody-elses" in libvirt.virsh("checkpoint-list", site.name, "--name")
    console.counts_on()


@scenario("under libvirt, the backup and the freeze of another program stay")
def leaves_others_alone(site: Site) -> None:
    site.receive()
    libvirt, console = site.domain(site.images(mebibytes=64), beyond=5, kernel_words="busy=20")
    theirs = libvirt.folder / "theirs.xml"
    server = f"<server transport='unix' socket='{libvirt.folder}/theirs'/>"
    theirs.write_text(f"<domainbackup mode='pull'>{server}</domainbackup>")

    protecting = site.protecting(libvirt, "--rate", "2M")
    site.arrives()
    libvirt.virsh("domjobabort", site.name)
    libvirt.virsh("backup-begin", site.name, str(theirs))
    until("the copy is given up", lambda: "no recovery point" in protecting.log.read_text(), seconds=60)
    protecting.kill()
    site.protect(libvirt, code=3)
    assert str(libvirt.folder) in libvirt.virsh("backup-dumpxml", site.name), "their backup is gone"
    libvirt.virsh("domjobabort", site.name)

    libvirt.virsh("domfsfreeze", site.name)
    assert not site.protect(libvirt)["frozen"]
    status = libvirt.virsh("qemu-agent-command", site.name, '{"execute": "guest-fsfreeze-status"}')
    assert "frozen" in status, "the guest was thawed"
    libvirt.virsh("domfsthaw", site.name)
    console.counts_on()


@scenario("under libvirt, a machine counts on when what copies it is killed")
def survives_a_kill_under_libvirt(site: Site) -> None:
    site.receive()
    libvirt, console = site.domain(site.images(2, mebibytes=64), beyond=5, kernel_words="busy=20")
    for _ in range(3):
        protecting = site.protecting(libvirt, "--rate", "2M")
        site.arrives()
        protecting.kill()
        console.counts_on(beyond=console.count + 2)
    site.protect(libvirt)
    console.counts_on()
    assert "backup" not in libvirt.virsh("domjobinfo", site.name).lower(), "a backup goes on"


@scenario("under libvirt, an old qcow2 disk is copied, too")
def old_disk(site: Site) -> None:
    site.receive()
    images = site.images()
    subprocess.run(["qemu-img", "amend", "-o", "compat=0.10", images[0]], check=True)
    host, _ = site.domain(images)
    for _ in range(2):
        assert "every sync reads vda in full" in site.protect(host)["said"]


@scenario("under libvirt, a protected machine goes back to a snapshot by documented commands")
def back_to_a_snapshot(site: Site) -> None:
    site.receive()
    host, _ = site.domain(site.images())
    host.virsh("snapshot-create-as", site.name, "before")
    assert "before you run `virsh snapshot-revert`" in site.protect(host)["said"]
    found = re.search(r"^for checkpoint in .*\n.*snapshot-revert.*", PAGE.read_text(), re.MULTILINE)
    assert found, f"{PAGE} has no commands for this"
    commands = found[0].replace("web-1", site.name).replace("SNAPSHOT", "before")
    done = subprocess.run([*host.inside, "sh", "-ec", commands], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    assert "running" in host.virsh("domstate", site.name)
    assert site.protect(host)["late"] is None


class Host:
    """One with machines, and with services that copy them."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.libvirt = site.libvirt()
        self.state = ("--state", str(site.supervisor.folder / f"{site.name}-state"))
        self._services = 0

    def start(self, name: str, *, disks: int = 1) -> Console:
        images = replace(self.site, name=f"{self.site.name}-{name}").images(disks)
        return self.libvirt.start(self.site.guest, name, images, kernel_words="pause=2")

    def serve(self, name: str, *words: str) -> Process:
        self._services += 1
        command = replace(self.site, name=name).command(self.libvirt, *self.state, "--every", "5", *words)
        return self.site.supervisor.start(f"{self.site.name}-all-{self._services}", command, environment=HERE)

    def copied(self, name: str, *, more: int = 1) -> None:
        """Wait for so many further copies."""
        before = self._copies(name)
        until(f"{name} is copied", lambda: len(self._copies(name) - before) >= more, seconds=120)

    def _copies(self, name: str) -> set[Path]:
        return {each.path for each in points(self.site.received, name)}


@scenario("one service copies each machine of a host, also one that comes, and no other")
def one_service_for_a_host(site: Site) -> None:
    site.receive()
    host = Host(site)
    console = host.start("db", disks=2)
    host.start("test-1")
    console.counts_on()
    but = ("--except", "test-*", "--except", "db:vdb")
    service = host.serve("--all", *but)
    host.copied("db", more=2)
    service.kill()

    service = host.serve("--all", *but)
    host.copied("db")
    log = service.log.read_text()
    assert "skipping test-1: matched by --except" in log, log
    assert "initial sync" not in log, "it began anew after a kill"
    late = host.start("web")
    late.counts_on()
    host.copied("web")
    # It ends without a word.
    host.libvirt.virsh("destroy", "web")
    host.copied("db", more=3)
    assert "no recovery point" not in service.log.read_text(), service.log.read_text()

    # Whoever names a machine has it, and hears of the others.
    replace(site, name="db").protect(host.libvirt, *host.state)
    own = host.serve("db")
    until("--all leaves it", lambda: "skipping db: already replicated" in service.log.read_text(), seconds=60)
    host.copied("db", more=2)
    until("it tells of others", lambda: "not replicated: test-1;" in own.log.read_text(), seconds=60)
    own.kill()
    host.copied("db", more=2)

    found = next(each for each in points(site.received, "db") if left_out(each.record))
    assert left_out(found.record) == ("vdb",), "the copy passes for whole"
    assert [disk.name for disk in found.record.disks] == ["vda"]
    assert not points(site.received, "test-1")
    console.counts_on()
