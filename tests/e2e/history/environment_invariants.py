"""Check every change to a live workload against the guarantees of ordered environments.

1. No environment runs a change that its predecessor did not run healthily in every region.
2. Production runs no change that nobody approved. Its first region uses up the approval.
3. No environment runs a change that only commits with its freeze contain.

An override is the only exception. The checks read only the events of the API servers and the test's model of
the commits. They use neither Argo CD's status nor NovaCron's IDs of releases.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.e2e.history.consent import Event
from tests.e2e.history.environment_commits import AFTER, CLUSTERS, NEEDS_APPROVAL, Commit, Place, places
from tests.e2e.history.invariants import is_healthy, version_of


class Running(NamedTuple):
    tag: str
    is_healthy: bool


def namespace_of(team: str, environment: str) -> str:
    return f"{team}-{environment}"


@dataclass(kw_only=True)
class EnvironmentInvariants:
    """Follows the commits, the approvals and the live Deployments.

    Attributes:
        commits: Append a commit before it is pushed.
        counts: How many changes each rule has checked.
    """

    commits: list[Commit] = field(default_factory=list)
    live: dict[Place, Running] = field(default_factory=dict)
    counts: Counter[str] = field(default_factory=Counter)
    _ran_healthily: set[tuple[Place, str | None]] = field(default_factory=set)
    _unused_approvals: Counter[tuple[str, str | None]] = field(default_factory=Counter)
    _oldest_commit: dict[Place, int] = field(default_factory=dict)
    """The oldest commit that a place can be at. An override before it excuses nothing."""

    def record_approval(self, team: str, commit: Commit) -> None:
        """Record that someone has approved what this commit gives the team in production."""
        self._unused_approvals[team, commit.tag(team, NEEDS_APPROVAL)] += 1

    def violations(self, events: Iterable[Event]) -> Iterator[str]:
        """Record these events, which must be in chronological order, and yield each violation."""
        for event in events:
            team, _, environment = event.object["metadata"].get("namespace", "").partition("-")
            if event.name.kind != "Deployment" or environment not in CLUSTERS:
                continue
            place = Place(team, environment, event.cluster)
            previous = self.live.pop(place, None)
            if event.type == "DELETED":
                yield f"{place}: deleted, although no commit removes a team"
                continue

            (image,) = version_of(event.object).images
            tag = image.rpartition(":")[2]
            self.live[place] = Running(tag, is_healthy(event.object))
            if self.live[place].is_healthy:
                self._ran_healthily.add((place, tag))
            if previous is None or previous.tag != tag:
                yield from (f"{place}: got {tag}, {problem}" for problem in self._check_change(place, tag))

    def _check_change(self, place: Place, tag: str) -> Iterator[str]:
        numbers = range(self._oldest_commit.get(place, 0), len(self.commits))
        sources = [number for number in numbers if self.assigned_tag(self.commits[number], place) == tag]
        if not sources:
            yield "which no recent commit gives it"
            return
        self._oldest_commit[place] = sources[0]
        if any(place in self.commits[number].overrides for number in sources):
            self.counts["changes by an override"] += 1
            return

        if all(self.commits[number].frozen == place.environment for number in sources):
            yield "although the environment is frozen"
        if place.environment in AFTER:
            yield from self._check_order(place, tag)
        if place.environment == NEEDS_APPROVAL:
            yield from self._check_approval(place, tag)

    def assigned_tag(self, commit: Commit, place: Place) -> str | None:
        source = self.commits[commit.overrides[place]] if place in commit.overrides else commit
        return source.tag(place.team, place.environment)

    def _check_order(self, place: Place, tag: str) -> Iterator[str]:
        """Require a commit with this tag that the predecessor has run, in its own settings."""
        self.counts["changes checked against the predecessor"] += 1
        predecessor = AFTER[place.environment]

        def is_proved(commit: Commit) -> bool:
            awaited = commit.tag(place.team, predecessor)
            return all(
                (earlier, awaited) in self._ran_healthily and earlier not in commit.overrides
                for earlier in places(place.team, predecessor)
            )

        if not any(
            is_proved(each) for each in self.commits if each.tag(place.team, place.environment) == tag
        ):
            yield f"which {predecessor} has not run healthily"

    def _check_approval(self, place: Place, tag: str) -> Iterator[str]:
        self.counts["changes checked for an approval"] += 1
        change = (place.team, tag)
        if place.cluster != CLUSTERS[place.environment][0]:
            is_approved = change in self._unused_approvals
        elif is_approved := self._unused_approvals[change] > 0:
            self._unused_approvals[change] -= 1
        if not is_approved:
            yield "which nobody has approved"
