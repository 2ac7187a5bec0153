"""Fail over a VM after its region is lost, using only the API and the replica store of the other region."""

from __future__ import annotations

import json
import random
import re
import signal
import time
from collections.abc import Callable
from datetime import datetime
from itertools import cycle
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.recovery_points import store_layout
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE, USED_FILE, disk_file
from tests.fakes.point_store import editing_seal
from tests.harness.wait import wait_until
from tests.vm.guest import MAX_TIMESTAMP_LAG_SECONDS, read_counter
from tests.vm.libvirt import STATE_DIR
from tests.vm.qemu_vm import Console
from tests.vm.site import Region, Site, count_at_boot, scenario
from tests.web_ui.harness import browser, copy_failover_script, sign_in

POINT_COUNT: Final = 50
"""The number of recovery points that the consistency scenario checks."""


def _script_from_api(region: Region, site: Site) -> Path:
    script = region.start_script(site.name, "qemu")
    assert f"{site.name} must be off" in script.read_text()
    return script


def _script_from_web_ui(region: Region, site: Site) -> Path:
    script = site.supervisor.directory / f"{site.name}-copied.sh"
    with browser() as chromium:
        tab = chromium.new_context(permissions=["clipboard-read"]).new_page()
        sign_in(tab, f"{region.url}/#vm={site.name}", region.token)
        script.write_text(copy_failover_script(tab))
    return script


@scenario(
    "failover after region loss: the API reports the age of the newest recovery point, and its script "
    "boots the VM from it",
    commands=_script_from_api,
)
@scenario("failover with the script copied from the web UI boots the VM", commands=_script_from_web_ui)
def lost_region(site: Site, commands: Callable[[Region, Site], Path]) -> None:
    region = site.start_region()
    vm = site.start_new_vm()
    sender = site.start_sender(vm, "--every", "2")
    wait_until(
        "two recovery points arrive",
        lambda: len(region.points(site.name)) >= 2,
        seconds=180,
        details=sender.log_tail,
    )
    sender.kill()
    vm.process.kill()
    _delete_disks(site)

    newest = region.vm(site.name)["newest"]
    point_in_time = datetime.fromisoformat(newest["instant"]).timestamp()
    assert abs(time.time() - newest["age"] - point_in_time) < 5, newest
    started = site.fail_over_to_qemu(region, script=commands(region, site))
    _assert_resumes_from(site, started, point_in_time)
    assert region.vm(site.name)["takeover"]["point"] == newest["point"]


def _delete_disks(site: Site) -> None:
    for image in site.supervisor.directory.glob(f"{site.name}-*.qcow2"):
        image.unlink()


def _assert_resumes_from(site: Site, console: Console, instant: float) -> None:
    """Check that the VM runs, and has everything that was written until just before `instant`."""
    console.wait_for_count()
    last, written = read_counter(site.newest_point().disk("vda"))[-1]
    assert last == count_at_boot(console)
    assert console.count > last
    assert written >= instant - MAX_TIMESTAMP_LAG_SECONDS, (
        f"the data is {instant - written:.1f} s older than reported"
    )


def _replicate_and_lose_domain(site: Site, *disks: Path) -> Region:
    """Return a region with a recovery point of a libvirt VM whose host has been destroyed."""
    region = site.start_region()
    old, _ = site.start_domain(disks)
    site.protect(old)
    old.destroy()
    return region


@scenario("failover under libvirt boots the VM, and its replication resumes")
def lost_region_under_libvirt(site: Site) -> None:
    region = _replicate_and_lose_domain(site, *site.create_images(2))
    _delete_disks(site)
    instant = datetime.fromisoformat(region.vm(site.name)["newest"]["instant"]).timestamp()
    new = site.libvirt("-elsewhere")
    site.install_kernel(new)
    region.fail_over(new, site.name)
    _assert_resumes_from(site, new.console(site.name), instant)
    # The VM carries the failover ID from its start, so its recovery points are not marked as diverged.
    result = site.protect(new)
    assert result["late"] is None, result
    assert region.vm(site.name)["newest"]["point"] == result["point"]


@scenario("instant recovery under libvirt boots a VM before its disks arrive, and later without the region")
def instant_recovery(site: Site) -> None:
    region = _replicate_and_lose_domain(site, *site.create_images(mebibytes=256))
    new = site.libvirt("-elsewhere")
    site.install_kernel(new)
    region.fail_over(new, site.name, "&atOnce=1")
    region.store.kill()
    console = new.console(site.name)
    console.wait_for_count()
    new.virsh("destroy", site.name)
    # The VM no longer depends on the region.
    new.virsh("start", site.name)
    wait_until("the VM restarts", lambda: re.search(r"up, last count [1-9]", console.text), seconds=180)
    assert "points/" not in new.virsh("dumpxml", site.name)
    assert not re.search("[0-9a-f]{8}-", new.virsh("secret-list"))


@scenario(
    "failover to a libvirt host of another distribution lists missing prerequisites before any download, "
    "and succeeds once they are met"
)
def another_distribution(site: Site) -> None:
    region = _replicate_and_lose_domain(site, *site.create_images())
    region.store.kill()
    _make_domain_foreign(site.newest_point().path / RECORD_FILE)
    region.start_store()

    new, image_dir = site.libvirt("-elsewhere"), STATE_DIR / "images" / site.name
    output = region.fail_over(new, site.name, code=1)
    missing = output.partition("This host lacks:\n")[2].splitlines()
    assert missing[:-1] == [
        f"- {image_dir / each.name}" for each in (site.guest.kernel, site.guest.initramfs)
    ], output
    assert missing[-1].startswith("- the network device br-there: "), output
    assert list((new.directory / "lib/images" / site.name).iterdir()) == []

    site.install_kernel(new)
    output = region.fail_over(new, site.name, "&network=user")
    assert "does not support machine type pc-q35-rhel99.9.0. Using q35" in output
    new.console(site.name).wait_for_count()


