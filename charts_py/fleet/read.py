"""Read and validate the fleet files on disk."""

from __future__ import annotations

import stat
from collections.abc import Iterator
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.contract.repository import ALL_ENVIRONMENTS, APP
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.custom_manifests import MANIFESTS_DIR, attach_custom_manifests
from charts_py.fleet.environment_order import order_problems
from charts_py.fleet.image_files import IMAGES_DIR, attach_team_images
from charts_py.fleet.manifest_directory import BROKEN_SYMLINK
from charts_py.fleet.override_files import OVERRIDES_DIR, attach_overrides
from charts_py.fleet.problem import FleetError, SourceFile, file_problem
from charts_py.fleet.shared_clusters import attach_neighbors, cluster_problems
from charts_py.fleet.shared_file import SHARED_FILE, parse_shared
from charts_py.fleet.shared_rules import check_shared, reported_once
from charts_py.fleet.yaml_reader import MAX_FILE_BYTES, YamlDocument, read_yaml

SUFFIX = ".yaml"
_APP = Path(APP)


def read_fleet(location: Path) -> tuple[Environment, ...]:
    """Return the environments of a directory of fleet files, sorted by file name, or that of one file.

    Each file inherits from the `_all.yaml` in its directory.

    Raises:
        FleetError: A file is invalid. The error lists every problem of every file.
    """
    return tuple(file.environment for file in read_sources(location))


def read_regions(location: Path) -> list[Region]:
    return [region for environment in read_fleet(location) for region in environment.regions]


def read_sources(location: Path) -> tuple[FleetSource, ...]:
    """Like `read_fleet`, but also return the position of every value, which `explain` needs."""
    sources, problems = _read_all(location)
    if problems:
        raise FleetError(problems)
    return sources


def read_for_environment(directory: Path, name: str) -> tuple[tuple[FleetSource, ...], tuple[Finding, ...]]:
    """Read a fleet of which only the environment `name` has to be valid.

    Returns:
        The valid environments, and the problems of the others.

    Raises:
        FleetError: The environment `name` is invalid or does not exist.
    """
    sources, problems = _read_all(directory)
    fleet_file = directory / f"{name}{SUFFIX}"
    manifests = directory / MANIFESTS_DIR
    used = (fleet_file, directory / SHARED_FILE, manifests / name, manifests / ALL_ENVIRONMENTS)
    blocking = [each for each in problems if any(map(Path(each.location.file).is_relative_to, used))]
    blocking += [problem for problem in problems if _is_team_file_of(problem, directory, name)]
    if blocking:
        raise FleetError(blocking)
    if name not in {source.environment.name for source in sources}:
        known = ", ".join(source.environment.name for source in sources)
        raise FleetError(
            [*problems, file_problem(fleet_file, f"unknown environment; available: {known or 'none'}")]
        )
    return sources, problems


def _is_team_file_of(problem: Finding, directory: Path, environment: str) -> bool:
    """Return whether an invalid image or override file can affect an environment, as a misnamed one can."""
    file = Path(problem.location.file)
    is_other = file.stem != environment and path_checks.is_file(directory / f"{file.stem}{SUFFIX}")
    return not is_other and any(file.is_relative_to(directory / name) for name in (IMAGES_DIR, OVERRIDES_DIR))


def _read_all(location: Path) -> tuple[tuple[FleetSource, ...], tuple[Finding, ...]]:
    problems: list[Finding] = []
    try:
        sources = _read_valid(location, problems)
    except OSError as error:
        # Nothing is known about the inputs behind this path, so no environment is valid.
        unreadable = file_problem(Path(error.filename or location), f"cannot be read: {error.strerror}")
        is_reported = any(problem.location.file == unreadable.location.file for problem in problems)
        raise FleetError(problems if is_reported else [*problems, unreadable]) from error
    return tuple(sources), tuple(problems)


