"""Fail over all VMs of a site, fail them back, and fail them over again.

Meanwhile, senders, replica stores, APIs and VMs are killed at random, and old hosts come back unexpectedly.
"""

from __future__ import annotations

import os
import random
import time
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint, list_handles, list_points
from tests import worker
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.vm.guest import read_counter
from tests.vm.libvirt import Libvirt
from tests.vm.qemu_vm import Console, QemuVm
from tests.vm.site import CHECKOUT_ENV, DWCP_COMMAND, Region, Site, count_at_boot, scenario

VM_COUNT: Final = int(os.environ.get("MACHINES", "20"))
SEED: Final = int(os.environ.get("SEED", "1"))

SYNC_INTERVAL_SECONDS: Final = "20"
"""Long enough for two cores to run all the VMs and senders."""

MIN_NEW_POINTS: Final = 2
"""The recovery points that each VM must send before its site is powered off."""

TIMEOUT_SECONDS: Final = 60.0 * VM_COUNT
MEAN_KILL_INTERVAL_SECONDS: Final = 3.0

MAX_FAULT_POLLS: Final = 60
"""During a failover, faults are injected only for this many polls."""

DOMAIN: Final = "domain"
PLAIN: Final = "plain"
"""Markers in the names of libvirt VMs and plain QEMU VMs."""


class RestartableCommand:
    """A command that the scenario kills and restarts from time to time."""

    def __init__(self, supervisor: Supervisor, name: str, argv: Sequence[str]) -> None:
        self._run = lambda: supervisor.start(name, argv, environment=CHECKOUT_ENV)
        self.process = self._run()

    def restart(self) -> None:
        self.process.kill()
        self.process = self._run()


@dataclass(kw_only=True)
class TrackedVm:
    """A VM on its current host, with a history of its counter."""

    site: Site
    host: QemuVm | Libvirt
    console: Console
    samples: list[tuple[float, int]] = field(default_factory=list)
    """Pairs of a time and a number that the counter had reached by then."""

    @property
    def name(self) -> str:
        return self.site.name

    def sample_counter(self) -> None:
        count = self.console.count
        self.samples.append((time.time(), count))


class Datacenter:
    """One of the two sites.

    It has a region that stores the other site's recovery points, a libvirt host, and a plain QEMU for every
    fourth VM.
    """

    def __init__(self, site: Site, name: str) -> None:
        self._site = site
        self.name = name
        directory = site.supervisor.directory / f"{site.name}-{name}"
        self.region = Region(supervisor=site.supervisor, directory=directory, port=worker.port())
        self.vms: list[TrackedVm] = []
        self.stale_vms: list[TrackedVm] = []
        """VMs that restart when this site is powered on again, although they have failed over."""
        self.senders: list[RestartableCommand] = []
        self._hosts = 0

    def new_host(self) -> Libvirt:
        self._hosts += 1
        return Libvirt(self._site.supervisor, f"{self._site.name}-{self.name}-{self._hosts}")

    def site_for(self, name: str) -> Site:
        return replace(self._site, name=name, host=f"-{self.name}-{self._hosts}")

    def protect(self, region: Region, vms: Sequence[TrackedVm]) -> None:
        """Start replicating `vms` to `region`."""
        options = ("--every", SYNC_INTERVAL_SECONDS, "--patience", "5")
        hosts = {vm.host: vm.site for vm in vms if isinstance(vm.host, Libvirt)}
        for host, site in hosts.items():
            all_vms = replace(site, name="--all", port=region.port)
            self._start_sender(f"{self.name}-{self._hosts}", all_vms.protect_command(host, *options))
        for vm in vms:
            if isinstance(vm.host, QemuVm):
                vm_site = replace(vm.site, port=region.port)
                self._start_sender(f"{vm.name}{vm_site.host}", vm_site.protect_command(vm.host, *options))

    def _start_sender(self, name: str, argv: Sequence[str]) -> None:
        self.senders.append(RestartableCommand(self._site.supervisor, f"{name}-protect", argv))

    def power_off(self) -> None:
        for sender in self.senders:
            sender.process.kill()
        for vm in (*self.vms, *self.stale_vms):
            if isinstance(vm.host, QemuVm):
                vm.host.process.kill()
        for host in {vm.host for vm in self.vms if isinstance(vm.host, Libvirt)}:
            host.destroy()
        self.region.store.kill()
        self.region.api.kill()
        self.vms, self.senders = [], []

    def power_on(self) -> None:
        self.region.start_store()
        self.region.start_api()


