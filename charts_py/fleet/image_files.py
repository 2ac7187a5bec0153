"""Read the teams' container images from `fleet/images/NAMESPACE/ENVIRONMENT.yaml`.

Each entry has the form `NAME: {image: REFERENCE}`, which Renovate's helm-values manager can update. Its
optional key `regions` pins another image in single regions: `regions: {REGION: {image: REFERENCE}}`.
That key is new in format 2. Files that are not YAML are ignored.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.schema.patterns import DNS_LABEL, IMAGE
from charts_py.contract.schema.setting import matches
from charts_py.fleet.check import FleetSource
from charts_py.fleet.manifest_directory import list_directory
from charts_py.fleet.problem import SourceFile, file_problem, quoted
from charts_py.fleet.shared_file import environment_files
from charts_py.fleet.suggestions import closest_match
from charts_py.fleet.yaml_reader import MAX_FILE_BYTES, read_yaml
from charts_py.inputs.positions import KeyPath, Mark, Node

IMAGES_DIR: Final = "images"
IMAGE_KEY: Final = "image"
REGIONS_KEY: Final = "regions"
_SUFFIX: Final = ".yaml"
_FORM: Final = "NAME: {image: REPOSITORY:TAG}"
_PIN_FORM: Final = "REGION: {image: REPOSITORY:TAG}"


@dataclass(frozen=True, kw_only=True)
class ImageEntry:
    """One image of a team."""

    reference: str
    """`REPOSITORY:TAG`, optionally followed by `@DIGEST`."""
    mark: Mark
    path: KeyPath
    pins: Mapping[str, ImageEntry] = field(default_factory=dict)
    """The image that a region runs instead, by the region's name."""

    @property
    def repository(self) -> str:
        return Image.parse(self.reference).name


@dataclass(frozen=True, kw_only=True)
class ImageFile:
    """The images of one namespace in one environment."""

    path: Path
    entries: Mapping[str, ImageEntry]

    @property
    def namespace(self) -> str:
        return self.path.parent.name

    @property
    def environment(self) -> str:
        return self.path.stem

    @property
    def entries_by_path(self) -> dict[KeyPath, ImageEntry]:
        return {each.path: each for entry in self.entries.values() for each in (entry, *entry.pins.values())}

    def entries_in(self, region: str) -> dict[str, ImageEntry]:
        """Return a region's image for each name that a container can use.

        Such a name is an entry's name, or its repository if no other entry has the same one.
        """
        counts = Counter(entry.repository for entry in self.entries.values())
        by_repository = {
            entry.repository: entry for entry in self.entries.values() if counts[entry.repository] == 1
        }
        by_name = by_repository | dict(self.entries)
        return {name: entry.pins.get(region, entry) for name, entry in by_name.items()}

    def references(self, region: str) -> dict[str, str]:
        return {name: entry.reference for name, entry in self.entries_in(region).items()}

    def problem(self, entry: ImageEntry, message: str) -> Finding:
        line, column = entry.mark.line, entry.mark.column
        return file_problem(self.path.as_posix(), message, line=line, column=column, path=entry.path)


def image_file_path(fleet: Path, namespace: str, environment: str) -> Path:
    return fleet / IMAGES_DIR / namespace / f"{environment}{_SUFFIX}"


def attach_team_images(
    fleet: Path, sources: Sequence[FleetSource]
) -> tuple[list[FleetSource], list[Finding]]:
    files, problems = read_image_files(fleet)
    result = []
    for source in sources:
        environment = source.environment
        own_files = [file for file in files if file.environment == environment.name]
        problems += _unknown_regions(own_files, tuple(region.name for region in environment.regions))
        regions = tuple(
            replace(region, team_images={file.namespace: file.references(region.name) for file in own_files})
            for region in environment.regions
        )
        result.append(replace(source, environment=replace(environment, regions=regions)))
    return result, problems


def _unknown_regions(files: Iterable[ImageFile], regions: tuple[str, ...]) -> Iterator[Finding]:
    """Report pins of unknown regions. Otherwise, renaming a region would silently revert its hotfix."""
    for file in files:
        for entry in file.entries.values():
            for region in entry.pins.keys() - regions:
                message = f"{file.environment} has no region with this name, so the pin would be ignored"
                problem = file.problem(entry.pins[region], message)
                yield replace(problem, candidates=regions, nearest=closest_match(region, regions))


