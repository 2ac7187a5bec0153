"""Copy what a kustomization reads into a directory, and replace its remote references with local ones."""

from __future__ import annotations

import hashlib
import json
import os
import posixpath
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final
from urllib.parse import parse_qs

from charts_py.contract.accessors import mappings, sequence, text, texts
from charts_py.contract.text_encoding import encoding_of
from charts_py.inputs import kustomizations
from charts_py.inputs.kustomizations import (
    FILE_NAMES,
    References,
    find_references,
    is_remote,
    read_regular_file,
)
from charts_py.inputs.yaml_loader import load_documents
from charts_py.renderers import kustomize
from charts_py.renderers.cache import Cache
from charts_py.renderers.chart import without_external_schemas
from charts_py.renderers.error_output import Input
from charts_py.renderers.errors import BrokenSourceError, NotRenderedError
from charts_py.renderers.ksops import KsopsReplacer
from charts_py.renderers.objects import UnreadInput, parse_output, read_mapping
from charts_py.renderers.source import Source
from charts_py.renderers.staged_references import missing_entry, needs_plugin, unknown_inputs
from charts_py.renderers.tree import Tree, check_size, write_files

_MAX_REMOTE_BASES: Final = 200
_GIT_BASE: Final = re.compile(
    r"(?:git::)?(?P<host>\w+://[^/]+/|[^/:]+[/:])"
    r"(?:(?P<azure>.*?_git/[^/]+)|(?P<marked>.*?)/(?=/)|(?P<suffixed>.*?\.git)|(?P<plain>[^/]+/[^/]+))(?P<path>.*)"
)
"""The ways in which kustomize separates a repository from a path, in its order of preference."""
_GIT_MARKER: Final = re.compile(
    r"^(?!https?://)|[?&](ref|version)=|[^:]//|\.git\b|_git/|://git(hub|lab)\.com/"
)
_FILE_SUFFIX: Final = re.compile(r"\.(ya?ml|json)(\?|$)|/releases/.*download/")
_DATA_FIELDS: Final = frozenset({"commonannotations", "metadata", "options", "valuesinline", "annotations"})
"""A URL in these fields is data, even if it equals the URL of a resource."""
_FIELD_WITHOUT_MANIFESTS: Final = re.compile(r"(files|envs?|valuesfile)(\[\d+\])?$")
"""Matches the fields that name the data of a generator, or a chart's values."""


def references_of(source: Source) -> tuple[References, dict[str, bytes]]:
    """Return the references of a source, and its kustomization if the Application adds to that file."""
    tree, edited = source.tree, {}
    additions: dict[str, list[Any]] = {
        "patches": mappings(source.options, "patches"),
        "components": kustomize.components(source),
    }
    for name in FILE_NAMES if any(additions.values()) else ():
        file = posixpath.normpath(posixpath.join(tree.resolve(source.path), name))
        if content := tree.read(file):
            settings = dict(read_mapping(content, file))
            for key, entries in additions.items():
                existing = sequence(settings, key)
                settings[key] = existing + [
                    each for each in entries if key == "patches" or each not in existing
                ]
            edited[file] = serialize(settings)
    return find_references(
        source.path, lambda path: edited.get(path) or tree.read(path), tree.resolve
    ), edited


def build_inputs(directory: Path) -> Iterator[Input]:
    """Yield the files that the build of a directory reads, and the values of its Secret generators."""
    references = find_references(str(directory), read_regular_file, os.path.realpath)
    default_values = [f"{chart}/values.yaml" for chart, _ in references.charts]
    for path in (*references.kustomizations, *references.files, *default_values):
        content = read_regular_file(path) or b""
        yield content
        for settings in kustomizations.read_settings(content):
            is_generator = settings.get("kind") == "SecretGenerator"
            for generator in [settings] if is_generator else mappings(settings, "secretgenerator"):
                values = [literal.split("=", 1)[-1] for literal in texts(generator, "literals")]
                for entry in (*texts(generator, "files"), *texts(generator, "envs"), text(generator, "env")):
                    file = posixpath.join(posixpath.dirname(path), entry.split("=", 1)[-1])
                    values.append((read_regular_file(file) or b"").decode(errors="replace"))
                yield {"stringData": values}


