"""Find the changes that are known to reach Argo CD, and whose effect no comparison of objects shows."""

from __future__ import annotations

from collections.abc import Iterator, Set
from dataclasses import replace
from itertools import chain
from typing import Final, NamedTuple

from charts_py.application_sets.generators import MAIN_BRANCHES, UnknownClustersError
from charts_py.application_sets.placeholders import has_placeholder
from charts_py.argocd_repository import settings
from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import EXCLUDE_ADVICE
from charts_py.argocd_repository.step1_git_tree.entry_types import READABLE_TYPES, EntryType, entry_type
from charts_py.argocd_repository.step2_roots.roots import UNUSED_CHART
from charts_py.argocd_repository.step3_applications.applications import Definition, Owner
from charts_py.argocd_repository.step3_applications.expansion import cluster_generators
from charts_py.argocd_repository.step3_applications.known_fields import unknown_fields
from charts_py.argocd_repository.step3_applications.path_patterns import patterns_of
from charts_py.argocd_repository.step3_applications.repository_urls import repository_name
from charts_py.argocd_repository.step4_sources.targets import Target, inputs_of
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement
from charts_py.argocd_repository.step5_objects.selection import Outcome, RenderFailure, Selection
from charts_py.argocd_repository.step6_accounting import suggestions
from charts_py.argocd_repository.step6_accounting.file_states import EvaluationGap
from charts_py.argocd_repository.step6_accounting.missing_clusters import (
    cluster_conditions,
    may_select,
    sets_with_missing_clusters,
)
from charts_py.contract.accessors import text
from charts_py.contract.grouping import group_by
from charts_py.fleet.problem import headline
from charts_py.renderers.errors import NotFetchedError, NotRenderedError
from charts_py.renderers.objects import UnreadInput
from charts_py.renderers.plugins import UnmappedPluginError

LIST_CLUSTERS: Final = f"list your clusters in {settings.FILE}"
LIST_INSTALLATIONS: Final = f"list each installation of the chart under rootCharts in {settings.FILE}"
REVIEW_MANUALLY: Final = "review the change manually"
_COMPARE_REVISIONS: Final = "check out the new revision, and compare it with the old one"
_ADD_REMOTES: Final = "if both are mirrors of this repository, add each of its URLs with git remote add"
DEFINED_ELSEWHERE: Final = EvaluationGap(
    reason="the Applications that deploy this repository are defined elsewhere, so NovaCron cannot tell how "
    "they use these files",
    remedy=f"commit a copy of the Applications to any directory of this repository, or {EXCLUDE_ADVICE}",
)


class Failure(NamedTuple):
    """An obstacle, and the files whose change runs into it."""

    files: Set[str]
    obstacle: EvaluationGap


def find_failures(
    selection: Selection, placement: ClusterPlacement, *, knows_clusters: bool
) -> Iterator[Failure]:
    before, after = selection.revisions
    yield from _sources_not_rendered(selection)
    yield from _files_invalid_at_base(selection)
    yield from _changed_unread_inputs(selection)
    yield from _unreadable_entries(selection)
    yield from _unreadable_roots(selection, placement)
    yield from _new_name_collisions(selection, placement)
    yield from _switched_sources(selection, "targetRevision", _COMPARE_REVISIONS)
    if after.local_repository.guessed_names:
        yield from _switched_sources(selection, "repoURL", _ADD_REMOTES)
    for revision, other in ((before, after), (after, before)):
        yield from _applications_with_unknown_fields(selection, revision, other)
        yield from _changed_unreadable_sets(selection, revision, other)
        yield from _changed_unknown_parts_of_sets(selection, revision, other)
        if not knows_clusters or before.expanded.clusters == after.expanded.clusters:
            yield from _changed_unreadable_clusters(selection, revision, other)
        if not knows_clusters:
            yield from _changed_sets_of_unknown_clusters(selection, revision, other)


def render_obstacle(target: Target, error: NotRenderedError) -> EvaluationGap:
    reason, remedy = error.clauses()
    suggestion = None
    if isinstance(error, UnmappedPluginError) and error.suggestion is not None:
        suggestion = suggestions.plugin(error.suggestion)
    elif error is UNUSED_CHART and target.directory != ".":
        suggestion = suggestions.exclusion(target.directory)
    elif target.depends_on_installation and error.is_broken:
        remedy += f", or {LIST_INSTALLATIONS}"
    elif target.application is None and error.is_broken:
        remedy += f", or {EXCLUDE_ADVICE}"
    return EvaluationGap(
        reason=reason,
        remedy=remedy,
        application=target.application_name,
        suggestion=suggestion,
        needs_fetch=isinstance(error, NotFetchedError),
    )


