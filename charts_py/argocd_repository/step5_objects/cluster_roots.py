"""Infer from a directory layout which directories or files belong to different clusters. No I/O."""

from __future__ import annotations

import posixpath
import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from charts_py.argocd_repository.step1_git_tree.snapshot import ancestors, parent_of
from charts_py.contract.grouping import common_prefix, group_by
from charts_py.fleet.manifest_file import SUFFIXES
from charts_py.inputs.kustomizations import FILE_NAMES

_CLUSTER_PARENTS: Final = frozenset({"clusters", "environments", "envs", "overlays"})
_ENVIRONMENTS: Final = frozenset(
    {"dev", "development", "preprod", "prod", "production", "qa", "stage", "staging"}
)


def roots_by_name(paths: Iterable[str], directory: str) -> set[str]:
    """Return the subdirectories of `directory` that are named like an environment or are in `clusters/`."""
    roots = set()
    for path in paths:
        parent = posixpath.dirname(path)
        while parent not in (directory, ""):
            grandparent, name = posixpath.split(parent)
            if name in _ENVIRONMENTS or posixpath.basename(grandparent) in _CLUSTER_PARENTS:
                roots.add(parent)
            parent = grandparent
    return roots


def roots_by_repetition(repeated: Iterable[Collection[str]], *, min_shared: int) -> set[str]:
    """Return the places at which the paths of repeated objects diverge. A cluster has each object once.

    Args:
        repeated: For each object, the files that define it.
        min_shared: The number of repeated objects from which a single file counts as a cluster. With fewer,
            the repetition is taken for a mistake, unless the file is named like an environment.
    """
    roots = set()
    shared: Counter[str] = Counter()
    for paths in repeated:
        for root in _divergences(paths):
            if root in paths:
                shared[root] += 1
            else:
                roots.add(root)
    for path, count in shared.items():
        if count >= min_shared or is_named_like_environment(path):
            roots.add(path)
    return roots


def is_named_like_environment(file: str) -> bool:
    return not _ENVIRONMENTS.isdisjoint(re.split(r"[-_.]", posixpath.basename(file)))


def _divergences(paths: Collection[str]) -> Iterator[str]:
    if len(paths) < 2:
        return
    depth = len(common_prefix(path.split("/") for path in paths))
    branches = group_by(paths, lambda path: "/".join(path.split("/")[: depth + 1]))
    for branch, members in branches.items():
        yield branch
        yield from _divergences(members)


def name_roots(roots: Collection[str], repeated: Sequence[Collection[str]], directory: str) -> dict[str, str]:
    """Return the name of each root's cluster. It is empty for the kustomization of `directory` itself.

    The overlays of several components share a cluster if they have the same name and no common object.
    """
    names = {root: _path_as_name(root, directory) for root in roots}
    overlays = []
    for root in roots:
        parent = parent_of(root)
        if posixpath.basename(parent) == "overlays" and not innermost(parent, roots):
            overlays.append(root)

    for name, namesakes in group_by(overlays, lambda root: posixpath.basename(names[root])).items():
        if name not in names.values() and not _share_an_object(namesakes, repeated):
            names.update(dict.fromkeys(namesakes, name))
    return names


def _path_as_name(root: str, directory: str) -> str:
    name = root.removeprefix(f"{directory}/")
    if posixpath.basename(name) in FILE_NAMES:
        return posixpath.dirname(name)
    if name.endswith(SUFFIXES):
        return name.rpartition(".")[0]
    return name


def _share_an_object(roots: Collection[str], repeated: Iterable[Collection[str]]) -> bool:
    for paths in repeated:
        roots_of_object = {innermost(path, roots) for path in paths} - {""}
        if len(roots_of_object) > 1:
            return True
    return False


def innermost(path: str, roots: Collection[str]) -> str:
    """Return the longest of the roots that contains a path, or an empty string."""
    if not roots:
        return ""
    return next((root for root in (path, *ancestors(path)) if root in roots), "")
