"""A host whose machines come, go, hang and move, at a clock that leaps."""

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

from dwcp_runtime.vms.errors import AwayError, NeverError, NotNowError
from dwcp_runtime.vms.protect.discovery import Resident
from dwcp_runtime.vms.protect.host_protector import (
    AT_ONCE,
    LONG_SECONDS,
    LOOK_SECONDS,
    MOST_AT_ONCE,
    MOST_OPEN,
    STUCK_SECONDS,
    HostProtector,
    Turn,
    following,
)
from tests.fakes import virtual_time_loop


def copied(at, *, due=0.0):
    return Turn(due=due, copied=at, is_slow=False)


NEW = Turn(due=0)
HUNG = copied(0).begun(0).ended(2 * LONG_SECONDS, complete=False, pause=0)


def test_of_those_that_are_due_the_one_with_the_oldest_copy_is_next():
    turns = {"new": copied(50), "old": copied(10), "older, not due": copied(5, due=200)}
    assert following(turns, 100) == "old"
    assert following({"old": copied(10), "never": NEW}, 100) == "never"


@pytest.mark.parametrize(
    ("what", "turn", "count", "following_one", "begins"),
    [
        ("few run at once", copied(0).begun(99), AT_ONCE, copied(0), False),
        ("others go on beside those that take long", copied(0).begun(69), AT_ONCE, copied(0), True),
        ("but not too many", replace(copied(0).begun(0), moved=99), MOST_AT_ONCE, copied(0), False),
        ("those that stand still hold up nobody", copied(0).begun(0), MOST_OPEN - 1, copied(0), True),
        ("until they are many", copied(0).begun(0), MOST_OPEN, copied(0), False),
        ("or nobody waits for them", copied(0).begun(100 - STUCK_SECONDS), MOST_OPEN, copied(0), True),
        ("first copies leave room for others", NEW.begun(70), AT_ONCE, copied(0), True),
        ("and wait for each other", NEW.begun(70), AT_ONCE, NEW, False),
        ("machines that hang leave room for others", HUNG.begun(70), AT_ONCE, copied(0), True),
        ("and wait for each other, too", HUNG.begun(70), AT_ONCE, HUNG, False),
    ],
)
def test_a_copy_begins_where_there_is_room(what, turn, count, following_one, begins):
    running = dict.fromkeys(range(count), turn)
    assert following({**running, "next": following_one}, 100) == ("next" if begins else None), what


def test_a_machine_that_fails_at_once_is_no_slow_one():
    assert not copied(0).begun(0).ended(1, complete=False, pause=5).is_slow
    assert Turn(due=0).begun(0).ended(1, complete=False, pause=5).is_slow


EVERY = 60.0
UUIDS = "00000000-0000-0000-0000-{:012d}"


def resident(name, number=0):
    return Resident(name, UUIDS.format(number))


@dataclass
class Host:
    """What its machines do when they are copied, by name."""

    seconds: dict = field(default_factory=lambda: defaultdict(lambda: 1.0))
    problems: dict = field(default_factory=dict)
    there: set = field(default_factory=set)
    copied: dict = field(default_factory=lambda: defaultdict(list))
    begun: list = field(default_factory=list)
    said: list = field(default_factory=list)
    protected: set = field(default_factory=set)
    running: int = 0
    most: int = 0
    is_deaf: bool = False
    memories: Path = Path("/nowhere")

    async def look(self):
        if self.is_deaf:
            raise NotNowError("libvirt doesn't answer")
        return sorted(self.there)

    @contextmanager
    def protecting(self, found):
        self.protected.add(found)
        reports = SimpleNamespace(held_up=lambda why, pause: self.said.append((found.name, why)))
        yield SimpleNamespace(
            copy=lambda: self.copy(found),
            progress=lambda: None,
            checked_blocks=0,
            memory=self.memories / found.name,
            reports=reports,
        )
        self.protected.remove(found)

    async def copy(self, found):
        now = asyncio.get_running_loop().time
        self.begun.append(now())
        self.running += 1
        self.most = max(self.most, self.running)
        try:
            await asyncio.sleep(self.seconds[found.name])
        finally:
            self.running -= 1
        if found not in self.there:
            raise AwayError("the machine is off")
        if found.name in self.problems:
            raise self.problems[found.name]
        self.copied[found.name].append(now())

    def protector(self):
        return HostProtector(
            look=self.look,
            protecting=self.protecting,
            tell=lambda text: self.said.append((None, text)),
        )

    def run(self, script):
        """Protect the host for as long as the script takes."""

        async def both():
            running = asyncio.ensure_future(self.protector().run(EVERY))
            await script()
            running.cancel()
            with suppress(asyncio.CancelledError):
                await running

        virtual_time_loop.run(both())


def test_fifty_machines_are_copied_in_turn_and_never_begin_together():
    host = Host(there={resident(f"vm-{number}") for number in range(50)})
    host.run(lambda: asyncio.sleep(10 * EVERY))
    assert host.most <= MOST_OPEN
    assert min(b - a for a, b in pairwise(host.begun)) > 0.4
    assert {len(times) for times in host.copied.values()} <= {9, 10}
    assert len(host.copied) == 50
    assert not host.protected


