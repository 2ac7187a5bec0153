"""What `dwcp protect` promises a host with Proxmox VE, with real machines that are started as its own."""

from __future__ import annotations

import re
import subprocess
from typing import Any

from dwcp_runtime.vms.recovery_points.store_layout import handles, points
from tests.harness.report import NotRunError
from tests.harness.wait import until
from tests.vm.proxmox import ProxmoxHost
from tests.vm.site import HERE, Site, scenario

FIRST_QEMU = 10
"""Machines of Proxmox VE have I/O threads, and older ones don't stand it."""


def _host(site: Site, name: str = "") -> ProxmoxHost:
    version = subprocess.run(["qemu-system-x86_64", "--version"], capture_output=True, text=True).stdout
    if int(re.findall(r"version (\d+)", version)[0]) < FIRST_QEMU:
        raise NotRunError(f"needs QEMU {FIRST_QEMU} or newer")
    return ProxmoxHost(site.supervisor, f"{site.name}{name}")


@scenario("under Proxmox VE, copies are frozen and of what changed, and start", drives=False)
@scenario("the same with a machine type of Proxmox VE before 10.0", drives=True)
def copies(site: Site, *, drives: bool) -> None:
    host = _host(site)
    site.receive()
    machine = host.start(site.guest, 101, site.images(2, mebibytes=64), drives=drives)
    first = host.protect(site, 101)
    machine.counts_on()
    second = host.protect(site, 101, "--except-disk", "scsi1")
    assert (first["compared"], first["frozen"], first["left_out"]) == (128 << 20, True, []), first
    assert second["compared"] < 16 << 20, second
    assert second["left_out"] == ["scsi1"], second
    machine.counts_on()
    site.drill("--from", site.received, "--expect", "vm: up, last count [1-9]", vm="101")


@scenario("Proxmox VE works with a machine as if nobody copied it", drives=False)
@scenario("so it does with a machine type before 10.0", drives=True)
def beside_proxmox(site: Site, *, drives: bool) -> None:
    host = _host(site)
    site.receive()
    images = site.images(mebibytes=64)
    machine = host.start(site.guest, 101, images, drives=drives, kernel_words="busy=20")
    machine.counts_on(beyond=5)
    disk = "drive-scsi0" if drives else "fscsi0"
    with host.watched(101):
        command = host.command(site, "101", "--every", "1", "--rate", "2M")
        protecting = site.supervisor.start(f"{site.name}-protect", command, environment=HERE)
        site.arrives()
        with host.locked(101):
            host.ask(101, "blockdev-snapshot-internal-sync", device="drive-scsi0", name="before")
        until("the log says why", lambda: "Proxmox VE is waiting" in protecting.log.read_text(), seconds=30)
        until("it goes on", lambda: host.is_locked(101), seconds=60)
        protecting.kill()
        configuration = host.configuration(101)
        before = configuration.read_text()
        with host.locked(101):
            nodes = [each["node-name"] for each in host.ask(101, "query-named-block-nodes")]
            assert not [name for name in nodes if name.startswith("dwcp-")], nodes
            configuration.write_text(f"lock: backup\n{before}")
            target = images[0].with_name("backup.qcow2")
            how: dict[str, Any] = {"job_id": "backup", "format": "qcow2", "sync": "full", "speed": 4 << 20}
            host.ask(101, "drive-backup", device=disk, target=str(target), **how)
        assert "locked the VM: backup" in host.protect(site, 101, code=3)["said"]
        until("their backup is complete", lambda: not host.ask(101, "query-block-jobs"), seconds=120)
        with host.locked(101):
            configuration.write_text(before)
        subprocess.run(["qemu-img", "check", "-q", target], check=True)
        host.protect(site, 101)
    machine.counts_on()


@scenario("a machine that moves to another host of Proxmox VE keeps its copies")
def moves(site: Site) -> None:
    old, new = _host(site, "-old"), _host(site, "-new")
    site.receive()
    old.start(site.guest, 101, site.images(mebibytes=64))
    old.protect(site, 101)
    machine = old.move(101, to=new)
    assert "no VM 101" in old.protect(site, 101, code=3)["said"]
    first = new.protect(site, 101)
    assert first["sent"] < 1 << 20, first
    machine.counts_on()
    assert new.protect(site, 101)["compared"] < 16 << 20
    assert handles(site.received) == ["101"]


@scenario("the next machine with a number of Proxmox VE leaves the copies of the last one")
def number_is_used_again(site: Site) -> None:
    host = _host(site)
    site.receive()
    images = site.images(3)
    old, other = (host.start(site.guest, 101 + place, [images[place]]) for place in range(2))
    for _ in range(2):
        host.protect_all(site)
    old.process.kill()
    before = [each.path for each in points(site.received, "101")]
    host.start(site.guest, 101, images[2:])
    for _ in range(2):
        host.protect(site, 101, "--keep", "1")
    assert [each.path for each in points(site.received, "101")] == before
    assert len(before) == 2
    assert len(handles(site.received)) == 3
    other.counts_on()
