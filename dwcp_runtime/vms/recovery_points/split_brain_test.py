"""Machines go from place to place and home, old hosts come back, and no clock is right: each store offers the
newest copy of the side that goes on, and throws none away for another side."""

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
from dwcp_runtime.vms.recovery_points.retention import tell
from dwcp_runtime.vms.recovery_points.seal import seal
from dwcp_runtime.vms.recovery_points.stored_vms import find, give_back, take_over
from dwcp_runtime.vms.recovery_points.vm_config import into_domain, into_words, with_new
from tests.fakes.point_store import PointStore

NOW = datetime(2026, 12, 22, 7, tzinfo=UTC)
KEEP = 3
DAYS = 2
PLACES = ("here", "there")
HOSTS = ("home.example", "there.example", "other.example")
UUID = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"

SCHEDULES = 1000
BATCH = 100


def definition(starts, hypervisor):
    """As the commands of a start make it."""
    if hypervisor == "libvirt":
        return into_domain("<domain><name>web-1</name></domain>", starts)
    return json.dumps([word for group in into_words([["qemu-system-x86_64"]], starts) for word in group])


@dataclass(kw_only=True)
class Copy:
    content: str
    record: Record
    side: int
    day: object = None
    """Of its arrival, by the store's clock."""
    late: bool = False


@dataclass(kw_only=True)
class Known:
    """What a store has of one machine, and should have."""

    handle: str
    newest: int = 0
    """The last side that it has heard of."""
    heard: set[int] = field(default_factory=set)
    """All of which it has, since somebody took a takeover back."""
    copies: list[Copy] = field(default_factory=list)
    sent: list[Copy] = field(default_factory=list)
    """Of which the record has not come."""
    disks_of: Copy | None = None
    """The one whose disks came last, until it is complete."""

    def arrive(self, copy: Copy, days: int) -> None:
        copy.late = copy.side < self.newest
        self.newest = max(copy.side, self.newest)
        self.heard.add(copy.side)
        self.copies.append(copy)
        own = [each for each in self.copies if len(self.heard) == 1 or each.late == copy.late]
        first = {each.day: each for each in reversed(own)}
        days_there = list(dict.fromkeys(each.day for each in own))[-days:] if days else []
        stay = [*own[-KEEP:], *(first[day] for day in days_there)]
        self.copies = [each for each in self.copies if each not in own or each in stay]


