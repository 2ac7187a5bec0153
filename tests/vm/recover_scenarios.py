"""Fail over or drill all VMs of a lost region with one `dwcp failover` command."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from tests.harness.wait import wait_until
from tests.vm.libvirt import Libvirt
from tests.vm.site import CHECKOUT_ENV, DWCP_COMMAND, Region, Site, run_json, scenario

BOOT_ORDER: Final = "recovery: {order: [{machines: [db-*]}]}\n"


@scenario(
    "dwcp failover fails over all VMs of a lost region to libvirt in boot order, and resumes after it "
    "was killed"
)
def site_failover(site: Site) -> None:
    region, names = _replicate_and_lose_vms(site)
    host = site.libvirt("-elsewhere")
    recover = recover_command(site, region, host)

    missing = run_json([*recover, "--dry-run"], code=8)["missing"]
    assert [each["machines"] for each in missing] == [[name] for name in names for _ in range(2)], missing
    assert not (host.directory / "lib/images" / names[0]).exists()
    for name in names:
        replace(site, name=name).install_kernel(host)
    assert run_json([*recover, "--dry-run"])["missing"] == []

    first = site.supervisor.start(
        f"{site.name}-recover", [*recover, "--source-is-off"], environment=CHECKOUT_ENV
    )
    wait_until(
        "the database is running and other disks are downloading",
        lambda: f"{names[0]}: running" in first.log.read_text() and _disk_files(host, names[1:]),
        seconds=240,
        details=first.log_tail,
    )
    first.kill()
    started = run_json([*recover, "--source-is-off"])["machines"]
    assert [(each["vm"], each["group"], each["state"]) for each in started] == [
        (name, number, "answered") for name, number in zip(names, (1, 2, 2, 2), strict=True)
    ], started
    assert started[0]["got"] is None, "the database was started again"
    for name in names:
        if not name.startswith("c-"):
            host.console(name).wait_for_count()
        log = host.directory / f"log/qemu/{name}.log"
        assert log.read_text().count("starting up") == 1, log.read_text()
        assert region.vm(name)["takeover"] is not None


@scenario(
    "a drill of all VMs boots them together on an isolated network, cleans up, and is reported by "
    "the region's API"
)
def drill(site: Site) -> None:
    region, names = _replicate_and_lose_vms(site, has_network=True)
    before = {name: region.vm(name) for name in names}
    results = run_json([*recover_command(site, region), "--drill", "--expect", "vm: ready"])["machines"]
    assert [(each["vm"], each["state"]) for each in results] == [(name, "answered") for name in names], (
        results
    )
    last = json.loads(region.request("/v1/vms"))["drill"]
    assert (last["machines"], last["answered"], last["held"]) == (3, 3, last["at"]), last
    for name, status in before.items():
        assert region.vm(name)["takeover"] is None
        assert region.points(name) == [status["newest"]["point"]]
    assert not list(site.supervisor.directory.glob("dwcp-drill-*"))


def _replicate_and_lose_vms(site: Site, *, has_network: bool = False) -> tuple[Region, Sequence[str]]:
    """Replicate a database VM and two other VMs, destroy them, and return the region and the VM names.

    The database sorts last by name. With `has_network`, the others report ready once they reach the database.
    Without it, a fourth VM runs under plain QEMU.
    """
    region = site.start_region(BOOT_ORDER)
    names = [f"db-{site.name}", f"a-{site.name}", f"b-{site.name}"]
    old = site.libvirt()
    for number, name in enumerate(names, start=1):
        vm_site = replace(site, name=name)
        kernel_args = f"address=192.0.2.{number}" + (" peer=192.0.2.1" if number > 1 else "")
        options: dict[str, Any] = {"has_network": True, "kernel_args": kernel_args} if has_network else {}
        old.start(site.guest, name, vm_site.create_images(), **options).wait_for_count()
        vm_site.protect(old)
        old.virsh("destroy", name)
    if not has_network:
        # This VM does not come from libvirt, so its console is a pty after the failover.
        plain = replace(site, name=f"c-{site.name}")
        names.append(plain.name)
        vm = plain.start_new_vm()
        plain.protect(vm)
        vm.process.kill()
    old.destroy()
    return region, names


def recover_command(site: Site, region: Region, host: Libvirt | None = None) -> list[str]:
    args = ["failover", *region.options, "--json", "--expect", "vm: up"]
    args += ["--scratch", str(site.supervisor.directory)]
    return [*(host.prefix if host else []), *DWCP_COMMAND, *args]


def _disk_files(host: Libvirt, names: Sequence[str]) -> list[Path]:
    return [each for name in names for each in (host.directory / "lib/images" / name).glob("*.qcow2*")]
