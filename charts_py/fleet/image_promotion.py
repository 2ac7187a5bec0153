"""Compute the edits that promote a team's images from one environment to another."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.fleet.edit import format_scalar, set_values
from charts_py.fleet.image_files import IMAGE_KEY, ImageFile
from charts_py.fleet.problem import FleetError, file_problem
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.positions import KeyPath
from charts_py.inputs.text import detect_encoding

_VERSION: Final = re.compile(r"v?(\d+(?:\.\d+)+|\d{1,6})(-(?:alpha|beta|rc|pre|dev)|-|$)")
"""Matches the numbers of a version, and the start of its suffix. Seven digits or more could be a commit."""


@dataclass(frozen=True, kw_only=True)
class RegionalPin:
    """An image that one region runs instead of its entry's. The field names are keys of `--json` output."""

    file: str
    line: int
    region: str
    image: str


def regional_pins(file: ImageFile, names: Collection[str]) -> Iterator[RegionalPin]:
    for name, entry in file.entries.items():
        if name not in names:
            continue
        for region, pin in entry.pins.items():
            yield RegionalPin(
                file=file.path.as_posix(), line=pin.mark.line, region=region, image=pin.reference
            )


def is_older(tag: str, other: str) -> bool:
    """Return whether both tags are versions, and `tag` is the older one."""
    version, other_version = _VERSION.match(tag), _VERSION.match(other)
    if version is None or other_version is None:
        return False
    # A floating tag such as 17 is neither older nor newer than 17.2.
    for number, other_number in zip(version[1].split("."), other_version[1].split("."), strict=False):
        if int(number) != int(other_number):
            return int(number) < int(other_number)
    is_prerelease = version[2] not in ("", "-")
    return is_prerelease and other_version[2] == ""


def promoted_references(source: ImageFile, target: ImageFile) -> dict[str, str]:
    """Return the new reference of each entry that changes. An entry keeps its own repository."""
    references = {}
    for name, entry in source.entries.items():
        current = target.entries.get(name)
        reference = (current or entry).repository + entry.build
        if current is None or current.reference != reference:
            references[name] = reference
    return references


def edited_content(target: ImageFile, content: bytes, references: dict[str, str]) -> bytes:
    """Return the content of an image file with these references. Comments and the layout are preserved.

    Raises:
        FleetError: The file must be edited manually.
    """
    existing: dict[KeyPath, str] = {
        (name, IMAGE_KEY): reference for name, reference in references.items() if name in target.entries
    }
    if existing:
        content = set_values(content, target.path.as_posix(), existing)
    added = {name: reference for name, reference in references.items() if name not in target.entries}
    return _with_new_entries(target.path, content, added) if added else content


def _with_new_entries(path: Path, content: bytes, references: dict[str, str]) -> bytes:
    encoding = detect_encoding(content)
    text = content.decode(encoding)
    newline = "\r\n" if "\r\n" in text else "\n"
    if text and not text.endswith(("\n", "\r")):
        text += newline
    for name, reference in references.items():
        text += f"{format_scalar(name)}:{newline}  {IMAGE_KEY}: {reference}{newline}"
    result = text.encode(encoding)
    written = read_yaml(result, path.as_posix()).mapping
    if any(written.get(name) != {IMAGE_KEY: value} for name, value in references.items()):
        entries = ", ".join(f"{name}: {{{IMAGE_KEY}: {value}}}" for name, value in references.items())
        message = (
            f"cannot edit this file automatically because of its YAML layout; add these entries: {entries}"
        )
        raise FleetError([file_problem(path, message)])
    return result
