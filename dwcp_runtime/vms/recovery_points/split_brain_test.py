"""Model-based tests of failover, failback and split brain, with returning old hosts and wrong clocks.

Each replica store must offer the newest recovery point of the VM's current side, and must never delete a
recovery point of one side to make space for another side.
"""

import json
import os
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis.strategies import integers

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.record import PointsError, Record
from dwcp_runtime.vms.recovery_points.retention import set_policy
from dwcp_runtime.vms.recovery_points.seal import seal
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, find_vm, undo_failover
from dwcp_runtime.vms.recovery_points.vm_config import (
    append_new_failover_id,
    tag_domain_xml,
    tag_qemu_options,
)
from tests.fakes.point_store import PointStore

NOW = datetime(2026, 12, 22, 7, tzinfo=UTC)
KEEP = 3
DAYS = 2
SITES = ("here", "there")
HOSTS = ("home.example", "there.example", "other.example")
UUID = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"

SCHEDULES = 1000
BATCH = 100


def definition(failover_ids, hypervisor):
    """Return a VM configuration with these failover IDs, as a failover script writes it."""
    if hypervisor == "libvirt":
        return tag_domain_xml("<domain><name>web-1</name></domain>", failover_ids)
    return json.dumps(
        [word for group in tag_qemu_options([["qemu-system-x86_64"]], failover_ids) for word in group]
    )


@dataclass(kw_only=True)
class ModelPoint:
    content: str
    record: Record
    side: int
    day: object = None
    """The day of its arrival, by the replica store's clock."""
    diverged: bool = False


@dataclass(kw_only=True)
class ExpectedState:
    """What one replica store should have of one VM."""

    handle: str
    newest: int = 0
    """The latest side that the replica store knows."""
    seen_sides: set[int] = field(default_factory=set)
    """All sides that it has seen since a failover was last undone."""
    points: list[ModelPoint] = field(default_factory=list)
    sent: list[ModelPoint] = field(default_factory=list)
    """Recovery points whose record has not arrived yet."""
    staged: ModelPoint | None = None
    """The recovery point whose disks arrived last, until it is complete."""

    def arrive(self, point: ModelPoint, days: int) -> None:
        point.diverged = point.side < self.newest
        self.newest = max(point.side, self.newest)
        self.seen_sides.add(point.side)
        self.points.append(point)
        same_kind = [
            each for each in self.points if len(self.seen_sides) == 1 or each.diverged == point.diverged
        ]
        first = {each.day: each for each in reversed(same_kind)}
        retained_days = list(dict.fromkeys(each.day for each in same_kind))[-days:] if days else []
        retained = [*same_kind[-KEEP:], *(first[day] for day in retained_days)]
        self.points = [each for each in self.points if each not in same_kind or each in retained]


