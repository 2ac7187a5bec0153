"""A move that is cut anywhere, and given again."""

import asyncio
import random
from dataclasses import dataclass, field

import pytest

from dwcp_runtime.vms.errors import NotNowError
from dwcp_runtime.vms.move.decision import Here, Note, There, UnclearError, UnfinishedError
from dwcp_runtime.vms.move.migrator import Mover

SEEDS = 150


class KilledError(BaseException):
    """The process is gone: nothing of it tidies up."""


@dataclass
class World:
    """Two hosts and a region. Each call may be cut: before it did anything, or after that."""

    random: random.Random
    cuts: int
    here: Here = Here.RUNS
    there: There = There.ABSENT
    name: str = "kvm-2"
    autostart: bool = True
    note: Note | None = None
    disk: int = 0
    """How much has been written to it here."""
    disk_there: int = 0
    copies: dict[str, int] = field(default_factory=dict)
    written: int = 0
    """As the machine's clients know it."""
    finished: bool = False
    is_marked_moved: bool = False
    away: bool = False
    """Whether the new host can't be reached."""

    def lives(self) -> None:
        """Time goes by: who runs writes."""
        assert (self.here, self.there) != (Here.RUNS, There.RUNS), "it runs twice"
        if Here.RUNS is self.here:
            assert self.disk == self.written, "it goes on here without what it wrote there"
            self.disk = self.written = self.written + 1
        if There.RUNS is self.there:
            assert self.disk_there == self.written, "it goes on there without what it wrote here"
            self.disk_there = self.written = self.written + 1

    def host_restarts(self) -> None:
        if self.here in (Here.RUNS, Here.SHOWN):
            self.here = Here.OFF
        if self.autostart:
            self.here = Here.RUNS

    def _cut(self) -> None:
        self.lives()
        if self.cuts and self.random.random() < 0.15:
            self.cuts -= 1
            raise self.random.choice([KilledError, NotNowError, OSError, asyncio.CancelledError])("cut")


class Hosts(World):
    """All that a mover speaks with."""

    def __getattribute__(self, name):
        found = super().__getattribute__(name)
        if name not in CALLS:
            return found

        async def call(*arguments, **more):
            self._cut()
            answer = await found(*arguments, **more)
            self._cut()
            return answer

        return call

    async def state(self, start=None):
        if start is None:
            return self.here
        if self.away:
            raise NotNowError("it doesn't answer")
        return self.there

    async def starts_with_host(self):
        return self.autostart

    async def start_with_host(self, wanted):
        self.autostart = wanted

    async def shut_down(self):
        assert self.here is Here.RUNS
        self.here = Here.OFF

    async def show(self):
        assert self.here is Here.OFF
        self.here = Here.SHOWN

    async def go_on(self):
        self.here = Here.RUNS

    async def end(self):
        assert self.here is Here.SHOWN
        self.here = Here.OFF

    async def make(self, *, last):
        assert self.here is (Here.SHOWN if last else Here.RUNS)
        point = str(len(self.copies))
        self.copies[point] = self.disk
        return point

    async def look(self, point):
        assert point in self.copies

    async def prepare(self, point):
        assert self.there in (There.ABSENT, There.READY)
        self.there, self.disk_there = There.READY, self.copies[point]
        return "mark"

    async def start(self):
        if self.there is There.ABSENT:
            raise NotNowError("no such machine")
        self.there = There.RUNS

    async def forget(self):
        assert self.there in (There.ABSENT, There.READY)
        self.there = There.ABSENT

    async def finish(self, note):
        assert self.there is There.RUNS
        self.finished = True

    def read(self):
        return self.note

    def write(self, note):
        self.note = note

    def mark_moved(self):
        self.is_marked_moved = True

    def remove(self):
        self.note = None


CALLS = {
    *("state", "starts_with_host", "start_with_host", "shut_down", "show", "go_on", "end", "make", "look"),
    *("prepare", "start", "forget", "finish"),
}


def mover(world):
    return Mover(here=world, there=world, copies=world, notes=world, say=lambda step: None)


@pytest.mark.parametrize("seed", range(SEEDS))
def test_wherever_it_is_cut_it_runs_once_and_loses_no_write_and_gets_there(seed):
    chance = random.Random(seed)
    world = Hosts(random=chance, cuts=chance.randrange(6))
    while not world.finished or world.note is not None:
        world.away = world.cuts > 0 and chance.random() < 0.5
        try:
            asyncio.run(mover(world).run())
        except (KilledError, UnclearError, asyncio.CancelledError):
            if chance.random() < 0.3:
                world.host_restarts()
        except UnfinishedError:
            assert world.note is not None and world.note.given
        except (NotNowError, OSError):
            assert Here.RUNS is world.here
        world.lives()
    assert (world.here, world.there, world.autostart) == (Here.OFF, There.RUNS, False)
    assert world.is_marked_moved