def expansion_obstacle(definition: Definition, error: Exception) -> EvaluationGap:
    name = definition.identity.name
    reason = f"the ApplicationSet cannot be expanded, because {error}"
    if isinstance(error, UnknownClustersError):
        suggestion = suggestions.cluster(cluster_generators(definition))
        return EvaluationGap(reason=reason, remedy=LIST_CLUSTERS, application=name, suggestion=suggestion)
    return EvaluationGap(reason=reason, remedy="review its Applications manually", application=name)


def cluster_obstacle(definition: Definition) -> EvaluationGap:
    return EvaluationGap(
        reason="the change may reach a cluster of the ApplicationSet that is not known",
        remedy=LIST_CLUSTERS,
        application=definition.identity.name,
        suggestion=suggestions.cluster(cluster_generators(definition)),
    )


def field_obstacle(application: str, field: str) -> EvaluationGap:
    return EvaluationGap(
        reason=f"the Application has the field {field}, which NovaCron does not know",
        remedy=f"remove the field if it is a mistake, or {REVIEW_MANUALLY}",
        application=application,
    )


def _sources_not_rendered(selection: Selection) -> Iterator[Failure]:
    # A file that the change adds or deletes is an input in only one revision.
    by_request = group_by(chain(*selection.affected.values()), lambda target: target.request_key)
    before, after = selection.revisions
    still_failing = {
        failure.target.request_key for failure in selection.failures if failure.revision is after
    }
    for failure in selection.failures:
        target = failure.target
        if failure.revision is before and target.request_key in still_failing:
            continue  # The current error is the one to fix.
        files: Set[str] = selection.changed_paths & inputs_of(by_request[target.request_key])
        if not files:
            files = _files_of_target(selection, failure.revision, target)
        yield Failure(files, _failure_obstacle(selection, failure))


def _failure_obstacle(selection: Selection, failure: RenderFailure) -> EvaluationGap:
    before, after = selection.revisions
    if failure.error is UNUSED_CHART and not (before.syncs_itself or after.syncs_itself):
        return DEFINED_ELSEWHERE
    obstacle = replace(render_obstacle(failure.target, failure.error), outcome=failure.outcome)
    if failure.outcome is Outcome.BROKEN:
        return replace(obstacle, remedy=failure.error.clauses()[1])
    return _at_base(obstacle) if failure.revision is before and failure.error.is_broken else obstacle


def _at_base(obstacle: EvaluationGap) -> EvaluationGap:
    """Describe a source that was broken before the change."""
    if obstacle.outcome is Outcome.REPAIRED:
        return obstacle
    reason = f"the source is invalid at the base commit, so removed objects are unknown: {obstacle.reason}"
    return replace(obstacle, reason=reason, remedy="compare with the last commit that Argo CD synced")


def _files_invalid_at_base(selection: Selection) -> Iterator[Failure]:
    before = selection.revisions[0]
    invalid = {(path, "") for path in selection.repaired_files & before.roots}
    for target in selection.affected[before]:
        problems = before.reader.output(target).problems
        invalid.update((problem.location.file, target.application_name) for problem in problems)

    for path, application in sorted(invalid):
        if path in selection.changed_paths:
            outcome = Outcome.REPAIRED if path in selection.repaired_files else Outcome.UNKNOWN
            reason = f"Argo CD cannot read {path}"
            obstacle = EvaluationGap(reason=reason, remedy="", application=application, outcome=outcome)
            yield Failure({path}, _at_base(obstacle))


def _changed_unread_inputs(selection: Selection) -> Iterator[Failure]:
    """Yield the encrypted inputs that are added, removed or changed."""
    before, after = selection.revisions
    failed_owners = {failure.target.owner for failure in selection.failures}
    for revision, other in ((before, after), (after, before)):
        unchanged = _unread_inputs(selection, other)
        for target in selection.affected[revision]:
            for unread in revision.reader.output(target).unread - unchanged.get(target.owner, set()):
                files: Set[str] = selection.changed_paths & {unread.path}
                if not files and target.owner not in failed_owners:
                    files = selection.changed_paths & target.inputs or _files_of_target(
                        selection, revision, target
                    )
                yield Failure(files, render_obstacle(target, NotRenderedError(unread.reason, unread.remedy)))


