"""What somebody can rely on whose region is gone: asked and started is the other region alone."""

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
from dwcp_runtime.vms.recovery_points.store_layout import RECORD, USED, disk_file
from tests.harness.wait import until
from tests.vm.guest import OLDER, counts
from tests.vm.libvirt import STATE
from tests.vm.qemu_vm import Console
from tests.vm.site import Region, Site, last_count, scenario
from tests.web_ui.harness import browser, copy_commands, sign_in

POINTS: Final = 50
"""As many copies are looked at."""


def _asked_for(region: Region, site: Site) -> Path:
    script = region.script(site.name, "qemu")
    assert f"{site.name} must be off" in script.read_text()
    return script


def _copied_from_the_page(region: Region, site: Site) -> Path:
    script = site.supervisor.folder / f"{site.name}-copied.sh"
    with browser() as chromium:
        tab = chromium.new_context(permissions=["clipboard-read"]).new_page()
        sign_in(tab, f"{region.url}/#vm={site.name}", region.token)
        script.write_text(copy_commands(tab))
    return script


@scenario(
    "a region is lost: another one tells how old its copy of a machine is, and its commands start it, as of "
    "then",
    commands=_asked_for,
)
@scenario("the same with a browser: what the page lets copy starts it", commands=_copied_from_the_page)
def lost_region(site: Site, commands: Callable[[Region, Site], Path]) -> None:
    region = site.region()
    machine = site.machine()
    protecting = site.protecting(machine, "--every", "2")
    until(
        "two copies arrive",
        lambda: len(region.points(site.name)) >= 2,
        seconds=180,
        seen=protecting.log_end,
    )
    protecting.kill()
    machine.process.kill()
    _lose_disks(site)

    told = region.vm(site.name)["newest"]
    instant = datetime.fromisoformat(told["instant"]).timestamp()
    assert abs(time.time() - told["age"] - instant) < 5, told
    started = site.elsewhere(region, script=commands(region, site))
    _counts_on_since(site, started, instant)
    assert region.vm(site.name)["takeover"]["point"] == told["point"]


def _lose_disks(site: Site) -> None:
    for each in site.supervisor.folder.glob(f"{site.name}-*.qcow2"):
        each.unlink()


def _counts_on_since(site: Site, console: Console, instant: float) -> None:
    """The copy runs, and had all that was written until just before the instant."""
    console.counts_on()
    last, written = counts(site.newest().disk("vda"))[-1]
    assert last == last_count(console)
    assert console.count > last
    assert written >= instant - OLDER, f"the copy is {instant - written:.1f} s older than was said"


def _lost_domain(site: Site, *disks: Path) -> Region:
    """A region with a copy of a machine of libvirt, which is gone with its host."""
    region = site.region()
    old, _ = site.domain(disks)
    site.protect(old)
    old.end()
    return region


@scenario("the same with libvirt")
def lost_region_of_libvirt(site: Site) -> None:
    region = _lost_domain(site, *site.images(2))
    _lose_disks(site)
    instant = datetime.fromisoformat(region.vm(site.name)["newest"]["instant"]).timestamp()
    new = site.libvirt("-elsewhere")
    site.bring_kernel(new)
    region.start(new, site.name)
    _counts_on_since(site, new.console(site.name), instant)
    # It brings the mark of its start.
    told = site.protect(new)
    assert told["late"] is None, told
    assert region.vm(site.name)["newest"]["point"] == told["point"]


@scenario("a machine runs before its disks are there, and then without the region")
def at_once(site: Site) -> None:
    region = _lost_domain(site, *site.images(mebibytes=256))
    new = site.libvirt("-elsewhere")
    site.bring_kernel(new)
    region.start(new, site.name, "&atOnce=1")
    region.store.kill()
    console = new.console(site.name)
    console.counts_on()
    new.virsh("destroy", site.name)
    # It needs nothing of the region any more.
    new.virsh("start", site.name)
    until("it starts again", lambda: re.search(r"up, last count [1-9]", console.text), seconds=180)
    assert "points/" not in new.virsh("dumpxml", site.name)
    assert not re.search("[0-9a-f]{8}-", new.virsh("secret-list"))


@scenario(
    "a host of another distribution tells at once what it lacks, before a disk is fetched, and starts the "
    "machine when it has that"
)
def another_distribution(site: Site) -> None:
    region = _lost_domain(site, *site.images())
    region.store.kill()
    _make_strange(site.newest().path / RECORD)
    region.start_store()

    new, here = site.libvirt("-elsewhere"), STATE / "images" / site.name
    said = region.start(new, site.name, code=1)
    lacking = said.partition("This host lacks:\n")[2].splitlines()
    assert lacking[:-1] == [
        f"- {here / each.name}" for each in (site.guest.kernel, site.guest.first_files)
    ], said
    assert lacking[-1].startswith("- the network device br-there: "), said
    assert list((new.folder / "lib/images" / site.name).iterdir()) == []

    site.bring_kernel(new)
    said = region.start(new, site.name, "&network=user")
    assert "does not support machine type pc-q35-rhel99.9.0. Using q35" in said
    new.console(site.name).counts_on()


