"""Read a source that is a plain directory, as Argo CD does."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Iterable, Mapping
from typing import Final

from charts_py.application_sets.globs import matches_file
from charts_py.argocd_repository.step1_git_tree.manifest_files import (
    parse_file,
    stray_document,
)
from charts_py.argocd_repository.step1_git_tree.snapshot import is_below
from charts_py.argocd_repository.step4_sources.targets import Output, SourceObject
from charts_py.contract.accessors import text, texts
from charts_py.contract.finding import Finding
from charts_py.fleet.manifest_file import SUFFIXES
from charts_py.fleet.problem import headline
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError
from charts_py.renderers.source import Source

_SKIP_MARKER: Final = b"+argocd:skip-file-rendering"
"""Argo CD ignores a file of a directory source that contains this text."""
_JSONNET_IMPORT: Final = re.compile(
    r"""\bimport(?:str|bin)?(?:\s|/\*(?s:.*?)\*/|(?:#|//).*\n)*+@?(["'])(.+?)\1"""
)
"""Jsonnet allows only a literal as the path of an import."""
UNREADABLE: Final = NotRenderedError(
    "The source has Jsonnet files or a Git submodule, which NovaCron does not read.",
    "Review it manually, or commit its rendered manifests.",
)


def selected_paths(paths: Iterable[str], source: Source) -> list[str]:
    """Return the paths below a directory that its `recurse`, `include` and `exclude` options select."""
    include = text(source.options, "include")
    exclude = text(source.options, "exclude")
    selected = []
    for path in paths:
        name = path.removeprefix(f"{source.path}/")
        if "/" in name and source.options.get("recurse") is not True:
            continue
        if exclude and matches_file(exclude, name):
            continue
        if not include or matches_file(include, name):
            selected.append(path)
    return selected


def unreadable_inputs(source: Source, selected: Iterable[str]) -> set[str]:
    """Return the Jsonnet files and the submodules from which Argo CD gets more objects."""
    inputs = _jsonnet_inputs(source, selected)
    for submodule in source.tree.submodules:
        # A pattern in `include` can match a file in a submodule without matching the submodule.
        is_entered = source.options.get("recurse") is True and is_below(submodule, source.path)
        if is_entered or is_below(source.path, submodule):
            inputs.add(submodule)
    return inputs


def read_remote_directory(source: Source) -> Output:
    paths = selected_paths(source.tree.paths_below(source.path), source)
    if unreadable_inputs(source, paths):
        return Output(error=UNREADABLE)

    output = read_files({path: source.tree.read(path) or b"" for path in paths if path.endswith(SUFFIXES)})
    if output.problems:
        raise BrokenSourceError(f"{headline(output.problems[0])}.", "Fix the source.")
    return Output(objects=tuple(SourceObject("", document) for _, document in output.objects))


def read_files(contents: Mapping[str, bytes]) -> Output:
    objects: list[SourceObject] = []
    problems: list[Finding] = []
    for path, content in contents.items():
        if _SKIP_MARKER in content:
            continue
        file = parse_file(content)
        objects += [SourceObject(path, document) for document in file.documents]

        invalid = [*file.errors, *file.stray_documents]
        if path.endswith(".json") and content and not (file.documents or invalid or b'"items"' in content):
            invalid.append(stray_document(1))
        problems += [problem.in_file(path) for problem in invalid]
    return Output(objects=tuple(objects), problems=tuple(problems))


def _jsonnet_inputs(source: Source, paths: Iterable[str]) -> set[str]:
    """Return the Jsonnet files among the paths, and every path at which Argo CD looks for their imports."""
    libraries = [source.path, *(path.lstrip("/") for path in texts(source.options, "jsonnet", "libs"))]
    inputs: set[str] = set()
    pending = [path for path in paths if path.endswith(".jsonnet")]
    while pending:
        path = pending.pop()
        if source.tree.resolve(path) not in inputs:
            code = (source.tree.content(path) or b"").decode(errors="replace")
            for _, name in _JSONNET_IMPORT.findall(code):
                pending += [posixpath.join(each, name) for each in (posixpath.dirname(path), *libraries)]
        inputs.update(source.tree.dependencies(path))
    return inputs
