"""Infer the installations of a root chart whose installer supplies a value, such as the environment.

The chart is rendered with a marker for a blank value. If an Application then reads `values-MARKER.yaml`, each
file of that form stands for one installation.
"""

from __future__ import annotations

import posixpath
import re
from collections.abc import Set
from typing import Final

from charts_py.argocd_repository.revision import RepositoryRevision
from charts_py.argocd_repository.settings import RootChart
from charts_py.argocd_repository.step1_git_tree.contents import Contents
from charts_py.argocd_repository.step3_applications.path_patterns import paths_of
from charts_py.contract.accessors import value_at
from charts_py.review.unused_inputs.chart_keys import all_keys

_MARKER: Final = "blankvalue"
_MAX_TRIED: Final = 8
"""Each blank value costs one rendering."""


def infer_installations(revision: RepositoryRevision, chart: str) -> list[RootChart]:
    """Return no installations unless a blank value leaves a gap in a path, and existing paths fill it."""
    existing = revision.paths | revision.contents.snapshot.directories
    default_paths = _paths_read(revision, RootChart(path=chart))

    for key in _blank_keys_in_use(revision.contents, chart)[:_MAX_TRIED]:
        paths = _paths_read(revision, RootChart(path=chart, values=(f"{key}={_MARKER}",)))
        names = set()
        for path in paths:
            if _needs_value(path, default_paths, existing):
                # A file that an Application names outright, such as values-common.yaml, is no environment.
                names |= _values_that_match(path, existing - paths)
        if names:
            return [RootChart(path=chart, cluster=name, values=(f"{key}={name}",)) for name in sorted(names)]
    return []


def _needs_value(path: str, default_paths: Set[str], existing: Set[str]) -> bool:
    """Return False if the value is optional: without it, the path exists or no Application reads it."""
    without_value = path.replace(_MARKER, "")
    if without_value in (path, "") or without_value in existing:
        return False
    return not default_paths or posixpath.normpath(without_value) in default_paths


def _values_that_match(path: str, candidates: Set[str]) -> set[str]:
    pattern = re.compile(re.escape(path).replace(_MARKER, r"([\w-]+)", 1).replace(_MARKER, r"(?:\1)"))
    return {match[1] for match in map(pattern.fullmatch, candidates) if match}


def _paths_read(revision: RepositoryRevision, installation: RootChart) -> set[str]:
    paths: set[str] = set()
    for _, document in revision.reader.output(revision.reader.of_installation(installation)).objects:
        # The URLs of this repository are not known before its Applications are.
        paths.update(paths_of(document.manifest, is_local=bool))
    return paths


def _blank_keys_in_use(contents: Contents, chart: str) -> list[str]:
    """Return the blank values that the templates name, the most frequent first."""
    templates = b"".join(map(contents.content, filter(contents.is_chart_template, contents.below(chart))))
    values = contents.mapping(f"{chart}/values.yaml")
    blank = [".".join(key) for key in all_keys(values) if value_at(values, *key) in (None, "")]
    counts = {key: templates.count(f".Values.{key}".encode()) for key in blank}
    return sorted(filter(counts.get, counts), key=lambda key: -counts[key])
