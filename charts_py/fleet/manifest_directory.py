"""Read a directory of custom manifests. Every entry is either read, known to be harmless, or reported."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, NamedTuple

from charts_py.contract import path_checks
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.patterns import DNS_LABEL, KIND
from charts_py.contract.schema.setting import matches
from charts_py.fleet import kustomize
from charts_py.fleet.manifest_file import SUFFIXES, read_documents
from charts_py.fleet.normalize import normalize_manifest
from charts_py.fleet.problem import file_problem
from charts_py.fleet.suggestions import closest_match
from charts_py.inputs.kustomizations import FILE_NAMES
from charts_py.inputs.text import read_limited

SETTINGS_FILE: Final = ".novacron.yaml"
"""The file that sets the default namespace of its directory, and marks the directory as an app directory."""

BROKEN_SYMLINK: Final = "broken symlink; restore its target or remove it"

_DOCUMENTATION: Final = re.compile(
    r".*\.(md|markdown|rst|adoc|png|svg)|(README|LICENSE|LICENCE|NOTICE|NOTES|CHANGELOG|AUTHORS|MAINTAINERS)"
    r"(\.txt)?|OWNERS(_ALIASES)?|CODEOWNERS",
    re.IGNORECASE,
)
_CLOUD_REGION: Final = re.compile(r"[a-z-]*-(north|south|east|west|central)+-?[0-9]+")


@dataclass(frozen=True, kw_only=True)
class ManifestDocument:
    """One custom manifest, and the position at which it is defined."""

    manifest: Manifest
    file: str
    line: int
    region: str
    """The only region that gets the object, or "" for every region."""
    namespace: str
    """The default namespace of the object's directory, or "" if there is none."""
    app: str = ""
    """The outermost directory around the file that is not a region's, or "" if there is none."""


@dataclass(frozen=True, kw_only=True)
class _Scope:
    region: str = ""
    namespace: str = ""
    app: str = ""
    build_options: str = ""
    parents: frozenset[Path] = frozenset()
    """The resolved paths of the parent directories. A symlink to one of them is a loop."""


class _Source(NamedTuple):
    """A manifest file or a kustomization file."""

    file: Path
    scope: _Scope


class Kustomization(NamedTuple):
    file: Path
    build_options: str


def is_documentation(entry: Path) -> bool:
    return _DOCUMENTATION.fullmatch(entry.name) is not None and not path_checks.is_dir(entry)


def list_directory(directory: Path, problems: list[Finding]) -> list[Path]:
    """Return the visible entries in sorted order.

    A broken symlink is reported as a problem, because ignoring it would prune its objects.
    """
    try:
        entries = [entry for entry in sorted(directory.iterdir()) if not entry.name.startswith(".")]
        broken = [entry for entry in entries if not path_checks.exists(entry)]
    except OSError as error:
        problems.append(file_problem(directory, f"cannot list the directory: {error.strerror}"))
        return []
    problems += (file_problem(entry, BROKEN_SYMLINK) for entry in broken)
    return [entry for entry in entries if entry not in broken]


