"""Check `dwcp protect` on a simulated Proxmox VE host, with real VMs that are started as Proxmox VE does."""

from __future__ import annotations

import re
import subprocess
from typing import Any

from dwcp_runtime.vms.recovery_points.store_layout import list_handles, list_points
from tests.harness.report import StepSkippedError
from tests.harness.wait import wait_until
from tests.vm.proxmox import ProxmoxHost
from tests.vm.site import CHECKOUT_ENV, Site, scenario

MIN_QEMU_VERSION = 10
"""Proxmox VE VMs have I/O threads, which older QEMU versions cannot replicate safely."""


def _host(site: Site, name: str = "") -> ProxmoxHost:
    version = subprocess.run(["qemu-system-x86_64", "--version"], capture_output=True, text=True).stdout
    if int(re.findall(r"version (\d+)", version)[0]) < MIN_QEMU_VERSION:
        raise StepSkippedError(f"needs QEMU {MIN_QEMU_VERSION} or newer")
    return ProxmoxHost(site.supervisor, f"{site.name}{name}")


@scenario("Proxmox VE recovery points are quiesced, incremental and bootable", drives=False)
@scenario(
    "Proxmox VE recovery points are quiesced, incremental and bootable with machine types before 10.0",
    drives=True,
)
def replicates_and_boots(site: Site, *, drives: bool) -> None:
    host = _host(site)
    site.start_receiver()
    vm = host.start(site.guest, 101, site.create_images(2, mebibytes=64), drives=drives)
    first = host.protect(site, 101)
    vm.wait_for_count()
    second = host.protect(site, 101, "--except-disk", "scsi1")
    assert (first["compared"], first["frozen"], first["left_out"]) == (128 << 20, True, []), first
    assert second["compared"] < 16 << 20, second
    assert second["left_out"] == ["scsi1"], second
    vm.wait_for_count()
    site.drill("--from", site.received_dir, "--expect", "vm: up, last count [1-9]", vm="101")


@scenario("Proxmox VE snapshots and backups work during replication", drives=False)
@scenario(
    "Proxmox VE snapshots and backups work during replication with machine types before 10.0", drives=True
)
def coexists_with_proxmox(site: Site, *, drives: bool) -> None:
    host = _host(site)
    site.start_receiver()
    images = site.create_images(mebibytes=64)
    vm = host.start(site.guest, 101, images, drives=drives, kernel_args="busy=20")
    vm.wait_for_count(beyond=5)
    disk = "drive-scsi0" if drives else "fscsi0"
    with host.poll_status(101):
        command = host.command(site, "101", "--every", "1", "--rate", "2M")
        sender = site.supervisor.start(f"{site.name}-protect", command, environment=CHECKOUT_ENV)
        site.wait_for_partial_sync()
        with host.locked(101):
            host.qmp(101, "blockdev-snapshot-internal-sync", device="drive-scsi0", name="before")
        wait_until(
            "the sender yields the lock",
            lambda: "Proxmox VE is waiting" in sender.log.read_text(),
            seconds=30,
        )
        wait_until("replication resumes", lambda: host.is_locked(101), seconds=60)
        sender.kill()
        configuration = host.configuration(101)
        before = configuration.read_text()
        with host.locked(101):
            nodes = [each["node-name"] for each in host.qmp(101, "query-named-block-nodes")]
            assert not [name for name in nodes if name.startswith("dwcp-")], nodes
            configuration.write_text(f"lock: backup\n{before}")
            target = images[0].with_name("backup.qcow2")
            arguments: dict[str, Any] = {
                "job_id": "backup",
                "format": "qcow2",
                "sync": "full",
                "speed": 4 << 20,
            }
            host.qmp(101, "drive-backup", device=disk, target=str(target), **arguments)
        assert "locked the VM: backup" in host.protect(site, 101, code=3)["stderr"]
        wait_until("the backup is complete", lambda: not host.qmp(101, "query-block-jobs"), seconds=120)
        with host.locked(101):
            configuration.write_text(before)
        subprocess.run(["qemu-img", "check", "-q", target], check=True)
        host.protect(site, 101)
    vm.wait_for_count()


@scenario("a Proxmox VE VM keeps its recovery points after a live migration")
def live_migration(site: Site) -> None:
    old, new = _host(site, "-old"), _host(site, "-new")
    site.start_receiver()
    old.start(site.guest, 101, site.create_images(mebibytes=64))
    old.protect(site, 101)
    vm = old.migrate(101, to=new)
    assert "no VM 101" in old.protect(site, 101, code=3)["stderr"]
    first = new.protect(site, 101)
    assert first["sent"] < 1 << 20, first
    vm.wait_for_count()
    assert new.protect(site, 101)["compared"] < 16 << 20
    assert list_handles(site.received_dir) == ["101"]


@scenario("a reused Proxmox VE VMID leaves the previous VM's recovery points intact")
def reused_vmid(site: Site) -> None:
    host = _host(site)
    site.start_receiver()
    images = site.create_images(3)
    old, other = (host.start(site.guest, 101 + index, [images[index]]) for index in range(2))
    for _ in range(2):
        host.protect_all(site)
    old.process.kill()
    before = [each.path for each in list_points(site.received_dir, "101")]
    host.start(site.guest, 101, images[2:])
    for _ in range(2):
        host.protect(site, 101, "--keep", "1")
    assert [each.path for each in list_points(site.received_dir, "101")] == before
    assert len(before) == 2
    assert len(list_handles(site.received_dir)) == 3
    other.wait_for_count()
