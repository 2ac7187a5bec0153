"""Users who type random restore commands in several terminals, and suspend or kill them at any request."""

import random
import re

from charts_py.restore import operations, retained
from charts_py.restore.decisions.inventory import claim_reference
from charts_py.restore.ownership import read_operations
from tests.restore.invariants import Invariants
from tests.restore.model.objects import key_of
from tests.restore.suspended import Command
from tests.restore.terminal import Terminal
from tests.restore.world import ETCD, PODS, PV

WHOLE_REGION, SHOP, BLOG = (), ("shop",), ("blog",)


def _reject_uploads_of_shop(manifest):
    return "a new policy denied the request" if key_of(manifest) == "shop/uploads" else None


class Simulation:
    """`scopes` has the namespaces of each terminal's commands. A failed test shows the printed steps."""

    def __init__(self, world, seed, scopes, *, loss="data"):
        self.world = world
        self.random = random.Random(seed)
        self.scopes = scopes
        self.loss = loss
        # With a confirmation, a team can also cancel an operation of the whole region.
        self.invariants = Invariants(world, are_teams_separate=all(scopes) or not any(scopes))
        self.terminals = {}

    def _start(self, title, parts, action):
        title = f"{title} [{' '.join(parts) or 'region'}, typed at {self.world.revision}]"
        return Command(self.invariants, title, action, parts)

    def _latest(self, parts):
        matching = [each for each in read_operations(Terminal(self.world)) if each.overlaps(parts or [ETCD])]
        return matching[-1] if matching else None

    def _is_in_scope(self, name, parts):
        return name.partition("/")[0] in (parts or ("novacron", *self.world.teams))

    def restore(self, parts, *, yes=True, **options):
        options |= {"parts": parts} if parts else {"loss": self.loss}
        return self._start(f"run {options}", parts, lambda each: each.restore(confirmed=yes, **options))

    def start_over(self, parts, *, yes=True):
        return self.restore(parts, yes=yes, backup=self.random.choice(["good", "wrong"]), start_over=True)

    def resume(self, parts):
        latest = self._latest(parts)
        if latest is None or latest.has_ended:
            return self.start_over(parts)
        if latest.kind == "restore":
            return self.restore(parts, backup=latest.backup)
        if latest.kind == "undo":
            return self.undo(parts)
        volumes = self.world.objects[PV]
        return self.switch(
            parts, [name for name in volumes if volumes[name]["metadata"]["uid"] in latest.targets.values()]
        )

    def cancel(self, parts):
        region = self.world.region
        return self._start(
            "cancel", parts, lambda each: operations.cancel(each, region, parts, is_confirmed=True)
        )

    def undo(self, parts, *, yes=True):
        def action(terminal):
            return operations.undo(terminal, self.world.region, parts, replace_keys=True, is_confirmed=yes)

        return self._start("undo", parts, action)

    def switch(self, parts, volumes, *, yes=True):
        def action(terminal):
            return operations.switch(
                terminal, self.world.region, volumes, replace_keys=True, is_confirmed=yes
            )

        return self._start(f"switch {volumes}", parts, action)

    def redo(self, parts, *, yes=True):
        """Switch each workload to volumes with which it has run."""
        volumes = []
        for pod in PODS:
            if self._is_in_scope(pod, parts):
                volumes += self.random.choice(self.invariants.used[pod])
        return self.switch(parts, volumes, yes=yes)

    def delete_volumes(self, parts, volumes, *, yes=True):
        def action(terminal):
            return retained.delete_volumes(terminal, self.world.region, volumes, is_confirmed=yes)

        command = self._start(f"delete-volumes {volumes}", parts, action)
        if yes and command.error is None:
            for name in volumes:
                self.invariants.deletable[name] = claim_reference(self.world.objects[PV].get(name))
        return command

    def clean_up(self, parts, *, yes=True):
        """Delete a listed volume or, by mistake, a volume that is in use."""
        listed = retained.list_volumes(Terminal(self.world), self.world.region)
        volumes = [each.name for each in listed if self._is_in_scope(each.claim, parts)]
        pod = self.random.choice([each for each in PODS if self._is_in_scope(each, parts)])
        volumes += self.invariants.used[pod][-1]
        return self.delete_volumes(parts, [self.random.choice(volumes)], yes=yes)

    def decline(self, action, parts):
        revision = self.world.revision
        command = action(parts, yes=False)
        assert command.is_done and self.world.revision == revision, f"{command.title} needed no confirmation"

    def run(self, command, steps):
        for _ in range(steps):
            if command.is_done:
                break
            self._step(command)
        state = repr(command.error or "done") if command.is_done else "suspended"
        print(f"{self.world.revision}: {command.title}: {state}")

    def run_until(self, command, verb, kind):
        """Suspend the command just before such a request."""
        while not command.is_done and command.next_request != (verb, kind):
            self._step(command)

    def _step(self, command):
        command.step()
        self.random.choice(self.world.controllers)()
        self.invariants.check_data()

    def finish(self, command):
        self.run(command, 2000)
        assert command.is_done, f"{command.title} hangs"
        self.world.settle()
        self.invariants.check_data()
        return command

    def succeed(self, command):
        assert self.finish(command).error is None, f"{command.title}: {command.error}"
        return command.result

    def interleave(self, actions, turns):
        """`actions` has the weight of each method that starts a command."""
        for _ in range(turns):
            position = self.random.randrange(len(self.scopes))
            parts, command = self.scopes[position], self.terminals.get(position)
            if command is not None and self.random.random() < 0.3:
                command.kill()
            if command is None or command.is_done:
                (action,) = self.random.choices(list(actions), list(actions.values()))
                command = self.terminals[position] = action(parts)
            command.loses_response = self.random.random() < 0.2
            self.run(command, self.random.randrange(self.random.choice([8, 60, 160 if parts else 320])))
            self.decline(self.random.choice([self.undo, self.redo, self.clean_up]), parts)
            self._disturb()
        self.world.faults, self.world.rules = {}, []

    def _disturb(self):
        self.world.faults = {}
        self.world.rules = [_reject_uploads_of_shop] if self.random.random() < 0.1 else []
        if self.random.random() < 0.2:
            target = self.random.choice(["uploads", "invoices", "unused", "snapshot"])
            self.world.faults[target] = self.random.choice(["fail", "truncate", "hang"])

        # The commit that ends the recovery arrives too early. After a finished restore, it would be in time.
        latest = self._latest(WHOLE_REGION)
        if latest is not None:
            is_early = "clean-up" not in latest.finished_steps and self.random.random() < 0.1
            self.world.set_recovering(not is_early)

    def cancel_all(self, parts=WHOLE_REGION):
        """Run `cancel`, and then the commands that it prints if several operations are unfinished."""
        error = self.finish(self.cancel(parts)).error
        for command in re.findall(r"`novacron restore cancel (.*?)`", str(error)):
            self.succeed(self.cancel(tuple(command.split()[2::2])))
        for each in read_operations(Terminal(self.world)):
            assert each.has_ended or not each.overlaps(parts), f"cannot cancel the {each.title}: {error}"

    def wake_former_owners(self):
        """Let the suspended commands continue. A command that has not begun would be a new operation."""
        for command in self.terminals.values():
            if command not in self.invariants.owned:
                command.kill()
            self.finish(command)