def _read_valid(location: Path, problems: list[Finding]) -> list[FleetSource]:
    sources: list[FleetSource] = []
    by_environment: dict[str, tuple[Finding, ...]] = {}
    shared = read_shared(location if path_checks.is_dir(location) else location.parent)
    for file in _find_fleet_files(location, problems):
        data = _read_bytes(file)
        document = read_yaml(data, file.as_posix()) if isinstance(data, bytes) else data
        checked = check_document(document, file.stem, shared)
        if isinstance(checked, FleetSource):
            sources.append(checked)
        by_environment[file.stem] = () if isinstance(checked, FleetSource) else checked
    problems += reported_once(by_environment, shared)
    problems += cluster_problems(sources)
    problems += order_problems(sources, by_environment if path_checks.is_dir(location) else None)
    sources = attach_neighbors(sources)
    if path_checks.is_dir(location):
        problems += _unreachable_inputs(location)
        sources, manifest_problems = attach_custom_manifests(location, sources)
        sources, image_problems = attach_team_images(location, sources)
        problems += (*manifest_problems, *image_problems)
        sources = attach_overrides(location, sources, problems)
    return sources


def _unreachable_inputs(fleet: Path) -> Iterator[Finding]:
    """Report broken symlinks in place of optional inputs, which would otherwise count as deleted."""
    app_directory = fleet / _APP.parent.name
    for path in (fleet / IMAGES_DIR, fleet / OVERRIDES_DIR, app_directory, app_directory / _APP.name):
        if path_checks.is_symlink(path) and not path_checks.exists(path):
            yield file_problem(path, BROKEN_SYMLINK)


def _find_fleet_files(location: Path, problems: list[Finding]) -> Iterator[Path]:
    if not path_checks.is_dir(location):
        if location.name == SHARED_FILE:
            problems.append(file_problem(location, "this file describes no environment; pass its directory"))
        elif path_checks.exists(location):
            yield location
        else:
            problems.append(
                file_problem(
                    location, "directory not found; a fleet is a directory of <environment>.yaml files"
                )
            )
        return
    try:
        entries = sorted(location.iterdir())
    except OSError as error:
        problems.append(file_problem(location, f"cannot list the directory: {error.strerror}"))
        return
    visible = [entry for entry in entries if not entry.name.startswith(".")]
    for entry in visible:
        if entry.suffix != SUFFIX and entry.suffix.lower() in (SUFFIX, ".yml"):
            problems.append(
                file_problem(entry, f"this file would be ignored; rename it to {entry.stem}{SUFFIX}")
            )
        has_other_yaml = entry.name in (MANIFESTS_DIR, IMAGES_DIR, OVERRIDES_DIR) or (
            entry.name == _APP.parent.name and path_checks.is_file(entry / _APP.name)
        )
        if has_other_yaml or not path_checks.is_dir(entry):
            continue
        for file in sorted(entry.glob("**/*.y*ml")):
            message = f"this file would be ignored; move it to {(location / file.name).as_posix()}"
            problems.append(file_problem(file, message))
    files = [entry for entry in visible if entry.suffix == SUFFIX and entry.name != SHARED_FILE]
    if not files and not problems:
        message = (
            "the directory contains no fleet file; create <environment>.yaml, for example production.yaml"
        )
        problems.append(file_problem(location, message))
    yield from files


def read_shared(fleet: Path) -> YamlDocument | None:
    """Return the `_all.yaml` of a directory with its own problems, or None if it has no settings."""
    file = fleet / SHARED_FILE
    if not path_checks.exists(file) and not path_checks.is_symlink(file):
        return None
    data = _read_bytes(file)
    document = parse_shared(data, file.as_posix()) if isinstance(data, bytes) else data
    return document and check_shared(document)


def _read_bytes(file: Path) -> bytes | YamlDocument:
    """Return a file's content, or a document with the reason why it cannot be read."""
    try:
        if stat.S_ISREG(file.stat().st_mode):  # reading a named pipe would block
            with file.open("rb") as stream:
                return stream.read(MAX_FILE_BYTES + 1)
        message = "not a regular file"
    except OSError as error:
        message = f"cannot read the file: {error.strerror}"
    source = SourceFile(file=file.as_posix())
    return YamlDocument(source=source, root=None, problems=(file_problem(file, message),))
