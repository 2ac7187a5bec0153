"""Tests for scheduling syncs while VMs appear, disappear, hang and migrate. They use a simulated clock."""

import asyncio
import os
import random
from collections import defaultdict
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace

import pytest

from dwcp_runtime.vms.errors import PermanentError, RetryableError, VmUnavailableError
from dwcp_runtime.vms.protect.discovery import LocalVm
from dwcp_runtime.vms.protect.host_protector import (
    DISCOVERY_INTERVAL_SECONDS,
    MAX_ACTIVE_SYNCS,
    MAX_OPEN_SYNCS,
    MAX_RECENT_SYNCS,
    SLOW_AFTER_SECONDS,
    STUCK_AFTER_SECONDS,
    HostProtector,
    SyncState,
    next_to_sync,
)
from tests.fakes import virtual_time_loop


def synced(at, *, due=0.0):
    return SyncState(due_at=due, last_success_at=at, is_slow=False)


NEW = SyncState(due_at=0)
HUNG = synced(0).after_start(0).after_finish(2 * SLOW_AFTER_SECONDS, complete=False, delay=0)


def test_due_vm_with_oldest_recovery_point_is_synced_next():
    states = {"new": synced(50), "old": synced(10), "older, not due": synced(5, due=200)}
    assert next_to_sync(states, 100) == "old"
    assert next_to_sync({"old": synced(10), "never": NEW}, 100) == "never"


@pytest.mark.parametrize(
    ("scenario", "state", "count", "candidate", "starts"),
    [
        ("recent syncs are limited", synced(0).after_start(99), MAX_RECENT_SYNCS, synced(0), False),
        ("slow syncs do not block others", synced(0).after_start(69), MAX_RECENT_SYNCS, synced(0), True),
        (
            "active syncs are limited",
            replace(synced(0).after_start(0), last_progress_at=99),
            MAX_ACTIVE_SYNCS,
            synced(0),
            False,
        ),
        ("stalled syncs do not block others", synced(0).after_start(0), MAX_OPEN_SYNCS - 1, synced(0), True),
        ("open syncs are limited", synced(0).after_start(0), MAX_OPEN_SYNCS, synced(0), False),
        (
            "stuck syncs do not count",
            synced(0).after_start(100 - STUCK_AFTER_SECONDS),
            MAX_OPEN_SYNCS,
            synced(0),
            True,
        ),
        ("initial syncs do not block others", NEW.after_start(70), MAX_RECENT_SYNCS, synced(0), True),
        ("initial syncs wait for each other", NEW.after_start(70), MAX_RECENT_SYNCS, NEW, False),
        ("hung VMs do not block others", HUNG.after_start(70), MAX_RECENT_SYNCS, synced(0), True),
        ("hung VMs wait for each other", HUNG.after_start(70), MAX_RECENT_SYNCS, HUNG, False),
    ],
)
def test_sync_starts_only_within_concurrency_limits(scenario, state, count, candidate, starts):
    running = dict.fromkeys(range(count), state)
    assert next_to_sync({**running, "next": candidate}, 100) == ("next" if starts else None), scenario


def test_fast_failure_counts_as_slow_only_before_initial_sync():
    assert not synced(0).after_start(0).after_finish(1, complete=False, delay=5).is_slow
    assert SyncState(due_at=0).after_start(0).after_finish(1, complete=False, delay=5).is_slow


INTERVAL = 60.0
UUIDS = "00000000-0000-0000-0000-{:012d}"


def local_vm(name, number=0):
    return LocalVm(name, UUIDS.format(number))


