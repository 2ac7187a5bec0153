"""Replicate a KubeVirt VM through the region's operator, and boot it from its recovery point."""

from __future__ import annotations

import shutil
import subprocess
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.recovery_points import store_layout
from tests.e2e import region_scenario, vms_scenario
from tests.harness.control_plane import start_etcd
from tests.harness.report import StepSkippedError
from tests.harness.toolchain import MissingToolError, find_toolchain
from tests.vm import recover_scenarios
from tests.vm.guest import read_counter
from tests.vm.other_tool import QmpConnection
from tests.vm.qemu_vm import start
from tests.vm.site import Site, run_json, scenario

BOOT_MESSAGE: Final = "boots by itself"
"""The text that the disk's boot sector prints to the first serial port."""

_BOOT_CODE: Final = bytes.fromhex(
    "31c0 8ed8 be1f7c fc ac 84c0 74f7 88c4 bafd03 ec a820 74fb baf803 88e0 ee ebe9"
)
"""x86 code that prints the text after it to the serial port, in an endless loop."""


@scenario("a KubeVirt VM that the operator replicates boots from its recovery point")
def boots_from_recovery_point(site: Site) -> None:
    try:
        toolchain = find_toolchain("e2e")
    except MissingToolError as error:
        raise StepSkippedError(str(error)) from None
    (image,) = site.create_images()
    disk = image.with_suffix(".raw")
    subprocess.run(["qemu-img", "convert", "-O", "raw", image, disk], check=True)
    _make_bootable(disk)
    vm = site.start([disk], agent=True)
    etcd = start_etcd(site.supervisor)
    region = region_scenario.Suite(
        supervisor=site.supervisor, toolchain=toolchain, etcd=etcd, mirror=None, trees=[]
    )
    with ExitStack() as stack:
        stage = vms_scenario.start(region, stack)
        frozen_at: list[int] = []

        def order(name: str, order: str) -> None:
            if name == site.name:
                frozen_at.append(vm.count)
                with closing(QmpConnection(vm.agent, seconds=30)) as agent:
                    agent.execute(f"guest-fsfreeze-{'thaw' if order == 'unfreeze' else order}")

        stage.kubevirt.on_guest_command = order
        stage.kubevirt.add_vm(site.name, {"root": (disk, "Block")}, labels=vms_scenario.PROTECTED_LABELS)
        stage.trigger_reconcile()
        stage.wait("a recovery point", lambda: stage.status(site.name).get("newestCopy"), seconds=180)
        vm.wait_for_count()
        point = store_layout.find_newest_point(stage.store, site.name)
        assert point is not None
        assert point.record.frozen
        replica = site.supervisor.directory / "copied.raw"
        shutil.copy(point.disk("root"), replica)
    last, _ = read_counter(replica)[-1]
    assert last >= frozen_at[0]
    started = start(site.supervisor, site.guest, f"{site.name}-elsewhere", [replica])
    started.wait_for_count(beyond=last)
    assert f"up, last count {last}" in started.text
    _check_drill_and_failover(site, stage.store)


def _check_drill_and_failover(site: Site, store: Path) -> None:
    """Check that the API, a drill and a failover treat the recovery point like that of any other VM."""
    assert site.drill("--from", store, "--expect", BOOT_MESSAGE)["by"] == "console"
    shutil.copytree(store, site.received_dir)
    region = site.start_region()
    status = region.vm(site.name)
    assert (status["newest"]["frozen"], status["newest"]["hypervisor"]) == (True, "kubevirt"), status
    _assert_boots(site, [*recover_scenarios.recover_command(site, region), "--drill"])
    if not Path("/dev/kvm").exists():
        raise StepSkippedError("replication and drills passed, but the failover to libvirt needs /dev/kvm")
    recover = recover_scenarios.recover_command(site, region, site.libvirt("-anywhere"))
    assert run_json([*recover, "--only", site.name, "--dry-run"])["missing"] == []
    _assert_boots(site, [*recover, "--source-is-off"])
    assert region.vm(site.name)["takeover"] is not None


def _assert_boots(site: Site, command: list[str]) -> None:
    (result,) = run_json([*command, "--only", site.name, "--expect", BOOT_MESSAGE])["machines"]
    assert result["state"] == "answered", result


def _make_bootable(disk: Path) -> None:
    """Write a boot sector. ext4 leaves the first 1024 bytes free for it."""
    with disk.open("r+b") as file:
        file.write((_BOOT_CODE + f"{BOOT_MESSAGE}\r\n\0".encode()).ljust(510, b"\0") + b"\x55\xaa")
