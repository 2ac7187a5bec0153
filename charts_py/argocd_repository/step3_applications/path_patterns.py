"""Bound the paths that an Application can read, if its definition cannot be evaluated. No I/O."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Any, Final

from charts_py.argocd_repository.step1_git_tree.snapshot import ancestors
from charts_py.contract.accessors import descendants, mapping, mappings, text, texts, walk_mappings
from charts_py.contract.manifest import Manifest

_EXPRESSION: Final = re.compile(r"\{\{.*?\}\}|\$\{.*?\}")
_VALUE: Final = re.compile(r"\{\{ *\.?values\.([\w-]+) *\}\}")
_GENERATED_PATH: Final = re.compile(r"^\{\{ *\.?path(\.path)? *\}\}")
_FILE_NAME: Final = re.compile(r"/[^/]*\.\w+$")
_SCHEME: Final = re.compile(r"^[\w+-]+://(.*\?)?")
_WORD: Final = r"""(?:\{\{[^{}]*\}\}|[^\s"',\[\]])+"""
_PATH_FIELD: Final = re.compile(rf"""\bpath["']?:[ \t]*["']?({_WORD})""")


class PathPatterns:
    """Paths of files and directories, in which each template expression matches any text."""

    def __init__(self, paths: Iterable[str]) -> None:
        self._globs = {posixpath.normpath(_EXPRESSION.sub("*", path)).lstrip("/") for path in paths}

    def matches(self, path: str) -> bool:
        """Return whether a path, or a directory that contains it, matches."""
        for glob in self._globs:
            if path.startswith(".") and (glob == "." or not glob.startswith(".")):
                continue  # A wildcard does not stand for .github/ or the like.
            if any(fnmatchcase(name, glob) for name in (path, *ancestors(path))):
                return True
        return False

    def names(self, path: str) -> bool:
        """Return whether the path itself matches, if no expression stands for several directories."""
        return any(glob.count("/") == path.count("/") and fnmatchcase(path, glob) for glob in self._globs)

    def reaches_into(self, directory: str) -> bool:
        """Return whether a path below a directory can match."""
        names = directory.split("/")
        return any(all(map(fnmatchcase, names, glob.split("/"), strict=False)) for glob in self._globs)


def patterns_of(manifest: Manifest, is_local: Callable[[str], bool]) -> PathPatterns:
    return PathPatterns(paths_of(manifest, is_local))


def paths_of(manifest: Manifest, is_local: Callable[[str], bool]) -> list[str]:
    """Return the paths of an Application or ApplicationSet in the repositories that `is_local` accepts."""
    spec = mapping(manifest, "spec")
    generated = generator_paths(manifest, is_local)
    constants = _constant_values(spec)

    paths = list(generated)
    for written in (*_source_paths(spec, is_local), *paths_in_text(text(spec, "templatePatch"))):
        path = _VALUE.sub(lambda match: constants.get(match[1], match[0]), written)
        paths += _with_generated_start(path, generated)
    return [posixpath.normpath(path).lstrip("/") for path in paths]


def generator_paths(manifest: Manifest, is_local: Callable[[str], bool]) -> list[str]:
    """Return the patterns of an ApplicationSet's Git generators."""
    paths = []
    for _, fields in walk_mappings(mappings(manifest, "spec", "generators")):
        if _may_be_local(fields, is_local):
            entries = (*mappings(fields, "directories"), *mappings(fields, "files"))
            paths += [text(entry, "path") for entry in entries if entry.get("exclude") is not True]
    return paths


def paths_in_text(content: str) -> list[str]:
    """Return the source paths and the values files in a definition that cannot be parsed."""
    directories: list[str] = _PATH_FIELD.findall(content)
    paths = list(directories)
    for word in re.findall(_WORD, content):
        if word.endswith((".yaml", ".yml", ".json")) or re.match(r"\$\w+/", word):
            paths += _values_paths(word, directories)
    return paths


def paths_in_value(value: Any, directories: Sequence[str]) -> Iterator[str]:
    """Yield each string in a value as a path, relative to the root and to each of the directories."""
    for _, entry in descendants(value):
        if isinstance(entry, str) and entry:
            yield from _values_paths(entry, [".", *directories])


def _source_paths(spec: Mapping[str, Any], is_local: Callable[[str], bool]) -> Iterator[str]:
    for _, fields in walk_mappings(spec):
        directories = []
        if _may_be_local(fields, is_local) and text(fields, "path") and not fields.get("chart"):
            directories.append(text(fields, "path"))
        yield from directories

        parameter_files = [text(each, "path") for each in mappings(fields, "helm", "fileParameters")]
        for name in (*texts(fields, "helm", "valueFiles"), *parameter_files):
            yield from _values_paths(name, directories)


def _may_be_local(fields: Mapping[str, Any], is_local: Callable[[str], bool]) -> bool:
    url = text(fields, "repoURL")
    return "{{" in url or is_local(url)


def _values_paths(written: str, directories: Sequence[str]) -> list[str]:
    name = _SCHEME.sub("", written)
    if name.startswith(("$", "/")):
        return [name.partition("/")[2]]
    return [f"{directory}/{name}" for directory in directories]


def _constant_values(spec: Mapping[str, Any]) -> dict[str, str]:
    """Return the entries of the generators' `values` on which all generators agree."""
    candidates: dict[str, set[str]] = {}
    for _, fields in walk_mappings(mappings(spec, "generators")):
        for name, value in mapping(fields, "values").items():
            candidates.setdefault(name, set()).add(str(value))
    return {name: min(values) for name, values in candidates.items() if len(values) == 1}


def _with_generated_start(path: str, generated: Sequence[str]) -> list[str]:
    """Replace a Git generator's result at the start of a path with each of that generator's patterns."""
    if not generated or not _GENERATED_PATH.match(path):
        return [path]
    rest = _GENERATED_PATH.sub("", path)
    return [_FILE_NAME.sub("", pattern) + rest for pattern in generated]
