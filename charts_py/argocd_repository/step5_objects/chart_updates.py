"""Find the chart versions that change in a `Chart.yaml` or in the `helmCharts` of a kustomization."""

from __future__ import annotations

import posixpath
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step1_git_tree.snapshot import parent_of
from charts_py.argocd_repository.step5_objects.placement import ClusterPlacement
from charts_py.argocd_repository.step5_objects.selection import Selection
from charts_py.contract.accessors import entries, text
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.image_reference import Image
from charts_py.contract.risks import RiskRule
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.renderers.chart import vendored_versions
from charts_py.renderers.errors import NotRenderedError
from charts_py.review.model import ChartUpdate, Report
from charts_py.review.unused_inputs.check import UnusedInput

_FILES: Final = ("Chart.yaml", "requirements.yaml", *FILE_NAMES)


def with_chart_updates(report: Report, selection: Selection, placement: ClusterPlacement) -> Report:
    """Add the updates and their notices, even if a chart is not available for rendering."""
    updates = set()
    risks = []
    after = selection.revisions[-1]
    for path, old, new in _edited_versions(selection):
        readers = [target for target in selection.affected[after] if path in target.inputs]
        if readers and (archived := _unchanged_archive(selection, path, new)):
            risk = Finding(
                RiskRule.VALUE_UNUSED,
                f"the version {new.tag} of {new.name} has no effect, because Argo CD uses "
                f"{archived} from charts/",
                "run helm dependency update, and commit the result",
            )
            risks.append(UnusedInput(path, risk).file_risk)
            continue
        for target in readers:
            updates.add(ChartUpdate(old, new, placement.cluster_of_target(target) or target.directory))

    for old, new, _ in sorted(updates):
        if old.major is not None and new.major is not None and new.major > old.major:
            consequence = f"{old.tag} to {new.tag} is a major upgrade of the chart {new.name}"
            risks.append(
                Finding(
                    RiskRule.MAJOR_VERSION, consequence, "read the upgrade notes", severity=Severity.NOTICE
                )
            )
    return replace(report, chart_updates=sorted(updates), risks=[*report.risks, *dict.fromkeys(risks)])


def _edited_versions(selection: Selection) -> Iterator[tuple[str, Image, Image]]:
    before, after = selection.revisions
    for path in sorted(selection.changed_paths):
        if posixpath.basename(path) in _FILES:
            old, new = _charts_in(before.contents, path), _charts_in(after.contents, path)
            yield from ((path, old[key], new[key]) for key in old if key in new and old[key] != new[key])


def _unchanged_archive(selection: Selection, path: str, chart: Image) -> str:
    """Return the other version of a dependency that the chart contains before and after the change, or ""."""
    if posixpath.basename(path) in FILE_NAMES:
        return ""
    try:
        old, new = (
            vendored_versions(each.contents.snapshot.tree, parent_of(path)).get(chart.name, set())
            for each in selection.revisions
        )
    except NotRenderedError:
        return ""  # Rendering reports the error.
    return min(new, default="") if old == new and chart.tag not in new else ""


def _charts_in(contents: Contents, path: str) -> dict[str, Image]:
    """Return the charts by their name and alias, because a file can install one chart several times."""
    charts = {}
    for _, entry in entries(contents.mapping(path), "dependencies|helmCharts[]"):
        name = text(entry, "name")
        alias = text(entry, "alias") or text(entry, "releaseName")
        charts[f"{name} {alias}"] = Image(name, str(entry.get("version") or ""), is_chart=True)
    return charts