class ModelVm:
    """A VM whose sides are numbered in the order of their failovers."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.sides = [()]
        """The failover IDs of each side."""
        self.expected = {}
        """By site."""

    @property
    def last(self):
        return len(self.sides) - 1


class Simulation:
    """Two replica stores, and two VMs with the same name and UUID because their host was cloned."""

    def __init__(self, directory, seed):
        self.random = Random(seed)
        self.stores = {site: PointStore(directory / site) for site in SITES}
        self.vms = [ModelVm(HOSTS[:2]), ModelVm(HOSTS[2:])]
        self.clocks_jump = self.random.random() < 0.5
        self.days = 0 if self.clocks_jump else DAYS
        for store in self.stores.values():
            set_policy(store.directory, History(keep_daily=self.days))
        self.now = NOW
        self.sent = []

    def clock(self):
        """Advance the time, and return the reading of a replica store's clock."""
        self.now += timedelta(hours=self.random.randrange(12))
        return self.now + timedelta(days=self.random.randrange(-900, 900) if self.clocks_jump else 0)

    def send(self, vm, site, side):
        """Send the disks of a recovery point, which replace those of any incomplete one.

        If the clocks jump, the host's can show any time, including one that it has shown before. Otherwise it
        runs fast, so that it never postpones the expiry of a daily recovery point.
        """
        store, host = self.stores[site], vm.hosts[side % len(vm.hosts)]
        owner = owner_of(host, HOSTS, [HOSTS[:2]])
        handle = store.expect("web-1", uuid=UUID, owner=owner)
        expected = vm.expected.setdefault(site, ExpectedState(handle=handle))
        assert expected.handle == handle
        instant = NOW + timedelta(days=self.random.randrange(-900, 900), milliseconds=len(self.sent))
        if self.sent and self.random.random() < 0.1:
            instant = self.random.choice(self.sent).record.instant
        if not self.clocks_jump:
            instant = NOW + timedelta(days=100 * len(self.sent))
        hypervisor = self.random.choice(["qemu", "libvirt"])
        failover_ids = vm.sides[side]
        content = f"{host} {side} {len(self.sent)}"
        record, _ = store.stage(
            vm=handle,
            disks={"vda": content.encode()},
            host=host,
            instant=instant,
            hypervisor=hypervisor,
            definition=definition(failover_ids, hypervisor) if failover_ids else "[]",
            keep=KEEP,
        )
        point = ModelPoint(content=content, record=record, side=side)
        expected.sent.append(point)
        expected.staged = point
        self.sent.append(point)
        return point

    def complete(self, vm, site, point):
        """Send the record. It is refused if the staged disks are not its own or its timestamp is taken."""
        expected, now = vm.expected[site], self.clock()
        point_names = [each.record.point_name for each in expected.points]
        is_valid = point is expected.staged and point.record.point_name not in point_names
        expected.sent.remove(point)
        try:
            seal(self.stores[site].directory, expected.handle, point.record, {}, now=now)
        except PointsError:
            assert not is_valid
            return
        assert is_valid
        expected.staged = None
        point.day = now.date()
        expected.arrive(point, self.days)

    def fail_over(self, vm, site):
        """Fail over to the newest recovery point, if this replica store knows of the latest failover."""
        store, expected = self.stores[site], vm.expected.get(site)
        stored_vm = find_vm(store.directory, expected.handle) if expected else None
        if stored_vm is None or stored_vm.newest is None or expected.newest != vm.last:
            return
        failover_ids = append_new_failover_id(stored_vm.inherited_failover_ids(stored_vm.newest))
        commit_failover(
            store.directory, expected.handle, by="ann", point=None, start=failover_ids[-1], now=self.clock()
        )
        vm.sides.append(failover_ids)
        expected.newest = vm.last
        expected.seen_sides.add(vm.last)

    def undo_last_failover(self, vm):
        """Stop the VM's latest side for good, and resume the previous side."""
        vm.sides.pop()
        for site, expected in vm.expected.items():
            expected.sent = [each for each in expected.sent if each.side <= vm.last]
            if expected.newest > vm.last:
                undo_failover(self.stores[site].directory, expected.handle)
                expected.newest, expected.seen_sides = vm.last, set()
                while vm.last not in expected.seen_sides:
                    self.complete(vm, site, self.send(vm, site, vm.last))

    def step(self):
        vm, site = self.random.choice(self.vms), self.random.choice(SITES)
        action = self.random.choices(
            ["current side sends", "any side sends", "record arrives", "fail over", "undo failover"],
            [40, 30, 15, 20, 5],
        )[0]
        match action:
            case "current side sends" | "any side sends":
                side = vm.last if action == "current side sends" else self.random.randint(0, vm.last)
                point = self.send(vm, site, side)
                if self.random.random() < 0.8:
                    self.complete(vm, site, point)
            case "record arrives" if site in vm.expected and vm.expected[site].sent:
                self.complete(vm, site, self.random.choice(vm.expected[site].sent))
            case "fail over":
                self.fail_over(vm, site)
            case "undo failover" if vm.last:
                self.undo_last_failover(vm)

    def check(self):
        for vm in self.vms:
            for site, expected in vm.expected.items():
                stored_vm = find_vm(self.stores[site].directory, expected.handle)
                actual = [
                    (each.disk("vda").read_text(), each.record, each.diverged) for each in stored_vm.points
                ]
                assert actual == [(each.content, each.record, each.diverged) for each in expected.points]
                current = [each.record for each in expected.points if not each.diverged]
                assert (stored_vm.newest and stored_vm.newest.record) == (current[-1] if current else None)


