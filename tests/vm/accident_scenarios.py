"""Ordinary accidents: resized and shared disks, a restored store, and rebuilt or cloned VMs.

Like the VMs of `identity_scenarios`, these have no operating system and stay paused.
"""

from __future__ import annotations

import shutil
import subprocess
from dataclasses import replace
from pathlib import Path
from uuid import uuid4

from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR, list_points
from tests.harness.wait import wait_until
from tests.vm.identity_scenarios import SIZE, Domain, Images, Qemu
from tests.vm.site import DWCP_COMMAND, Site, run_json, scenario

MIB = 1 << 20


def _run(*command: str | Path | int) -> None:
    subprocess.run(list(map(str, command)), capture_output=True, check=True)


def _write(qemu: Qemu, offset: int) -> None:
    qemu.do("human-monitor-command", command_line=f'qemu-io -d scsi0 "write -P 7 {offset} 4k"')


@scenario("accidents under plain QEMU: a disk is shrunk and grown back", proxmox=False)
@scenario("accidents under Proxmox VE: a disk is shrunk and grown back", proxmox=True)
def resize_under_qemu(site: Site, *, proxmox: bool) -> None:
    site.start_receiver()
    qemu = Qemu(site, proxmox=proxmox)
    images = Images(site, qemu.vm)
    disk = images.random("one")
    qemu.add_image("one", disk)
    qemu.add_drive("drive-one", "one")
    qemu.attach(scsi0="drive-one")
    qemu.protect()
    # In the first case, all lost data is in a block that the guest writes to afterwards.
    for size, writes in ((SIZE - MIB // 2, [SIZE - 4096]), (MIB + 512, [SIZE - 4096]), (MIB // 2, [])):
        qemu.do("block_resize", node_name="drive-one", size=size)
        qemu.do("block_resize", node_name="drive-one", size=SIZE)
        for offset in writes:
            _write(qemu, offset)
        qemu.protect()
        images.check(f"shrinking to {size} bytes", scsi0=disk)
    assert not images.mismatches, images.mismatches
    assert qemu.protect() == 0


@scenario("accidents under libvirt: disks are resized, and the backing file of a shut-off VM changes")
def resize_under_libvirt(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    base = images.random("base")
    disks = {"sda": images.random("one"), "sdb": images.overlay("overlay", base)}
    domain.start(**disks)
    domain.protect()
    for name in disks:
        for size in (3 * MIB, SIZE):
            domain.virsh("blockresize", name, f"{size}B")
        domain.protect()
        images.check("virsh blockresize", **{name: disks[name]})

    domain.stop()
    domain.protect()
    # The new blocks are allocated, so nothing but their content distinguishes them from the old ones.
    _run("qemu-img", "resize", "--shrink", disks["sda"], MIB)
    _run("qemu-img", "resize", "--preallocation=full", disks["sda"], SIZE)
    domain.protect()
    images.check("qemu-img resize", **disks)
    _run("qemu-io", "-c", "write -P 7 0 64k", base)
    domain.protect()
    images.check("a write to the backing file", **disks)
    assert not images.mismatches, images.mismatches
    site.protect(domain.host, code=3)


@scenario("accidents under plain QEMU: other programs write to a shared and to a read-only disk")
def foreign_writes(site: Site) -> None:
    site.start_receiver()
    qemu = Qemu(site, proxmox=False)
    images = Images(site, qemu.vm)
    disks = {name: images.random(name) for name in ("shared", "constant")}
    for name, image in disks.items():
        raw = disks[name] = image.with_suffix(".raw")
        _run("qemu-img", "convert", "-O", "raw", image, raw)
        qemu.do("blockdev-add", driver="file", node_name=name, filename=str(raw), read_only=name != "shared")
        qemu.do("device_add", driver="scsi-hd", id=name, drive=name, share_rw=name == "shared")
    assert "writes of other VMs to a shared disk" in run_json(qemu.command)["stderr"]
    for name, raw in disks.items():
        with raw.open("r+b") as file:
            file.seek(2 * MIB)
            file.write(b"another program")
        qemu.protect()
        images.check("another program's write", **{name: raw})
    assert not images.mismatches, images.mismatches


@scenario("accidents under plain QEMU: the disk of a guest that has shut down is resized")
def resize_after_shutdown(site: Site) -> None:
    site.start_receiver()
    qemu = Qemu(site, proxmox=False)
    images = Images(site, qemu.vm)
    disk = images.random("one")
    qemu.add_image("one", disk)
    qemu.attach(scsi0="one")
    qemu.do("set-action", reboot="shutdown", shutdown="pause")
    qemu.do("cont")
    qemu.do("system_reset")
    wait_until("the guest is off", lambda: qemu.do("query-status")["status"] == "shutdown", seconds=60)
    qemu.protect()
    run_json(qemu.command, code=3)
    qemu.do("block_resize", node_name="one", size=MIB)
    qemu.do("block_resize", node_name="one", size=SIZE)
    qemu.protect()
    assert images.is_replicated("scsi0", disk)


@scenario("accidents: a shut-off VM is sent again after the replica store is restored from a backup")
def restored_store(site: Site) -> None:
    receiver = site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    disk, points_dir = images.random("one"), site.received_dir / POINTS_DIR
    domain.start(sda=disk)
    domain.stop()
    domain.protect()
    backup = shutil.copytree(points_dir, site.supervisor.directory / f"{site.name}-backup")
    _run("qemu-io", "-c", "write -P 7 0 64k", disk)
    domain.protect()
    receiver.kill()
    shutil.rmtree(points_dir)
    shutil.copytree(backup, points_dir)
    site.start_receiver()
    assert "sending it again" in site.protect(domain.host)["stderr"]
    assert images.is_replicated("sda", disk)
    site.protect(domain.host, code=3)


@scenario("accidents: a failover starts a rebuilt VM instead of the deleted one")
def rebuilt_vm(site: Site) -> None:
    region = site.start_region()
    images, domain = Images(site, site.name), Domain(site)
    for name in ("deleted", "rebuilt"):
        domain.uuid = uuid4()
        domain.start(sda=images.random(name))
        output = site.protect(domain.host)["stderr"]
        domain.stop()
        domain.virsh("undefine", "--checkpoints-metadata")
    assert "this name used to belong to" in output
    assert "superseded by" in region.vm(site.name)["why"]
    failover = [*DWCP_COMMAND, "failover", *region.options, "--source-is-off", "--at-a-time", "1", "--json"]
    run_json([*domain.host.prefix, *failover])
    assert domain.virsh("domuuid").strip() == str(domain.uuid)


@scenario("accidents: a clone with the same UUID leaves the history of its original alone")
def clone_with_same_uuid(site: Site) -> None:
    site.start_receiver()
    uuid, clone_site = uuid4(), replace(site, name=f"{site.name}-clone")
    images = Images(site, site.name)
    original, clone = (Qemu(each, proxmox=False, uuid=uuid) for each in (site, clone_site))
    disks = {qemu: images.random(qemu.vm) for qemu in (original, clone)}
    for qemu, disk in disks.items():
        qemu.add_image("one", disk)
        qemu.attach(scsi0="one")
    history = [run_json(original.command)["point"] for _ in range(2)]
    run_json([*clone.command, "--keep", "1"])
    assert [point.name for point in list_points(site.received_dir, site.name)] == history
    assert images.is_replicated("scsi0", disks[original])
    assert len(list_points(site.received_dir, clone.vm)) == 1


@scenario("accidents: a cron job on the old source exits with 8 after a failover")
def cron_job_after_failover(site: Site) -> None:
    region = site.start_region()
    images, domain = Images(site, site.name), Domain(site)
    domain.start(sda=images.random("one"))
    command = site.protect_command(domain.host, "--once", "--json")
    command[command.index(site.name)] = "--all"
    assert run_json(command)["late"] is None
    region.request(f"/v1/vms/{site.name}/takeover", method="POST")
    assert "Shut down this instance" in run_json(command, 8)["late"]
