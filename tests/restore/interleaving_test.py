"""Interleave two commands with kills, pauses, failed downloads and an early second commit."""

import os
import random
import threading

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.restore.decisions.inventory import qualified_name
from charts_py.restore.ownership import read_progress
from tests.restore.terminal import Terminal, leftovers
from tests.restore.world import CLAIMS, ETCD, PODS, PV, PVC

SEEDS = range(int(os.environ.get("RESTORE_SEEDS", "10")))
RECORD = "velero/novacron-restore"


class Killed(BaseException):
    pass


class Command(Terminal):
    """A command in a thread. It stops just before each of its changes and waits, until `step` is called."""

    def __init__(self, history, action):
        super().__init__(history.world)
        self.history = history
        self.is_done = self.is_killed = self.has_owned = False
        self.crash = None
        self._resume, self._stopped = threading.Semaphore(0), threading.Semaphore(0)
        threading.Thread(target=self._main, args=(action,), daemon=True).start()
        self._stopped.acquire()

    def _main(self, action):
        try:
            action(self)
        except (Killed, UserError):
            pass
        except Exception as error:
            self.crash = error
        self.is_done = True
        self._stopped.release()

    def _pause(self):
        self._stopped.release()
        self._resume.acquire()
        if self.is_killed:
            raise Killed

    def step(self):
        if not self.is_done:
            self._resume.release()
            self._stopped.acquire()
        if self.crash:
            raise self.crash

    def kill(self):
        self.is_killed = True
        self.step()

    def sleep(self, seconds):
        super().sleep(seconds)
        self._pause()

    def before_write(self, verb, manifest):
        self._pause()

    def after_write(self, verb, manifest):
        history = self.history
        if qualified_name(manifest) == RECORD:
            # The takeover is complete when the new owner saves for the second time.
            if self.has_owned:
                history.owner = self
            self.has_owned = True
        elif verb != "create" and "novacron.io/restore-request" not in str(manifest["metadata"]):
            assert history.owner is self, f"a former owner could {verb} {qualified_name(manifest)}"


class History:
    def __init__(self, world, seed):
        self.world = world
        self.random = random.Random(seed)
        self.owner = None
        self.options = self.random.choice([{}, {}, {"parts": ("shop",)}])
        inside = ("shop",) if self.options else ("shop", "novacron")
        self.outside = [claim for claim in CLAIMS if not claim.startswith(inside)]
        self.original = {claim: world.disk_of(claim) for claim in CLAIMS}
        self.untouched = self._outside_objects()

    def _outside_objects(self):
        objects = self.world.objects
        pods = [self.world.pod(name) for name, claims in PODS.items() if claims[0] in self.outside]
        volumes = [(objects[PVC].get(claim), objects[PV].get(self.original[claim])) for claim in self.outside]
        return pods, volumes, dict(objects["secrets"])

    def start(self):
        action = self.random.choices(["continue", "start over", "cancel", "undo"], [6, 2, 1, 1])[0]
        if action in ("cancel", "undo"):
            return Command(self, getattr(Terminal, action))
        previous = read_progress(Terminal(self.world))
        backup = (
            previous.backup if previous and action == "continue" else self.random.choice(["good", "wrong"])
        )
        start_over = action == "start over" or (previous is not None and previous.has_ended)
        return Command(self, lambda each: each.restore(backup=backup, start_over=start_over, **self.options))

    def disturb(self):
        world, choice = self.world, self.random.random()
        world.faults = {}
        if choice < 0.25:
            target = self.random.choice(["uploads", "invoices", "unused", "snapshot"])
            world.faults[target] = self.random.choice(["fail", "truncate", "hang"])
        # After a finished restore, the second commit would make the restored data the one to return to.
        progress = read_progress(Terminal(world))
        if progress is not None and "clean-up" not in progress.finished_steps:
            world.set_recovering(choice < 0.9)

    def run(self, command, steps):
        for _ in range(steps):
            command.step()
            self.random.choice(self.world.controllers)()
            self.check()
            if command.is_done:
                return

    def check(self):
        world = self.world
        for pod in world.running():
            for claim in PODS[pod]:
                disk = world.disk_of(claim)
                assert disk == self.original[claim] or disk in world.measured, f"{claim} was not checked"
                assert claim == ETCD or world.disks[disk] in ("live", "good", "wrong"), (
                    f"{claim} is incomplete"
                )
            assert len({world.disks[world.disk_of(claim)] for claim in PODS[pod]}) == 1, (
                f"{pod} has mixed data"
            )
        assert self._outside_objects() == self.untouched
        assert [world.disks.get(disk) for disk in self.original.values()] == ["live"] * len(CLAIMS)


@pytest.mark.parametrize("seed", SEEDS)
def test_interleaved_commands_keep_the_previous_data_and_use_only_checked_volumes(world, seed):
    history = History(world, seed)
    commands = [history.start(), history.start()]
    for _ in range(14):
        position = history.random.randrange(2)
        if commands[position].is_done or history.random.random() < 0.3:
            commands[position].kill()
            commands[position] = history.start()
        history.run(commands[position], history.random.randrange(1, 130))
        history.disturb()

    # A third terminal returns to the previous data. Only then do the two suspended commands continue.
    for action in (Terminal.undo, Terminal.cancel):
        history.run(Command(history, action), 1000)
    assert leftovers(world) == []
    for command in commands:
        command.is_killed = not command.has_owned
        history.run(command, 1000)
    world.settle()

    assert {claim: world.disk_of(claim) for claim in CLAIMS} == history.original
    assert world.running().keys() == PODS.keys()
    assert "data" not in world.objects["configmaps"].get("novacron/novacron-restore-unfinished", {})
    for disk in history.original.values():
        assert world.objects[PV][disk]["spec"]["persistentVolumeReclaimPolicy"] == "Delete"
