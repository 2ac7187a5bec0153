"""Assign the custom manifests in `fleet/manifests/` to environments and regions."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import cache, cached_property
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import ALL_ENVIRONMENTS, GENERATED, SCHEMAS
from charts_py.fleet.check import FleetSource
from charts_py.fleet.crd_files import read_crds
from charts_py.fleet.manifest_directory import (
    DirectoryReader,
    Kustomization,
    ManifestDocument,
    is_documentation,
    list_directory,
)
from charts_py.fleet.normalize import apply_default_namespace, cluster_scoped_kinds
from charts_py.fleet.problem import file_problem
from charts_py.fleet.raw_file import read_raw_fleet_file
from charts_py.fleet.suggestions import closest_match

MANIFESTS_DIR: Final = "manifests"


def attach_custom_manifests(
    fleet: Path, sources: Sequence[FleetSource]
) -> tuple[list[FleetSource], list[Finding]]:
    directory = fleet / MANIFESTS_DIR
    if not path_checks.exists(directory) and not path_checks.is_symlink(directory):
        return list(sources), []
    library = _ManifestIndex(fleet)
    library.check_top_level()
    result = []
    for source in sources:
        environment = source.environment
        objects = {
            region.name: library.region_documents(environment.name, region.name)
            for region in environment.regions
        }
        regions = tuple(
            replace(
                region,
                manifests=tuple(document.manifest for document in objects[region.name].values()),
                manifest_directories=tuple(document.app for document in objects[region.name].values()),
            )
            for region in environment.regions
        )
        origins = {name: _origins(documents) for name, documents in objects.items()}
        result.append(replace(source, environment=replace(environment, regions=regions), origins=origins))
    return result, list(dict.fromkeys(library.problems))


def origin_lookup(fleet: Path) -> Callable[[str, str], dict[ObjectId, tuple[str, int]]]:
    """Return a function that maps an environment and a region to each custom manifest's file and line."""
    library = _ManifestIndex(fleet)
    return lambda environment, region: _origins(library.region_documents(environment, region))


def find_kustomizations(fleet: Path) -> list[Kustomization]:
    """Return the kustomizations of all environments, without building them."""
    return _ManifestIndex(fleet).kustomizations()


def _origins(documents: Mapping[ObjectId, ManifestDocument]) -> dict[ObjectId, tuple[str, int]]:
    return {identity: (each.file, each.line) for identity, each in documents.items()}


class _ManifestIndex:
    """The custom manifests of one fleet. Each directory is read once, however many regions use it."""

    def __init__(self, fleet: Path) -> None:
        self.problems: list[Finding] = []
        self._fleet = fleet
        self._read = cache(self._read_directory)
        # The region names come from the unvalidated files, so that an error in a fleet file does not also
        # cause errors about its manifest directories.
        files = {
            file.stem: read_raw_fleet_file(file)
            for file in sorted(path_checks.glob(fleet, "*.y*ml"))
            if path_checks.is_file(file) and file.stem != ALL_ENVIRONMENTS
        }
        self._regions = {name: file.regions if file else () for name, file in files.items()}

    def check_top_level(self) -> None:
        known = (*self._regions, ALL_ENVIRONMENTS)
        for entry in list_directory(self._fleet / MANIFESTS_DIR, self.problems):
            if path_checks.is_dir(entry) and entry.name not in known:
                message = "unknown environment, so the directory would be ignored"
                suggestion = closest_match(entry.name, known)
                self.problems.append(file_problem(entry, message, allowed=known, nearest=suggestion))
            elif not path_checks.is_dir(entry) and not is_documentation(entry):
                message = "the file belongs to no environment; move it into a subdirectory"
                self.problems.append(file_problem(entry, message, allowed=known))

    def region_documents(self, environment: str, region: str) -> dict[ObjectId, ManifestDocument]:
        available = (*self._read(ALL_ENVIRONMENTS), *self._read(environment))
        documents = [each for scope in ("", region) for each in available if each.region == scope]
        cluster_scoped = cluster_scoped_kinds(each.manifest for each in documents) | self._cluster_scoped
        objects: dict[ObjectId, ManifestDocument] = {}
        for original in documents:
            document = replace(
                original,
                manifest=apply_default_namespace(original.manifest, original.namespace, cluster_scoped),
            )
            identity = ObjectId.of(document.manifest)
            first = objects.setdefault(identity, document)
            if first is not document:
                message = f"{identity} is also defined in {first.file}:{first.line}; remove one of the two"
                self.problems.append(file_problem(document.file, message, line=document.line, column=1))
        return objects

    def kustomizations(self) -> list[Kustomization]:
        found: list[Kustomization] = []
        for name in (ALL_ENVIRONMENTS, *self._regions):
            found += self._reader(name).kustomizations(self._fleet / MANIFESTS_DIR / name)
        return found

    def _read_directory(self, name: str) -> list[ManifestDocument]:
        return self._reader(name).read(self._fleet / MANIFESTS_DIR / name)

    def _reader(self, name: str) -> DirectoryReader:
        environments = list(self._regions) if name == ALL_ENVIRONMENTS else [name]
        regions = dict.fromkeys(region for each in environments for region in self._regions.get(each, ()))
        return DirectoryReader(regions=regions, other_regions=self._known_regions, problems=self.problems)

    @cached_property
    def _known_regions(self) -> Collection[str]:
        """The regions of all environments, including removed regions that still have generated manifests."""
        generated = (
            each.name
            for each in path_checks.glob(self._fleet.parent / GENERATED, "*/*")
            if path_checks.is_dir(each)
        )
        return {*generated, *(region for regions in self._regions.values() for region in regions)}

    @cached_property
    def _cluster_scoped(self) -> set[tuple[str, str]]:
        return cluster_scoped_kinds(crd for _, crd in read_crds(self._fleet.parent / SCHEMAS))