@dataclass(frozen=True, kw_only=True)
class DirectoryReader:
    """Reads the manifests below a directory, and appends every error to `problems`."""

    regions: Collection[str]
    """A subdirectory with one of these names holds objects for that region only."""
    other_regions: Collection[str]
    """Removed regions, and the regions of other environments. A directory with such a name is not an app
    directory.
    """
    problems: list[Finding]

    def read(self, directory: Path) -> list[ManifestDocument]:
        """Return all objects below `directory`, following symlinks."""
        documents: list[ManifestDocument] = []
        for file, scope in self._find_sources(directory, _Scope()):
            if file.name in FILE_NAMES:
                documents += self._build_kustomization(file, scope)
            else:
                documents += self._read_file(file, scope)
        return documents

    def kustomizations(self, directory: Path) -> Iterator[Kustomization]:
        """Yield the kustomizations that `read` builds."""
        for file, scope in self._find_sources(directory, _Scope()):
            if file.name in FILE_NAMES:
                yield Kustomization(file, scope.build_options)

    def _find_sources(self, directory: Path, scope: _Scope) -> Iterator[_Source]:
        if not path_checks.is_dir(directory):
            return
        if (resolved := directory.resolve()) in scope.parents:
            self._report(directory, "symlink loop: the link points to a directory that contains it")
            return

        entries = list_directory(directory, self.problems)
        settings = self._read_settings(directory / SETTINGS_FILE) if entries else {}
        scope = replace(
            scope,
            namespace=settings.get("namespace", scope.namespace),
            build_options=settings.get("kustomizeBuildOptions", scope.build_options),
            parents=scope.parents | {resolved},
        )

        kustomization = next((entry for entry in entries if entry.name in FILE_NAMES), None)
        if kustomization is not None:
            yield _Source(kustomization, scope)
        elif directory / "Chart.yaml" in entries:
            self._report(
                directory,
                "Helm charts are not rendered; replace the chart with the output of `helm template`",
            )
            return
        yield from self._sources_in_entries(entries, scope, has_kustomization=kustomization is not None)

    def _sources_in_entries(
        self, entries: Collection[Path], scope: _Scope, *, has_kustomization: bool
    ) -> Iterator[_Source]:
        for entry in entries:
            if path_checks.is_dir(entry) and not scope.region and entry.name in self.regions:
                yield from self._find_sources(entry, replace(scope, region=entry.name))
            elif has_kustomization:
                continue  # The kustomization decides which files are used.
            elif path_checks.is_dir(entry):
                yield from self._sources_of_app(entry, scope)
            elif not is_documentation(entry):
                yield _Source(entry, scope)

    def _sources_of_app(self, directory: Path, scope: _Scope) -> Iterator[_Source]:
        # Inside a region's directory, a name cannot be a misspelled region.
        if scope.region or self._is_app(directory):
            yield from self._find_sources(directory, replace(scope, app=scope.app or directory.name))

    def _is_app(self, directory: Path) -> bool:
        """Return whether the directory is for every region, and not for a misspelled or removed one."""
        name = directory.name
        suggestion = closest_match(name, self.regions)
        if suggestion is None and name not in self.other_regions and not _CLOUD_REGION.fullmatch(name):
            return True
        if path_checks.is_file(directory / SETTINGS_FILE):
            return True
        message = (
            "unknown region. Rename or remove the directory or, if it holds an app for every region, create "
            f"an empty {SETTINGS_FILE} in it"
        )
        self.problems.append(
            file_problem(directory, message, allowed=tuple(self.regions), nearest=suggestion)
        )
        return False

    def _read_settings(self, file: Path) -> dict[str, str]:
        if not path_checks.exists(file) and not path_checks.is_symlink(file):
            return {}
        settings = [
            value for _, value in read_documents(self._read_bytes(file), file.as_posix(), self.problems)
        ]
        match settings:
            case [] | [{}] if not any(settings):
                return {}
            case [dict(values)] if all(_is_valid_setting(key, value) for key, value in values.items()):
                return values
        self._report(
            file,
            "expected only the key `namespace` with a valid name and the key `kustomizeBuildOptions` with a "
            "string, for example `namespace: shop`",
        )
        return {}

    def _build_kustomization(self, file: Path, scope: _Scope) -> Iterator[ManifestDocument]:
        try:
            built = kustomize.build(file, scope.build_options)
        except kustomize.BuildError as error:
            self._report(file, str(error))
            return
        # Lines of the build output do not exist in any file.
        problems: list[Finding] = []
        documents = _parse_documents(built, file, scope, problems, is_built=True)
        yield from (replace(each, line=1) for each in documents)
        self.problems.extend(file_problem(file, f"in the build output: {each.message}") for each in problems)

    def _read_file(self, file: Path, scope: _Scope) -> Iterator[ManifestDocument]:
        if file.suffix.lower() in SUFFIXES:
            yield from _parse_documents(self._read_bytes(file), file, scope, self.problems)
        else:
            self._report(
                file, f"unsupported file type; rename the file to end in {', '.join(SUFFIXES)}, or remove it"
            )

    def _read_bytes(self, file: Path) -> bytes:
        try:
            if path_checks.is_file(file):  # reading a named pipe would block
                return read_limited(file)
            self._report(file, "not a regular file")
        except OSError as error:
            self._report(file, f"cannot read the file: {error.strerror}")
        return b""

    def _report(self, path: Path, message: str) -> None:
        self.problems.append(file_problem(path, message))


def _is_valid_setting(key: str, value: object) -> bool:
    if not isinstance(value, str):
        return False
    return key == "kustomizeBuildOptions" or (key == "namespace" and matches(DNS_LABEL, value))


def _parse_documents(
    data: bytes, file: Path, scope: _Scope, problems: list[Finding], *, is_built: bool = False
) -> Iterator[ManifestDocument]:
    name = file.as_posix()
    for line, value in read_documents(data, name, problems, refuse_ambiguities=not is_built):
        try:
            manifest = normalize_manifest(value)
            if not matches(KIND, manifest["kind"]):
                raise ValueError(
                    f"kind {manifest['kind']!r} must start with a letter and contain only letters and digits"
                )
        except ValueError as error:
            problems.append(file_problem(name, str(error), line=line, column=1))
        else:
            yield ManifestDocument(
                manifest=manifest,
                file=name,
                line=line,
                region=scope.region,
                namespace=scope.namespace,
                app=scope.app,
            )
