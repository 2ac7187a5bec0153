"""Find what a kustomization refers to, directly and through its bases. Nothing is built."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract.accessors import text, walk
from charts_py.inputs.documents import as_json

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
        return Path(path).read_bytes() if Path(path).is_file() else None
    except OSError:
        return None


def read_settings(content: bytes | str) -> list[Mapping[str, Any]]:
    """Return the documents of a file with field names in lower case. The build reports an invalid file."""
    try:
        documents = [as_json(each, len(content) + 1) for each in yaml.load_all(content, yaml.CSafeLoader)]
    except (yaml.YAMLError, ValueError, RecursionError):
        return []
    return [_with_lower_case_keys(document) for document in documents if isinstance(document, dict)]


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
            self._add_plugins(self._read(path) or b"", plugin_directory)

    def _add_if_alias(self, path: str, real_path: str) -> None:
        if posixpath.normpath(path) != real_path:
            self.references.files.add(path)

    def _add_kustomization(self, file: str, content: bytes, plugin_directory: str | None) -> None:
        directory = posixpath.dirname(file)
        settings = next(iter(read_settings(content)), {})
        self.references.kustomizations[file] = settings
        self.references.files.update(self._local_paths(settings, _FILE_FIELDS, directory))
        for path in self._local_paths(settings, _RESOURCE_FIELDS, directory):
            self.pending.append((path, plugin_directory))
        for path in self._local_paths(settings, _PLUGIN_FIELDS, directory):
            self.pending.append((path, directory))
        for _, entry in walk(settings, _PLUGIN_FIELDS):
            if isinstance(entry, str) and _is_inline(entry):
                self._add_plugins(entry, directory)
        if settings.get("helmcharts"):
            self._add_chart_home(text(settings, "helmglobals", "charthome"), directory)
        for _, chart in walk(settings, "helmchartinflationgenerator[]"):
            self._add_chart_home(text(chart, "charthome"), directory)

    def _add_plugins(self, content: bytes | str, directory: str) -> None:
        for plugin in read_settings(content):
            self.references.files.update(self._local_paths(plugin, _PLUGIN_FILE_FIELDS, directory))
            if plugin.get("kind") == "HelmChartInflationGenerator":
                self._add_chart_home(text(plugin, "charthome"), directory)

    def _add_chart_home(self, chart_home: str, directory: str) -> None:
        path = posixpath.join(directory, chart_home or _DEFAULT_CHART_HOME)
        self.references.chart_directories.add(posixpath.normpath(path))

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


def _is_inline(entry: str) -> bool:
    """Return whether an entry is a YAML document instead of a path."""
    return "\n" in entry or "\0" in entry or entry.startswith("{")


def _with_lower_case_keys(value: Any) -> Any:
    if isinstance(value, dict):
        return {key.lower(): _with_lower_case_keys(entry) for key, entry in value.items()}
    if isinstance(value, list):
        return [_with_lower_case_keys(entry) for entry in value]
    return value
