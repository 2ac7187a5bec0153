"""Find the kustomizations and charts that neither an Application nor another one of them reads."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Sequence, Set
from dataclasses import dataclass
from itertools import filterfalse
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import EXCLUDE_ADVICE, RootChart
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step2_roots import blank_values, root_charts
from charts_py.argocd_repository.step4_sources.targets import Target, inputs_of
from charts_py.contract.text_encoding import decode
from charts_py.renderers.errors import NotRenderedError

_COMPONENT: Final = re.compile(rb"""^kind: *["']?Component""", re.MULTILINE)
_COMMENTED_ENTRY: Final = re.compile(r"""^ *# *- *["']?([^\s"']+)["']?\s*$""", re.MULTILINE)
"""An entry with a further remark does not count, because the remark often says that it is applied by hand."""
UNUSED_CHART: Final = NotRenderedError(
    "No Application in this repository renders the chart with these files.",
    f"Add its Application, or {EXCLUDE_ADVICE}.",
)


@dataclass(frozen=True, kw_only=True)
class Roots:
    """The top-level kustomizations and charts of a revision."""

    targets: list[Target]
    included: set[str]
    """The files that they read, other than their own main files."""


def find_roots(revision: RepositoryRevision, synced: Sequence[Target], pinned: Set[str]) -> Roots:
    """Return the roots.

    Args:
        revision: The revision to search.
        synced: The sources of its known Applications.
        pinned: The files that remain roots even if an Application reads them.
    """
    contents = revision.contents
    not_roots = (inputs_of(synced) | revision.retired) - pinned
    candidates: list[Target] = []
    for directory, file in contents.buildable.items():
        if file not in not_roots:
            candidates += _targets_of(revision, directory)
        elif directory not in contents.kustomizations and file not in revision.retired:
            candidates += _unmanaged_installations(revision, directory, synced)

    included: set[str] = set()
    for target in candidates:
        included |= _included_files(revision, target)

    targets = []
    for target in candidates:
        file = revision.file_of(target)
        is_top_level = file not in included or file in revision.shared_roots
        if is_top_level and not _COMPONENT.search(contents.content(file)):
            targets.append(target)
    return Roots(targets=targets, included=included)


def disabled_definitions(contents: Contents) -> set[str]:
    """Return the files of Applications that a kustomization lists in a comment. They are not roots."""
    paths = set()
    for directory, file in contents.kustomizations.items():
        for entry in _COMMENTED_ENTRY.findall(decode(contents.content(file), "replace")):
            paths.add(posixpath.normpath(posixpath.join(directory, entry)))
    return paths & contents.argocd_files


def _targets_of(revision: RepositoryRevision, directory: str) -> list[Target]:
    contents = revision.contents
    target = revision.reader.of_directory(directory)
    if directory in contents.kustomizations:
        return [target]

    installations = root_charts.listed_installations(contents, directory)
    if not installations:
        chart_files = frozenset(filter(contents.chart_of, target.inputs))
        if chart_files.isdisjoint(contents.argocd_files):
            return [revision.reader.unreadable(target, chart_files, UNUSED_CHART)]
        installations = _guessed_installations(revision, directory)
    return [revision.reader.of_installation(installation) for installation in installations]


def _guessed_installations(revision: RepositoryRevision, chart: str) -> list[RootChart]:
    environments = root_charts.environment_installations(revision.contents, chart)
    # The base commit decides for both revisions. Otherwise, a new values file could seem to uninstall it.
    inferred = revision.run.inferred_installations
    if chart not in inferred:
        inferred[chart] = [] if environments else blank_values.infer_installations(revision, chart)
    if inferred[chart]:
        return [*inferred[chart], *environments]

    decisions = revision.run.installs_defaults
    if chart not in decisions:
        decisions[chart] = _installs_defaults(revision, chart, environments)
    if decisions[chart]:
        return [RootChart(path=chart), *environments]
    return environments


def _installs_defaults(revision: RepositoryRevision, chart: str, environments: Sequence[RootChart]) -> bool:
    if not environments:
        return True
    if not root_charts.defaults_may_be_installed(revision.contents, chart, environments):
        return False
    error = revision.reader.output(revision.reader.of_installation(RootChart(path=chart))).error
    return error is None or not error.is_broken


def _unmanaged_installations(
    revision: RepositoryRevision, chart: str, synced: Sequence[Target]
) -> list[Target]:
    """Return the remaining installations of a root chart that manages itself in some environments."""
    readers = [target for target in synced if target.directory == chart]
    manages_itself = bool(readers) and all(_root_directory(target) == chart for target in readers)
    if not manages_itself and not root_charts.listed_installations(revision.contents, chart):
        return []
    managed = {target.owner.installation for target in readers}
    return [target for target in _targets_of(revision, chart) if target.owner.installation not in managed]


def _root_directory(target: Target) -> str:
    """Return the directory of the root from which the Application of a target descends, if there is one."""
    source = target.lineage[-1].definition.source
    return source.name if source is not None else ""


def _included_files(revision: RepositoryRevision, target: Target) -> set[str]:
    contents = revision.contents
    files = set(target.inputs) - {revision.file_of(target)}
    if not revision.in_scope(target):
        # A kustomization outside the directory says nothing about how the files in it are deployed.
        files = set(filterfalse(contents.in_scope, files))
    if target.directory not in contents.kustomizations:
        files = set(filter(contents.chart_of, files))
    return files
