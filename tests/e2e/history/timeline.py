"""Work out which commit each layer should run in each region. No I/O, and no logic from NovaCron.

A commit is identified by its number on the main branch, which is 0 for the first commit.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

from tests.e2e.history.model import Fleet, Item, Target


@dataclass(kw_only=True)
class Timeline:
    """The fleet of every commit, and what the regions ran when all were last in sync."""

    fleets: list[Fleet] = field(default_factory=list)
    _synced: int = 0
    _synced_pins: dict[Target, int] = field(default_factory=dict)
    _held_at: dict[Target, int] = field(default_factory=dict)

    @property
    def recent_fleets(self) -> list[Fleet]:
        """The fleet with which every region was last in sync, and the later ones."""
        return self.fleets[self._synced :]

    def record_commit(self, fleet: Fleet) -> None:
        self.fleets.append(fleet)
        self._held_at = {target: commit for target, commit in self._held_at.items() if fleet.holds(target)}

    def record_sync(self) -> None:
        if self.fleets:
            self._synced, self._synced_pins = len(self.fleets) - 1, self.pins()

    def record_held(self, target: Target, commit: int) -> None:
        """Record where a held region has stopped, if it can have got that commit before it was held."""
        if self.fleets[-1].holds(target) and commit in self.possible_commits(target):
            self._held_at[target] = commit

    def pins(self) -> dict[Target, int]:
        """Return the commit of each target that does not follow the main branch."""
        return self.pins_in_git() | self._held_at

    def pins_in_git(self) -> dict[Target, int]:
        """Return the pins as they would be if every rollout had finished before the next commit."""
        fleet, pins = self.fleets[-1], {}
        for layer in sorted({override.layer for override in fleet.overrides}):
            for region in fleet.regions:
                target = Target(layer, region)
                *_, commit = self._assigned_commits(target, 0)
                if commit != len(self.fleets) - 1:
                    pins[target] = commit
        return pins

    def possible_commits(self, target: Target) -> set[int]:
        """Return the commits that a target may have run since every region was last in sync."""
        synced = self._synced_pins.get(target, self._synced)
        return {synced, *self._assigned_commits(target, self._synced + 1)}

    def overridden_items(self, cluster: str) -> Iterator[Item]:
        """Yield the objects that the recent overrides send to a cluster."""
        for fleet in self.recent_fleets:
            for override in fleet.overrides:
                if override.region.cluster == cluster:
                    yield from self.fleets[override.commit].items_of(override.layer)

    def _assigned_commits(self, target: Target, start: int) -> Iterator[int]:
        for number, fleet in enumerate(self.fleets[start:], start):
            if override := fleet.override_of(target):
                yield override.commit
            elif not fleet.holds(target):
                yield number
