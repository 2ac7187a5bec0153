"""Warn about remote Helm charts whose next release would change the manifests of an unchanged commit."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.accessors import text
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.repository import APP
from charts_py.contract.version_order import EXACT_VERSION
from charts_py.fleet.custom_manifests import MANIFESTS_DIR
from charts_py.inputs.kustomizations import FILE_NAMES, find_references, read_regular_file


def unpinned_chart_warnings(root: Path, app_releases: Iterable[str]) -> list[Finding]:
    """Return a warning for each of the app's unpinned releases, and for each one in a kustomization."""
    charts = {(APP, release) for release in app_releases}
    charts.update(_in_kustomizations(root))
    return [
        synth_warning(
            f"the remote Helm chart {name} has no exact version, so its next release changes the "
            "manifests. Set its version, such as 1.2.3.",
            file=source,
        )
        for source, name in sorted(charts)
    ]


def _in_kustomizations(root: Path) -> Iterator[tuple[str, str]]:
    visited = set()
    for directory, subdirectories, files in os.walk(root / "fleet" / MANIFESTS_DIR, followlinks=True):
        real_path = os.path.realpath(directory)
        if real_path in visited:
            subdirectories.clear()
        elif any(name in files for name in FILE_NAMES):
            subdirectories.clear()
            for copy, chart in find_references(real_path, read_regular_file, os.path.realpath).charts:
                # Kustomize downloads nothing if the repository has a copy of the chart.
                is_remote = chart.get("repo") and not path_checks.is_dir(Path(copy))
                if is_remote and not EXACT_VERSION.fullmatch(text(chart, "version").removeprefix("=")):
                    yield os.path.relpath(directory, root), text(chart, "name")
        visited.add(real_path)
