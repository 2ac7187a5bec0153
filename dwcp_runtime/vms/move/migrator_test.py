"""Tests of the migrator, mainly of migrations that are interrupted at random steps and then run again."""

import asyncio
import random
from dataclasses import dataclass, field

import pytest

from dwcp_runtime.vms.errors import NoPointDueError, RetryableError
from dwcp_runtime.vms.move.decision import (
    ManualCheckRequiredError,
    MigrationIncompleteError,
    MigrationState,
    SourceState,
    TargetState,
)
from dwcp_runtime.vms.move.migrator import MigrationStateFile, Migrator
from dwcp_runtime.vms.protect.final_point import FinalPoint

SEEDS = 150


class KilledError(BaseException):
    """Simulates a killed process: no cleanup code runs."""


@dataclass
class FakeWorld:
    """Two hosts and a region. Every call can fail, either before or after it takes effect."""

    random: random.Random
    faults_left: int
    source: SourceState = SourceState.RUNNING
    target: TargetState = TargetState.ABSENT
    name: str = "kvm-2"
    autostart: bool = True
    migration: MigrationState | None = None
    source_disk: int = 0
    """The number of writes that the disk on the source contains."""
    target_disk: int = 0
    points: dict[str, int] = field(default_factory=dict)
    acknowledged_writes: int = 0
    """The number of writes that the VM's clients have seen."""
    finished: bool = False
    is_marked_moved: bool = False
    target_unreachable: bool = False

    def tick(self) -> None:
        """Advance time: a running instance of the VM writes to its disk."""
        assert (self.source, self.target) != (SourceState.RUNNING, TargetState.RUNNING), "split brain"
        if SourceState.RUNNING is self.source:
            assert self.source_disk == self.acknowledged_writes, "the source lacks writes made on the target"
            self.source_disk = self.acknowledged_writes = self.acknowledged_writes + 1
        if TargetState.RUNNING is self.target:
            assert self.target_disk == self.acknowledged_writes, "the target lacks writes made on the source"
            self.target_disk = self.acknowledged_writes = self.acknowledged_writes + 1

    def reboot_source(self) -> None:
        if self.source in (SourceState.RUNNING, SourceState.STARTED_PAUSED):
            self.source = SourceState.OFF
        if self.autostart:
            self.source = SourceState.RUNNING

    def _maybe_fail(self) -> None:
        self.tick()
        if self.faults_left and self.random.random() < 0.15:
            self.faults_left -= 1
            raise self.random.choice([KilledError, RetryableError, OSError, asyncio.CancelledError])(
                "interrupted"
            )


class FakeHosts(FakeWorld):
    """Stands in for all of the migrator's collaborators: source, target, sync runner and state file."""

    def __getattribute__(self, name):
        attribute = super().__getattribute__(name)
        if name not in INTERRUPTIBLE_CALLS:
            return attribute

        async def call(*arguments, **keywords):
            self._maybe_fail()
            result = await attribute(*arguments, **keywords)
            self._maybe_fail()
            return result

        return call

    async def state(self, start=None):
        if start is None:
            return self.source
        if self.target_unreachable:
            raise RetryableError("the target is unreachable")
        return self.target

    async def autostart_enabled(self):
        return self.autostart

    async def set_autostart(self, enabled):
        self.autostart = enabled

    async def shut_down(self):
        assert self.source is SourceState.RUNNING
        self.source = SourceState.OFF

    async def start_paused(self):
        assert self.source is SourceState.OFF
        self.source = SourceState.STARTED_PAUSED

    async def resume(self):
        self.source = SourceState.RUNNING

    async def stop_paused(self):
        assert self.source is SourceState.STARTED_PAUSED
        self.source = SourceState.OFF

    async def create_point(self, *, final):
        assert self.source is (SourceState.STARTED_PAUSED if final else SourceState.RUNNING)
        point = str(len(self.points))
        self.points[point] = self.source_disk
        return point

    async def preflight(self, point):
        assert point in self.points

    async def prepare(self, point):
        assert self.target in (TargetState.ABSENT, TargetState.READY)
        self.target, self.target_disk = TargetState.READY, self.points[point]
        return "mark"

    async def start(self):
        if self.target is TargetState.ABSENT:
            raise RetryableError("no such VM")
        self.target = TargetState.RUNNING

    async def discard(self):
        assert self.target in (TargetState.ABSENT, TargetState.READY)
        self.target = TargetState.ABSENT

    async def finish(self, migration):
        assert self.target is TargetState.RUNNING
        self.finished = True

    def read(self):
        return self.migration

    def write(self, migration):
        self.migration = migration

    def mark_moved(self):
        self.is_marked_moved = True

    def remove(self):
        self.migration = None


INTERRUPTIBLE_CALLS = {
    *("state", "autostart_enabled", "set_autostart", "shut_down", "start_paused", "resume", "stop_paused"),
    *("create_point", "preflight", "prepare", "start", "discard", "finish"),
}


def make_migrator(world):
    return Migrator(
        source=world, target=world, sync_runner=world, state_file=world, on_step=lambda step: None
    )


@pytest.mark.parametrize("seed", range(SEEDS))
def test_interrupted_migration_completes_without_split_brain_or_lost_writes(seed):
    rng = random.Random(seed)
    world = FakeHosts(random=rng, faults_left=rng.randrange(6))
    while not world.finished or world.migration is not None:
        world.target_unreachable = world.faults_left > 0 and rng.random() < 0.5
        try:
            asyncio.run(make_migrator(world).run())
        except (KilledError, ManualCheckRequiredError, asyncio.CancelledError):
            if rng.random() < 0.3:
                world.reboot_source()
        except MigrationIncompleteError:
            assert world.migration is not None and world.migration.given
        except (RetryableError, OSError):
            assert SourceState.RUNNING is world.source
        world.tick()
    assert (world.source, world.target, world.autostart) == (SourceState.OFF, TargetState.RUNNING, False)
    assert world.is_marked_moved


def test_moved_vm_gets_no_final_point_until_it_has_run_here_again(tmp_path):
    final, state_file = FinalPoint(tmp_path / "db@there"), MigrationStateFile(tmp_path, "u")
    state_file.path.touch()
    with pytest.raises(NoPointDueError, match="is migrating it"):
        final.check_not_migrated("u")
    state_file.mark_moved()
    state_file.remove()
    with pytest.raises(NoPointDueError, match="has migrated"):
        final.check_not_migrated("u")
    final.check_not_migrated("neighbor")
    final.record_running("u")
    final.check_not_migrated("u")
