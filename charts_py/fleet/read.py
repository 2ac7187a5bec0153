"""Read and validate the fleet files on disk."""

from __future__ import annotations

import stat
from collections.abc import Iterator
from pathlib import Path

from charts_py.contract import path_checks
from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.contract.repository import APP
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.custom_manifests import ALL_ENVIRONMENTS, MANIFESTS_DIR, attach_custom_manifests
from charts_py.fleet.image_files import IMAGES_DIR, attach_team_images
from charts_py.fleet.manifest_directory import BROKEN_SYMLINK
from charts_py.fleet.override_files import OVERRIDES_DIR, attach_overrides
from charts_py.fleet.problem import FleetError, file_problem
from charts_py.fleet.shared_clusters import attach_neighbors, cluster_problems
from charts_py.fleet.yaml_reader import MAX_FILE_BYTES, read_yaml

SUFFIX = ".yaml"
_APP = Path(APP)


def read_fleet(location: Path) -> tuple[Environment, ...]:
    """Return the environments of a directory of fleet files, sorted by file name, or that of one file.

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
    used = (fleet_file, directory / MANIFESTS_DIR / name, directory / MANIFESTS_DIR / ALL_ENVIRONMENTS)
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
    for file in _find_fleet_files(location, problems):
        checked = _read_file(file)
        if isinstance(checked, FleetSource):
            sources.append(checked)
        else:
            problems += checked
    problems += cluster_problems(sources)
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
        if path_checks.exists(location):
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
        if entry.suffix == ".yml":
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
    files = [entry for entry in visible if entry.suffix == SUFFIX]
    if not files and not problems:
        message = (
            "the directory contains no fleet file; create <environment>.yaml, for example production.yaml"
        )
        problems.append(file_problem(location, message))
    yield from files


def _read_file(file: Path) -> FleetSource | tuple[Finding, ...]:
    try:
        if not stat.S_ISREG(file.stat().st_mode):  # reading a named pipe would block
            return (file_problem(file, "not a regular file"),)
        with file.open("rb") as stream:
            data = stream.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        return (file_problem(file, f"cannot read the file: {error.strerror}"),)
    return check_document(read_yaml(data, file.as_posix()), file.stem)