class Machine:
    """Its sides are numbered in the order of their starts."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.sides = [()]
        """The marks of each."""
        self.known = {}
        """By place."""

    @property
    def last(self):
        return len(self.sides) - 1


class World:
    """Two stores, and two machines of one name and one UUID: somebody has cloned the host."""

    def __init__(self, folder, seed):
        self.random = Random(seed)
        self.stores = {place: PointStore(folder / place) for place in PLACES}
        self.machines = [Machine(HOSTS[:2]), Machine(HOSTS[2:])]
        self.clocks_jump = self.random.random() < 0.5
        self.days = 0 if self.clocks_jump else DAYS
        for store in self.stores.values():
            tell(store.folder, History(keep_daily=self.days))
        self.now = NOW
        self.sent = []

    def clock(self):
        """That of a store."""
        self.now += timedelta(hours=self.random.randrange(12))
        return self.now + timedelta(days=self.random.randrange(-900, 900) if self.clocks_jump else 0)

    def send(self, machine, place, side):
        """The disks of a copy come to a store, in the place of those of which no copy was made. The clock of
        the host may say anything, also what it has said before."""
        store, host = self.stores[place], machine.hosts[side % len(machine.hosts)]
        owner = owner_of(host, HOSTS, [HOSTS[:2]])
        handle = store.expect("web-1", uuid=UUID, owner=owner)
        known = machine.known.setdefault(place, Known(handle=handle))
        assert known.handle == handle
        instant = NOW + timedelta(days=self.random.randrange(-900, 900), milliseconds=len(self.sent))
        if self.sent and self.random.random() < 0.1:
            instant = self.random.choice(self.sent).record.instant
        hypervisor = self.random.choice(["qemu", "libvirt"])
        starts = machine.sides[side]
        content = f"{host} {side} {len(self.sent)}"
        record, _ = store.bring(
            vm=handle,
            disks={"vda": content.encode()},
            host=host,
            instant=instant,
            hypervisor=hypervisor,
            definition=definition(starts, hypervisor) if starts else "[]",
            keep=KEEP,
        )
        copy = Copy(content=content, record=record, side=side)
        known.sent.append(copy)
        known.disks_of = copy
        self.sent.append(copy)
        return copy

    def complete(self, machine, place, copy):
        """The record of a copy comes. It is refused if the disks are not its own, or if there is another one
        as of the same instant."""
        known, now = machine.known[place], self.clock()
        instants = [each.record.place for each in known.copies]
        fits = copy is known.disks_of and copy.record.place not in instants
        known.sent.remove(copy)
        try:
            seal(self.stores[place].folder, known.handle, copy.record, {}, now=now)
        except PointsError:
            assert not fits
            return
        assert fits
        known.disks_of = None
        copy.day = now.date()
        known.arrive(copy, self.days)

    def start(self, machine, place):
        """Somebody starts the newest copy of a store that knows of the last start."""
        store, known = self.stores[place], machine.known.get(place)
        found = find(store.folder, known.handle) if known else None
        if found is None or found.newest is None or known.newest != machine.last:
            return
        starts = with_new(found.starts_before(found.newest))
        take_over(store.folder, known.handle, by="ann", point=None, start=starts[-1], now=self.clock())
        machine.sides.append(starts)
        known.newest = machine.last
        known.heard.add(machine.last)

    def take_back(self, machine):
        """The machine that was started last is ended for good, and the one before goes on."""
        machine.sides.pop()
        for place, known in machine.known.items():
            known.sent = [each for each in known.sent if each.side <= machine.last]
            if known.newest > machine.last:
                give_back(self.stores[place].folder, known.handle)
                known.newest, known.heard = machine.last, set()
                while machine.last not in known.heard:
                    self.complete(machine, place, self.send(machine, place, machine.last))

    def step(self):
        machine, place = self.random.choice(self.machines), self.random.choice(PLACES)
        what = self.random.choices(
            ["goes on", "comes back", "arrives", "start", "taken back"], [40, 30, 15, 20, 5]
        )[0]
        match what:
            case "goes on" | "comes back":
                side = machine.last if what == "goes on" else self.random.randint(0, machine.last)
                copy = self.send(machine, place, side)
                if self.random.random() < 0.8:
                    self.complete(machine, place, copy)
            case "arrives" if place in machine.known and machine.known[place].sent:
                self.complete(machine, place, self.random.choice(machine.known[place].sent))
            case "start":
                self.start(machine, place)
            case "taken back" if machine.last:
                self.take_back(machine)

    def check(self):
        for machine in self.machines:
            for place, known in machine.known.items():
                found = find(self.stores[place].folder, known.handle)
                there = [(each.disk("vda").read_text(), each.record, each.late) for each in found.points]
                assert there == [(each.content, each.record, each.late) for each in known.copies]
                own = [each.record for each in known.copies if not each.late]
                assert (found.newest and found.newest.record) == (own[-1] if own else None)


def play(seed):
    with TemporaryDirectory() as folder:
        world = World(Path(folder), seed)
        for _ in range(40):
            world.step()
            world.check()


@pytest.fixture
def no_power_cut(monkeypatch):
    """Nothing waits for the storage."""
    monkeypatch.setattr(os, "fsync", lambda file: None)


@pytest.mark.slow
@settings(max_examples=20, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(seed=integers(0, SCHEDULES - 1))
def test_the_newest_copy_is_always_that_of_the_side_that_goes_on(no_power_cut, seed):
    play(seed)


@pytest.mark.long(seconds=20)
@pytest.mark.parametrize("begin", range(0, SCHEDULES, BATCH))
def test_so_it_is_in_each_schedule(no_power_cut, begin):
    for seed in range(begin, begin + BATCH):
        play(seed)


@pytest.fixture
def bring(store):
    """A copy of a machine with these marks arrives: whether it is late."""
    sent = iter(range(1000))

    def arrive(*starts):
        text = definition(starts, "libvirt") if starts else "<domain/>"
        return store.seal(next(sent), hypervisor="libvirt", definition=text).parent.name == "late"

    return arrive


def started(store, start=None):
    return take_over(store.folder, "web-1", by="ann", point=None, start=start, now=NOW)


ONE, TWO = "1" * 32, "2" * 32


def test_a_machine_that_went_home_has_no_takeover_any_more(store, bring):
    bring()
    started(store, ONE)
    assert find(store.folder, "web-1").takeover.start == ONE
    assert not find(store.folder, "web-1").awaits_copies
    assert (bring(), bring(ONE)) == (True, False)
    assert find(store.folder, "web-1").awaits_copies
    assert not bring(ONE, TWO)
    assert find(store.folder, "web-1").takeover is None
    assert bring(ONE)


def test_commands_of_an_earlier_start_take_nothing_over(store, bring):
    bring()
    for start in (ONE, TWO, TWO):
        started(store, start)
    with pytest.raises(PointsError, match="has failed over again"):
        started(store, ONE)
    assert not bring(ONE, TWO)


def test_after_a_takeover_without_a_mark_all_that_comes_is_late_until_it_is_given_back(store, bring):
    bring()
    started(store)
    assert bring()
    assert bring(ONE)
    give_back(store.folder, "web-1")
    assert not bring()


def test_a_machine_that_was_given_back_is_that_of_whoever_sends_next(store, bring):
    bring()
    started(store, ONE)
    assert not bring(ONE)
    give_back(store.folder, "web-1")
    assert (bring(), bring(ONE), bring()) == (False, True, False)


def test_notes_that_can_t_be_read_make_no_copy_the_newest(store, bring):
    bring()
    (store.folder / "recovery-points/web-1/starts.json").write_text('{"format": 2}')
    assert bring()
    give_back(store.folder, "web-1")
    assert not bring()


def test_late_copies_go_with_the_others_when_the_machine_was_given_back(store, bring):
    bring()
    started(store)
    assert [bring() for _ in range(KEEP)] == [True] * KEEP
    give_back(store.folder, "web-1")
    for _ in range(KEEP):
        bring()
    assert [each.late for each in find(store.folder, "web-1").points] == [False] * KEEP


def test_only_hosts_that_are_named_together_send_copies_of_one_machine_whatever_marks_they_know(store):
    def brought(host, *starts):
        owner = owner_of(host, HOSTS, [HOSTS[:2]])
        handle = store.expect(uuid=UUID, owner=owner)
        minute = len(list(store.folder.rglob("sealed.json")))
        text = definition(starts, "libvirt") if starts else "<domain/>"
        path = store.seal(minute, handle, hypervisor="libvirt", definition=text)
        return handle, path.parent.name == "late"

    assert brought("home.example") == ("web-1", False)
    assert brought("there.example", ONE) == ("web-1", False)
    assert brought("other.example", ONE, TWO) == ("web-1@other.example", False)
    assert brought("home.example") == ("web-1", True)
    assert brought("there.example", ONE) == ("web-1", False)
