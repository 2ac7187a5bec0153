"""Find the Applications that are not understood, and bound the files that each of them could read."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import EXCLUDE_ADVICE
from charts_py.argocd_repository.step1_git_tree.search import defines_argocd_kind
from charts_py.argocd_repository.step1_git_tree.snapshot import is_below
from charts_py.argocd_repository.step3_applications.expansion import cluster_generators
from charts_py.argocd_repository.step3_applications.known_fields import unknown_fields
from charts_py.argocd_repository.step3_applications.path_patterns import (
    PathPatterns,
    generator_paths,
    paths_in_text,
    paths_in_value,
    patterns_of,
)
from charts_py.argocd_repository.step4_sources.possible_inputs import TOOL_INPUT, sources_at
from charts_py.argocd_repository.step4_sources.targets import Target, inputs_of
from charts_py.argocd_repository.step6_accounting import suggestions
from charts_py.argocd_repository.step6_accounting.failures import (
    DEFINED_ELSEWHERE,
    LIST_INSTALLATIONS,
    REVIEW_MANUALLY,
    cluster_obstacle,
    expansion_obstacle,
    field_obstacle,
    render_obstacle,
)
from charts_py.argocd_repository.step6_accounting.file_states import EvaluationGap
from charts_py.argocd_repository.step6_accounting.missing_clusters import sets_with_missing_clusters
from charts_py.argocd_repository.step6_accounting.notes import guessed_installations
from charts_py.contract.accessors import text, value_at
from charts_py.contract.grouping import group_by
from charts_py.contract.text_encoding import decode
from charts_py.contract.version_order import EXACT_VERSION
from charts_py.fleet.manifest_file import SUFFIXES

_TOP_LEVEL_VALUE: Final = re.compile(r"\.Values\.(\w+)")
_SOURCE_FIELD: Final = re.compile(rb"\b(sources?|sourceHydrator|generators)\b")
_ANYWHERE: Final = PathPatterns(["*"])


@dataclass(frozen=True)
class UnknownReader:
    """An Application, or a group of them, whose input files are not all known."""

    obstacle: EvaluationGap
    could_read: Callable[[str], bool]


def likely_readers(revision: RepositoryRevision, *, knows_clusters: bool) -> Iterator[UnknownReader]:
    """Yield the readers that count even for a file that another Application is known to read."""
    for definition, error in revision.unreadable_sets.items():
        patterns = patterns_of(definition.manifest, revision.has_url)
        yield UnknownReader(expansion_obstacle(definition, error), sources_at(revision, patterns))
    yield from _generators_in_submodules(revision)

    if not knows_clusters:
        for definition, patterns in sets_with_missing_clusters(revision).items():
            yield UnknownReader(cluster_obstacle(definition), sources_at(revision, patterns))


def possible_readers(revision: RepositoryRevision, *, knows_clusters: bool) -> Iterator[UnknownReader]:
    """Yield the readers that keep a file without a known reader from counting as not deployed."""
    for target in revision.targets:
        yield from _unrendered_source(revision, target)
    yield from _guessed_root_charts(revision)
    yield from _incomplete_sets(revision)
    if not knows_clusters:
        yield from _unknown_clusters(revision)
    yield from _doubtful_applications(revision)
    yield from _invalid_definitions(revision)
    yield from _published_charts(revision)
    yield from _applications_defined_elsewhere(revision)


def _is_not_documentation(path: str) -> bool:
    """A plugin receives the whole repository, and can read files of any type."""
    return _ANYWHERE.matches(path) and not path.endswith(".md")


def _generators_in_submodules(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    for definition in revision.expanded.sets:
        patterns = PathPatterns(generator_paths(definition.manifest, revision.has_url))
        for submodule in filter(patterns.reaches_into, revision.contents.snapshot.tree.submodules):
            reason = "a Git generator can match paths in the submodule, which NovaCron does not read"
            obstacle = EvaluationGap(
                reason=reason, remedy=REVIEW_MANUALLY, application=definition.identity.name
            )
            yield UnknownReader(obstacle, partial(is_below, directory=submodule))


def _unrendered_source(revision: RepositoryRevision, target: Target) -> Iterator[UnknownReader]:
    if (
        target.inputs_error is not None
        and target.application is not None
        and not target.inputs_error.is_broken
    ):
        obstacle = render_obstacle(target, target.inputs_error)
        reason = f"the Application may read the file, but {obstacle.reason}"
        yield UnknownReader(replace(obstacle, reason=reason), _is_not_documentation)

    if not revision.may_configure_argocd(target):
        return
    error = revision.reader.output(target).error
    if error is not None and not _has_only_written_sources(revision, target):
        obstacle = render_obstacle(target, error)
        # An unchanged root can need a file that Git ignores, and would then block every unread file.
        is_unchanged_root = target.application is None and revision.run.changed_paths.isdisjoint(
            target.inputs
        )
        can_be_excluded = not target.depends_on_installation and target.directory != "."
        if is_unchanged_root and error.is_broken and can_be_excluded:
            obstacle = replace(obstacle, suggestion=suggestions.exclusion(target.directory))
        reason = f"the Applications of {revision.file_of(target)} may read the file, but {obstacle.reason}"
        yield UnknownReader(replace(obstacle, reason=reason), sources_at(revision, _ANYWHERE))


def _has_only_written_sources(revision: RepositoryRevision, target: Target) -> bool:
    """Return whether a kustomization leaves the sources of its Applications as they are written.

    The discovery follows the written Applications if it cannot build the kustomization.
    """
    contents = revision.contents
    source = target.request.settings
    if target.directory not in contents.kustomizations or "plugin" in source or "kustomize" in source:
        return False

    followed = {definition.path for definition in revision.definitions if definition.source == target.owner}
    for path in target.inputs - followed:
        content = contents.content(path)
        if path in contents.argocd_files or (b"Application" in content and _SOURCE_FIELD.search(content)):
            return False
        if b"/spec/source" in content:  # A JSON patch in its own file does not name the kind.
            return False
    return bool(followed)


def _guessed_root_charts(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    """A root chart can be installed with other values than the guessed ones, and enable more Applications."""
    contents = revision.contents
    guessed = guessed_installations(revision, revision.targets)
    for chart, installations in group_by(guessed, lambda installation: installation.path).items():
        paths: list[str] = []
        keys: set[str] = set()
        for content in map(contents.content, filter(contents.is_chart_template, contents.below(chart))):
            template = decode(content, "replace")
            if defines_argocd_kind(template):
                paths += paths_in_text(template)
                keys.update(_TOP_LEVEL_VALUE.findall(template))

        reason = f"the file may hold values for the root chart {chart}"
        yield UnknownReader(
            EvaluationGap(reason=reason, remedy=LIST_INSTALLATIONS), partial(_sets_values, revision, keys)
        )

        reason = (
            f"the root chart {chart} may be installed with values for which an Application reads the file"
        )
        could_read = sources_at(revision, PathPatterns(paths))
        for suggestion in map(suggestions.root_chart, installations):
            yield UnknownReader(
                EvaluationGap(reason=reason, remedy=LIST_INSTALLATIONS, suggestion=suggestion), could_read
            )


def _sets_values(revision: RepositoryRevision, keys: set[str], path: str) -> bool:
    contents = revision.contents
    if not contents.is_plain_file(path) or not _ANYWHERE.matches(path) or contents.file(path).documents:
        return False
    return not keys.isdisjoint(contents.mapping(path))


def _incomplete_sets(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    for definition, expansion in revision.expanded.sets.items():
        if not expansion.is_complete:
            reason = "the ApplicationSet may read the file for parameters that only Argo CD knows"
            obstacle = EvaluationGap(
                reason=reason, remedy=REVIEW_MANUALLY, application=definition.identity.name
            )
            yield UnknownReader(
                obstacle, sources_at(revision, patterns_of(definition.manifest, revision.has_url))
            )


def _unknown_clusters(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    """More clusters may be registered than the repository shows, and have files of their own."""
    for definition in revision.expanded.sets:
        if cluster_generators(definition):
            patterns = patterns_of(definition.manifest, revision.has_url)
            yield UnknownReader(cluster_obstacle(definition), sources_at(revision, patterns))


def _doubtful_applications(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    is_mirror = revision.local_repository.may_be_mirrored_at
    for application in revision.applications:
        for field in unknown_fields(application.manifest):
            # Whatever the field does, it has to name the files that it makes Argo CD read.
            value = value_at(application.manifest, *field.split("."))
            patterns = PathPatterns(paths_in_value(value, revision.local_paths(application)))
            yield UnknownReader(field_obstacle(application.name, field), sources_at(revision, patterns))

        git_urls = [text(source, "repoURL") for source in application.sources if not source.get("chart")]
        if any(map(is_mirror, git_urls)):
            obstacle = EvaluationGap(
                reason="the Application reads this path in a repository that may be a mirror of this one",
                remedy=f"add the URL of the mirror with git remote add, or {EXCLUDE_ADVICE}",
                application=application.name,
            )
            yield UnknownReader(obstacle, sources_at(revision, patterns_of(application.manifest, is_mirror)))


def _invalid_definitions(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    """An Application can still be in its cluster although its file is now invalid, or is a template."""
    contents = revision.contents
    rendered = inputs_of(target for target in revision.targets if target.plain_files is None)
    for path in contents.argocd_files - rendered:
        if contents.chart_of(path) or contents.settings.excludes(path):
            continue
        if not path.endswith(SUFFIXES) and not TOOL_INPUT.fullmatch(path):
            continue
        file = contents.file(path)
        is_final = not file.errors and not any(document.is_template for document in file.documents)
        content = decode(contents.content(path), "replace")
        if (is_final and path.endswith(SUFFIXES)) or not defines_argocd_kind(content):
            continue

        obstacle = EvaluationGap(
            reason=f"an Application in {path} may read the file, but it is invalid or a template",
            remedy=f"fix that Application, or {EXCLUDE_ADVICE}",
            suggestion=suggestions.exclusion(path),
        )
        patterns = PathPatterns(paths_in_text(content))
        yield UnknownReader(obstacle, sources_at(revision, patterns))


def _published_charts(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    """A pipeline can publish a chart of this repository under the version that an Application installs."""
    for target in revision.targets:
        if text(target.request.settings, "chart"):
            obstacle = EvaluationGap(
                reason="the Application installs a published chart with this name and version",
                remedy="raise the version of the chart, publish it, and then set it as the targetRevision",
                application=target.application_name,
            )
            yield UnknownReader(obstacle, partial(_is_published_for, revision, target))


def _is_published_for(revision: RepositoryRevision, target: Target, path: str) -> bool:
    contents = revision.contents
    directory = contents.chart_of(path)
    if not directory or contents.snapshot.commit:  # Only the version after the change is published.
        return False
    chart = contents.mapping(contents.charts[directory])
    version = text(target.request.settings, "targetRevision")
    pins_other_version = EXACT_VERSION.fullmatch(version) and version != text(chart, "version")
    return text(chart, "name") == text(target.request.settings, "chart") and not pins_other_version


def _applications_defined_elsewhere(revision: RepositoryRevision) -> Iterator[UnknownReader]:
    if revision.has_all_applications:
        return
    submodules = revision.contents.snapshot.tree.submodules
    if not revision.syncs_itself:
        yield UnknownReader(
            DEFINED_ELSEWHERE, lambda path: path in submodules or bool(TOOL_INPUT.fullmatch(path))
        )