class FaultInjector:
    """Kills one seeded random component at a time, and restarts it as its host would."""

    def __init__(self, region: Region, commands: Sequence[RestartableCommand], rng: random.Random) -> None:
        self._region = region
        self._commands = commands
        self._rng = rng
        self._next_kill_at = 0.0

    def kill_if_due(self, vms: Sequence[TrackedVm] = ()) -> None:
        if time.monotonic() < self._next_kill_at:
            return
        region = self._region
        match self._rng.choice(["command", "command", "store", "API", "machine"]):
            case "command":
                self._rng.choice(self._commands).restart()
            case "store":
                region.store.kill()
                region.start_store()
            case "API":
                region.api.kill()
                region.start_api()
            case "machine" if vms:
                victim = self._rng.choice(vms)
                if isinstance(victim.host, Libvirt):
                    victim.host.virsh("destroy", victim.name)
                    victim.host.virsh("start", victim.name)
        self._next_kill_at = time.monotonic() + self._rng.uniform(0, 2 * MEAN_KILL_INTERVAL_SECONDS)


@scenario(
    f"{VM_COUNT} libvirt and QEMU VMs survive site failover, failback and a second failover while "
    "replication processes are killed"
)
def round_trip(site: Site) -> None:
    rng = random.Random(SEED)
    primary, secondary = Datacenter(site, "home"), Datacenter(site, "there")
    primary.vms = create_vms(primary, site.name, VM_COUNT)
    _progress(f"{VM_COUNT} VMs are running")
    primary.stale_vms = [each for each in primary.vms if isinstance(each.host, QemuVm)][:2]
    _fail_over_site(primary, secondary, rng)

    primary.power_on()
    for old in primary.stale_vms:
        old.host = old.console = old.site.start([old.site.supervisor.directory / f"{old.name}-0.qcow2"])
    primary.protect(secondary.region, primary.stale_vms)
    _fail_over_site(secondary, primary, rng)
    for old in primary.stale_vms:
        diverged = [each for each in list_points(secondary.region.directory, old.name) if each.diverged]
        assert diverged, f"no diverged recovery point from the old {old.name}"

    secondary.power_on()
    _fail_over_site(primary, secondary, rng)
    for datacenter in (primary, secondary):
        _verify_recovery_points(datacenter.region.directory)


def create_vms(datacenter: Datacenter, name: str, count: int, *, has_plain: bool = True) -> list[TrackedVm]:
    """Start new VMs, and wait until they are counting. With `has_plain`, every fourth uses plain QEMU."""
    host, vms = datacenter.new_host(), []
    for number in range(count):
        is_plain = has_plain and number % 4 == 1
        vm_site = datacenter.site_for(f"{name}-{PLAIN if is_plain else DOMAIN}-{number}")
        if is_plain:
            running = vm_site.start(vm_site.create_images())
            vms.append(TrackedVm(site=vm_site, host=running, console=running))
        else:
            console = host.start(vm_site.guest, vm_site.name, vm_site.create_images())
            vms.append(TrackedVm(site=vm_site, host=host, console=console))
    for vm in vms:
        vm.console.wait_for_count(beyond=0)
    return vms


def _fail_over_site(source: Datacenter, target: Datacenter, rng: random.Random) -> None:
    """Replicate the VMs of `source` under faults, power it off, and start them at `target`."""
    started_at, region, vms = time.time(), target.region, source.vms
    source.protect(region, vms)
    faults = FaultInjector(region, source.senders, rng)

    def all_replicated() -> bool:
        for vm in vms:
            vm.sample_counter()
        faults.kill_if_due(vms)
        return all(len(_points_since(started_at, region, vm.name)) >= MIN_NEW_POINTS for vm in vms)

    wait_until(
        "all VMs are replicated",
        all_replicated,
        seconds=TIMEOUT_SECONDS,
        details=lambda: _describe_pending(started_at, region, source),
    )
    _progress(f"{source.name}: all VMs are replicated")
    source.power_off()
    reported = {vm.name: region.vm(vm.name)["newest"] for vm in vms}
    target.vms = _start_vms(target, vms, rng)
    for old, new in zip(vms, target.vms, strict=True):
        _assert_resumed(region, old, new, reported[old.name])
    _progress(f"{target.name}: all VMs are running")


