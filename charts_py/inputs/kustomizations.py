"""Find what a kustomization refers to, directly and through its bases. Nothing is built."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from charts_py.contract import path_checks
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
    "path|env|valuesfile|targetfilepath paths|files|envs|additionalvaluesfiles[] replacements[].path "
    "secretfrom[].files|binaryfiles|envs[]"
)
"""The fields in which the configuration of a built-in plugin, or of KSOPS, names files."""
_INLINE_FIELDS: Final = ("patchesstrategicmerge[", "paths[", "transformers[", "generators[", "validators[")
"""Only in these lists can an entry be a YAML document instead of a path."""
_CHART_FIELDS: Final = "helmglobals charthome name repo version releasename nametemplate kind"
_FIELD_NAMES: Final = frozenset(
    re.findall(
        r"\w+", f"{_RESOURCE_FIELDS} {_PLUGIN_FIELDS} {_FILE_FIELDS} {_PLUGIN_FILE_FIELDS} {_CHART_FIELDS}"
    )
)
_DATA_FIELDS: Final = ("valuesinline", "commonlabels", "commonannotations", "pairs", "labels", "annotations")
_DEFAULT_CHART_HOME: Final = "charts"
_YAML_SYNTAX: Final = re.compile(r"[{\n]|:\s")
_REMOTE: Final = re.compile(r"git::|[a-z+]+://|[a-z][\w-]*@|github\.com[/:]", re.IGNORECASE)

Reader = Callable[[str], bytes | None]
"""Returns the content of a file, or None if the path is not a file."""


@dataclass(frozen=True, kw_only=True)
class Entry:
    """A string in a field in which kustomize accepts a path."""

    file: str
    field: str
    text: str
    path: str
    """What the text names if kustomize takes it for a path."""

    @property
    def may_be_inline(self) -> bool:
        return self.field.startswith(_INLINE_FIELDS) and _YAML_SYNTAX.search(self.text) is not None

    @property
    def is_inline(self) -> bool:
        return self.may_be_inline and bool(read_settings(self.text))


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
    external_plugins: set[str] = field(default_factory=set)
    """The files that configure a plugin that can read any file, because it is neither built in nor KSOPS."""
    remotes: set[str] = field(default_factory=set)
    """The URLs of remote bases and files, as they are written."""
    entries: list[Entry] = field(default_factory=list)
    """Every reference, whether it looks like a path, a URL or inline YAML."""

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
        return read_limited(Path(path)) if path_checks.is_file(Path(path)) else None
    except OSError:
        return None


@lru_cache(maxsize=4096)
def read_settings(content: bytes | str) -> list[Mapping[str, Any]]:
    """Return the documents of a file with field names in lower case. An invalid file has none."""
    documents = load_documents(content)
    # Kustomize takes the elements of a list for documents, so a list must not be skipped.
    if any(document.error or isinstance(document.value, list) for document in documents):
        return []
    try:
        return [_with_lower_case_keys(each.value) for each in documents if isinstance(each.value, dict)]
    except ValueError:
        return []


def is_remote(reference: str) -> bool:
    """Return whether kustomize downloads a reference if there is no local file of that name."""
    return _REMOTE.match(reference) is not None


def is_ksops(plugin: Mapping[str, Any]) -> bool:
    """Return whether a document from `read_settings` configures KSOPS, and has only known fields."""
    if not plugin.keys() <= {"apiversion", "kind", "metadata", "files", "secretfrom"}:
        return False
    # Kustomize runs the program in this annotation, whatever the kind is. A legacy plugin has no annotation.
    function = read_settings(text(plugin, "metadata", "annotations", "config.kubernetes.io/function"))
    if [posixpath.basename(text(each, "exec", "path")) for each in function] == ["ksops"]:
        return True
    return plugin.get("apiversion") == "viaduct.ai/v1" and plugin.get("kind") in ("ksops", "ksops-exec")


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
        only_lists_resources = settings.keys() <= {"apiversion", "kind", "resources"}
        if not settings or (plugin_directory is not None and not only_lists_resources):
            self.references.opaque.add(file)

        for entry in self._entries(settings, _FILE_FIELDS, directory, file):
            if self._is_remote(entry):
                self.references.remotes.add(entry.text)
            elif not entry.is_inline:
                self.references.files.add(entry.path)

        for entry in self._entries(settings, _RESOURCE_FIELDS, directory, file):
            if not self._is_remote(entry):
                self.pending.append((entry.path, plugin_directory))
                continue
            self.references.remotes.add(entry.text)
            if plugin_directory is not None:
                self.references.opaque.add(file)

        for entry in self._entries(settings, _PLUGIN_FIELDS, directory, file):
            if self._is_remote(entry):
                self.references.remotes.add(entry.text)
                self.references.opaque.add(file)
            elif entry.is_inline:
                self._add_plugins(entry.text, directory, file)
            else:
                self.pending.append((entry.path, directory))

        for chart in mappings(settings, "helmcharts"):
            self._add_chart(chart, text(settings, "helmglobals", "charthome"), directory)
        for chart in mappings(settings, "helmchartinflationgenerator"):
            self._add_chart({}, text(chart, "charthome"), directory)
            self.references.opaque.add(file)

    def _add_plugins(self, content: bytes | str, directory: str, file: str) -> None:
        plugins = read_settings(content)
        if (content and not plugins) or any("items" in plugin for plugin in plugins):
            self.references.opaque.add(file)

        for plugin in plugins:
            if plugin.get("apiversion") != "builtin" and not is_ksops(plugin):
                self.references.external_plugins.add(file)
            for entry in self._entries(plugin, _PLUGIN_FILE_FIELDS, directory, file):
                if self._is_remote(entry):
                    self.references.remotes.add(entry.text)
                    self.references.opaque.add(file)
                elif not entry.is_inline:
                    self.references.files.add(entry.path)
            if plugin.get("kind") == "HelmChartInflationGenerator":
                self._add_chart(plugin, text(plugin, "charthome"), directory)

    def _add_chart(self, chart: Mapping[str, Any], chart_home: str, directory: str) -> None:
        path = posixpath.join(directory, chart_home or _DEFAULT_CHART_HOME)
        self.references.chart_directories.add(posixpath.normpath(path))
        name, version = text(chart, "name"), text(chart, "version")
        if version and text(chart, "repo"):
            path = f"{path}/{name}-{version}"
        self.references.charts.append((posixpath.normpath(f"{path}/{name}"), chart))

    def _entries(self, settings: Mapping[str, Any], fields: str, directory: str, file: str) -> list[Entry]:
        """Return and record the entries of some fields, whose paths start at `directory`."""
        entries = []
        for name, value in walk(settings, fields):
            if not isinstance(value, str) or not value:
                continue
            if "\0" in value:  # No system call accepts such a path.
                self.references.opaque.add(file)
                continue
            if name.rpartition(".")[2].startswith(("files[", "binaryfiles[")):  # written as KEY=PATH
                value = value.split("=", 1)[-1]
            path = posixpath.normpath(posixpath.join(directory, value))
            entry = Entry(file=file, field=name, text=value, path=path)
            entries.append(entry)

            # Kustomize may accept inline YAML that NovaCron cannot parse, even if a file has that name.
            if entry.may_be_inline and not entry.is_inline:
                self.references.opaque.add(file)

        self.references.entries += entries
        return entries

    def _is_remote(self, entry: Entry) -> bool:
        if not is_remote(entry.text):
            return False
        # A local file can have a name such as `logo@2x.png`.
        return "://" in entry.text or self._read(entry.path) is None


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