def _unread_inputs(selection: Selection, revision: RepositoryRevision) -> dict[Owner, set[UnreadInput]]:
    inputs: dict[Owner, set[UnreadInput]] = {}
    for target in selection.targets[revision]:
        inputs.setdefault(target.owner, set()).update(revision.reader.output(target).unread)
    return inputs


def _unreadable_entries(selection: Selection) -> Iterator[Failure]:
    after = selection.revisions[-1]
    for revision in selection.revisions:
        read = inputs_of(selection.affected[revision]) | revision.expanded.generator_files | revision.roots
        for path in selection.changed_paths:
            entry = entry_type(revision.contents.snapshot.tree, path)
            if entry is EntryType.OUTSIDE_LINK and revision is after:
                reason = f"the file is {entry}, so Argo CD refuses to render any source of this repository"
                yield Failure({path}, EvaluationGap(reason=reason, remedy="remove the link"))
            elif entry not in READABLE_TYPES and path in read:
                reason = f"the file is {entry}, whose content NovaCron does not read"
                yield Failure({path}, EvaluationGap(reason=reason, remedy=REVIEW_MANUALLY))


def _unreadable_roots(selection: Selection, placement: ClusterPlacement) -> Iterator[Failure]:
    """Yield the files that are assumed to be deployed as written, but are not final manifests."""
    paths: set[str] = set()
    for revision in selection.revisions:
        paths.update(placement.loose_paths(revision))
        paths.update(definition.path for definition in revision.definitions)

    before, after = selection.revisions
    for path in paths & selection.changed_paths:
        if path in after.roots and (errors := after.contents.file(path).errors):
            reason = f"Argo CD cannot read the file: {headline(errors[0].in_file(path))}"
            yield Failure({path}, EvaluationGap(reason=reason, remedy=f"fix the file, or {EXCLUDE_ADVICE}"))
            continue

        was_invalid = path in before.roots and before.contents.file(path).errors
        if (was_invalid and path not in selection.repaired_files) or selection.changed_template_kinds(path):
            obstacle = EvaluationGap(
                reason="the file has a document that is a template, a patch, encrypted or invalid",
                remedy=f"commit final manifests, or {EXCLUDE_ADVICE}",
                suggestion=suggestions.exclusion(path),
            )
            yield Failure({path}, obstacle)


def _new_name_collisions(selection: Selection, placement: ClusterPlacement) -> Iterator[Failure]:
    """Yield the Applications that the change defines a second time, with other sources."""
    before, after = selection.revisions
    old = group_by(before.applications, lambda application: application.identity)
    for identity, namesakes in group_by(after.applications, lambda application: application.identity).items():
        if len(namesakes) <= max(1, len(old.get(identity, ()))):
            continue
        for first, *others in group_by(namesakes, placement.instance_of).values():
            for other in others:
                if other.sources == first.sources or not other.definition.in_scope:
                    continue
                obstacle = EvaluationGap(
                    reason=f"{first.file} and {other.file} define Applications with the same name, so "
                    "one replaces the other and can prune its objects",
                    remedy="rename the new one, or pass --cluster if they belong to different clusters",
                    application=first.name,
                )
                files = selection.changed_paths & {first.file, other.file}
                yield Failure(files or _files_of_definition(selection, other.definition), obstacle)


def _switched_sources(selection: Selection, field: str, remedy: str) -> Iterator[Failure]:
    """Yield the Applications that switch to another revision or mirror, which is not read."""
    before, after = selection.revisions
    old_values: dict[Owner, set[str]] = {}
    for target in selection.affected[before]:
        old_values.setdefault(target.owner, set()).update(_local_values(before, target, field))

    for target in selection.affected[after]:
        old = old_values.get(target.owner)
        new = _local_values(after, target, field)
        if old and not new <= old:
            obstacle = EvaluationGap(
                reason=f"its {field} changes from {min(old - new or old)} to {min(new - old)}",
                remedy=remedy,
                application=target.application_name,
            )
            yield Failure(_files_of_target(selection, after, target), obstacle)


def _local_values(revision: RepositoryRevision, target: Target, field: str) -> set[str]:
    """Return the normalized values of a field in a target's sources that are in this repository."""
    values = set()
    for source in (target.request.settings, *target.request.sources):
        if source.get("chart") or not revision.has_url(text(source, "repoURL")):
            continue
        value = str(source.get(field) or "")
        if field == "repoURL":
            value = repository_name(value)
        elif value in MAIN_BRANCHES or has_placeholder(value):
            value = "HEAD"
        values.add(value)
    return values