def run_schedule(seed):
    with TemporaryDirectory() as directory:
        world = Simulation(Path(directory), seed)
        for _ in range(40):
            world.step()
            world.check()


@pytest.fixture
def no_fsync(monkeypatch):
    """Skip flushes to speed up the simulation."""
    monkeypatch.setattr(os, "fsync", lambda file: None)


@pytest.mark.slow
@settings(max_examples=20, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(seed=integers(0, SCHEDULES - 1))
def test_newest_point_is_from_the_current_side_in_sampled_failover_schedules(no_fsync, seed):
    run_schedule(seed)


@pytest.mark.long(seconds=20)
@pytest.mark.parametrize("begin", range(0, SCHEDULES, BATCH))
def test_newest_point_is_from_the_current_side_in_all_failover_schedules(no_fsync, begin):
    for seed in range(begin, begin + BATCH):
        run_schedule(seed)


@pytest.fixture
def send_point(store):
    """Return a function that stores a point with the given failover IDs and returns whether it diverged."""
    sent = iter(range(1000))

    def arrive(*failover_ids):
        text = definition(failover_ids, "libvirt") if failover_ids else "<domain/>"
        return store.seal(next(sent), hypervisor="libvirt", definition=text).parent.name == "late"

    return arrive


def commit(store, start=None):
    return commit_failover(store.directory, "web-1", by="ann", point=None, start=start, now=NOW)


ONE, TWO = "1" * 32, "2" * 32


def test_failback_supersedes_the_failover_record(store, send_point):
    send_point()
    commit(store, ONE)
    assert find_vm(store.directory, "web-1").failover.start == ONE
    assert not find_vm(store.directory, "web-1").expects_new_points
    assert (send_point(), send_point(ONE)) == (True, False)
    assert find_vm(store.directory, "web-1").expects_new_points
    assert not send_point(ONE, TWO)
    assert find_vm(store.directory, "web-1").failover is None
    assert send_point(ONE)


def test_script_of_a_superseded_failover_cannot_commit(store, send_point):
    send_point()
    for start in (ONE, TWO, TWO):
        commit(store, start)
    with pytest.raises(PointsError, match="has failed over again"):
        commit(store, ONE)
    assert not send_point(ONE, TWO)


def test_failover_without_an_id_makes_all_points_diverged_until_it_is_undone(store, send_point):
    send_point()
    commit(store)
    assert send_point()
    assert send_point(ONE)
    undo_failover(store.directory, "web-1")
    assert not send_point()


def test_next_sender_becomes_current_after_a_failover_is_undone(store, send_point):
    send_point()
    commit(store, ONE)
    assert not send_point(ONE)
    undo_failover(store.directory, "web-1")
    assert (send_point(), send_point(ONE), send_point()) == (False, True, False)


def test_unreadable_lineage_makes_all_points_diverged_until_it_is_reset(store, send_point):
    send_point()
    (store.directory / "recovery-points/web-1/starts.json").write_text('{"format": 2}')
    assert send_point()
    undo_failover(store.directory, "web-1")
    assert not send_point()


def test_diverged_points_expire_normally_after_a_failover_is_undone(store, send_point):
    send_point()
    commit(store)
    assert [send_point() for _ in range(KEEP)] == [True] * KEEP
    undo_failover(store.directory, "web-1")
    for _ in range(KEEP):
        send_point()
    assert [each.diverged for each in find_vm(store.directory, "web-1").points] == [False] * KEEP


def test_failover_ids_do_not_let_a_host_outside_the_group_claim_a_vm(store):
    def send_from(host, *failover_ids):
        owner = owner_of(host, HOSTS, [HOSTS[:2]])
        handle = store.expect(uuid=UUID, owner=owner)
        minute = len(list(store.directory.rglob("sealed.json")))
        text = definition(failover_ids, "libvirt") if failover_ids else "<domain/>"
        path = store.seal(minute, handle, hypervisor="libvirt", definition=text)
        return handle, path.parent.name == "late"

    assert send_from("home.example") == ("web-1", False)
    assert send_from("there.example", ONE) == ("web-1", False)
    assert send_from("other.example", ONE, TWO) == ("web-1@other.example", False)
    assert send_from("home.example") == ("web-1", True)
    assert send_from("there.example", ONE) == ("web-1", False)
