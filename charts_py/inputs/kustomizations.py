"""Find what a kustomization refers to, directly and through its bases. Nothing is built."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from charts_py.contract.accessors import mappings, text, walk
from charts_py.inputs.text import read_limited
from charts_py.inputs.yaml_loader import load_documents

FILE_NAMES: Final = ("kustomization.yaml", "kustomization.yml", "Kustomization")

# Kustomize ignores the case of field names, so these are compared in lower case.
_RESOURCE_FIELDS: Final = "resources|bases|components[]"
_PLUGIN_FIELDS: Final = "transformers|generators|validators[]"
_FILE_FIELDS: Final = (
    "patchesstrategicmerge|configurations|crds[] patches|patchesjson6902|replacements[].path openapi.path "
    "configmapgenerator|secretgenerator[].files|envs[] configmapgenerator|secretgenerator[].env "
    "helmcharts[].valuesfile helmcharts[].additionalvaluesfiles[] helmchartinflationgenerator[].values"
)
_PLUGIN_FILE_FIELDS: Final = (
    "path|env|valuesfile|targetfilepath paths|files|envs|additionalvaluesfiles[] replacements[].path"
)
"""The fields in which the configuration of a built-in transformer or generator names files."""
_CHART_FIELDS: Final = "helmglobals charthome name repo version releasename nametemplate kind"
_FIELD_NAMES: Final = frozenset(
    re.findall(
        r"\w+", f"{_RESOURCE_FIELDS} {_PLUGIN_FIELDS} {_FILE_FIELDS} {_PLUGIN_FILE_FIELDS} {_CHART_FIELDS}"
    )
)
_DATA_FIELDS: Final = ("valuesinline", "commonlabels", "commonannotations", "pairs", "labels", "annotations")
_DEFAULT_CHART_HOME: Final = "charts"
_REMOTE: Final = re.compile(r"git::|[a-z+]+://|[a-z][\w-]*@|github\.com[/:]", re.IGNORECASE)

Reader = Callable[[str], bytes | None]
"""Returns the content of a file, or None if the path is not a file."""


@dataclass(kw_only=True)
class References:
    """Everything that a build can read. The paths need not exist, and they can leave the repository."""

    kustomizations: dict[str, Mapping[str, Any]] = field(default_factory=dict)
    """The settings of each kustomization file, with field names in lower case."""
    files: set[str] = field(default_factory=set)
    """Resources, patches and other inputs. A base that does not exist is listed here too."""
    chart_directories: set[str] = field(default_factory=set)
    """The directories in which `helmCharts` looks for charts."""
    charts: list[tuple[str, Mapping[str, Any]]] = field(default_factory=list)
    """The settings of each chart, with the directory from which kustomize reads it."""
    opaque: set[str] = field(default_factory=set)
    """The files whose references are unknown: invalid ones, and those that compute or download plugins."""
    remotes: set[str] = field(default_factory=set)
    """The URLs of remote bases and files, as they are written."""

    def include(self, path: str) -> bool:
        """Return whether adding, changing or deleting the file can change the result of the build."""
        if path in self.files:
            return True
        directory, name = posixpath.split(path)
        if name in FILE_NAMES:
            existing = (posixpath.join(directory, each) for each in FILE_NAMES)
            if (directory or ".") in self.files or not self.kustomizations.keys().isdisjoint(existing):
                return True
        return any(each == "." or path.startswith(f"{each}/") for each in self.chart_directories)


def find_references(
    directory: str, read: Reader, resolve: Callable[[str], str] = posixpath.normpath
) -> References:
    """Return the references of the kustomization in a directory.

    `resolve` returns the real path of a directory. Pass it if symbolic links are possible, because kustomize
    resolves `../base` from the target of a link.
    """
    walker = _Walker(read, resolve)
    walker.pending.append((directory, None))
    while walker.pending:
        walker.visit(*walker.pending.pop())
    return walker.references


def read_regular_file(path: str) -> bytes | None:
    """A `Reader` for the file system, which follows symbolic links."""
    try:
        return read_limited(Path(path)) if Path(path).is_file() else None
    except OSError:
        return None


@lru_cache(maxsize=4096)
def read_settings(content: bytes | str) -> list[Mapping[str, Any]]:
    """Return the documents of a file with field names in lower case. An invalid file has none."""
    documents = load_documents(content)
    if any(document.error for document in documents):
        return []
    try:
        return [_with_lower_case_keys(each.value) for each in documents if isinstance(each.value, dict)]
    except ValueError:
        return []


def is_remote(reference: str) -> bool:
    """Return whether kustomize downloads a reference if there is no local file of that name."""
    return _REMOTE.match(reference) is not None


class _Walker:
    def __init__(self, read: Reader, resolve: Callable[[str], str]) -> None:
        self._read, self._resolve = read, resolve
        self._visited: set[tuple[str, str | None]] = set()
        self.references = References()
        self.pending: list[tuple[str, str | None]] = []
        """Paths to visit. One that configures plugins comes with the directory in which the plugins run."""

    def visit(self, path: str, plugin_directory: str | None) -> None:
        """Record a file, or the kustomization of a directory."""
        directory = self._resolve(path)
        if (directory, plugin_directory) in self._visited:
            self._add_if_alias(path, directory)
            return
        self._visited.add((directory, plugin_directory))
        for name in FILE_NAMES:
            file = posixpath.normpath(posixpath.join(directory, name))
            content = self._read(file)
            if content is not None:
                self._add_if_alias(path, directory)
                self._add_kustomization(file, content, plugin_directory)
                return
        self.references.files.update((path, directory))
        if plugin_directory is not None:
            self._add_plugins(self._read(path) or b"", plugin_directory, path)

    def _add_if_alias(self, path: str, real_path: str) -> None:
        if posixpath.normpath(path) != real_path:
            self.references.files.add(path)

    def _add_kustomization(self, file: str, content: bytes, plugin_directory: str | None) -> None:
        directory = posixpath.dirname(file)
        settings = next(iter(read_settings(content)), {})
        self.references.kustomizations[file] = settings
        computes_plugins = plugin_directory is not None and settings.keys() - {
            "apiversion",
            "kind",
            "resources",
        }
        plugin_sources = _PLUGIN_FIELDS if plugin_directory is None else _RESOURCE_FIELDS
        if not settings or computes_plugins or _has_remote(settings, plugin_sources):
            self.references.opaque.add(file)
        self.references.files.update(self._local_paths(settings, _FILE_FIELDS, directory))
        for path in self._local_paths(settings, _RESOURCE_FIELDS, directory):
            self.pending.append((path, plugin_directory))
        for path in self._local_paths(settings, _PLUGIN_FIELDS, directory):
            self.pending.append((path, directory))
        for _, entry in walk(settings, _PLUGIN_FIELDS):
            if isinstance(entry, str) and _is_inline(entry):
                self._add_plugins(entry, directory, file)
        for chart in mappings(settings, "helmcharts"):
            self._add_chart(chart, text(settings, "helmglobals", "charthome"), directory)
        for chart in mappings(settings, "helmchartinflationgenerator"):
            self._add_chart({}, text(chart, "charthome"), directory)
            self.references.opaque.add(file)

    def _add_plugins(self, content: bytes | str, directory: str, file: str) -> None:
        plugins = read_settings(content)
        if (content and not plugins) or any(
            "items" in p or _has_remote(p, _PLUGIN_FILE_FIELDS) for p in plugins
        ):
            self.references.opaque.add(file)
        for plugin in plugins:
            self.references.files.update(self._local_paths(plugin, _PLUGIN_FILE_FIELDS, directory))
            if plugin.get("kind") == "HelmChartInflationGenerator":
                self._add_chart(plugin, text(plugin, "charthome"), directory)

    def _add_chart(self, chart: Mapping[str, Any], chart_home: str, directory: str) -> None:
        path = posixpath.join(directory, chart_home or _DEFAULT_CHART_HOME)
        self.references.chart_directories.add(posixpath.normpath(path))
        name, version = text(chart, "name"), text(chart, "version")
        if version and text(chart, "repo"):
            path = f"{path}/{name}-{version}"
        self.references.charts.append((posixpath.normpath(f"{path}/{name}"), chart))

    def _local_paths(self, settings: Mapping[str, Any], fields: str, directory: str) -> Iterator[str]:
        """Yield the paths that the fields name, and record their URLs."""
        for field_path, entry in walk(settings, fields):
            if not isinstance(entry, str) or not entry or _is_inline(entry):
                continue
            is_keyed = field_path.rpartition(".")[2].startswith("files[")  # written as KEY=PATH
            reference = entry.split("=", 1)[-1] if is_keyed else entry
            if is_remote(reference):
                self.references.remotes.add(reference)
            if "://" not in reference:
                yield posixpath.normpath(posixpath.join(directory, reference))


def _has_remote(settings: Mapping[str, Any], fields: str) -> bool:
    entries = [
        entry for _, entry in walk(settings, fields) if isinstance(entry, str) and not _is_inline(entry)
    ]
    return any("://" in entry or is_remote(entry) for entry in entries)


def _is_inline(entry: str) -> bool:
    """Return whether an entry is a YAML document instead of a path."""
    return "\n" in entry or "\0" in entry or entry.startswith("{")


def _with_lower_case_keys(value: Any) -> Any:
    if isinstance(value, dict):
        fields: dict[str, Any] = {}
        for key, entry in value.items():
            name = key.casefold()
            if name in fields and name in _FIELD_NAMES:
                raise ValueError(f"the field {name} is set twice")
            fields[name] = entry if name in _DATA_FIELDS else _with_lower_case_keys(entry)
        return fields
    if isinstance(value, list):
        return [_with_lower_case_keys(entry) for entry in value]
    return value
