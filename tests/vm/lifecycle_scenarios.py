"""Replication across a VM's life cycle: shutdowns, renames, restarts, and writes that tracking misses.

Like the VMs of `identity_scenarios`, these have no operating system and stay paused.
"""

from __future__ import annotations

import json
import os
import signal
import subprocess
from dataclasses import replace
from pathlib import Path
from uuid import uuid4

from dwcp_runtime.vms.recovery_points.store_layout import list_points
from tests import worker
from tests.harness.wait import wait_until
from tests.vm.identity_scenarios import DOMAIN, SIZE, Domain, Images, Qemu
from tests.vm.site import CHECKOUT_ENV, Site, run_json, scenario

WRITE = 64 << 10


def _run(*command: str | Path) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def _bitmaps(image: Path) -> list[str]:
    details = json.loads(_run("qemu-img", "info", "--output=json", image))["format-specific"]["data"]
    return [each["name"] for each in details.get("bitmaps", [])]


def _write(image: Path, offset: int = 0) -> None:
    """Write to the image of a shut-off VM through QEMU, which updates the bitmaps."""
    _run("qemu-io", "-c", f"write -P {os.urandom(1)[0]} {offset} {WRITE}", image)


def _write_untracked(image: Path, offset: int) -> None:
    """Change a byte of the guest's data in the file itself, as a faulty tool or storage system would."""
    extents = json.loads(_run("qemu-img", "map", "--force-share", "--output=json", image))
    extent = next(each for each in extents if each["start"] + each["length"] > offset)
    with image.open("r+b", buffering=0) as file:
        at = extent["offset"] + offset - extent["start"]
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, at)[0] ^ 1]), at)


