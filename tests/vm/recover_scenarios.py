"""A region is gone with all of its machines, and one command starts them elsewhere."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from tests.harness.wait import until
from tests.vm.libvirt import Libvirt
from tests.vm.site import COMMAND, HERE, Region, Site, scenario, told

ORDER: Final = "recovery: {order: [{machines: [db-*]}]}\n"


@scenario(
    "a region is lost, and one command starts all of its machines, the database first, and goes on where it "
    "was killed"
)
def whole_region(site: Site) -> None:
    region, names = _lost(site)
    host = site.libvirt("-elsewhere")
    recover = command(site, region, host)

    missing = told([*recover, "--dry-run"], code=8)["missing"]
    assert [each["machines"] for each in missing] == [[name] for name in names for _ in range(2)], missing
    assert not (host.folder / "lib/images" / names[0]).exists()
    for name in names:
        replace(site, name=name).bring_kernel(host)
    assert told([*recover, "--dry-run"])["missing"] == []

    first = site.supervisor.start(f"{site.name}-recover", [*recover, "--old-side-is-off"], environment=HERE)
    until(
        "the database answers, and others are on their way",
        lambda: f"{names[0]}: running" in first.log.read_text() and _disks(host, names[1:]),
        seconds=240,
        seen=first.log_end,
    )
    first.kill()
    started = told([*recover, "--old-side-is-off"])["machines"]
    assert [(each["vm"], each["group"], each["state"]) for each in started] == [
        (name, number, "answered") for name, number in zip(names, (1, 2, 2, 2), strict=True)
    ], started
    assert started[0]["got"] is None, "the database was started anew"
    for name in names:
        if not name.startswith("c-"):
            host.console(name).counts_on()
        log = host.folder / f"log/qemu/{name}.log"
        assert log.read_text().count("starting up") == 1, log.read_text()
        assert region.vm(name)["takeover"] is not None


@scenario(
    "a drill of all machines starts them together in a network of their own, leaves nothing, and the region "
    "tells of it"
)
def drill(site: Site) -> None:
    region, names = _lost(site, has_network=True)
    before = {name: region.vm(name) for name in names}
    tried = told([*command(site, region), "--drill", "--expect", "vm: ready"])["machines"]
    assert [(each["vm"], each["state"]) for each in tried] == [(name, "answered") for name in names], tried
    last = json.loads(region.ask("/v1/vms"))["drill"]
    assert (last["machines"], last["answered"], last["held"]) == (3, 3, last["at"]), last
    for name, machine in before.items():
        assert region.vm(name)["takeover"] is None
        assert region.points(name) == [machine["newest"]["point"]]
    assert not list(site.supervisor.folder.glob("dwcp-drill-*"))


def _lost(site: Site, *, has_network: bool = False) -> tuple[Region, Sequence[str]]:
    """Copies of three machines that are gone, the database last by its name. In a network, the others are
    ready when they reach the database."""
    region = site.region(ORDER)
    names = [f"db-{site.name}", f"a-{site.name}", f"b-{site.name}"]
    old = site.libvirt()
    for number, name in enumerate(names, start=1):
        one = replace(site, name=name)
        words = f"address=192.0.2.{number}" + (" peer=192.0.2.1" if number > 1 else "")
        how: dict[str, Any] = {"has_network": True, "kernel_words": words} if has_network else {}
        old.start(site.guest, name, one.images(), **how).counts_on()
        one.protect(old)
        old.virsh("destroy", name)
    if not has_network:
        # One was no libvirt's: here it gets a console that is a terminal.
        plain = replace(site, name=f"c-{site.name}")
        names.append(plain.name)
        machine = plain.machine()
        plain.protect(machine)
        machine.process.kill()
    old.end()
    return region, names


def command(site: Site, region: Region, host: Libvirt | None = None) -> list[str]:
    words = ["recover", *region.options, "--json", "--expect", "vm: up"]
    words += ["--scratch", str(site.supervisor.folder)]
    return [*(host.inside if host else []), *COMMAND, *words]


def _disks(host: Libvirt, names: Sequence[str]) -> list[Path]:
    return [each for name in names for each in (host.folder / "lib/images" / name).glob("*.qcow2*")]
