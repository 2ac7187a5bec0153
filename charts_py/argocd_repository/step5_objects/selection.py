"""Choose and render the targets that a change can affect, and set aside those whose objects are unknown."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from functools import cached_property
from itertools import chain
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.step3_applications.applications import DiscoveredApplication, Owner
from charts_py.argocd_repository.step4_sources.local_faults import newly_invalid_resource
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.placement import PlacedManifest
from charts_py.contract.manifest import Manifest
from charts_py.renderers.errors import NotFetchedError, NotRenderedError


class Outcome(Enum):
    """What a change does to a source whose objects cannot be compared."""

    UNKNOWN = auto()
    BROKEN = auto()
    """Argo CD can no longer render it."""
    REPAIRED = auto()
    """Argo CD can render it again. What the clusters have from before it broke is unknown."""


@dataclass(frozen=True, kw_only=True)
class RenderFailure:
    """An affected target whose objects cannot be compared."""

    revision: RepositoryRevision
    target: Target
    error: NotRenderedError
    outcome: Outcome = Outcome.UNKNOWN


class Selection:
    """The targets of two revisions that can be compared."""

    def __init__(self, revisions: Sequence[RepositoryRevision], changed_paths: frozenset[str]) -> None:
        self.revisions: Final = revisions
        self.changed_paths: Final = changed_paths
        self.relevant: Final = _relevant_targets(revisions)
        """The targets of each revision that concern the directory."""
        self.affected: Final = self._affected_targets()
        """Those of them that the change can affect."""
        self.failures: list[RenderFailure] = []
        self.repaired_files: Final = set(filter(self._is_repaired, changed_paths))
        """The plain manifests that only the base commit has in an invalid form."""

        before, after = revisions
        old_sets = {definition.identity for definition in before.unreadable_sets}
        new_sets = {definition.identity for definition in after.unreadable_sets}
        self._half_known_sets = old_sets ^ new_sets
        self._errors: dict[Owner | None, NotRenderedError] = {}
        self._unknown_inputs: set[str] = set()

        rendered = self._render()
        self.failures = self._with_outcomes(self.failures)
        self.targets: Final = self._comparable_targets(rendered)

    def is_uncertain(self, application: DiscoveredApplication) -> bool:
        """Return whether an Application comes from something that one of the revisions could not evaluate."""
        for ancestor in application.lineage:
            definition = ancestor.definition
            if definition.source in self._errors or definition.identity in self._half_known_sets:
                return True
            if self._is_half_read(definition.path, definition.identity.kind):
                return True
        return False

    def may_be_unread(self, placed: PlacedManifest) -> bool:
        """Return whether an object that only one revision has may be in an unread part of the other."""
        if placed.path in self._unknown_inputs and placed.target is None:
            return True
        return self._is_half_read(placed.path, placed.identity.kind)

    def _is_half_read(self, path: str, kind: str) -> bool:
        return path in self.repaired_files or kind in self.changed_template_kinds(path)

    def _is_repaired(self, path: str) -> bool:
        old, new = (revision.contents for revision in self.revisions)
        is_applied = path in self.revisions[0].roots and old.is_plain_file(path)
        if not is_applied and path not in self._plain_files_at_base:
            return False
        return bool(old.file(path).errors and new.file(path).documents and not new.file(path).errors)

    @cached_property
    def _plain_files_at_base(self) -> set[str]:
        return {path for target in self.affected[self.revisions[0]] for path in target.plain_files or ()}

    def changed_template_kinds(self, path: str) -> set[str]:
        """Return the kinds of the templates in a file that no source reads, unless they are unchanged."""
        before, after = self.revisions
        is_root = path in before.roots or path in after.roots
        if not is_root or path not in self.changed_paths:
            return set()
        old = _templates(before, path)
        new = _templates(after, path)
        if old == new:
            return set()
        return {manifest["kind"] for manifest in (*old, *new)}

    def _affected_targets(self) -> dict[RepositoryRevision, list[Target]]:
        old_targets, new_targets = self.relevant.values()
        unchanged = set(map(_signature, old_targets)) & set(map(_signature, new_targets))

        def is_affected(target: Target) -> bool:
            return _signature(target) not in unchanged or not self.changed_paths.isdisjoint(target.inputs)

        return {revision: list(filter(is_affected, targets)) for revision, targets in self.relevant.items()}

    def _render(self) -> dict[RepositoryRevision, list[Target]]:
        """Render all sources of the affected Applications, and record the failures."""
        owners = {target.owner for target in chain(*self.affected.values())}
        rendered = {}
        for revision, targets in self.relevant.items():
            # Plain directories are cheap to read, and the risk rules look at their objects too.
            rendered[revision] = [
                target for target in targets if target.owner in owners or target.plain_files
            ]
            revision.reader.load(rendered[revision])
            for target in self.affected[revision]:
                self._record_failure(revision, target)
        return rendered

    def _record_failure(self, revision: RepositoryRevision, target: Target) -> None:
        error = revision.reader.output(target).error
        if error is None:
            return
        if target.application and target.directory in revision.missing_directories(target.application):
            return  # The source is known to have no objects.

        before, after = self.revisions
        if revision is after and isinstance(error, NotFetchedError):
            fault = newly_invalid_resource(target, before.contents, after.contents, self.changed_paths)
            error = fault or error

        self._errors[target.owner] = error
        self._unknown_inputs |= target.inputs
        self.failures.append(RenderFailure(revision=revision, target=target, error=error))

    def _with_outcomes(self, failures: Sequence[RenderFailure]) -> list[RenderFailure]:
        rated = [replace(failure, outcome=self._outcome(failure)) for failure in failures]
        known = {failure.target.owner for failure in rated if failure.outcome is not Outcome.UNKNOWN}

        def only_seems_affected(target: Target) -> bool:
            """The Applications of a broken source are missing from one revision, although they remain."""
            sources = {ancestor.definition.source for ancestor in target.lineage} - {target.owner}
            return bool(sources & known) and self.changed_paths.isdisjoint(target.inputs)

        return [failure for failure in rated if not only_seems_affected(failure.target)]

    def _outcome(self, failure: RenderFailure) -> Outcome:
        """Tell a proven fault from a source that failed before too, or whose settings are a guess."""
        target = failure.target
        if not failure.error.is_broken or any(each.has_placeholders for each in target.lineage):
            return Outcome.UNKNOWN

        before, after = self.revisions
        other = before if failure.revision is after else after
        counterparts = [each for each in self.affected[other] if _is_same_source(each, target)]
        errors = [other.reader.output(each).error for each in counterparts]
        renders_in_other = bool(errors) and not any(errors)
        if failure.revision is before:
            return Outcome.REPAIRED if renders_in_other else Outcome.UNKNOWN
        if renders_in_other:
            return Outcome.BROKEN

        is_guess = target.application is None or after.guessed_installation(target)
        failed_before = any(error is not None and error.is_broken for error in errors)
        return Outcome.UNKNOWN if is_guess or failed_before else Outcome.BROKEN

    def _comparable_targets(
        self, rendered: dict[RepositoryRevision, list[Target]]
    ) -> dict[RepositoryRevision, list[Target]]:
        before, after = self.revisions
        known_requests = _known_requests(before, rendered[before]) & _known_requests(after, rendered[after])
        common_owners = {each.owner for each in rendered[before]} & {each.owner for each in rendered[after]}

        comparable: dict[RepositoryRevision, list[Target]] = {before: [], after: []}
        for revision, targets in rendered.items():
            for target in targets:
                # An object may have moved to an Application's unknown source from another of its sources.
                has_unknown_sibling = target.owner in self._errors and target.owner in common_owners
                is_uncertain = target.application is not None and self.is_uncertain(target.application)
                if target.request_key in known_requests or not (has_unknown_sibling or is_uncertain):
                    comparable[revision].append(target)
                else:
                    self._record_omission(revision, target)
        return comparable

    def _record_omission(self, revision: RepositoryRevision, target: Target) -> None:
        if self.changed_paths.isdisjoint(target.inputs) or revision.reader.output(target).error:
            return
        for failure in self.failures:
            # A source that defines its own Application is a root in the revision in which it fails.
            covers_source = failure.outcome is not Outcome.UNKNOWN or failure.target.application is None
            if covers_source and _is_same_source(failure.target, target):
                return
        owners = (target.owner, *(ancestor.definition.source for ancestor in target.lineage))
        error = next(filter(None, map(self._errors.get, owners)), _UNCERTAIN_APPLICATION)
        self.failures.append(RenderFailure(revision=revision, target=target, error=error))


_UNCERTAIN_APPLICATION: Final = NotRenderedError(
    "The Application is known at only one of the two commits.", "Review the change manually."
)


def _is_same_source(one: Target, other: Target) -> bool:
    if one.owner == other.owner:
        return True
    has_root = one.application is None or other.application is None
    return has_root and (one.directory, one.owner.installation) == (other.directory, other.owner.installation)


def _relevant_targets(revisions: Sequence[RepositoryRevision]) -> dict[RepositoryRevision, list[Target]]:
    """Return all targets of the Applications that deploy from the directory, and of their ancestors."""
    owners: set[Owner | None] = set()
    for revision in revisions:
        for target in filter(revision.touches_directory, revision.targets):
            owners.add(target.owner)
            owners.update(ancestor.definition.source for ancestor in target.lineage)

    relevant = {}
    for revision in revisions:
        relevant[revision] = [target for target in revision.targets if target.owner in owners]
    return relevant


def _known_requests(revision: RepositoryRevision, targets: Sequence[Target]) -> set[str]:
    return {target.request_key for target in targets if revision.reader.output(target).error is None}


def _templates(revision: RepositoryRevision, path: str) -> list[Manifest]:
    return [document.manifest for document in revision.contents.file(path).documents if document.is_template]


def _signature(target: Target) -> Hashable:
    """Return what is equal for a target that has the same source and cluster in both revisions."""
    places = frozenset((each.file, each.destination) for each in target.lineage)
    return target.owner, target.request_key, target.inputs, places
