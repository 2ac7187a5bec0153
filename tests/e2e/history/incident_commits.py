"""Make up a seeded history in which two teams release, and handle their incidents with overrides."""

from __future__ import annotations

import random
from collections import Counter
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Final

from tests.e2e.history.model import CLAIM, NAMESPACE, Fleet, Item, Pace, PullRequest, Region, Target
from tests.e2e.history.operations import OPERATIONS, is_valid
from tests.e2e.history.sources import Setup

OWNERS: Final = ("manifests/blog", "charts/shop")
LONG_SOAK_SECONDS: Final = 20
"""The soak of a release during which something happens. Other commits have the short soak of their setup."""


class Action(StrEnum):
    RELEASE = "release"
    BAD_RELEASE = "bad release"
    AUTOSCALING = "autoscaling during a soak"
    UNREACHABLE = "unreachable during a soak"
    ROLLBACK = "rollback"
    HOLD = "hold"
    URGENT_FIX = "urgent fix"
    REMOVAL = "override removal"


OVERRIDES: Final = (Action.ROLLBACK, Action.HOLD, Action.URGENT_FIX)
SOAKS: Final = (Action.AUTOSCALING, Action.UNREACHABLE)

_WEIGHTS: Final = {Action.RELEASE: 4, Action.ROLLBACK: 4, Action.URGENT_FIX: 8, Action.REMOVAL: 12}
"""The actions that are tried more often than the others, mostly because they are seldom possible."""
_CHANGES: Final = ("add", "add", "edit", "remove", "scale")
_MAX_UNSYNCED: Final = 3
_VOLUME_SHARE, _OUTAGE_SHARE = 0.4, 0.3


@dataclass(frozen=True, kw_only=True)
class Step:
    """One pull request of one team.

    Attributes:
        region: The region of an override. For a release, it is the first region.
        during_outage: Whether the first region is unreachable until the override has taken effect.
    """

    action: Action
    owner: str
    region: Region
    fleet: Fleet
    pace: Pace = Pace.SYNCED
    during_outage: bool = False

    @property
    def target(self) -> Target:
        return Target(self.fleet.layer_of(self.owner), self.region)

    @property
    def later_regions(self) -> list[Region]:
        fleet = self.fleet
        return [each for each in fleet.regions if self.region.cluster in fleet.clusters_before(each.cluster)]

    @property
    def request(self) -> PullRequest:
        subject = f"in {self.region.name}"
        if self.action in (Action.RELEASE, Action.BAD_RELEASE):
            subject = f"to version {web_of(self.fleet, self.owner).version}"
        elif override := self.fleet.override_of(self.target):
            subject += f" at commit {override.commit}"
        operations = [(f"{self.action} of {self.target.layer}", subject)]
        if self.during_outage:
            operations.append(("override past an unreachable region", self.fleet.regions[0].name))
        return PullRequest(fleet=self.fleet, operations=tuple(operations), pace=self.pace)


def web_of(fleet: Fleet, owner: str) -> Item:
    """Return the workload that each release of a team changes. Git does not set its replica count."""
    return next(item for item in fleet.items if item.owner == owner and item.name == "web")


def first_fleet(setup: Setup) -> Fleet:
    fleet = Fleet(
        features=frozenset(setup.features),
        regions=setup.regions,
        wave_sizes=setup.wave_sizes,
        soak=setup.soak,
    )
    for owner in OWNERS:
        team = owner.partition("/")[2]
        fleet = fleet.with_items(
            Item(kind=NAMESPACE, name=team, owner=owner),
            Item(kind="Deployment", namespace=team, name="web", owner=owner),
            Item(kind="Deployment", namespace=team, name="worker", owner=owner, replicas=2),
        )
    return fleet.with_items(
        Item(kind="Job", namespace="blog", name="migrate", owner=OWNERS[0], hook="PreSync")
    )


def incident_history(seed: int, setup: Setup, count: int) -> list[Step]:
    """Return the steps that follow `first_fleet`. After the last one, no region runs a bad release."""
    author = _Author(rng=random.Random(seed), fleets=[first_fleet(setup)])
    choices = [(owner, action) for owner in OWNERS for action in Action]
    steps: list[Step] = []
    unsynced = 0
    while len(steps) < count:
        # Each use makes an action less likely, so that a short history has most of them for both teams.
        uses = Counter((step.owner, step.action) for step in steps)
        weights = [_WEIGHTS.get(action, 1) / (1 + uses[owner, action]) ** 3 for owner, action in choices]
        step = author.propose(*author.rng.choices(choices, weights)[0])
        must_sync = unsynced == _MAX_UNSYNCED or len(steps) == count - 1
        if step and (step.pace == Pace.SYNCED or not must_sync):
            author.accept(step)
            steps.append(step)
            unsynced = 0 if step.pace == Pace.SYNCED else unsynced + 1
    return steps