@scenario("life cycle: writes that changed block tracking missed are found and repaired")
def untracked_writes(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    disks = {"sda": images.random("one"), "sdb": images.random("two")}
    domain.start(**disks)
    domain.protect()
    _write_untracked(disks["sda"], 1 << 20)
    _write_untracked(disks["sdb"], SIZE // 2)
    assert domain.protect() == 0, "neither the first slice nor the end of a disk has the changed blocks"
    assert not images.is_replicated("sda", disks["sda"])
    result = site.protect(domain.host)
    assert "warning: changed block tracking missed a write to sda near byte 1048576" in result["stderr"], (
        result
    )
    images.check("a mismatch", **disks)
    assert domain.protect() == 0

    _write_untracked(disks["sdb"], 0)
    assert site.protect(domain.host, "--compare-all")["compared"] == 2 * SIZE
    images.check("--compare-all", **disks)
    assert not images.mismatches, images.mismatches


@scenario("life cycle: a shut-off VM gets one final recovery point")
def final_point(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    one, overlay = images.random("one"), images.overlay("overlay", images.random("base"))
    domain.start(sda=one, sdb=overlay)
    domain.protect()
    assert (site.newest_point().record.stopped, site.newest_point().record.autostart) == (False, False)

    domain.stop()
    _write(overlay)
    result = site.protect(domain.host)
    assert (result["stopped"], result["compared"]) == (True, WRITE), result
    images.check("a shutdown", sda=one, sdb=overlay)
    assert "has not changed since its final recovery point" in site.protect(domain.host, code=3)["error"]
    domain.virsh("autostart")
    domain.protect()
    assert (site.newest_point().record.stopped, site.newest_point().record.autostart) == (True, True)

    # A final recovery point of another image must not leave its digests for the original one.
    domain.start(sda=images.random("other"), sdb=overlay)
    domain.stop()
    assert domain.protect() == SIZE + WRITE
    domain.start(sda=one, sdb=overlay)
    result = site.protect(domain.host)
    assert (result["stopped"], result["compared"]) == (False, WRITE), result
    images.check("a restart", sda=one, sdb=overlay)

    domain.virsh("snapshot-create-as", "--disk-only", "--no-metadata")
    pid = int((domain.host.directory / f"run/libvirt/qemu/{site.name}.pid").read_text())
    _run(*domain.host.prefix, "sh", "-c", f"kill -KILL {pid}")
    wait_until("libvirt notices the crash", lambda: "shut off" in domain.virsh("domstate"), seconds=60)
    result = site.protect(domain.host)
    assert (result["stopped"], result["frozen"]) == (False, False), "a failover must start a crashed VM"
    images.check("a snapshot and a crash", sda=one, sdb=overlay)
    site.protect(domain.host, code=3)
    assert not images.mismatches, images.mismatches


@scenario("life cycle: a VM can start during its final sync, which then creates no recovery point")
def start_during_final_sync(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    disk = images.random("one")
    domain.start(sda=disk)
    domain.stop()
    sender = site.start_sender(domain.host, "--once", "--rate", "1M")
    wait_until("the sync begins", lambda: "final recovery point" in sender.log.read_text(), seconds=60)
    domain.virsh("start", "--paused")
    assert sender.handle.wait(60) == 3, sender.log_tail()
    assert "was started during the sync" in sender.log.read_text(), sender.log_tail()
    assert not list_points(site.received_dir, site.name)
    domain.stop()

    sender = site.start_sender(domain.host, "--once", "--rate", "1M")
    wait_until("the sync begins", lambda: "final recovery point" in sender.log.read_text(), seconds=60)
    os.killpg(sender.handle.pid, signal.SIGKILL)
    wait_until(
        "qemu-nbd exits with its client",
        lambda: "qemu-nbd" not in _run(*domain.host.prefix, "sh", "-c", "cat /proc/*/cmdline || true"),
        seconds=60,
    )
    domain.protect()
    assert images.is_replicated("sda", disk)


@scenario("life cycle: --all sends a final recovery point, and names a VM that it never saw running")
def final_points_of_all_vms(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    domain.start(sda=images.random("one"))
    domain.stop()
    command = replace(site, name="--all").protect_command(domain.host, "--every", "1")
    command += ["--state", str(site.supervisor.directory / f"{site.name}-state")]
    service = site.supervisor.start(f"{site.name}-all", command, environment=CHECKOUT_ENV)
    wait_until(
        "--all names it", lambda: f"skipping {site.name}: shut off" in service.log.read_text(), seconds=60
    )

    def stopped() -> list[bool]:
        return [each.record.stopped for each in list_points(site.received_dir, site.name)]

    domain.virsh("start", "--paused")
    wait_until("it is replicated", lambda: bool(stopped()), seconds=60, details=service.log_tail)
    domain.stop()
    wait_until(
        "the final recovery point is complete",
        lambda: "is complete" in service.log.read_text().partition("its final recovery point")[2],
        seconds=60,
        details=service.log_tail,
    )
    service.kill()
    subprocess.run([*command, "--once"], check=True, env={**os.environ, **CHECKOUT_ENV})
    assert sum(stopped()) == 1, stopped()


@scenario("life cycle: plain QEMU with -no-shutdown gets one final recovery point")
def final_point_under_qemu(site: Site) -> None:
    site.start_receiver()
    qemu = Qemu(site, proxmox=False)
    qemu.add_image("one", Images(site, qemu.vm).random("one"))
    qemu.attach(scsi0="one")
    assert not run_json(qemu.command)["stopped"]
    qemu.do("set-action", reboot="shutdown", shutdown="pause")
    qemu.do("cont")
    qemu.do("system_reset")
    wait_until("the guest is off", lambda: qemu.do("query-status")["status"] == "shutdown", seconds=60)
    assert run_json(qemu.command)["stopped"]
    assert "has not changed" in run_json(qemu.command, code=3)["error"]
    qemu.do("human-monitor-command", command_line='qemu-io -d scsi0 "aio_write -P 7 0 64k"')
    assert qemu.protect() == WRITE


@scenario("life cycle: bitmaps do not pile up after a rename, a reattached disk or a transient restart")
def leftover_bitmaps(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    host, one, two = domain.host, images.random("one"), images.random("two")
    domain.start(sda=one, sdb=two)
    second = replace(site, name=f"{site.name}-second", port=worker.port())
    second.start_receiver()
    domain.virsh("checkpoint-create-as", "foreign")
    replace(site, port=second.port).protect(host)
    neighbors = set(domain.virsh("checkpoint-list", "--name").split())
    domain.protect()
    domain.protect()
    old = set(domain.virsh("checkpoint-list", "--name").split()) - neighbors

    domain.virsh("detach-disk", "sdb")
    domain.protect()
    domain.virsh("attach-disk", str(two), "sdb", "--subdriver", "qcow2", "--targetbus", "scsi")
    domain.protect()
    domain.stop()
    assert old.isdisjoint(_bitmaps(two)), "bitmaps from before the disk was detached"

    old = set(domain.virsh("checkpoint-list", "--name").split()) - neighbors
    domain.virsh("domrename", "renamed")
    host.virsh("start", "renamed", "--paused")
    renamed = replace(site, name="renamed")
    state = ("--state", str(site.supervisor.directory / f"{site.name}-state"))
    renamed.protect(host, *state)
    checkpoints = set(host.virsh("checkpoint-list", "renamed", "--name").split())
    assert old.isdisjoint(checkpoints), checkpoints
    assert neighbors <= checkpoints, checkpoints

    definition = host.directory / "transient.xml"
    definition.write_text(host.virsh("dumpxml", "renamed", "--inactive"))
    host.virsh("undefine", "renamed", "--checkpoints-metadata")
    for _ in range(2):
        host.virsh("destroy", "renamed", "--graceful")
        host.virsh("create", str(definition), "--paused")
        renamed.protect(host, *state)
    host.virsh("destroy", "renamed", "--graceful")
    bitmaps = [*_bitmaps(one), *_bitmaps(two)]
    assert neighbors <= set(bitmaps), bitmaps
    assert len(set(bitmaps) - neighbors) == 2, f"expected one of ours per disk: {bitmaps}"


@scenario("life cycle: block devices and pool volumes get a final recovery point")
def block_device_and_volume(site: Site) -> None:
    site.start_receiver()
    images, domain = Images(site, site.name), Domain(site)
    volume = images.random("volume")
    raw = volume.with_name("device.raw")
    raw.write_bytes(os.urandom(SIZE))
    device = _run("losetup", "--find", "--show", raw).strip()
    try:
        domain.host.virsh("pool-create-as", "images", "dir", "--target", str(volume.parent))
        disks = (
            f"<disk type='block'><source dev='{device}'/><target dev='sda' bus='scsi'/></disk>"
            "<disk type='volume'><driver name='qemu' type='qcow2'/>"
            f"<source pool='images' volume='{volume.name}'/><target dev='sdb' bus='scsi'/></disk>"
        )
        definition = domain.host.directory / "domain.xml"
        definition.write_text(DOMAIN.format(name=site.name, uuid=uuid4(), disks=disks))
        domain.host.virsh("define", str(definition))
        assert "another host may be writing" in site.protect(domain.host, code=3)["error"]
        domain.virsh("start", "--paused")
        domain.stop()
        assert site.protect(domain.host)["stopped"]
        site.protect(domain.host, code=3)
        _run("qemu-io", "-f", "raw", "-c", f"write -P 7 0 {WRITE}", device)
        domain.protect()
        images.check("a write to the device", sda=Path(device), sdb=volume)
        assert not images.mismatches, images.mismatches
    finally:
        _run("losetup", "--detach", device)