@dataclass(kw_only=True)
class Staging:
    """The copies that one build reads. Each remote base gets a numbered subdirectory of `directory`."""

    directory: Path
    cache: Cache
    uses_helm: bool = False
    unread: list[UnreadInput] = field(default_factory=list)
    _remote_bases: dict[str, Path] = field(default_factory=dict)

    def add(self, tree: Tree, references: References, root: Path, edited: Mapping[str, bytes]) -> None:
        """Copy the referenced files of a tree to `root`."""
        if references.opaque:
            # This reports invalid YAML, which is the usual cause.
            read_mapping(tree.read(min(references.opaque)) or b"", min(references.opaque))
            raise unknown_inputs(min(references.opaque))
        if references.external_plugins:
            raise needs_plugin(min(references.external_plugins))

        files = {}
        links = set()
        size = 0
        for path in (*references.files, *references.kustomizations):
            real = tree.require_inside(path)
            links.update(tree.follow(path)[1])
            content = edited.get(path) or tree.read(real)
            if content is not None:
                files[real] = content
                size = check_size(size + len(content), "The kustomization")

        for entry in references.entries:
            if entry.path in references.files and not _FIELD_WITHOUT_MANIFESTS.search(entry.field):
                _require_all_documents(entry.path, files.get(tree.resolve(entry.path), b""))
        if references.remotes or references.charts:
            _require_local_entries(tree, references)
        for directory, chart in references.charts:
            links.update(tree.follow(directory)[1])
            files.update(self._chart_files(tree, directory, chart))

        for path, settings in references.kustomizations.items():
            if references.remotes or "generators" in settings:
                real = tree.resolve(path)
                files[real] = self._rewrite(tree, path, files[real], references.remotes, root)

        write_files(root, files)
        for link in sorted(links):
            if not os.path.lexists(root / link):
                (root / link).parent.mkdir(parents=True, exist_ok=True)
                (root / link).symlink_to(root / tree.require_inside(link))

    def _rewrite(self, tree: Tree, path: str, content: bytes, remotes: set[str], root: Path) -> bytes:
        """Return a kustomization that needs neither the network nor KSOPS."""
        directory = posixpath.dirname(path)
        localize = partial(self._localize, root / directory)
        settings = _replace_remotes(read_mapping(content, path), remotes, localize, "")

        ksops = KsopsReplacer(tree=tree, directory=directory)
        generators = []
        for entry in texts(settings, "generators"):
            generators += ksops.replace(entry)
        if ksops.unread:
            settings["generators"] = generators
            self.unread += ksops.unread
        return serialize(settings)

    def _localize(self, directory: Path, url: str, may_be_base: bool) -> str:
        """Copy a remote base or file, and return its path relative to the directory of a kustomization."""
        if not may_be_base or _FILE_SUFFIX.search(url):
            return self._add_file(directory, url)
        if _GIT_MARKER.search(url):
            return os.path.relpath(self._add_base(url), directory)

        # Like kustomize, clone any other URL unless it is a file of manifests.
        try:
            parse_output(self.cache.file(url), lambda _: "")
        except NotRenderedError:
            if not _GIT_BASE.fullmatch(url.partition("?")[0]):
                raise
            return os.path.relpath(self._add_base(url), directory)
        return self._add_file(directory, url)

    def _add_file(self, directory: Path, url: str) -> str:
        # Kustomize reads only files that are below the kustomization, and uses their names as keys.
        name = posixpath.basename(url.partition("?")[0]).strip(".") or "file"
        path = f".remote-{hashlib.sha256(url.encode()).hexdigest()}/{name}"
        write_files(directory, {path: self.cache.file(url)})
        return path

    def _add_base(self, url: str) -> Path:
        if url not in self._remote_bases:
            if len(self._remote_bases) >= _MAX_REMOTE_BASES:
                raise NotRenderedError(f"There are more than {_MAX_REMOTE_BASES} remote bases.", "Use fewer.")
            repository, ref, path = split_git_base(url)
            tree = self.cache.git(repository, ref)
            root = self.directory / f"remote-{len(self._remote_bases)}"
            self._remote_bases[url] = root / tree.require_inside(path)
            self.add(tree, find_references(path, tree.read, tree.resolve), root, {})
        return self._remote_bases[url]

    def _chart_files(self, tree: Tree, directory: str, chart: Mapping[str, Any]) -> dict[str, bytes]:
        """Return the files of a chart, at the paths at which kustomize finds it without a download."""
        self.uses_helm = True
        directory = tree.require_inside(directory)
        files = tree.read_directory(directory)
        if not files and text(chart, "repo"):
            remote = self.cache.chart_tree(text(chart, "repo"), text(chart, "name"), text(chart, "version"))
            files = remote.read_directory(".")
        return {
            posixpath.join(directory, path): data for path, data in without_external_schemas(files).items()
        }