def _make_strange(record: Path) -> None:
    """The machine comes from a newer host of another distribution."""
    told = json.loads(record.read_text())
    definition = re.sub(r"machine='[^']+'", "machine='pc-q35-rhel99.9.0'", told["definition"])
    definition = re.sub("<controller[^>]*/>|<controller.*?</controller>", "", definition, flags=re.DOTALL)
    definition = re.sub(r"<address type='pci'[^>]*/>", "", definition)
    definition = definition.replace("device='disk'", "device='lun' sgio='unfiltered' rawio='yes'")
    definition = definition.replace(
        "<devices>",
        "<memoryBacking><hugepages/><locked/></memoryBacking><devices>"
        "<interface type='bridge'><source bridge='br-there'/></interface>",
    )
    record.write_text(json.dumps({**told, "definition": definition}))


@scenario(
    f"two disks are of one moment in {POINTS} of {POINTS} copies, while host, store and machine are killed "
    "again and again"
)
def one_moment_throughout(site: Site) -> None:
    region = site.region()
    images = site.images(2)
    machine = site.start(images, kernel_words="pause=0.1")
    options = ("--every", "1", "--keep", "1000", "--patience", "1")
    protecting = site.protecting(machine, *options)
    chance = random.Random(1)
    victims = cycle(("protect", "store", "protect", "store", "machine"))
    last = 0
    for seen in range(POINTS):
        listed = until(
            f"copy {seen + 1} arrives",
            lambda seen=seen: found if len(found := region.points(site.name)) > seen else None,
            seconds=180,
            seen=protecting.log_end,
        )
        place = store_layout.machine(site.received, site.name) / listed[seen]
        first, second = (counts(place / disk_file(disk))[-1][0] for disk in ("vda", "vdb"))
        assert first - second in (0, 1), f"{place.name}: one disk is of {first}, the other of {second}"
        assert first >= last, f"{place.name} is of {first}, and the copy before it of {last}"
        last = first
        if seen % 5 == 4:
            time.sleep(chance.random())
            match next(victims):
                case "protect":
                    protecting.kill()
                    protecting = site.protecting(machine, *options)
                case "store":
                    region.store.kill()
                    region.start_store()
                case _:
                    machine.process.kill()
                    machine = site.start(images, kernel_words="pause=0.1")


@scenario("a copy that is on its way, cancelled or damaged is never listed")
def only_whole_ones(site: Site) -> None:
    region = site.region()
    machine = site.machine(mebibytes=64, kernel_words="busy=20")
    machine.counts_on(beyond=5)
    for end in (signal.SIGKILL, signal.SIGINT):
        protecting = site.protecting(machine, "--rate", "2M")
        site.arrives()
        until(
            "the store tells of it",
            lambda: "in progress" in region.vm(site.name)["why"],
            seconds=60,
            seen=protecting.log_end,
        )
        protecting.kill(end)
        _lists(site, region)
    whole, damaged = (site.protect(machine)["point"] for _ in range(2))
    _lists(site, region, whole, damaged)
    with (store_layout.machine(site.received, site.name) / damaged / disk_file("vda")).open("r+b") as disk:
        disk.write(b"not what the machine had written")
    _lists(site, region, whole)


def _lists(site: Site, region: Region, *expected: str) -> None:
    newest, listed = region.vm(site.name)["newest"], region.points(site.name)
    assert listed == list(expected), f"{listed} are listed, not {expected}"
    assert (newest or {}).get("point") == (expected or (None,))[-1], newest


@scenario("what the old side sends after a takeover replaces nothing")
def comes_back(site: Site) -> None:
    region = site.region()
    images = site.images()
    machine = site.start(images)
    started = site.protect(machine)["point"]
    region.ask(f"/v1/vms/{site.name}/takeover", method="POST")
    machine.process.kill()
    machine = site.start(images)
    for _ in range(2):
        # Without the takeover, a copy would replace the one before it.
        site.protect(machine, "--keep", "1")
    told = region.vm(site.name)
    assert (told["newest"]["point"], told["complete"], told["late"]) == (started, 1, 1), told
    assert f"/points/{started}" in region.script(site.name, "qemu").read_text()


@scenario("a drill starts a copy, from the API as from the store's folder, and leaves it as it was")
def drill(site: Site) -> None:
    region = site.region()
    point = site.protect(site.machine(agent=True))["point"]
    before = _content(site)
    from_api = site.drill(*region.options)
    from_folder = site.drill("--from", site.received, "--expect", "vm: count")
    assert (from_api["point"], from_api["by"]) == (from_folder["point"], "agent") == (point, "agent")
    assert _content(site) == before
    assert region.vm(site.name)["takeover"] is None


def _content(site: Site) -> dict[str, bytes]:
    """All but what the store notes for those who get disks."""
    files = [each for each in site.newest().path.iterdir() if each.name != USED and each.suffix != ".sha256"]
    return {each.name: each.read_bytes() for each in files}
