"""Distinguish the user's own files in `argocd/` from the generated ones."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.repository import ARGOCD
from charts_py.contract.text_encoding import decode
from charts_py.generated_files.git_tree import ChangedFile
from charts_py.inputs.documents import is_manifest_file
from charts_py.inputs.git import read_file
from charts_py.output.index import is_index
from charts_py.output.ownership import identifies_itself, is_generated


def hand_written_files(root: Path, changed: Iterable[ChangedFile] = ()) -> set[str]:
    """Return the files in `argocd/` that NovaCron did not generate, unless none of them has an object."""
    contents = _read_both_versions(root, changed)
    indexed = _indexed_paths(contents)

    hand_written = set()
    for path, content in contents.items():
        # A copy of a generated file has its header too, so its path or an old index must prove its origin.
        is_listed = path in indexed and is_generated(content)
        if not is_listed and not identifies_itself(path, content):
            hand_written.add(path)

    if any(_may_have_object(path, contents[path]) for path in hand_written):
        return hand_written
    return set()


def _read_both_versions(root: Path, changed: Iterable[ChangedFile]) -> dict[str, bytes]:
    """Return the files of `argocd/` by path. A changed file has its old content, followed by the new one."""
    contents = {}
    for path in path_checks.rglob(root / ARGOCD, "*"):
        if path_checks.is_file(path):
            contents[path.relative_to(root).as_posix()] = read_file(path) or b""

    for file in changed:
        if file.path.startswith(f"{ARGOCD}/") and file.old is not None:
            contents[file.path] = file.old + (file.new or b"")
    return contents


def _indexed_paths(contents: Mapping[str, bytes]) -> set[str]:
    """Return the indexes, and the files that they list."""
    paths = set()
    for index in filter(is_index, contents):
        paths.add(index)
        directory = index.rpartition("/")[0]
        for line in contents[index].decode(errors="replace").splitlines():
            paths.add(f"{directory}/{line}")
    return paths


def _may_have_object(path: str, content: bytes) -> bool:
    return is_manifest_file(path) and "apiVersion" in decode(content, "replace")