@dataclass
class FakeHost:
    """A host whose VMs' sync durations and errors are configured by VM name."""

    durations: dict = field(default_factory=lambda: defaultdict(lambda: 1.0))
    errors: dict = field(default_factory=dict)
    present: set = field(default_factory=set)
    completed_at: dict = field(default_factory=lambda: defaultdict(list))
    started_at: list = field(default_factory=list)
    messages: list = field(default_factory=list)
    protected: set = field(default_factory=set)
    announced: set = field(default_factory=set)
    running: int = 0
    max_running: int = 0
    is_unresponsive: bool = False
    state_dir: Path = Path("/nowhere")

    async def discover(self):
        if self.is_unresponsive:
            raise RetryableError("libvirt does not respond")
        return sorted(self.present)

    @contextmanager
    def open_protector(self, vm):
        self.protected.add(vm)
        callbacks = SimpleNamespace(on_retry=lambda reason, delay: self.messages.append((vm.name, reason)))
        yield SimpleNamespace(
            sync=lambda: self.sync(vm),
            announce=lambda: self.announce(vm),
            progress=lambda: None,
            checked_blocks=0,
            digest_path=self.state_dir / vm.name,
            callbacks=callbacks,
        )
        self.protected.remove(vm)

    async def announce(self, vm):
        self.announced.add(vm.name)
        return True

    async def sync(self, vm):
        now = asyncio.get_running_loop().time
        self.started_at.append(now())
        self.running += 1
        self.max_running = max(self.max_running, self.running)
        try:
            await asyncio.sleep(self.durations[vm.name])
        finally:
            self.running -= 1
        if vm not in self.present:
            raise VmUnavailableError("the VM is off")
        if vm.name in self.errors:
            raise self.errors[vm.name]
        self.completed_at[vm.name].append(now())

    def protector(self):
        return HostProtector(
            discover=self.discover,
            open_protector=self.open_protector,
            report=lambda text: self.messages.append((None, text)),
        )

    def run(self, script):
        """Run the host protector until `script` returns."""

        async def both():
            running = asyncio.ensure_future(self.protector().run(INTERVAL))
            await script()
            running.cancel()
            with suppress(asyncio.CancelledError):
                await running

        virtual_time_loop.run(both())


def test_fifty_vms_are_synced_every_interval_with_staggered_starts():
    host = FakeHost(present={local_vm(f"vm-{number}") for number in range(50)})
    host.run(lambda: asyncio.sleep(10 * INTERVAL))
    assert host.max_running <= MAX_OPEN_SYNCS
    assert min(b - a for a, b in pairwise(host.started_at)) > 0.4
    assert {len(times) for times in host.completed_at.values()} <= {9, 10}
    assert len(host.completed_at) == 50
    assert not host.protected


def test_after_restart_new_vms_are_synced_first_and_then_the_oldest(tmp_path):
    host = FakeHost(present={local_vm(name) for name in ("a", "b", "c")}, state_dir=tmp_path)
    for name, at in (("a", 2000), ("b", 1000)):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (at, at))
    host.run(lambda: asyncio.sleep(INTERVAL / 2))
    assert list(host.completed_at) == ["c", "b", "a"]


def test_hanging_vms_do_not_delay_healthy_vm():
    host = FakeHost(present={local_vm(name) for name in ("a", "b", "c", "d", "e", "healthy")})
    for name in "abcde":
        host.durations[name], host.errors[name] = 180.0, RetryableError("libvirt does not respond")
    host.run(lambda: asyncio.sleep(60 * INTERVAL))
    times = host.completed_at["healthy"]
    assert max(b - a for a, b in pairwise(times)) < 2 * INTERVAL
    assert {name for name, _ in host.messages if name} == set("abcde")


def test_vms_on_failed_storage_are_reported_and_do_not_delay_healthy_vm():
    dead = [f"dead-{number}" for number in range(20)]
    host = FakeHost(present={local_vm(name) for name in [*dead, "healthy"]})
    host.durations.update(dict.fromkeys(dead, float("inf")))
    host.run(lambda: asyncio.sleep(60 * INTERVAL))
    times = host.completed_at["healthy"]
    assert max(b - a for a, b in pairwise(times[10:])) <= INTERVAL + 1
    assert sum("has made no progress" in text for _, text in host.messages) == len(dead)


