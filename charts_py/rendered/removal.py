"""Predict what an Application does with an object that it no longer syncs. No I/O."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from charts_py.contract.accessors import text
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd import pruning
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import Severity
from charts_py.rendered.applications import Application
from charts_py.rendered.placement import Placement
from charts_py.rendered.snapshot import is_below
from charts_py.review.model import Effect, Removal

ORPHANED: Final = Removal(Effect.LEFT)
"""The object stays in a cluster to which its Application no longer syncs."""

_DELETED: Final = Removal(Effect.PRUNED)
_POLICIES_WITHOUT_DELETION: Final = ("create-only", "create-update")


class Removals:
    """The outcomes of removing objects between the two revisions of a placement."""

    def __init__(self, placement: Placement) -> None:
        self._placement = placement
        self._before, self._after = placement.revisions
        self._successors = {self.key(application): application for application in self._after.applications}
        self._application_sets: dict[tuple[str, ObjectId], Manifest] = {}
        for path, manifest in self._after.contents.definitions:
            if manifest["kind"] == "ApplicationSet":
                self._application_sets[placement.argocd_cluster(path), ObjectId.of(manifest)] = manifest
        self._with_objects: set[Application] = set()
        for path, synced_files in self._after.synced.items():
            file = self._after.contents.files.get(path)
            if file is None or file.documents or file.skip_reason is not None:
                self._with_objects.update(synced.application for synced in synced_files)

    def key(self, application: Application) -> tuple[str, tuple[str, str]]:
        """Return what identifies an Application across revisions."""
        return self._placement.instance_of(application), application.identity

    def outcome(
        self, application: Application, manifest: Manifest, children: tuple[Application, ...] = ()
    ) -> Removal:
        """Return what happens to an object that `application` synced before the change.

        `children` are the Applications whose outcome depends on this one.
        """
        successor = self._successors.get(self.key(application))
        if successor is None:
            return self._after_deletion(application, manifest, children)
        if self._placement.cluster_of(successor) != self._placement.cluster_of(application):
            return ORPHANED
        return self._after_sync(application, successor, manifest)

    def _after_sync(self, previous: Application, application: Application, manifest: Manifest) -> Removal:
        name = application.description
        outcome = pruning.after_removal(manifest, application)
        if not outcome.deleted:
            return _removal(outcome)
        missing = self._after.missing_directories(application)
        if missing:
            return _kept(f"{name} cannot sync, because its directory {missing[0]} does not exist")
        unknown_sources = self._unknown_sources(application)
        if (
            not unknown_sources
            and application not in self._with_objects
            and not application.automates("allowEmpty")
        ):
            return _kept(f"{name} has no objects left, and it does not prune them all without allowEmpty")
        removal = _removal(outcome)
        if unknown_sources - self._unknown_sources(previous):
            return replace(
                removal, detail=f"unless the new source of {name} contains it", max_severity=Severity.WARNING
            )
        return removal

    def _unknown_sources(self, application: Application) -> set[str]:
        """Return the sources whose objects are not in the compared directory."""
        unknown = set()
        for source in application.sources:
            is_known = self._after.is_rendered(source) and is_below(source.path, self._placement.directory)
            if not is_known and (source.path or source.settings.get("chart")):
                unknown.add(f"{source.repository} {source.path or source.settings['chart']}")
        return unknown

    def _after_deletion(
        self, application: Application, manifest: Manifest, children: tuple[Application, ...]
    ) -> Removal:
        name = application.description
        if self._application_outcome(application, children).effect is Effect.LEFT:
            return _kept(f"{name} is removed from Git, but Argo CD does not delete it")
        if not application.cascades:
            return ORPHANED
        return _removal(pruning.after_deletion(manifest, application))

    def _application_outcome(self, application: Application, children: tuple[Application, ...]) -> Removal:
        """Return what happens to an Application that the repository no longer defines."""
        instance = self._placement.argocd_cluster(application.file)
        application_set = self._application_sets.get((instance, application.owner))
        if application_set is not None:
            policy = text(application_set, "spec", "syncPolicy", "applicationsSync")
            return _kept("") if policy in _POLICIES_WITHOUT_DELETION else _DELETED
        for synced in self._before.synced.get(application.file, ()):
            if synced.application not in (application, *children):
                return self.outcome(synced.application, application.definition, (*children, application))
        return _kept("") if argo.is_never_pruned(application.definition) else _DELETED


def _kept(detail: str) -> Removal:
    return Removal(Effect.LEFT, detail)


def _removal(outcome: pruning.Outcome) -> Removal:
    confirmation = "Argo CD waits for you to confirm" if outcome.needs_confirmation else ""
    detail = "; ".join(filter(None, (outcome.reason, confirmation)))
    return Removal(Effect.PRUNED if outcome.deleted else Effect.LEFT, detail)
