"""Assemble the manifests that the clusters should have, from the commit that each region should run."""

from __future__ import annotations

from dataclasses import dataclass, field

from tests.e2e.history.comparison import Key, Objects
from tests.e2e.history.model import Target
from tests.e2e.history.pull_requests import FleetRepository
from tests.e2e.history.sources import generated_directory
from tests.e2e.history.timeline import Timeline
from tests.harness.kubectl import Object


@dataclass(kw_only=True)
class ExpectedState:
    """The expected state after the newest commit of a timeline.

    Attributes:
        trees: The manifests in the files of each commit, by its hash.
        tree: The manifests that the clusters should have.
    """

    repository: FleetRepository
    timeline: Timeline
    trees: dict[str, Objects] = field(default_factory=dict)
    tree: Objects = field(default_factory=dict)
    _pins: dict[Target, int] = field(default_factory=dict)

    def record_commit(self, files: Objects) -> None:
        """Record the manifests of the commit that has just been added to the timeline."""
        self.trees[self.repository.commits[-1]] = files
        self._update()

    def observe(self, application: Object) -> None:
        """Learn how far a rollout had come when an override stopped it, which Git does not show."""
        target, revision = self.target_of(application), application["spec"]["source"].get("targetRevision")
        if target and revision in self.trees and revision != self.pinned_revision(application):
            self.timeline.record_held(target, self.repository.commits.index(revision))
            self._update()

    def target_of(self, application: Object) -> Target | None:
        """Return the overridden or held target that an Application syncs, if there is one."""
        path = application["spec"]["source"].get("path")
        return next((target for target in self._pins if generated_directory(target) == path), None)

    def pinned_revision(self, application: Object) -> str | None:
        target = self.target_of(application)
        return self.repository.commits[self._pins[target]] if target else None

    def objects_of(self, target: Target) -> Objects:
        return self.repository.read_target(target, self._pins[target])

    def possible_objects(self, target: Target) -> Objects:
        """Return the objects of every commit that a target may have run since the last complete sync."""
        objects: dict[Key, Object] = {}
        for commit in sorted(self.timeline.possible_commits(target)):
            objects |= self.repository.read_target(target, commit)
        return objects

    def undelivered(self) -> set[Key]:
        """Return the objects whose change was merged before an override, but never reached a held region.

        A diff reads only Git, so it assumes that they have changed.
        """
        assumed = self._tree_with(self.timeline.pins_in_git())
        return {key for key in {*assumed, *self.tree} if assumed.get(key) != self.tree.get(key)}

    def _update(self) -> None:
        self._pins = self.timeline.pins()
        self.tree = self._tree_with(self._pins)

    def _tree_with(self, pins: dict[Target, int]) -> Objects:
        return self.repository.with_pins(self.trees[self.repository.commits[-1]], pins)
