"""Collect what the earlier steps know about each changed file."""

from __future__ import annotations

import posixpath
from collections.abc import Iterable, Iterator, Sequence, Set

from charts_py.argocd_repository import settings
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step2_roots.root_charts import environment_of
from charts_py.argocd_repository.step4_sources.targets import Target
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement, PlacedManifest
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.argocd_repository.step6_accounting.failures import find_failures
from charts_py.argocd_repository.step6_accounting.file_states import EvaluationGap, Evidence
from charts_py.argocd_repository.step6_accounting.unknown_readers import (
    UnknownReader,
    likely_readers,
    possible_readers,
)
from charts_py.contract.accessors import texts
from charts_py.contract.grouping import group_by
from charts_py.contract.repository import WAIVERS


def collect_evidence(
    selection: Selection,
    placement: ClusterPlacement,
    changed_objects: Sequence[PlacedManifest],
    *,
    knows_clusters: bool,
) -> Iterator[Evidence]:
    """Yield the evidence about each changed file, and about each other file that has a failure.

    Args:
        selection: The targets that were compared.
        placement: Their objects.
        changed_objects: The old and the new version of each object that changes.
        knows_clusters: Whether the settings of the base commit list the clusters.
    """
    failures: dict[str, list[EvaluationGap]] = {}
    for failure in find_failures(selection, placement, knows_clusters=knows_clusters):
        for path in failure.files:
            failures.setdefault(path, []).append(failure.obstacle)

    likely: list[UnknownReader] = []
    possible: list[UnknownReader] = []
    for revision in selection.revisions:
        likely += likely_readers(revision, knows_clusters=knows_clusters)
        possible += possible_readers(revision, knows_clusters=knows_clusters)

    compared = _compared_files(selection, placement)
    causes = _causes_of(changed_objects, selection)
    old, new = (revision.contents for revision in selection.revisions)
    for path in sorted(selection.changed_paths.union(failures)):
        yield Evidence(
            path=path,
            is_in_directory=new.in_scope(path),
            is_excluded=new.settings.excludes(path),
            is_manifest=_is_manifest(old, path) or _is_manifest(new, path),
            is_template=old.is_chart_template(path) or new.is_chart_template(path),
            is_invalid=new.is_plain_file(path) and path in new.manifest_paths and bool(new.file(path).errors),
            failures=failures.get(path, ()),
            likely_readers=_obstacles(likely, path),
            possible_readers=_obstacles(possible, path),
            is_compared=path in compared,
            changes_objects=path in causes,
        )


def _obstacles(readers: Iterable[UnknownReader], path: str) -> list[EvaluationGap]:
    return [reader.obstacle for reader in readers if reader.could_read(path)]


def _is_manifest(contents: Contents, path: str) -> bool:
    """Return whether a file has objects, or is a kustomization or a part of a chart."""
    if path in contents.kustomizations.values() or contents.chart_of(path):
        return True
    return path in contents.matches.manifests and bool(contents.file(path).documents)


def _compared_files(selection: Selection, placement: ClusterPlacement) -> set[str]:
    files = {settings.FILE}  # The report shows its diff.
    files.update(path for path in selection.changed_paths if path.startswith(f"{WAIVERS}/"))
    for revision in selection.revisions:
        contents = revision.contents
        files |= revision.expanded.generator_files
        for target in selection.affected[revision]:
            files |= _changed_inputs(selection, target)
        for target in selection.relevant[revision]:
            files.update(application.file for application in target.lineage)
        for path in placement.loose_paths(revision):
            if contents.file(path).documents:
                files.update(contents.snapshot.tree.dependencies(path))
    return files


def _changed_inputs(selection: Selection, target: Target) -> set[str]:
    """Return the changed inputs of a target, without the values files of a chart's other environments."""
    inputs = set(selection.changed_paths & target.inputs)
    contents = selection.revisions[-1].contents
    if target.directory not in contents.charts or target.directory in contents.kustomizations:
        return inputs

    named = " ".join(texts(target.request.settings, "helm", "valueFiles"))
    for path in sorted(inputs):
        is_environment_file = environment_of(posixpath.relpath(path, target.directory))
        if is_environment_file and not _may_name(contents, target, named, path):
            inputs.remove(path)
    return inputs


def _may_name(contents: Contents, target: Target, value_files: str, path: str) -> bool:
    """Return whether a source can use a file of its chart, as a values file or in another way."""
    name = posixpath.basename(path)
    if name in str(target.request.settings) or any(symbol in value_files for symbol in "*?[$"):
        return True
    for other in target.inputs:
        if ".argocd-source" in other or contents.snapshot.tree.is_link(other):
            return True
        if contents.is_chart_template(other) and b".Files" in contents.content(other):
            return True
    return False


def _causes_of(changed_objects: Sequence[PlacedManifest], selection: Selection) -> set[str]:
    """Return the changed files that can have contributed to the changed objects."""
    files: set[str] = set()
    for placed in changed_objects:
        files.add(placed.path)
        if placed.generated is not None:
            files |= placed.generated.generator_files

    rendered = [placed for placed in changed_objects if placed.document.written is None]
    for target, objects in group_by(rendered, lambda placed: placed.target).items():
        if target is not None:
            files |= _causes_in(target, {placed.path for placed in objects}, selection)
    return files


def _causes_in(target: Target, origins: Set[str], selection: Selection) -> set[str]:
    """Return the changed inputs of a target, without the templates whose own objects are unchanged."""
    inputs = _changed_inputs(selection, target)
    contents = selection.revisions[-1].contents
    if not all(map(contents.is_chart_template, origins)):
        return inputs  # The renderer does not say which template each object comes from.

    for path in filter(contents.is_chart_template, inputs - origins):
        # Other templates can include what this one defines.
        if not any(b"define" in revision.contents.content(path) for revision in selection.revisions):
            inputs.remove(path)
    return inputs
