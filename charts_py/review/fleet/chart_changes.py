"""Find the Applications in `argocd/` whose Helm chart a change adds or edits."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from charts_py.contract import labels, path_checks
from charts_py.contract.accessors import mapping, text
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.repository import ARGOCD
from charts_py.generated_files.argocd_files import argocd_objects, is_argocd_file
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.git import read_file


class ChartChange(NamedTuple):
    """An Application whose chart, values or namespace change. `old` is None if the Application is new."""

    file: str
    old: Manifest | None
    new: Manifest


class ChartRelease(NamedTuple):
    """The fields of an Application that determine the objects of its chart."""

    source: Mapping[str, Any]
    namespace: str


class RegionName(NamedTuple):
    environment: str
    region: str


def chart_changes(files: Sequence[ChangedFile], root: Path) -> list[ChartChange]:
    """Return the changes that affect a chart's objects. Deleting an Application leaves them in place."""
    changes = _changed_applications(files)
    if all(change.old for change in changes):
        return changes

    # A new region often gets a chart exactly as its environment already has it, which needs no second review.
    existing = _charts_before(files, root)
    unreviewed = []
    for change in changes:
        environment = region_of(change.new).environment
        if change.old or chart_of(change.new) not in existing.get(environment, ()):
            unreviewed.append(change)
    return unreviewed


def _changed_applications(files: Sequence[ChangedFile]) -> list[ChartChange]:
    # An Application can move to another file, so its versions are paired by identity.
    old: dict[ObjectId, Manifest] = {}
    for file in files:
        old.update(_objects_in(file.path, file.old))

    candidates = {}
    for file in files:
        for identity, manifest in _objects_in(file.path, file.new).items():
            candidates[identity] = ChartChange(file.path, old.get(identity), manifest)
    return list(filter(_changes_chart_of_region, candidates.values()))


def _changes_chart_of_region(change: ChartChange) -> bool:
    return all(region_of(change.new)) and chart_of(change.old) != chart_of(change.new)


def _charts_before(files: Sequence[ChangedFile], root: Path) -> dict[str, list[ChartRelease]]:
    """Return the charts that each environment had before the change."""
    contents = {
        path.relative_to(root).as_posix(): read_file(path) for path in path_checks.rglob(root / ARGOCD, "*.*")
    }
    for file in files:
        contents[file.path] = file.old

    charts: dict[str, list[ChartRelease]] = {}
    for path, content in contents.items():
        for manifest in _objects_in(path, content).values():
            if chart := chart_of(manifest):
                charts.setdefault(region_of(manifest).environment, []).append(chart)
    return charts


def _objects_in(path: str, content: bytes | None) -> Mapping[ObjectId, Manifest]:
    if not is_argocd_file(path):
        return {}
    return argocd_objects(path, content) or {}


def region_of(application: Manifest) -> RegionName:
    application_labels = mapping(application, "metadata", "labels")
    return RegionName(text(application_labels, labels.ENVIRONMENT), text(application_labels, labels.REGION))


def chart_of(application: Manifest | None) -> ChartRelease | None:
    source = mapping(application, "spec", "source")
    if not source.get("chart"):
        return None
    return ChartRelease(source, text(application, "spec", "destination", "namespace"))