def test_after_a_restart_the_oldest_copy_comes_first_and_new_machines_before_it(tmp_path):
    host = Host(there={resident(name) for name in ("a", "b", "c")}, memories=tmp_path)
    for name, at in (("a", 2000), ("b", 1000)):
        (tmp_path / name).touch()
        os.utime(tmp_path / name, (at, at))
    host.run(lambda: asyncio.sleep(EVERY / 2))
    assert list(host.copied) == ["c", "b", "a"]


def test_machines_that_hang_hold_up_no_other_one():
    host = Host(there={resident(name) for name in ("a", "b", "c", "d", "e", "well")})
    for name in "abcde":
        host.seconds[name], host.problems[name] = 180.0, NotNowError("libvirt doesn't answer")
    host.run(lambda: asyncio.sleep(60 * EVERY))
    times = host.copied["well"]
    assert max(b - a for a, b in pairwise(times)) < 2 * EVERY
    assert {name for name, _ in host.said if name} == set("abcde")


def test_machines_whose_storage_is_dead_hold_up_no_other_one_and_are_named():
    dead = [f"dead-{number}" for number in range(20)]
    host = Host(there={resident(name) for name in [*dead, "well"]})
    host.seconds.update(dict.fromkeys(dead, float("inf")))
    host.run(lambda: asyncio.sleep(60 * EVERY))
    times = host.copied["well"]
    assert max(b - a for a, b in pairwise(times[10:])) <= EVERY + 1
    assert sum("has made no progress" in text for _, text in host.said) == len(dead)


def test_who_leaves_ends_without_a_word_and_comes_back_as_another_one():
    host = Host(there={resident("db"), resident("web")})

    async def script():
        await asyncio.sleep(EVERY)
        host.seconds["db"] = 30.0
        await asyncio.sleep(EVERY)
        host.there = {resident("web")}
        await asyncio.sleep(EVERY)
        assert host.protected == {resident("web")}
        host.there |= {resident("db", 1)}
        await asyncio.sleep(EVERY + LOOK_SECONDS)
        assert host.protected == host.there

    host.run(script)
    assert host.said == []


def test_a_machine_that_moves_is_told_of_only_where_that_never_ends():
    host = Host(there={resident("db")}, problems={"db": AwayError("libvirt moves the machine")})
    host.run(lambda: asyncio.sleep(EVERY))
    assert host.said == []
    host.run(lambda: asyncio.sleep(10 * EVERY))
    assert host.said == [("db", "libvirt moves the machine")]


def test_machines_stay_protected_while_libvirt_says_nothing():
    host = Host(there={resident("db")})

    async def script():
        await asyncio.sleep(EVERY)
        host.is_deaf = True
        before = len(host.copied["db"])
        await asyncio.sleep(10 * EVERY)
        assert len(host.copied["db"]) - before >= 9

    host.run(script)
    assert host.said == [(None, "cannot list the VMs on this host: libvirt doesn't answer")]


@pytest.mark.parametrize("seed", range(5))
def test_whatever_machines_do_the_others_get_their_copies(seed):
    """Those that are well all the time have no gap, and those that were here are protected now."""
    draw, host = random.Random(seed), Host()
    well = [resident(f"well-{number}") for number in range(8)]
    others = [resident(f"vm-{number}", number) for number in range(12)]

    async def script():
        host.there.update(well)
        for _ in range(200):
            each = draw.choice(others)
            match draw.choice(["come", "go", "hang", "break", "mend", "move"]):
                case "come":
                    host.there.add(each)
                case "go":
                    host.there.discard(each)
                case "hang":
                    host.seconds[each.name] = draw.choice([20.0, 70.0, 400.0])
                case "break":
                    host.problems[each.name] = draw.choice([NotNowError("full"), NeverError("threads")])
                case "mend":
                    host.seconds[each.name] = 1.0
                    host.problems.pop(each.name, None)
                case "move":
                    host.problems[each.name] = AwayError("libvirt moves the machine")
            await asyncio.sleep(draw.choice([1, 10, 60]))
        host.problems.clear()
        host.seconds.clear()
        await asyncio.sleep(10 * EVERY + 400)
        assert host.protected == host.there
        now = asyncio.get_running_loop().time()
        assert all(now - host.copied[each.name][-1] < 2 * EVERY for each in host.there)

    host.run(script)
    assert host.most <= MOST_OPEN
    for each in well:
        times = host.copied[each.name]
        assert max(b - a for a, b in pairwise(times)) < 2 * EVERY


def test_once_copies_each_once_and_tells_what_has_no_copy():
    host = Host(there={resident(name) for name in ("a", "b", "c", "d")})
    full = host.problems["b"] = NotNowError("full")
    host.seconds["c"] = 100.0
    found = virtual_time_loop.run(host.protector().copy())
    assert found == {resident("a"): None, resident("b"): full, resident("c"): None, resident("d"): None}
    assert len(host.begun) == 4
    assert not host.protected


def test_once_says_when_nobody_knows_which_machines_there_are():
    with pytest.raises(NotNowError):
        virtual_time_loop.run(Host(is_deaf=True).protector().copy())