@dataclass(kw_only=True)
class _Author:
    """Proposes the steps that make sense for the commit that each team runs in each region."""

    rng: random.Random
    fleets: list[Fleet]
    running: dict[Target, int] = field(default_factory=dict)

    def accept(self, step: Step) -> None:
        self.running = self._running_after(step.fleet)
        self.fleets.append(step.fleet)

    def propose(self, owner: str, action: Action) -> Step | None:
        """Return a step with this action, or None if the action is not possible now."""
        fleet = replace(self.fleets[-1], soak=self.fleets[0].soak)
        draft = Step(action=action, owner=owner, region=self.rng.choice(fleet.regions), fleet=fleet)
        failing_layers = {target.layer for target in _failing(self.running, self.fleets)}
        if action in OVERRIDES:
            step = self._override(draft)
        elif failing_layers - {draft.target.layer}:
            step = None  # nothing would wait for the end of this team's rollout
        elif action == Action.REMOVAL:
            removed = fleet.without_override(draft.target.layer, draft.region)
            step = replace(draft, fleet=removed) if removed != fleet else None
        elif failing_layers and action != Action.RELEASE:
            step = None
        else:
            step = self._release(replace(draft, region=fleet.regions[0]))

        if step and _failing(self._running_after(step.fleet), [*self.fleets, step.fleet]):
            return replace(step, pace=Pace.HELD)
        return step

    def _running_after(self, fleet: Fleet) -> dict[Target, int]:
        running: dict[Target, int] = {}
        for owner in OWNERS:
            for region in fleet.regions:
                target = Target(fleet.layer_of(owner), region)
                is_blocked = web_of(fleet, owner).broken and fleet.clusters_before(region.cluster)
                if override := fleet.override_of(target):
                    running[target] = override.commit
                elif is_blocked or fleet.holds(target):
                    running[target] = self.running.get(target, 0)
                else:
                    running[target] = len(self.fleets)
        return running

    def _override(self, draft: Step) -> Step | None:
        current = self.running.get(draft.target, 0)
        webs = [web_of(fleet, draft.owner) for fleet in self.fleets]
        healthy = [commit for commit, web in enumerate(webs) if not web.broken]
        if draft.action == Action.ROLLBACK:
            commits = [commit for commit in healthy if webs[commit].version < webs[current].version]
        elif draft.action == Action.URGENT_FIX:
            commits = [commit for commit in healthy[-1:] if webs[commit].version > webs[current].version]
        else:
            commits = [current] if current in healthy and not draft.fleet.override_of(draft.target) else []
        if not commits:
            return None

        fleet = draft.fleet.with_override(draft.target.layer, draft.region, self.rng.choice(commits))
        during_outage = draft.region != fleet.regions[0] and self.rng.random() < _OUTAGE_SHARE
        return replace(draft, fleet=fleet, during_outage=during_outage)

    def _release(self, draft: Step) -> Step | None:
        web = web_of(draft.fleet, draft.owner)
        is_bad = draft.action == Action.BAD_RELEASE
        fleet = draft.fleet.with_items(replace(web, version=web.version + 2, broken=is_bad))
        if draft.action == Action.RELEASE:
            for name in self.rng.sample(_CHANGES, 3):
                fleet = self._change(fleet, draft.owner, name)
        elif fleet.override_of(draft.target):
            return None  # the first region would not get the release

        if draft.action in SOAKS:
            if not draft.later_regions:
                return None
            following = Target(draft.target.layer, draft.later_regions[0])
            if fleet.override_of(following) or fleet.holds(following):
                return None
            fleet = replace(fleet, soak=f"{LONG_SOAK_SECONDS}s")

        if self.rng.random() < _VOLUME_SHARE:
            name = f"data-{len(self.fleets)}"
            fleet = fleet.with_items(Item(kind=CLAIM, namespace=web.namespace, name=name, owner=draft.owner))
        return replace(draft, fleet=fleet)

    def _change(self, fleet: Fleet, owner: str, operation: str) -> Fleet:
        """Apply a random operation to a team's other objects, unless the result is not allowed."""
        old = [item for item in fleet.items if item.owner == owner and item.name != "web" and not item.hook]
        if operation == "scale":
            # The handover of a replica count needs a workload that every commit has.
            old = [item for item in old if item.name == "worker"]
        _, proposal = OPERATIONS[operation](replace(fleet, items=tuple(old)), self.rng)
        new = [replace(item, owner=owner) for item in proposal.items]
        changed = fleet.without(*old).with_items(*new)

        # Two layers at different commits must not claim the same object.
        foreign = {item.key for earlier in self.fleets for item in earlier.items if item.owner != owner}
        loses_first_object = bool(self.fleets[0].without(*changed.items).items)
        if loses_first_object or any(item.key in foreign for item in new) or not is_valid(changed.items):
            return fleet
        return changed


def _failing(running: dict[Target, int], fleets: list[Fleet]) -> list[Target]:
    """Return the targets that run a bad release."""
    failing = []
    for target, commit in running.items():
        if any(item.broken for item in fleets[commit].items_of(target.layer)):
            failing.append(target)
    return failing
