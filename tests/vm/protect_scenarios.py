"""Check how `dwcp protect` affects its host and VMs, with real VMs and a real receiver.

`region_loss_scenarios.py` covers what happens to the recovery points afterwards.
"""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final
from unittest.mock import patch

from dwcp_runtime.vms.protect import scratch_space
from dwcp_runtime.vms.protect.nbd import NbdError
from dwcp_runtime.vms.protect.qemu import QemuVm
from dwcp_runtime.vms.recovery_points.store_layout import list_points
from dwcp_runtime.vms.recovery_points.vm_config import excluded_disks
from tests.harness.processes import Process
from tests.harness.report import StepSkippedError
from tests.harness.toolchain import CHECKOUT
from tests.harness.wait import wait_until
from tests.vm.guest import read_counter
from tests.vm.qemu_vm import Console
from tests.vm.site import CHECKOUT_ENV, Site, scenario

GUIDE: Final = CHECKOUT / "docs/guides/vm-replication.md"


@scenario("incremental sync reads only the changed blocks")
def incremental_sync(site: Site) -> None:
    site.start_receiver()
    vm = site.start_new_vm(mebibytes=256)
    first = site.protect(vm)
    vm.wait_for_count()
    second = site.protect(vm)
    assert first["compared"] == 256 << 20, first
    assert second["compared"] < 16 << 20, second


@scenario("full scratch space fails the point-in-time export, and the VM keeps running")
def full_scratch_space(site: Site) -> None:
    if os.geteuid() != 0:
        raise StepSkippedError("needs root, for a small file system")
    vm = site.start_new_vm(mebibytes=64, kernel_args="busy=20")
    scratch_dir = site.supervisor.directory / f"{site.name}-small"
    scratch_dir.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4M", "small", scratch_dir], check=True)
    try:
        # Without the floor, this shows what QEMU does if another program fills the volume at once.
        with patch.object(scratch_space, "MIN_FREE_BYTES", 0):
            asyncio.run(_read_until_export_fails(QemuVm(path=vm.qmp, key="test", scratch=scratch_dir)))
    finally:
        subprocess.run(["umount", scratch_dir], check=True)
    vm.wait_for_count()


async def _read_until_export_fails(vm: QemuVm) -> None:
    async with vm.view("mark", since=None) as view:
        connection = view.disks[0].connections[0]
        with suppress(NbdError):
            async with asyncio.timeout(60):
                while True:
                    await asyncio.to_thread(connection.read, 0, memoryview(bytearray(connection.size)))


@scenario("replication refuses a VM with I/O threads, and the VM keeps running")
def io_threads_are_refused(site: Site) -> None:
    site.start_receiver()
    vm = site.start_new_vm(io_thread=True)
    assert "the VM has I/O threads" in site.protect(vm, code=2)["stderr"]
    vm.wait_for_count()


@scenario("replication under libvirt is quiesced, consistent across disks and incremental")
def replicates_under_libvirt(site: Site) -> None:
    site.start_receiver()
    libvirt, console = site.start_domain(site.create_images(2, mebibytes=64))
    libvirt.virsh("checkpoint-create-as", site.name, "somebody-elses")
    first = site.protect(libvirt)
    assert first["frozen"], first
    for _ in range(3):
        result = site.protect(libvirt)
        assert result["compared"] < 16 << 20, result
        one, other = (read_counter(site.newest_point().disk(disk))[-1][0] for disk in ("vda", "vdb"))
        assert one - other in (0, 1), f"the disks have different counters: {one} and {other}"
    assert "somebody-elses" in libvirt.virsh("checkpoint-list", site.name, "--name")
    console.wait_for_count()


@scenario("replication under libvirt preserves another program's backup job and freeze")
def preserves_foreign_backup_and_freeze(site: Site) -> None:
    site.start_receiver()
    libvirt, console = site.start_domain(site.create_images(mebibytes=64), beyond=5, kernel_args="busy=20")
    foreign_backup = libvirt.directory / "theirs.xml"
    server = f"<server transport='unix' socket='{libvirt.directory}/theirs'/>"
    foreign_backup.write_text(f"<domainbackup mode='pull'>{server}</domainbackup>")

    sender = site.start_sender(libvirt, "--rate", "2M")
    site.wait_for_partial_sync()
    libvirt.virsh("domjobabort", site.name)
    libvirt.virsh("backup-begin", site.name, str(foreign_backup))
    wait_until("the sync is aborted", lambda: "no recovery point" in sender.log.read_text(), seconds=60)
    sender.kill()
    site.protect(libvirt, code=3)
    assert str(libvirt.directory) in libvirt.virsh("backup-dumpxml", site.name), "the foreign backup is gone"
    libvirt.virsh("domjobabort", site.name)

    libvirt.virsh("domfsfreeze", site.name)
    assert not site.protect(libvirt)["frozen"]
    status = libvirt.virsh("qemu-agent-command", site.name, '{"execute": "guest-fsfreeze-status"}')
    assert "frozen" in status, "the guest was thawed"
    libvirt.virsh("domfsthaw", site.name)
    console.wait_for_count()


