"""A machine goes on at another place and comes home: because its own one is gone, or by one command. No
number that it wrote is missing, and an old host that comes back replaces nothing."""

from __future__ import annotations

import os
from collections.abc import Mapping
from datetime import datetime
from typing import Final

from tests.vm.guest import OLDER, counts
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import Console, Running
from tests.vm.site import HERE, Region, Site, last_count, scenario, told
from tests.vm.ssh import let_in

RANDOM: Final = 20
"""MiB on the machine's disk that nobody writes to."""

NEW: Final = "kvm-2.example"


@scenario("a machine runs at another place and comes home, and its old host replaces nothing")
def lost_and_home(site: Site) -> None:
    there, (home, at_home) = site.region(), site.second()
    images = site.images(mebibytes=3 * RANDOM, random=RANDOM)
    machine = site.start(images)
    for each in (home, site):
        each.protect(machine)
    machine.process.kill()

    elsewhere = _started(site, there, "elsewhere")
    told = home.protect(elsewhere)
    assert told["late"] is None, told
    assert told["sent"] < RANDOM << 19, f"{told['sent']} bytes came to a region that has the disk"

    old = site.start(images)
    for each, region in ((home, at_home), (site, there)):
        late = each.protect(old)
        assert "Shut down this instance" in late["late"], late
        assert late["point"] != region.vm(site.name)["newest"]["point"]
    old.process.kill()
    assert at_home.vm(site.name)["newest"]["point"] == told["point"]

    elsewhere.counts_on()
    last = home.protect(elsewhere)
    elsewhere.process.kill()
    back = _started(site, at_home, "back")
    assert at_home.vm(site.name)["takeover"]["point"] == last["point"]
    told = site.protect(back)
    found = there.vm(site.name)
    assert (told["late"], found["newest"]["point"], found["takeover"]) == (None, told["point"], None), found


def _started(site: Site, region: Region, where: str) -> Running:
    """The machine as the region's commands start it. It goes on from no earlier than the region had said."""
    newest = region.vm(site.name)["newest"]
    machine = site.elsewhere(region, where)
    machine.counts_on()
    stored = region.folder / "recovery-points" / site.name / newest["point"] / "vda.raw"
    last, written = counts(stored)[-1]
    assert last_count(machine) == last, "it began behind what its copy has"
    older = datetime.fromisoformat(newest["instant"]).timestamp() - written
    assert older <= OLDER, f"the copy is {older:.1f} s older than was said"
    return machine


@scenario("a machine moves to another host and home again by one command, and no write is missing")
def there_and_home(site: Site) -> None:
    """`site` has what receives elsewhere."""
    there, (home, at_home) = site.region(), site.second()
    old, new = site.libvirt("-old"), site.libvirt("-new")
    site.bring_kernel(old)
    console = old.start(site.guest, site.name, site.images(mebibytes=3 * RANDOM, random=RANDOM))
    console.counts_on(beyond=2)
    home.protect(old)

    command, environment = _command(site, there, old, new)
    lacks = told(command, 2, environment)
    assert (lacks["error"].count("\n- "), "The VM is running on this host" in lacks["said"]) == (2, True), (
        lacks
    )
    site.bring_kernel(new)
    assert told(command, 0, environment)["runs"] == NEW
    _goes_on(console, new.console(site.name))
    assert "shut off" in old.virsh("domstate", site.name)
    back = home.protect(new)
    assert (back["late"], back["sent"] < RANDOM << 19) == (None, True), back

    before = new.console(site.name)
    command, environment = _command(home, at_home, new, old)
    killed = site.supervisor.start(f"{site.name}-killed", command, environment=environment)
    site.supervisor.ready(killed, lambda: "transferring the VM to" in killed.log.read_text(), seconds=240)
    killed.kill()
    assert "paused" in new.virsh("domstate", site.name)
    told(command, 0, environment)
    _goes_on(before, old.console(site.name))
    site.protect(old)
    numbers = [number for number, _ in counts(site.newest().disk("vda"))]
    assert numbers == list(range(1, len(numbers) + 1)), numbers


@scenario("a machine is off for whoever starts it elsewhere, or goes on where that can't be")
def for_another_host(site: Site) -> None:
    region = site.region()
    host, console = site.domain(site.images(), beyond=3)
    command, _ = _command(site, region, host)
    refused = ["http://127.0.0.1:1" if each == region.url else each for each in command]
    told(refused, 3)
    console.counts_on()

    moved = told(command)
    assert "shut off" in host.virsh("domstate", site.name)
    assert f"start?for=libvirt&point={moved['point']}" in moved["said"], moved
    assert counts(site.newest().disk("vda"))[-1][0] >= console.count


def _goes_on(before: Console, after: Console) -> None:
    after.counts_on()
    assert last_count(after) >= before.count, f"it wrote {before.count}, and {last_count(after)} is there"


def _command(
    site: Site, region: Region, here: Libvirt, there: Libvirt | None = None
) -> tuple[list[str], Mapping[str, str]]:
    """With the environment in which `ssh` finds the new host."""
    command = [
        "move" if each == "protect" else each for each in site.command(here, *region.options, "--json")
    ]
    if there is None:
        return command, HERE
    path = let_in(site.supervisor, there, NEW)
    return [*command, "--to", NEW], {**HERE, "PATH": f"{path}:{os.environ['PATH']}"}