def _points_since(started_at: float, region: Region, name: str) -> Sequence[StoredPoint]:
    stored = list_points(region.directory, name)
    return [each for each in stored if not each.diverged and each.record.instant.timestamp() > started_at]


def _describe_pending(started_at: float, region: Region, source: Datacenter) -> str:
    pending = [
        each.name for each in source.vms if len(_points_since(started_at, region, each.name)) < MIN_NEW_POINTS
    ]
    return "\n".join(
        [f"not replicated: {', '.join(pending)}", *(each.process.log_tail(8) for each in source.senders)]
    )


def _start_vms(datacenter: Datacenter, vms: Sequence[TrackedVm], rng: random.Random) -> list[TrackedVm]:
    """Start the libvirt VMs with `dwcp failover`, and the others with the region's start scripts."""
    host = datacenter.new_host()
    for vm in vms:
        if isinstance(vm.host, Libvirt):
            vm.site.install_kernel(host)
    recover(datacenter.region, host, rng)
    started = []
    for vm in vms:
        vm_site = datacenter.site_for(vm.name)
        if isinstance(vm.host, Libvirt):
            started.append(TrackedVm(site=vm_site, host=host, console=host.console(vm_site.name)))
        else:
            running = vm_site.fail_over_to_qemu(datacenter.region, f"{vm_site.host}-started")
            started.append(TrackedVm(site=vm_site, host=running, console=running))
    return started


def recover(region: Region, host: Libvirt, rng: random.Random | None = None) -> None:
    """Start all libvirt VMs with `dwcp failover`. With `rng`, randomly kill it, the store and the API."""
    argv = [*host.prefix, *DWCP_COMMAND, "failover", *region.options, "--only", f"*-{DOMAIN}-*"]
    argv += ["--expect", "vm: up", "--within", "900", "--source-is-off"]
    command = RestartableCommand(region.supervisor, f"{region.name}-recover", argv)
    faults = rng and FaultInjector(region, [command], rng)
    kills = iter(range(MAX_FAULT_POLLS))

    def done() -> bool:
        code = command.process.handle.poll()
        if code == 0:
            return True
        if faults and next(kills, None) is not None:
            faults.kill_if_due()
        elif code is not None:
            command.restart()
        return False

    wait_until(
        "all VMs are started", done, seconds=TIMEOUT_SECONDS, details=lambda: command.process.log_tail()
    )


def _assert_resumed(region: Region, old: TrackedVm, new: TrackedVm, reported: dict[str, Any]) -> None:
    """Check that the new VM has everything the old one wrote up to the point in time that was reported."""
    up = count_at_boot(new.console, seconds=TIMEOUT_SECONDS)
    instant = datetime.fromisoformat(reported["instant"]).timestamp()
    written = max(count for at, count in old.samples if at <= instant)
    assert up >= written, f"{new.name} resumed from {up}, but had written {written}"
    (point,) = (
        each for each in list_points(region.directory, new.name) if each.path.name == reported["point"]
    )
    last, _ = read_counter(point.disk("vda"))[-1]
    assert up == last, f"{new.name} resumed from {up}, but its recovery point has {last}"
    new.console.wait_for_count(beyond=last)


def _verify_recovery_points(directory: Path) -> None:
    """Check that the disks of every recovery point match the digests in its record."""
    for name in list_handles(directory):
        for point in list_points(directory, name):
            for disk in point.record.disks:
                digests = file_digests(point.disk(disk.name), disk.block_size)
                assert disk.matches_digests(digests), f"{point.path}: {disk.name} does not match its record"


def _progress(message: str) -> None:
    print(f"    {message}", flush=True)