def read_image_files(fleet: Path) -> tuple[list[ImageFile], list[Finding]]:
    files: list[ImageFile] = []
    problems: list[Finding] = []
    environments = sorted(path.stem for path in environment_files(fleet))
    for path in _find_files(fleet / IMAGES_DIR, environments, problems):
        try:
            with path.open("rb") as stream:
                files.append(parse_image_file(path, stream.read(MAX_FILE_BYTES + 1), problems))
        except OSError as error:
            problems.append(file_problem(path, f"cannot read the file: {error.strerror}"))
    return files, problems


def _find_files(directory: Path, environments: Collection[str], problems: list[Finding]) -> Iterator[Path]:
    misplaced = (
        f"this would be ignored; image files belong in {directory.as_posix()}/NAMESPACE/ENVIRONMENT{_SUFFIX}"
    )
    file_names = tuple(f"{name}{_SUFFIX}" for name in environments)
    for team in list_directory(directory, problems) if path_checks.is_dir(directory) else ():
        if not path_checks.is_dir(team):
            if team.suffix in (_SUFFIX, ".yml"):
                problems.append(file_problem(team, misplaced))
            continue
        for path in list_directory(team, problems):
            if path.name in file_names and path_checks.is_file(path) and matches(DNS_LABEL, team.name):
                yield path
            elif path.name in file_names and path_checks.is_file(path):
                problems.append(file_problem(team, "the name is not a valid namespace name"))
            elif path.suffix in (_SUFFIX, ".yml") or any(path.glob("**/*.y*ml")):
                nearest = closest_match(path.name, file_names)
                problems.append(file_problem(path, misplaced, allowed=file_names, nearest=nearest))


def parse_image_file(path: Path, content: bytes, problems: list[Finding]) -> ImageFile:
    """Return the valid entries of an image file, and append its problems to `problems`."""
    document = read_yaml(content, path.as_posix())
    lines = document.source.lines
    if lines and all(line.strip()[:1] in ("", "#") for line in lines):
        message = f"the file lists no image; add an entry of the form {_FORM}, or delete the file"
        problems.append(file_problem(path, message))
        return ImageFile(path=path, entries={})
    problems += document.problems
    entries: dict[str, ImageEntry] = {}
    root, source = document.root, document.source
    if root is not None and not isinstance(root.value, dict):
        problems.append(source.problem(root.mark, (), f"expected entries of the form {_FORM}"))
    elif root is not None:
        for name, child in root.entries.items():
            if entry := _parse_entry(source, (name,), child.node, problems):
                pins = _parse_pins(source, str(name), child.node, problems)
                entries[str(name)] = replace(entry, pins=pins)
    return ImageFile(path=path, entries=entries)


def _parse_entry(source: SourceFile, path: KeyPath, node: Node, problems: list[Finding]) -> ImageEntry | None:
    """Return the image of an entry or of a regional pin, or None if it is not valid."""
    is_pin = len(path) > 1
    allowed = (IMAGE_KEY,) if is_pin else (IMAGE_KEY, REGIONS_KEY)
    image = node.entries.get(IMAGE_KEY)
    unknown = [child.mark for key, child in node.entries.items() if key not in allowed]
    if image is None or unknown:
        form = f"{_PIN_FORM}, with no other key" if is_pin else f"{_FORM}, optionally with `{REGIONS_KEY}`"
        problems.append(
            source.problem(unknown[0] if unknown else node.mark, path, f"expected the form {form}")
        )
        return None
    if not isinstance(image.node.value, str) or not matches(IMAGE, image.node.value):
        message = "expected REPOSITORY:TAG, optionally followed by @sha256: and 64 hexadecimal digits"
        found = quoted(str(image.node.value))
        problems.append(source.problem(image.node.mark, (*path, IMAGE_KEY), message, found=found))
        return None
    return ImageEntry(reference=image.node.value, mark=image.node.mark, path=(*path, IMAGE_KEY))


def _parse_pins(source: SourceFile, name: str, node: Node, problems: list[Finding]) -> dict[str, ImageEntry]:
    regions = node.entries.get(REGIONS_KEY)
    if regions is None or regions.node.value is None:
        return {}
    if not isinstance(regions.node.value, dict):
        message = f"expected entries of the form {_PIN_FORM}"
        problems.append(source.problem(regions.node.mark, (name, REGIONS_KEY), message))
        return {}
    pins = {}
    for region, child in regions.node.entries.items():
        if pin := _parse_entry(source, (name, REGIONS_KEY, region), child.node, problems):
            pins[str(region)] = pin
    return pins
