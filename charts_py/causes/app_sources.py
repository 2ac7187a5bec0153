"""The source map of a region: which line of the user's app created, patched or removed which object.

`novacron synth` keeps the map in memory, for its findings. Releases 3.1 to 3.3 also wrote it next to the
manifests, where every moved line caused merge conflicts. `novacron diff` and `novacron explain` still read
those files in a repository that has them.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, NamedTuple, get_args

from charts_py.contract import path_checks
from charts_py.contract.manifest import ObjectId
from charts_py.contract.repository import APP, SOURCE_MAP_FILE
from charts_py.inputs.documents import parse_json
from charts_py.inputs.git import read_file
from charts_py.validation.finding import Cause

Action = Literal["created", "patched", "removed"]


class Line(NamedTuple):
    """A line of the user's code."""

    file: str
    number: int
    callers: tuple[str, ...] = ()
    """As in `Cause.callers`."""


@dataclass(frozen=True, kw_only=True, order=True)
class AppSource:
    """One effect of the app on one object."""

    object: ObjectId
    action: Action
    field: str
    """The patched field, in the notation of findings. Empty if the action applies to the whole object."""
    file: str
    """Relative to the root of the repository."""
    line: int
    callers: tuple[str, ...] = ()

    @property
    def cause(self) -> Cause:
        return Cause(file=self.file, line=self.line, column=1, path=self.field, callers=self.callers)


def find_source_files(region_directory: Path) -> list[Path]:
    return sorted(path_checks.rglob(region_directory, SOURCE_MAP_FILE))


def parse_sources(content: bytes | None) -> list[AppSource]:
    """Return the entries of a source map, or none if there is no file.

    Unreadable lines, such as merge conflict markers, are skipped: the map only annotates other output.
    """
    sources = []
    for text in (content or b"").splitlines():
        match parse_json(text):
            case [action, str(name), str(field), str(file), int(line), *_] if action in get_args(Action):
                if (identity := ObjectId.read(name)) is not None:
                    sources.append(
                        AppSource(object=identity, action=action, field=field, file=file, line=line)
                    )
    return sources


def source_of(sources: Iterable[AppSource], identity: ObjectId, field: str = "") -> AppSource | None:
    """Return the entry that decides `field` of an object, or None if the app has no part in that field.

    A patch of the field, of a parent or of a child takes precedence over the line that created the object.
    """
    entries = [each for each in sources if each.object == identity]
    patches = [each for each in entries if field and each.field and overlaps(each.field, field)]
    if patches:
        return max(patches, key=lambda each: (each.field == field, len(each.field)))
    return next((each for each in entries if not each.field), None)


def overlaps(first: str, second: str) -> bool:
    """Return whether two dotted paths are equal, or one contains the other."""
    outer, inner = sorted((first, second), key=len)
    return inner.startswith(outer) and inner[len(outer) : len(outer) + 1] in ("", ".", "[")


def read_sources(region_directory: Path) -> list[AppSource]:
    """Return the source map that an earlier release wrote for a region."""
    sources = []
    for file in find_source_files(region_directory):
        sources += parse_sources(read_file(file))
    return sources


def is_from_app(content: bytes | None) -> bool:
    """Return whether the header of a generated file says that the app created or patched its object."""
    return APP.encode() in (content or b"").partition(b"\n")[0]