def _make_domain_foreign(record: Path) -> None:
    """Rewrite the domain XML as if the VM came from a newer host of another distribution."""
    fields = json.loads(record.read_text())
    definition = re.sub(r"machine='[^']+'", "machine='pc-q35-rhel99.9.0'", fields["definition"])
    definition = re.sub("<controller[^>]*/>|<controller.*?</controller>", "", definition, flags=re.DOTALL)
    definition = re.sub(r"<address type='pci'[^>]*/>", "", definition)
    definition = definition.replace("device='disk'", "device='lun' sgio='unfiltered' rawio='yes'")
    definition = definition.replace(
        "<devices>",
        "<memoryBacking><hugepages/><locked/></memoryBacking><devices>"
        "<interface type='bridge'><source bridge='br-there'/></interface>",
    )
    with editing_seal(record.parent):
        record.write_text(json.dumps({**fields, "definition": definition}))


@scenario(
    f"two disks stay consistent in {POINT_COUNT} recovery points while the sender, the replica store and "
    "the VM are killed repeatedly"
)
def disks_stay_consistent(site: Site) -> None:
    region = site.start_region()
    images = site.create_images(2)
    vm = site.start(images, kernel_args="pause=0.1")
    options = ("--every", "1", "--keep", "1000", "--patience", "1")
    sender = site.start_sender(vm, *options)
    rng = random.Random(1)
    victims = cycle(("protect", "store", "protect", "store", "machine"))
    last = 0
    for index in range(POINT_COUNT):
        listed = wait_until(
            f"recovery point {index + 1} arrives",
            lambda index=index: points if len(points := region.points(site.name)) > index else None,
            seconds=180,
            details=sender.log_tail,
        )
        point_dir = store_layout.vm_directory(site.received_dir, site.name) / listed[index]
        first, second = (read_counter(point_dir / disk_file(disk))[-1][0] for disk in ("vda", "vdb"))
        assert first - second in (0, 1), f"{point_dir.name}: disk counters differ: {first} and {second}"
        assert first >= last, f"{point_dir.name} has counter {first}, but its predecessor has {last}"
        last = first
        if index % 5 == 4:
            time.sleep(rng.random())
            match next(victims):
                case "protect":
                    sender.kill()
                    sender = site.start_sender(vm, *options)
                case "store":
                    region.store.kill()
                    region.start_store()
                case _:
                    vm.process.kill()
                    vm = site.start(images, kernel_args="pause=0.1")


@scenario("partial, canceled and damaged recovery points are never listed")
def lists_only_complete_points(site: Site) -> None:
    region = site.start_region()
    vm = site.start_new_vm(mebibytes=64, kernel_args="busy=20")
    vm.wait_for_count(beyond=5)
    for signum in (signal.SIGKILL, signal.SIGINT):
        sender = site.start_sender(vm, "--rate", "2M")
        site.wait_for_partial_sync()
        wait_until(
            "the replica store reports the sync",
            lambda: "in progress" in region.vm(site.name)["why"],
            seconds=60,
            details=sender.log_tail,
        )
        sender.kill(signum)
        _assert_listed(site, region)
    intact, damaged = (site.protect(vm)["point"] for _ in range(2))
    _assert_listed(site, region, intact, damaged)
    with (store_layout.vm_directory(site.received_dir, site.name) / damaged / disk_file("vda")).open(
        "r+b"
    ) as disk:
        disk.write(b"not the data that the VM wrote")
    _assert_listed(site, region, intact)


def _assert_listed(site: Site, region: Region, *expected: str) -> None:
    newest, listed = region.vm(site.name)["newest"], region.points(site.name)
    assert listed == list(expected), f"{listed} are listed, not {expected}"
    assert (newest or {}).get("point") == (expected or (None,))[-1], newest


@scenario("recovery points that the old source sends after a failover replace nothing")
def old_source_returns(site: Site) -> None:
    region = site.start_region()
    images = site.create_images()
    vm = site.start(images)
    started = site.protect(vm)["point"]
    region.request(f"/v1/vms/{site.name}/takeover", method="POST")
    vm.process.kill()
    vm = site.start(images)
    for _ in range(2):
        # Without the failover record, each new recovery point would become the newest one.
        site.protect(vm, "--keep", "1", code=8)
    status = region.vm(site.name)
    assert (status["newest"]["point"], status["complete"], status["late"]) == (started, 1, 2), status
    assert f"/points/{started}" in region.start_script(site.name, "qemu").read_text()


@scenario("a drill boots a recovery point from the API or a directory, and leaves it unchanged")
def drill(site: Site) -> None:
    region = site.start_region()
    point = site.protect(site.start_new_vm(agent=True))["point"]
    before = _point_files(site)
    from_api = site.drill(*region.options)
    from_directory = site.drill("--from", site.received_dir, "--expect", "vm: count")
    assert (from_api["point"], from_api["by"]) == (from_directory["point"], "agent") == (point, "agent")
    assert _point_files(site) == before
    assert region.vm(site.name)["takeover"] is None


def _point_files(site: Site) -> dict[str, bytes]:
    """Return the newest recovery point's files, except those that the store writes for disk downloads."""
    files = [
        each
        for each in site.newest_point().path.iterdir()
        if each.name != USED_FILE and each.suffix != ".sha256"
    ]
    return {each.name: each.read_bytes() for each in files}