def _require_all_documents(path: str, content: bytes) -> None:
    """Kustomize looks for `---` in the undecoded bytes, and silently ignores the documents that it misses."""
    if encoding_of(content) == "utf-16" and len(load_documents(content)) > 1:
        raise NotRenderedError(
            f"The file {path} is in UTF-16, so kustomize reads only its first document.", "Save it as UTF-8."
        )


def _require_local_entries(tree: Tree, references: References) -> None:
    """Report a missing file before any download, so that an unavailable source does not hide it."""
    charts = tuple(f"{tree.resolve(directory)}/" for directory, _ in references.charts)
    for entry in references.entries:
        if entry.is_inline or is_remote(entry.text):
            continue
        real = tree.require_inside(entry.path)
        if not tree.is_file(real) and not tree.paths_below(real) and not f"{real}/".startswith(charts):
            raise missing_entry(entry, entry.file)


def split_git_base(url: str) -> tuple[str, str, str]:
    """Return the repository, the revision and the directory of a remote base."""
    if url.startswith("file://"):
        raise NotRenderedError(f"The base {url} is not supported.", "Refer to it by a relative path.")
    address, _, query = url.partition("?")
    match = _GIT_BASE.fullmatch(address)
    if not match:
        raise BrokenSourceError("The URL of a remote base names no repository.", "Fix the URL.")
    host = "https://github.com/" if match["host"].lower() in ("github.com/", "github.com:") else match["host"]
    repository = match["azure"] or match["marked"] or match["suffixed"] or match["plain"] or ""
    parameters = parse_qs(query)
    ref = (parameters.get("ref") or parameters.get("version") or [""])[0]
    return host + repository, ref, posixpath.normpath(match["path"].lstrip("/"))


def _replace_remotes(value: Any, urls: set[str], localize: Callable[[str, bool], str], key: str) -> Any:
    if isinstance(value, dict) and key not in _DATA_FIELDS:
        return {name: _replace_remotes(each, urls, localize, name.casefold()) for name, each in value.items()}
    if isinstance(value, list):
        return [_replace_remotes(each, urls, localize, key) for each in value]
    if not isinstance(value, str) or key in ("literals", "repo"):
        return value
    url = value.split("=", 1)[-1] if key == "files" else value
    if url not in urls:
        return value
    return value.removesuffix(url) + localize(url, key in ("resources", "bases", "components"))


def serialize(settings: Mapping[str, Any]) -> bytes:
    """Return JSON, in which no scalar changes its type, with the line breaks that `kustomize edit` needs."""
    lines = [
        f"{json.dumps(key)[1:-1]}: {json.dumps(value, ensure_ascii=False)}\n"
        for key, value in settings.items()
    ]
    return "".join(lines).encode()
