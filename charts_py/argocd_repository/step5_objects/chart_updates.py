"""Find the chart versions that change in a `Chart.yaml` or in the `helmCharts` of a kustomization."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.contract.accessors import entries, text
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.image_reference import Image
from charts_py.contract.risks import RiskRule
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.review.model import ChartUpdate, Report

_FILES: Final = ("Chart.yaml", "requirements.yaml", *FILE_NAMES)


def with_chart_updates(report: Report, selection: Selection, placement: ClusterPlacement) -> Report:
    """Add the updates and their notices, even if a chart is not available for rendering."""
    updates = sorted(set(_find_updates(selection, placement)))
    notices = []
    for old, new, _ in updates:
        if old.major is not None and new.major is not None and new.major > old.major:
            consequence = f"{old.tag} to {new.tag} is a major upgrade of the chart {new.name}"
            notices.append(
                Finding(
                    RiskRule.MAJOR_VERSION, consequence, "read the upgrade notes", severity=Severity.NOTICE
                )
            )
    return replace(report, chart_updates=updates, risks=[*report.risks, *dict.fromkeys(notices)])


def _find_updates(selection: Selection, placement: ClusterPlacement) -> Iterator[ChartUpdate]:
    before, after = selection.revisions
    for path in selection.changed_paths:
        if posixpath.basename(path) not in _FILES:
            continue
        old, new = _charts_in(before.contents, path), _charts_in(after.contents, path)
        changed = [key for key in old.keys() & new.keys() if old[key] != new[key]]

        for target in selection.affected[after]:
            if path in target.inputs:
                location = placement.cluster_of_target(target) or target.directory
                yield from (ChartUpdate(old[key], new[key], location) for key in changed)


def _charts_in(contents: Contents, path: str) -> dict[str, Image]:
    """Return the charts by their name and alias, because a file can install one chart several times."""
    charts = {}
    for _, entry in entries(contents.mapping(path), "dependencies|helmCharts[]"):
        name = text(entry, "name")
        alias = text(entry, "alias") or text(entry, "releaseName")
        charts[f"{name} {alias}"] = Image(name, str(entry.get("version") or ""), is_chart=True)
    return charts
