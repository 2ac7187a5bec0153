"""Compute the edits that promote a team's images from one environment to another."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.image_reference import Image
from charts_py.contract.text_encoding import decode, encode_like
from charts_py.fleet.edit import format_scalar, set_values
from charts_py.fleet.image_files import IMAGE_KEY, ImageFile
from charts_py.fleet.problem import FleetError, file_problem
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.inputs.positions import KeyPath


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


def promoted_references(source: ImageFile, target: ImageFile) -> dict[str, str]:
    """Return the new reference of each entry that changes. An entry keeps its own repository."""
    references = {}
    for name, entry in source.entries.items():
        current = target.entries.get(name)
        reference = Image.parse(entry.reference)._replace(name=(current or entry).repository).reference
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
    text = decode(content)
    newline = "\r\n" if "\r\n" in text else "\n"
    if text and not text.endswith(("\n", "\r")):
        text += newline
    for name, reference in references.items():
        text += f"{format_scalar(name)}:{newline}  {IMAGE_KEY}: {reference}{newline}"
    result = encode_like(text, content)
    written = read_yaml(result, path.as_posix()).mapping
    if any(written.get(name) != {IMAGE_KEY: value} for name, value in references.items()):
        entries = ", ".join(f"{name}: {{{IMAGE_KEY}: {value}}}" for name, value in references.items())
        message = (
            f"cannot edit this file automatically because of its YAML layout; add these entries: {entries}"
        )
        raise FleetError([file_problem(path, message)])
    return result