def test_removed_vm_is_dropped_silently_and_protected_again_with_new_uuid():
    host = FakeHost(present={local_vm("db"), local_vm("web")})

    async def script():
        await asyncio.sleep(INTERVAL)
        host.durations["db"] = 30.0
        await asyncio.sleep(INTERVAL)
        host.present = {local_vm("web")}
        await asyncio.sleep(INTERVAL)
        assert host.protected == {local_vm("web")}
        host.present |= {local_vm("db", 1)}
        await asyncio.sleep(INTERVAL + DISCOVERY_INTERVAL_SECONDS)
        assert host.protected == host.present

    host.run(script)
    assert host.messages == []


def test_migrating_vm_is_reported_only_after_repeated_failures():
    host = FakeHost(
        present={local_vm("db")}, errors={"db": VmUnavailableError("libvirt is migrating the VM")}
    )
    host.run(lambda: asyncio.sleep(INTERVAL))
    assert host.messages == []
    host.run(lambda: asyncio.sleep(10 * INTERVAL))
    assert host.messages == [("db", "libvirt is migrating the VM")]


def test_replication_continues_while_vm_discovery_fails():
    host = FakeHost(present={local_vm("db")})

    async def script():
        await asyncio.sleep(INTERVAL)
        host.is_unresponsive = True
        before = len(host.completed_at["db"])
        await asyncio.sleep(10 * INTERVAL)
        assert len(host.completed_at["db"]) - before >= 9

    host.run(script)
    assert host.messages == [(None, "cannot list the VMs on this host: libvirt does not respond")]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_healthy_vms_stay_on_schedule_under_random_faults_of_other_vms(seed):
    """VMs that are always healthy have no gap, and every VM that is present at the end is protected."""
    rng, host = random.Random(seed), FakeHost()
    healthy = [local_vm(f"well-{number}") for number in range(8)]
    others = [local_vm(f"vm-{number}", number) for number in range(12)]

    async def script():
        host.present.update(healthy)
        for _ in range(200):
            vm = rng.choice(others)
            match rng.choice(["come", "go", "hang", "break", "repair", "move"]):
                case "come":
                    host.present.add(vm)
                case "go":
                    host.present.discard(vm)
                case "hang":
                    host.durations[vm.name] = rng.choice([20.0, 70.0, 400.0])
                case "break":
                    host.errors[vm.name] = rng.choice([RetryableError("full"), PermanentError("threads")])
                case "repair":
                    host.durations[vm.name] = 1.0
                    host.errors.pop(vm.name, None)
                case "move":
                    host.errors[vm.name] = VmUnavailableError("libvirt is migrating the VM")
            await asyncio.sleep(rng.choice([1, 10, 60]))
        host.errors.clear()
        host.durations.clear()
        await asyncio.sleep(10 * INTERVAL + 400)
        assert host.protected == host.present
        now = asyncio.get_running_loop().time()
        assert all(now - host.completed_at[vm.name][-1] < 2 * INTERVAL for vm in host.present)

    host.run(script)
    assert host.max_running <= MAX_OPEN_SYNCS
    for each in healthy:
        times = host.completed_at[each.name]
        assert max(b - a for a, b in pairwise(times)) < 2 * INTERVAL


def test_sync_all_syncs_each_vm_once_and_returns_errors():
    host = FakeHost(present={local_vm(name) for name in ("a", "b", "c", "d")})
    full = host.errors["b"] = RetryableError("full")
    host.durations["c"] = 100.0
    results = virtual_time_loop.run(host.protector().sync_all())
    assert results == {local_vm("a"): None, local_vm("b"): full, local_vm("c"): None, local_vm("d"): None}
    assert len(host.started_at) == 4
    assert not host.protected


def test_sync_all_raises_when_vm_discovery_fails():
    with pytest.raises(RetryableError):
        virtual_time_loop.run(FakeHost(is_unresponsive=True).protector().sync_all())


def test_vms_that_wait_for_their_first_sync_are_announced():
    host = FakeHost(present={local_vm(name) for name in "abcd"}, durations=defaultdict(lambda: 86_400.0))

    async def script():
        await asyncio.sleep(10)
        assert len(host.started_at) == 2
        assert host.announced >= {"c", "d"}

    host.run(script)
