"""Move a VM to another site and back, by failover and failback or by planned migration with `dwcp move`.

The scenarios check that no write is lost, and that a returning old host replaces no recovery points.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from datetime import datetime
from typing import Final

from tests.vm.guest import MAX_TIMESTAMP_LAG_SECONDS, read_counter
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import Console, QemuVm
from tests.vm.site import CHECKOUT_ENV, Region, Site, count_at_boot, run_json, scenario
from tests.vm.ssh import start_sshd

STATIC_DATA_MIB: Final = 20
"""Random data on the VM's disk that is never modified."""

TARGET_HOST: Final = "kvm-2.example"


@scenario("failover and failback keep the newest data when the old host returns")
def failover_and_failback(site: Site) -> None:
    recovery_region, (home, home_region) = site.start_region(), site.start_second_region()
    images = site.create_images(mebibytes=3 * STATIC_DATA_MIB, random=STATIC_DATA_MIB)
    vm = site.start(images)
    for target in (home, site):
        target.protect(vm)
    vm.process.kill()

    failed_over = _fail_over(site, recovery_region, "elsewhere")
    result = home.protect(failed_over)
    assert result["late"] is None, result
    assert result["sent"] < STATIC_DATA_MIB << 19, (
        f"{result['sent']} bytes were sent to a region that has the disk"
    )

    old = site.start(images)
    for target, region in ((home, home_region), (site, recovery_region)):
        diverged = target.protect(old, code=8)
        assert "Shut down this instance" in diverged["late"], diverged
        assert diverged["point"] != region.vm(site.name)["newest"]["point"]
    old.process.kill()
    assert home_region.vm(site.name)["newest"]["point"] == result["point"]

    failed_over.wait_for_count()
    last = home.protect(failed_over)
    failed_over.process.kill()
    failed_back = _fail_over(site, home_region, "back")
    assert home_region.vm(site.name)["takeover"]["point"] == last["point"]
    result = site.protect(failed_back)
    status = recovery_region.vm(site.name)
    assert (result["late"], status["newest"]["point"], status["takeover"]) == (None, result["point"], None), (
        status
    )


def _fail_over(site: Site, region: Region, suffix: str) -> QemuVm:
    """Start the VM with the region's script, and check that its data is as recent as the region reported."""
    newest = region.vm(site.name)["newest"]
    vm = site.fail_over_to_qemu(region, suffix)
    vm.wait_for_count()
    stored = region.directory / "recovery-points" / site.name / newest["point"] / "vda.raw"
    last, written = read_counter(stored)[-1]
    assert count_at_boot(vm) == last, "the VM did not resume from its recovery point"
    lag = datetime.fromisoformat(newest["instant"]).timestamp() - written
    assert lag <= MAX_TIMESTAMP_LAG_SECONDS, f"the recovery point is {lag:.1f} s older than reported"
    return vm


@scenario("planned migration to another host and back loses no writes")
def migration_and_back(site: Site) -> None:
    """Migrate a VM and migrate it back. `site` replicates to the remote region."""
    remote_region, (home, home_region) = site.start_region(), site.start_second_region()
    old, new = site.libvirt("-old"), site.libvirt("-new")
    site.install_kernel(old)
    console = old.start(
        site.guest, site.name, site.create_images(mebibytes=3 * STATIC_DATA_MIB, random=STATIC_DATA_MIB)
    )
    console.wait_for_count(beyond=2)
    home.protect(old)

    command, environment = _move_command(site, remote_region, old, new)
    preflight = run_json(command, 2, environment)
    assert (preflight["error"].count("\n- "), "The VM is running on this host" in preflight["stderr"]) == (
        2,
        True,
    ), preflight
    site.install_kernel(new)
    assert run_json(command, 0, environment)["runs"] == TARGET_HOST
    _assert_no_writes_lost(console, new.console(site.name))
    assert "shut off" in old.virsh("domstate", site.name)
    back = home.protect(new)
    assert (back["late"], back["sent"] < STATIC_DATA_MIB << 19) == (None, True), back

    before = new.console(site.name)
    command, environment = _move_command(home, home_region, new, old)
    killed = site.supervisor.start(f"{site.name}-killed", command, environment=environment)
    site.supervisor.wait_ready(
        killed, lambda: "transferring the VM to" in killed.log.read_text(), seconds=240
    )
    killed.kill()
    assert "paused" in new.virsh("domstate", site.name)
    run_json(command, 0, environment)
    _assert_no_writes_lost(before, old.console(site.name))
    site.protect(old)
    numbers = [number for number, _ in read_counter(site.newest_point().disk("vda"))]
    assert numbers == list(range(1, len(numbers) + 1)), numbers


@scenario("planned migration without --to shuts the VM off, or leaves it running if the API is down")
def migration_without_target(site: Site) -> None:
    region = site.start_region()
    host, console = site.start_domain(site.create_images(), beyond=3)
    command, _ = _move_command(site, region, host)
    unreachable_api = ["http://127.0.0.1:1" if each == region.url else each for each in command]
    run_json(unreachable_api, 3)
    console.wait_for_count()

    moved = run_json(command)
    assert "shut off" in host.virsh("domstate", site.name)
    assert f"start?for=libvirt&point={moved['point']}" in moved["stderr"], moved
    assert read_counter(site.newest_point().disk("vda"))[-1][0] >= console.count


def _assert_no_writes_lost(before: Console, after: Console) -> None:
    after.wait_for_count()
    assert count_at_boot(after) >= before.count, (
        f"wrote {before.count}, but resumed from {count_at_boot(after)}"
    )


def _move_command(
    site: Site, region: Region, source: Libvirt, target: Libvirt | None = None
) -> tuple[list[str], Mapping[str, str]]:
    """Return the `dwcp move` command, and an environment in which `ssh` reaches the target host."""
    command = [
        "move" if each == "protect" else each
        for each in site.protect_command(source, *region.options, "--json")
    ]
    if target is None:
        return command, CHECKOUT_ENV
    path = start_sshd(site.supervisor, target, TARGET_HOST)
    return [*command, "--to", TARGET_HOST], {**CHECKOUT_ENV, "PATH": f"{path}:{os.environ['PATH']}"}
