"""Make up the commits of a fleet with three ordered environments. No I/O, and no logic from NovaCron."""

from __future__ import annotations

import random
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Final, NamedTuple

from tests.e2e.history.model import EAST, NORTH, WEST

DEV, STAGING, PRODUCTION = "dev", "staging", "production"
CLUSTERS: Final = {DEV: (EAST.cluster,), STAGING: (EAST.cluster,), PRODUCTION: (WEST.cluster, NORTH.cluster)}
"""The clusters of each environment, in the order of a rollout. A region has the name of its cluster."""
AFTER: Final = {STAGING: DEV, PRODUCTION: STAGING}
NEEDS_APPROVAL: Final = PRODUCTION

TEAMS: Final = ("shop", "search")
_NEW_TEAM: Final = "wiki"
_PAUSES: Final = (0, 4, 10)
"""Seconds until the next commit, which then meets a rollout before it starts, at its start, or under way."""


class Place(NamedTuple):
    """A team's workload in one region."""

    team: str
    environment: str
    cluster: str

    def __str__(self) -> str:
        return f"{self.team} in {self.environment}/{self.cluster}"


def places(team: str, environment: str) -> list[Place]:
    return [Place(team, environment, cluster) for cluster in CLUSTERS[environment]]


@dataclass(frozen=True, kw_only=True)
class Team:
    """A team's workload. All environments share its version, and each has its own setting."""

    version: int = 0
    is_broken: bool = False
    settings: Mapping[str, int] = field(default_factory=dict)

    def tag(self, environment: str) -> str:
        """Return the image tag, which identifies everything that the environment gets."""
        return f"v{self.version}-setting{self.settings.get(environment, 0)}"


@dataclass(frozen=True, kw_only=True)
class Commit:
    """The fleet after a commit. An override names an earlier commit by its position in the history."""

    teams: Mapping[str, Team]
    overrides: Mapping[Place, int] = field(default_factory=dict)
    frozen: str | None = None
    soak_seconds: int = 2

    def places(self) -> list[Place]:
        return [
            place for team in self.teams for environment in CLUSTERS for place in places(team, environment)
        ]

    def tag(self, team: str, environment: str) -> str | None:
        return self.teams[team].tag(environment) if team in self.teams else None

    def with_team(self, name: str, team: Team) -> Commit:
        return replace(self, teams={**self.teams, name: team})

    def with_release(self, name: str, version: int, *, is_broken: bool = False) -> Commit:
        team = self.teams.get(name, Team())
        return self.with_team(name, replace(team, version=version, is_broken=is_broken))

    def unblocked(self) -> Commit:
        """Return the commit that fixes each broken release, and ends the overrides and the freeze."""
        commit = replace(self, overrides={}, frozen=None)
        for name, team in self.teams.items():
            if team.is_broken:
                commit = commit.with_release(name, team.version + 1)
        return commit


FIRST_COMMIT: Final = Commit(teams={name: Team() for name in TEAMS})


class Action(StrEnum):
    RELEASE = "release"
    BAD_RELEASE = "bad release"
    SETTING = "setting of one environment"
    REVERT = "revert"
    NEW_TEAM = "new team"
    FREEZE = "setting of a frozen environment"
    OVERRIDE = "override"
    UNBLOCK = "fix, lift and resume"


@dataclass(frozen=True, kw_only=True)
class Step:
    """A commit, and the teams whose waiting changes someone approves during the pause after it."""

    action: Action
    description: str
    commit: Commit
    pause_seconds: int
    approved_teams: tuple[str, ...]


def environment_history(seed: int, length: int, earlier: Sequence[Commit]) -> Iterator[Step]:
    """Yield the steps that follow the `earlier` commits. Every eight steps contain each action once."""
    rng, commits = random.Random(seed), list(earlier)
    start = commits[-1]
    actions: list[Action] = []
    for _ in range(length):
        actions = actions or rng.sample(list(Action), len(Action))
        action = actions.pop()
        commit, subject = _apply(action, rng, commits, start)
        commits.append(commit)
        # A release that must be held needs the approval and the time with which it would otherwise spread.
        is_held = action in (Action.BAD_RELEASE, Action.FREEZE)
        yield Step(
            action=action,
            description=f"{action}: {subject}",
            commit=commit,
            pause_seconds=max(_PAUSES) if is_held else rng.choice(_PAUSES),
            approved_teams=tuple(team for team in commit.teams if rng.choice((True, False)) or is_held),
        )


def _apply(
    action: Action, rng: random.Random, commits: Sequence[Commit], start: Commit
) -> tuple[Commit, str]:
    """Return the next commit, and what it concerns. Every region ran `start` before this history."""
    head, unique = commits[-1], next_version(commits)
    name, environment = rng.choice(TEAMS), rng.choice(list(CLUSTERS))
    team = head.teams[name]
    match action:
        case Action.RELEASE | Action.BAD_RELEASE:
            return head.with_release(name, unique, is_broken=action == Action.BAD_RELEASE), name
        case Action.SETTING | Action.FREEZE:
            # A setting waits for no other environment, so it shows at once whether a freeze holds it.
            team = replace(team, settings={**team.settings, environment: unique})
            frozen = environment if action == Action.FREEZE else head.frozen
            return replace(head.with_team(name, team), frozen=frozen), f"{name} in {environment}"
        case Action.REVERT:
            states = [each.teams[name] for each in commits if not each.teams[name].is_broken]
            return head.with_team(name, rng.choice([each for each in states if each != team] or states)), name
        case Action.NEW_TEAM:
            return head.with_release(_NEW_TEAM, unique), _NEW_TEAM
        case Action.OVERRIDE:
            place = rng.choice(places(name, environment))
            earlier = rng.choice(_override_targets(place, commits, start))
            return replace(head, overrides={**head.overrides, place: earlier}), str(place)
        case Action.UNBLOCK:
            return head.unblocked(), "all teams"


def _override_targets(place: Place, commits: Sequence[Commit], start: Commit) -> list[int]:
    """Return working commits, if possible only those that the place is unlikely to run already."""
    tags = {
        number: commit.tag(place.team, place.environment)
        for number, commit in enumerate(commits)
        if not commit.teams[place.team].is_broken
    }
    unlikely = list(tags)
    for likely in (start, commits[-1]):
        tag = likely.tag(place.team, place.environment)
        unlikely = [number for number in unlikely if tags[number] != tag] or unlikely
    return unlikely


def next_version(commits: Sequence[Commit]) -> int:
    """Return an even number that no commit has used. The fix of a broken release gets the next one."""
    return 2 * len(commits)