def _applications_with_unknown_fields(
    selection: Selection, revision: RepositoryRevision, other: RepositoryRevision
) -> Iterator[Failure]:
    targets = group_by(selection.relevant[revision], lambda target: target.application)
    for application in revision.applications:
        fields = unknown_fields(application.manifest)
        if not fields or not (application.definition.in_scope or application in targets):
            continue
        files = selection.changed_paths & inputs_of(targets.get(application, ()))
        if all(each.manifest != application.manifest for each in other.applications):
            files |= _files_of_definition(selection, application.definition)
        yield Failure(files, field_obstacle(application.name, fields[0]))


def _changed_unreadable_sets(
    selection: Selection, revision: RepositoryRevision, other: RepositoryRevision
) -> Iterator[Failure]:
    has_same_clusters = revision.expanded.clusters == other.expanded.clusters
    for definition, error in revision.unreadable_sets.items():
        is_unchanged = any(each.manifest == definition.manifest for each in other.unreadable_sets)
        if not (is_unchanged and has_same_clusters) and _concerns_directory(revision, definition):
            yield Failure(_files_of_definition(selection, definition), expansion_obstacle(definition, error))


def _changed_unknown_parts_of_sets(
    selection: Selection, revision: RepositoryRevision, other: RepositoryRevision
) -> Iterator[Failure]:
    """Yield the changes to which Applications exist, if only Argo CD can run the generator."""
    for definition, expansion in revision.expanded.sets.items():
        changed = set(expansion.unevaluated)
        for counterpart in _counterparts(definition, other):
            changed -= other.expanded.sets[counterpart].unevaluated
        if not changed or not _concerns_directory(revision, definition):
            continue
        for part in changed:
            name = definition.identity.name
            obstacle = EvaluationGap(
                reason=part.reason, remedy="review its Applications manually", application=name
            )
            yield Failure(_files_of_definition(selection, definition), obstacle)


def _changed_sets_of_unknown_clusters(
    selection: Selection, revision: RepositoryRevision, other: RepositoryRevision
) -> Iterator[Failure]:
    """Yield the edited ApplicationSets whose effect on the known clusters says too little about others."""
    incomplete = sets_with_missing_clusters(revision)
    for definition in filter(cluster_generators, revision.expanded.sets):
        counterparts = _counterparts(definition, other)
        if any(each.manifest.get("spec") == definition.manifest.get("spec") for each in counterparts):
            continue

        other_conditions = list(map(cluster_conditions, counterparts))
        changes_conditions = counterparts and cluster_conditions(definition) not in other_conditions
        if (definition in incomplete or changes_conditions) and _concerns_directory(revision, definition):
            yield Failure(_files_of_definition(selection, definition), cluster_obstacle(definition))


def _changed_unreadable_clusters(
    selection: Selection, revision: RepositoryRevision, other: RepositoryRevision
) -> Iterator[Failure]:
    """Yield the unreadable cluster Secrets that are added, removed, or get other labels or annotations."""
    unchanged = [each.manifest["metadata"] for each in other.expanded.unreadable_clusters]
    for secret in revision.expanded.unreadable_clusters:
        if secret.manifest["metadata"] in unchanged:
            continue
        for definition in revision.expanded.sets:
            if may_select(definition, secret) and _concerns_directory(revision, definition):
                reason = f"the name or address of the cluster in {secret.identity} cannot be read"
                obstacle = replace(cluster_obstacle(definition), reason=reason)
                yield Failure(_files_of_definition(selection, secret), obstacle)


def _counterparts(definition: Definition, other: RepositoryRevision) -> list[Definition]:
    """Return the expanded versions of an ApplicationSet in the other revision."""
    key = definition.identity, definition.installation
    return [each for each in other.expanded.sets if (each.identity, each.installation) == key]


def _concerns_directory(revision: RepositoryRevision, definition: Definition) -> bool:
    if definition.in_scope:
        return True
    patterns = patterns_of(definition.manifest, revision.has_url)
    return any(map(patterns.matches, revision.contents.below(revision.contents.snapshot.directory)))


def _files_of_target(selection: Selection, revision: RepositoryRevision, target: Target) -> Set[str]:
    """Return the files whose change alters the settings of a target."""
    if target.application is None:
        return {revision.file_of(target)}
    return target.application.changed_files(selection.changed_paths) or {target.application.file}


def _files_of_definition(selection: Selection, definition: Definition) -> Set[str]:
    return definition.changed_files(selection.changed_paths) or {definition.path}
