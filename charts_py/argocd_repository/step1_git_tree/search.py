"""Find the files that concern Argo CD by their content, without parsing them.

`git grep` cannot do this: it obeys `.gitattributes` and `.gitignore`, and it skips symbolic links and UTF-16.
Argo CD reads all of these files.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Set
from dataclasses import dataclass, field
from typing import Final

from charts_py.argocd_repository.step1_git_tree.snapshot import Snapshot
from charts_py.contract.text_encoding import decode
from charts_py.fleet.manifest_file import SUFFIXES

BUILD_OPTIONS: Final = "kustomize.buildOptions"

_ARGOCD_KIND: Final = re.compile(r"""kind["']?: *["']?(Application|ApplicationSet|AppProject)(?![A-Za-z])""")
_START_OF_OBJECT: Final = re.compile(r"""([\r\n][- ]{0,2}|["{,] ?)\Z""")
"""Argo CD's CRDs name these kinds at a deeper level. Rendering them for every change would take seconds."""
_CLUSTER_SECRET: Final = re.compile(r"""secret-type["']?: *["']?cluster""")
_REPOSITORY_URL: Final = re.compile(r"""repoURL["']?: *\S""")


@dataclass(frozen=True, kw_only=True)
class Matches:
    """The paths of the files that have each kind of content."""

    manifests: set[str] = field(default_factory=set)
    """The files that look like manifests, their templates or kustomizations."""
    argocd_objects: set[str] = field(default_factory=set)
    """The files from which Argo CD's own objects can come, as written or after rendering."""
    build_options: set[str] = field(default_factory=set)
    project_extensions: set[str] = field(default_factory=set)
    """The files that can extend an AppProject, with global projects or with Argo CD's Secrets."""


def search(snapshot: Snapshot) -> Matches:
    matches = Matches()
    _add_matches(matches, snapshot, snapshot.paths)
    return matches


def search_differences(snapshot: Snapshot, other: Matches, changed_paths: Set[str]) -> Matches:
    """Search a snapshot, and reuse the matches of another one that differs in `changed_paths`."""
    unchanged = set()
    for path in snapshot.paths:
        if changed_paths.isdisjoint(snapshot.tree.dependencies(path)):
            unchanged.add(path)

    matches = Matches(
        manifests=other.manifests & unchanged,
        argocd_objects=other.argocd_objects & unchanged,
        build_options=other.build_options & unchanged,
        project_extensions=other.project_extensions & unchanged,
    )
    _add_matches(matches, snapshot, snapshot.paths - unchanged)
    return matches


def defines_argocd_kind(content: str) -> bool:
    for match in _ARGOCD_KIND.finditer(content):
        prefix = content[max(0, match.start() - 3) : match.start()]
        if _START_OF_OBJECT.search("\n" + prefix):
            return True
    return False


def _add_matches(matches: Matches, snapshot: Snapshot, paths: Iterable[str]) -> None:
    for path in paths:
        if path.endswith(".md"):
            continue
        content = decode(snapshot.tree.content(path) or b"", "replace")
        if path.endswith(SUFFIXES) and "apiVersion" in content:
            matches.manifests.add(path)
        if _REPOSITORY_URL.search(content) or _CLUSTER_SECRET.search(content) or defines_argocd_kind(content):
            matches.argocd_objects.add(path)
        if BUILD_OPTIONS in content:
            matches.build_options.add(path)
        if "globalProjects" in content or "secret-type" in content:
            matches.project_extensions.add(path)
