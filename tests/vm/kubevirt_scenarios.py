"""A machine whose disk is a volume of a cluster: the region's operator has it copied."""

from __future__ import annotations

import shutil
import subprocess
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.recovery_points import store_layout
from tests.e2e import region_scenario, vms_scenario
from tests.e2e.control_plane import start_etcd
from tests.harness.report import NotRunError
from tests.harness.toolchain import MissingToolError, look
from tests.vm import recover_scenarios
from tests.vm.guest import counts
from tests.vm.other_tool import Line
from tests.vm.qemu_vm import start
from tests.vm.site import Site, scenario, told

SAYS: Final = "boots by itself"
"""What a disk says on the first serial port, which its firmware starts."""

_CODE: Final = bytes.fromhex("31c0 8ed8 be1f7c fc ac 84c0 74f7 88c4 bafd03 ec a820 74fb baf803 88e0 ee ebe9")
"""Writes the text behind it to the port, again and again."""


@scenario("a machine of KubeVirt is copied by the region's operator, and boots from its copy")
def boots_from_its_copy(site: Site) -> None:
    try:
        machine = look("e2e")
    except MissingToolError as error:
        raise NotRunError(str(error)) from None
    (image,) = site.images()
    disk = image.with_suffix(".raw")
    subprocess.run(["qemu-img", "convert", "-O", "raw", image, disk], check=True)
    _make_bootable(disk)
    running = site.start([disk], agent=True)
    etcd = start_etcd(site.supervisor)
    region = region_scenario.Site(
        supervisor=site.supervisor, machine=machine, etcd=etcd, mirror=None, trees=[]
    )
    with ExitStack() as stack:
        stage = vms_scenario.start(region, stack)
        frozen_at: list[int] = []

        def order(name: str, order: str) -> None:
            if name == site.name:
                frozen_at.append(running.count)
                with closing(Line(running.agent, seconds=30)) as agent:
                    agent.do(f"guest-fsfreeze-{'thaw' if order == 'unfreeze' else order}")

        stage.kubevirt.order = order
        stage.kubevirt.add_machine(site.name, {"root": (disk, "Block")}, labels=vms_scenario.GOLD)
        stage.look()
        stage.wait("a copy", lambda: stage.status(site.name).get("newestCopy"), seconds=180)
        running.counts_on()
        found = store_layout.newest(stage.store, site.name)
        assert found is not None
        assert found.record.frozen
        copied = site.supervisor.folder / "copied.raw"
        shutil.copy(found.disk("root"), copied)
    last, _ = counts(copied)[-1]
    assert last >= frozen_at[0]
    started = start(site.supervisor, site.guest, f"{site.name}-elsewhere", [copied])
    started.counts_on(beyond=last)
    assert f"up, last count {last}" in started.text
    _is_like_all_others(site, stage.store)


def _is_like_all_others(site: Site, store: Path) -> None:
    """For who asks the region, for a drill, and for whoever recovers it."""
    assert site.drill("--from", store, "--expect", SAYS)["by"] == "console"
    shutil.copytree(store, site.received)
    region = site.region()
    found = region.vm(site.name)
    assert (found["newest"]["frozen"], found["newest"]["hypervisor"]) == (True, "kubevirt"), found
    drill = recover_scenarios.command(site, region)
    recover = recover_scenarios.command(site, region, site.libvirt("-anywhere"))
    assert told([*recover, "--only", site.name, "--dry-run"])["missing"] == []
    for command in ([*drill, "--drill"], [*recover, "--old-side-is-off"]):
        (machine,) = told([*command, "--only", site.name, "--expect", SAYS])["machines"]
        assert machine["state"] == "answered", machine
    assert region.vm(site.name)["takeover"] is not None


def _make_bootable(disk: Path) -> None:
    """Its file system leaves the first 1024 bytes to that."""
    with disk.open("r+b") as file:
        file.write((_CODE + f"{SAYS}\r\n\0".encode()).ljust(510, b"\0") + b"\x55\xaa")
