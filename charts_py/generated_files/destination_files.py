"""Read the files that map layers to clusters, and the manifests of layers that move to another cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, NamedTuple

from charts_py.contract import path_checks
from charts_py.contract.argocd.objects import is_hook
from charts_py.contract.repository import ARGOCD, GENERATED, containing_layer_directory
from charts_py.fleet.raw_file import parse_raw_fleet_file
from charts_py.fleet.shared_file import SHARED_FILE
from charts_py.generated_files.argocd_files import parse_deployed
from charts_py.generated_files.destinations import (
    Destinations,
    Revision,
    is_destination_file,
    parse_fleet_clusters,
    root_directory,
)
from charts_py.generated_files.git_tree import ChangedFile, WorkingTree

_PROJECT_FILE: Final = "/AppProject."

FleetFileReader = Callable[[str], bytes | None]
"""Returns the content of a file in `fleet/` by name, or None if the file does not exist."""


def read_destinations(
    root: Path,
    files: Sequence[ChangedFile],
    before: FleetFileReader,
    after: FleetFileReader,
    tree: WorkingTree | None = None,
) -> Destinations:
    """Return the cluster of each layer before and after the change that consists of `files`.

    Pass a `tree` if Argo CD syncs other manifests than those on disk.
    """
    old, new = _read_revisions(root, files)
    changed_layers = set(filter(None, (containing_layer_directory(file.path) for file in files)))

    old_clusters: dict[str, str] = {}
    new_clusters: dict[str, str] = {}
    for environment in _environments(root, changed_layers):
        clusters = _read_fleet_clusters(
            environment,
            before,
            after,
            was_on_hub=_is_on_hub(environment, old),
            is_on_hub=_is_on_hub(environment, new),
        )
        old_clusters |= clusters.old
        new_clusters |= clusters.new

    removed_paths = [file.path for file in files if file.new is None]
    return Destinations(
        before=replace(old, fleet_clusters=old_clusters),
        after=replace(
            new,
            fleet_clusters=new_clusters,
            empty_layers=_empty_directories(root, changed_layers),
            emptied_applications=_emptied_applications(tree or WorkingTree(root), new, removed_paths),
            missing_roots=_empty_directories(root, filter(None, map(root_directory, removed_paths))),
        ),
    )


def _read_revisions(root: Path, files: Sequence[ChangedFile]) -> tuple[Revision, Revision]:
    """Return what `argocd/` deploys before and after the change."""
    new = read_argocd_files(root, is_destination_file)
    old = dict(new)
    for file in files:
        if is_destination_file(file.path):
            old[file.path] = file.old or b""

    # The projects are slow to parse, and they matter only for a changed project or a removed object.
    if not any(_PROJECT_FILE in file.path for file in files):
        old = _without_projects(old)
    if not any(file.new is None for file in files):
        new = _without_projects(new)
    return Revision(deployed=parse_deployed(old)), Revision(deployed=parse_deployed(new))


def _environments(root: Path, changed_layers: Iterable[str]) -> set[str]:
    """Return the existing environments, and those that the change removes."""
    existing = {directory.name for directory in path_checks.glob(root / GENERATED, "*/")}
    return existing | {layer.split("/")[1] for layer in changed_layers}


def _is_on_hub(environment: str, revision: Revision) -> bool:
    return any(layer.split("/")[1] == environment for layer in revision.hub_clusters)


class _FleetClusters(NamedTuple):
    """The cluster of each region according to the fleet file, before and after the change."""

    old: Mapping[str, str]
    new: Mapping[str, str]


def _read_fleet_clusters(
    environment: str, before: FleetFileReader, after: FleetFileReader, *, was_on_hub: bool, is_on_hub: bool
) -> _FleetClusters:
    """Read the clusters for each revision without a hub. A hub's Applications already name theirs."""
    if was_on_hub and is_on_hub:
        return _FleetClusters({}, {})

    file_name = f"{environment}.yaml"
    is_unchanged = all(before(name) == after(name) for name in (file_name, SHARED_FILE))
    if is_unchanged and was_on_hub == is_on_hub:
        return _FleetClusters({}, {})  # No layer moves.

    old_fleet, new_fleet = (_settings(file_name, read) for read in (before, after))
    old, new = parse_fleet_clusters(environment, old_fleet, new_fleet)
    return _FleetClusters(old={} if was_on_hub else old, new={} if is_on_hub else new)


def _settings(file_name: str, read: FleetFileReader) -> Mapping[str, Any]:
    file = parse_raw_fleet_file(Path(file_name), lambda path: read(path.name))
    return file.root.value if file else {}


def _empty_directories(root: Path, directories: Iterable[str]) -> frozenset[str]:
    return frozenset(
        directory for directory in directories if not any(path_checks.rglob(root / directory, "*.yaml"))
    )


def _emptied_applications(
    tree: WorkingTree, revision: Revision, removed_paths: Iterable[str]
) -> frozenset[str]:
    """Return the directories of the Applications in which the removals leave at most hooks."""
    emptied = set()
    for directory in set(map(revision.deployed.directory_of, removed_paths)):
        if directory and all(map(is_hook, tree.in_directory(directory))):
            emptied.add(directory)
    return frozenset(emptied)


def _without_projects(files: Mapping[str, bytes]) -> dict[str, bytes]:
    return {path: content for path, content in files.items() if _PROJECT_FILE not in path}


def read_argocd_files(root: Path, is_wanted: Callable[[str], bool]) -> dict[str, bytes]:
    """Return the content of the wanted files in the working tree's `argocd/`, by path."""
    candidates = (file for file in path_checks.rglob(root / ARGOCD, "*.*") if path_checks.is_file(file))
    with_paths = ((file.relative_to(root).as_posix(), file) for file in candidates)
    return {path: file.read_bytes() for path, file in with_paths if is_wanted(path)}


def with_moved_files(
    root: Path, files: Sequence[ChangedFile], destinations: Destinations
) -> list[ChangedFile]:
    """Return the changed files, plus the unchanged manifests of each layer that moves to another cluster."""
    manifests = list(files)
    before, after = destinations.before, destinations.after
    if (before.hub_clusters, before.fleet_clusters) == (after.hub_clusters, after.fleet_clusters):
        return manifests
    changed_paths = {file.path for file in files}
    for directory in sorted(path_checks.glob(root / GENERATED, "*/*/*/")):
        layer_dir = directory.relative_to(root).as_posix()
        if not path_checks.is_dir(directory) or not destinations.moves(layer_dir):
            continue
        for file in sorted(path_checks.rglob(directory, "*.yaml")):
            path = file.relative_to(root).as_posix()
            if path not in changed_paths:
                content = file.read_bytes()
                manifests.append(ChangedFile(path=path, old=content, new=content))
    return manifests
