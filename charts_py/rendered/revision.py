"""Read one version of a repository: its manifests, its Applications, and the files that each one syncs."""

from __future__ import annotations

import itertools
import posixpath
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from charts_py.contract.accessors import mapping, mappings, text, walk_mappings
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.fleet.manifest_file import SUFFIXES
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.rendered.applications import Application, Source, own_repositories, repository_name
from charts_py.rendered.kustomizations import Kustomization, Resource, included_resources, parse_kustomization
from charts_py.rendered.manifest_files import TEMPLATE_SUFFIXES, ManifestFile, SkipReason, parse_file
from charts_py.rendered.snapshot import Snapshot, ancestors, is_below
from charts_py.validation.application_sets.generators import expand_application_set
from charts_py.validation.application_sets.globs import matches_file
from charts_py.validation.application_sets.templates import UnsupportedApplicationSetError
from charts_py.validation.checks.argocd_view import ARGO_GROUP

_SKIP_MARKER: Final = b"+argocd:skip-file-rendering"
"""Argo CD ignores a file of a directory source that contains this text."""


class Contents:
    """The parsed files of a snapshot: all in the directory, and those elsewhere that define Applications."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot: Final = snapshot
        kustomization_paths = [path for path in snapshot.paths if posixpath.basename(path) in FILE_NAMES]
        self.kustomizations: Final[dict[str, Kustomization]] = {}
        """By directory."""
        for path, content in snapshot.read(sorted(kustomization_paths)).items():
            self.kustomizations[_parent(path)] = parse_kustomization(path, content)
        self.charts: Final = {
            _parent(path) for path in snapshot.paths if posixpath.basename(path) == "Chart.yaml"
        }
        """The directories of Helm charts."""
        self.files: Final = self._read_files()

    def _read_files(self) -> dict[str, ManifestFile]:
        inputs: set[str] = set()
        for kustomization in self.kustomizations.values():
            inputs.update(kustomization.inputs)
        paths = {path for path in self.snapshot.paths if is_below(path, self.snapshot.directory)}
        files = {}
        to_parse = []
        for path in paths.union(self.snapshot.argocd_files()):
            if self.chart_of(path):
                files[path] = ManifestFile(skip_reason=SkipReason.CHART)
            elif path in inputs:
                files[path] = ManifestFile(skip_reason=SkipReason.PATCH)
            elif path.endswith(TEMPLATE_SUFFIXES):
                files[path] = ManifestFile(skip_reason=SkipReason.TEMPLATE)
            elif path.endswith(SUFFIXES):
                to_parse.append(path)
            elif path.lower().endswith(SUFFIXES):
                files[path] = ManifestFile(skip_reason=SkipReason.SUFFIX)
        for path, content in self.snapshot.read(to_parse).items():
            files[path] = parse_file(content)
        return dict(sorted(files.items()))

    def chart_of(self, path: str) -> str:
        """Return the directory of the Helm chart that a file is an input of, or an empty string.

        Other files in a chart's directory are read, because rendered manifests are often stored there.
        """
        for chart in ancestors(path):
            if chart in self.charts:
                name = posixpath.relpath(path, chart)
                if re.fullmatch(r"(charts|crds|templates)/.*|Chart\.\w+|values[^/]*", name):
                    return chart
        return ""

    @cached_property
    def definitions(self) -> list[tuple[str, Manifest]]:
        """Every Application and ApplicationSet, with its file."""
        definitions = []
        for path, file in self.files.items():
            for document in file.documents:
                identity = ObjectId.of(document.manifest)
                if identity.group == ARGO_GROUP and identity.kind in ("Application", "ApplicationSet"):
                    definitions.append((path, document.manifest))
        return definitions

    def repository_references(self) -> Iterator[tuple[str, str]]:
        """Yield the repository name and the fixed part of the path of each source and Git generator."""
        for _, manifest in self.definitions:
            for _, fields in walk_mappings(manifest.get("spec")):
                name = repository_name(text(fields, "repoURL"))
                if "repoURL" not in fields or "chart" in fields or "{{" in name:
                    continue
                for entry in (fields, *mappings(fields, "directories"), *mappings(fields, "files")):
                    fixed = re.sub(r"[^/]*[*?\[{].*", "", text(entry, "path"))
                    is_file = entry is not fields and fixed.endswith(SUFFIXES)
                    yield name, _parent(fixed) if is_file else posixpath.normpath(fixed.lstrip("/"))


@dataclass(frozen=True)
class SyncedFile:
    """A file that an Application syncs."""

    application: Application
    resource: Resource


class Revision:
    """The contents of a repository as Argo CD sees them.

    Args:
        contents: The parsed files.
        own_names: The names by which Argo CD refers to this repository.
    """

    def __init__(self, contents: Contents, own_names: Collection[str]) -> None:
        self.contents: Final = contents
        self._own_names: Final = own_names
        self.paths: Final = contents.snapshot.paths
        self.directories: Final = contents.snapshot.directories
        self.unreadable_sets: Final[dict[tuple[str, ObjectId], str]] = {}
        """Why an ApplicationSet cannot be expanded, by its file and identity."""
        self.applications: list[Application] = []
        self.synced: dict[str, list[SyncedFile]] = {}
        """By path."""
        self.excluded: set[str] = set()
        """The files in an Application's directory that no Application syncs."""
        self._files_below: Final[dict[str, list[str]]] = {}
        for path in contents.files:
            for parent in ancestors(path):
                self._files_below.setdefault(parent, []).append(path)
        self._assign_files(list(self._read_applications()))

    def has_url(self, url: str) -> bool:
        return repository_name(url) in self._own_names

    def read(self, paths: Sequence[str]) -> Mapping[str, bytes]:
        return self.contents.snapshot.read(paths)

    def is_local(self, source: Source) -> bool:
        """Return whether a source is a directory of this repository."""
        return bool(source.path) and source.repository in self._own_names

    def is_rendered(self, source: Source) -> bool:
        """Return whether a source is a directory of this repository, and not a Helm chart."""
        is_chart = source.path in self.contents.charts and "directory" not in source.settings
        return self.is_local(source) and "helm" not in source.settings and not is_chart

    def missing_directories(self, application: Application) -> list[str]:
        """Return the paths of an Application's sources that this repository lacks."""
        paths = [source.path for source in application.sources if self.is_local(source)]
        return [
            path for path in paths if path != "." and path not in self.directories and path not in self.paths
        ]

    def drop_applications(self, is_dropped: Callable[[Application], bool]) -> None:
        remaining = [application for application in self.applications if not is_dropped(application)]
        if len(remaining) < len(self.applications):
            self._assign_files(remaining)

    def _assign_files(self, applications: Sequence[Application]) -> None:
        self.applications, self.synced, self.excluded = list(applications), {}, set()
        for application in applications:
            for source in filter(self.is_rendered, application.sources):
                for resource in self._source_files(source):
                    self.synced.setdefault(resource.path, []).append(SyncedFile(application, resource))
                # Without recursion, a source above the manifests says nothing about its subdirectories.
                is_inside = source.path != "." and is_below(source.path, self.contents.snapshot.directory)
                if is_inside or mapping(source.settings, "directory").get("recurse") is True:
                    self.excluded.update(self._files_below.get(source.path, ()))
        self.excluded -= self.synced.keys()

    def _read_applications(self) -> Iterator[Application]:
        for path, definition in self.contents.definitions:
            manifests = [definition]
            if definition["kind"] == "ApplicationSet":
                try:
                    manifests = expand_application_set(definition, self)
                except UnsupportedApplicationSetError as error:
                    self.unreadable_sets[path, ObjectId.of(definition)] = str(error)
                    continue
            for manifest in manifests:
                yield Application(manifest=manifest, definition=definition, file=path)

    def _source_files(self, source: Source) -> Iterator[Resource]:
        # `directory` turns off the detection of kustomizations.
        if source.path in self.contents.kustomizations and "directory" not in source.settings:
            overrides = mapping(source.settings, "kustomize")
            for resource in included_resources(source.path, self.contents.kustomizations):
                yield Resource(resource.path, text(overrides, "namespace") or resource.namespace)
            return
        options = mapping(source.settings, "directory")
        # A plugin, such as one that fills in secrets, can read any file below its directory.
        recurses = options.get("recurse") is True or "plugin" in source.settings
        include, exclude = text(options, "include"), text(options, "exclude")
        for path in self._files_below.get(source.path, ()):
            name = path if source.path == "." else path.removeprefix(f"{source.path}/")
            if "/" in name and not recurses:
                continue
            if (exclude and matches_file(exclude, name)) or (include and not matches_file(include, name)):
                continue
            if _SKIP_MARKER not in self.contents.files[path].content:
                yield Resource(path)


