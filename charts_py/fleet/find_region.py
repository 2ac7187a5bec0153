"""Find a region by name in the current fleet, in a saved fleet file, or in the fleet's Git history."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.finding import Finding
from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.contract.region import Region
from charts_py.contract.settings.environment import Environment
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.problem import FleetError, headline
from charts_py.fleet.read import SUFFIX, read_fleet, read_shared
from charts_py.fleet.shared_file import SHARED_FILE, parse_shared
from charts_py.fleet.shared_rules import check_shared
from charts_py.fleet.yaml_reader import YamlDocument, read_yaml
from charts_py.inputs.git import file_at, run_git

FLEET_DIR = "fleet"


@dataclass(frozen=True, kw_only=True)
class LocatedRegion:
    """A region, and a description of where its settings were read from."""

    region: Region
    source: str


def in_fleet(root: Path, name: str, environment: str | None) -> LocatedRegion | None:
    """Return the region from the fleet files under `root`, or None if they do not define it."""
    region = select_region(read_fleet(root / FLEET_DIR), name, environment)
    if region is None:
        return None
    return LocatedRegion(region=region, source=f"{FLEET_DIR}/{region.environment}{SUFFIX}")


def in_file(file: Path, name: str, environment: str | None) -> LocatedRegion:
    """Return the region from a saved fleet file. The file's name does not have to match its environment."""
    try:
        data = file.read_bytes()
    except OSError as error:
        raise UserError(f"cannot read --fleet {file}: {error.strerror}") from error
    checked = _check_file(data, file.as_posix(), read_shared(file.parent))
    if not isinstance(checked, FleetSource):
        raise FleetError(checked)
    region = select_region([checked.environment], name, environment)
    if region is None:
        known = ", ".join(each.path for each in checked.environment.regions)
        raise UserError(f"{file} has no region {_region_path(name, environment)}; it defines {known}")
    return LocatedRegion(region=region, source=file.as_posix())


def in_history(root: Path, name: str, environment: str | None) -> LocatedRegion:
    """Return the region from the newest commit whose fleet files define it.

    Raises:
        UserError: No commit defines the region, or the Git history cannot be read.
    """
    region_path = _region_path(name, environment)
    unreadable = ""
    for line in _git(root, "log", "--format=%H %cs", "--", FLEET_DIR).splitlines():
        commit, _, day = line.partition(" ")
        environments = []
        for file in _files_mentioning(root, commit, name):
            data = _git(root, "show", f"{commit}:./{file}").encode()
            checked = _check_file(data, file, _shared_at(root, commit))
            if isinstance(checked, FleetSource):
                environments.append(checked.environment)
            elif not unreadable:
                unreadable = f"; {file} at commit {commit[:12]} is invalid: {headline(checked[0])}"
        region = select_region(environments, name, environment)
        if region is not None:
            source = f"{FLEET_DIR}/{region.environment}{SUFFIX} at commit {commit[:12]}, {day}"
            return LocatedRegion(region=region, source=source)
    raise UserError(
        f"region {region_path} was not found in {FLEET_DIR}/ or in its Git history{unreadable}. "
        "Correct the name, "
        "run `git fetch --unshallow` if this clone is shallow, or pass a fleet file that defines the "
        "region with --fleet FILE"
    )


def select_region(environments: Iterable[Environment], name: str, environment: str | None) -> Region | None:
    """Return the region with this name, or None if there is none.

    Raises:
        UserError: Several environments have such a region, and `environment` does not select one.
    """
    matches = [
        region
        for each in environments
        for region in each.regions
        if region.name == name and environment in (None, each.name)
    ]
    if len(matches) > 1:
        names = ", ".join(region.environment for region in matches)
        raise UserError(f"region {name} exists in several environments ({names}); specify ENVIRONMENT/REGION")
    return matches[0] if matches else None


def _shared_at(root: Path, commit: str) -> YamlDocument | None:
    file = f"{FLEET_DIR}/{SHARED_FILE}"
    document = parse_shared(file_at(root, commit, file), file)
    return document and check_shared(document)


def _check_file(data: bytes, file: str, shared: YamlDocument | None) -> FleetSource | Sequence[Finding]:
    document = read_yaml(data, file)
    stem = document.mapping.get("environment")
    return check_document(document, stem if isinstance(stem, str) else Path(file).stem, shared)


def _files_mentioning(root: Path, commit: str, name: str) -> Iterator[str]:
    """Return the fleet files of a commit that contain `name` as a word."""
    listed = _git(root, "grep", "-lwF", "-e", name, commit, "--", FLEET_DIR, no_match_code=1)
    files = (line.removeprefix(f"{commit}:") for line in listed.splitlines())
    return (file for file in files if file.endswith(SUFFIX) and Path(file).name != SHARED_FILE)


def _git(root: Path, *arguments: str, no_match_code: int = 0) -> str:
    try:
        result = run_git(root, *arguments)
    except UserError as error:
        raise MissingToolError(
            "git is required to look up a region that was removed from the fleet; install git, or pass a "
            "fleet file that defines the region with --fleet FILE"
        ) from error
    if result.returncode not in (0, no_match_code):
        problem = result.stderr.decode(errors="replace").strip()
        raise UserError(
            f"the region is not in {FLEET_DIR}/, and the Git history cannot be read: {problem}. Pass a fleet "
            "file that defines the region with --fleet FILE"
        )
    return result.stdout.decode(errors="replace")


def _region_path(name: str, environment: str | None) -> str:
    return name if environment is None else f"{environment}/{name}"