@scenario("a VM under libvirt keeps running when the replication sender is killed")
def survives_a_kill_under_libvirt(site: Site) -> None:
    site.start_receiver()
    libvirt, console = site.start_domain(site.create_images(2, mebibytes=64), beyond=5, kernel_args="busy=20")
    for _ in range(3):
        sender = site.start_sender(libvirt, "--rate", "2M")
        site.wait_for_partial_sync()
        sender.kill()
        console.wait_for_count(beyond=console.count + 2)
    site.protect(libvirt)
    console.wait_for_count()
    assert "backup" not in libvirt.virsh("domjobinfo", site.name).lower(), "a backup job is still running"


@scenario("replication under libvirt reads a qcow2 0.10 disk in full on every sync")
def old_qcow2_format(site: Site) -> None:
    site.start_receiver()
    images = site.create_images()
    subprocess.run(["qemu-img", "amend", "-o", "compat=0.10", images[0]], check=True)
    host, _ = site.start_domain(images)
    for _ in range(2):
        assert "every sync reads vda in full" in site.protect(host)["stderr"]


@scenario("a replicated VM under libvirt reverts to a snapshot with the documented commands")
def snapshot_revert(site: Site) -> None:
    site.start_receiver()
    host, _ = site.start_domain(site.create_images())
    host.virsh("snapshot-create-as", site.name, "before")
    assert "before you run `virsh snapshot-revert`" in site.protect(host)["stderr"]
    match = re.search(r"^for checkpoint in .*\n.*snapshot-revert.*", GUIDE.read_text(), re.MULTILINE)
    assert match, f"{GUIDE} has no commands for this"
    commands = match[0].replace("web-1", site.name).replace("SNAPSHOT", "before")
    result = subprocess.run([*host.prefix, "sh", "-ec", commands], capture_output=True, text=True)
    assert result.returncode == 0, result.stderr
    assert "running" in host.virsh("domstate", site.name)
    assert site.protect(host)["late"] is None


class Host:
    """A libvirt host with several VMs, and the `dwcp protect` services that replicate them."""

    def __init__(self, site: Site) -> None:
        self.site = site
        self.libvirt = site.libvirt()
        self.state = ("--state", str(site.supervisor.directory / f"{site.name}-state"))
        self._services = 0

    def start(self, name: str, *, disks: int = 1) -> Console:
        images = replace(self.site, name=f"{self.site.name}-{name}").create_images(disks)
        return self.libvirt.start(self.site.guest, name, images, kernel_args="pause=2")

    def start_service(self, name: str, *args: str) -> Process:
        self._services += 1
        command = replace(self.site, name=name).protect_command(
            self.libvirt, *self.state, "--every", "5", *args
        )
        return self.site.supervisor.start(
            f"{self.site.name}-all-{self._services}", command, environment=CHECKOUT_ENV
        )

    def wait_for_points(self, name: str, *, count: int = 1) -> None:
        """Wait for `count` new recovery points of a VM."""
        before = self._point_paths(name)
        wait_until(
            f"{name} is replicated", lambda: len(self._point_paths(name) - before) >= count, seconds=120
        )

    def _point_paths(self, name: str) -> set[Path]:
        return {each.path for each in list_points(self.site.received_dir, name)}


@scenario("replication with --all covers existing and new libvirt VMs, and skips excluded ones")
def protect_all_vms(site: Site) -> None:
    site.start_receiver()
    host = Host(site)
    console = host.start("db", disks=2)
    host.start("test-1")
    console.wait_for_count()
    exclusions = ("--except", "test-*", "--except", "db:vdb")
    service = host.start_service("--all", *exclusions)
    host.wait_for_points("db", count=2)
    service.kill()

    service = host.start_service("--all", *exclusions)
    host.wait_for_points("db")
    log = service.log.read_text()
    assert "skipping test-1: matched by --except" in log, log
    assert "initial sync" not in log, "the kill caused another initial sync"
    new_vm = host.start("web")
    new_vm.wait_for_count()
    host.wait_for_points("web")
    # A VM that stops must not cause an error message.
    host.libvirt.virsh("destroy", "web")
    host.wait_for_points("db", count=3)
    assert "no recovery point" not in service.log.read_text(), service.log.read_text()

    # A service for one named VM takes it over from `--all`, and reports the VMs that are not replicated.
    replace(site, name="db").protect(host.libvirt, *host.state)
    dedicated = host.start_service("db")
    wait_until(
        "--all skips db", lambda: "skipping db: already replicated" in service.log.read_text(), seconds=60
    )
    host.wait_for_points("db", count=2)
    wait_until(
        "test-1 is reported", lambda: "not replicated: test-1;" in dedicated.log.read_text(), seconds=60
    )
    dedicated.kill()
    host.wait_for_points("db", count=2)

    point = next(each for each in list_points(site.received_dir, "db") if excluded_disks(each.record))
    assert excluded_disks(point.record) == ("vdb",), "the recovery point does not list the excluded disk"
    assert [disk.name for disk in point.record.disks] == ["vda"]
    assert not list_points(site.received_dir, "test-1")
    console.wait_for_count()