def read_revisions(*snapshots: Snapshot) -> tuple[list[Revision], str]:
    """Read versions of one repository, so that they can be compared.

    Returns:
        A revision for each snapshot, and the repository's name if that is a guess.
    """
    all_contents = [Contents(snapshot) for snapshot in snapshots]
    directories = frozenset[str]().union(*(snapshot.directories for snapshot in snapshots))
    remote_urls = snapshots[-1].remote_urls()
    own_names: set[str] = set()
    is_doubtful = False
    # A change can move the Applications to another URL of the same repository, so each version is matched.
    for contents in all_contents:
        references = set(contents.repository_references())
        names, is_guess = own_repositories(references, remote_urls, directories)
        own_names |= names
        is_doubtful = is_guess and (bool(remote_urls) or len({name for name, _ in references}) > 1)
    revisions = [Revision(contents, own_names) for contents in all_contents]
    _drop_partly_readable(revisions)
    for before, after in itertools.pairwise(revisions):
        _drop_no_longer_synced(before, after)
    return revisions, ", ".join(sorted(own_names)) if is_doubtful else ""


def _drop_partly_readable(revisions: Sequence[Revision]) -> None:
    """Ignore the Applications that are unknown in any revision, so that they do not appear to be removed."""
    unreadable_sets: set[ObjectId] = set()
    templates: set[str] = set()
    for revision in revisions:
        unreadable_sets.update(identity for _, identity in revision.unreadable_sets)
        templates.update(path for path, file in revision.contents.files.items() if file.needs_rendering)
    for revision in revisions:
        revision.drop_applications(
            lambda application: application.owner in unreadable_sets or application.file in templates
        )


def _drop_no_longer_synced(before: Revision, after: Revision) -> None:
    """Treat an Application as removed if its parent stops syncing its definition, or deletes it."""
    remaining_owners = {application.owner for application in after.applications}
    dependent, independent = set(), set()
    for application in before.applications:
        parents = [synced.application for synced in before.synced.get(application.file, ())]
        if any(parent.cascades or parent.owner in remaining_owners for parent in parents):
            dependent.add(application.owner)
        else:
            independent.add(application.owner)
    dependent -= independent  # Another Argo CD instance can have an Application of the same name.
    synced_paths = set(after.synced)
    after.drop_applications(
        lambda application: application.owner in dependent and application.file not in synced_paths
    )


def _parent(path: str) -> str:
    return posixpath.dirname(path) or "."
