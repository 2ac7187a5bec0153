"""Find what the user's app did to NovaCron's objects in `generated/`, without running the app."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Final

from charts_py.causes.app_sources import AppSource, Line, is_from_app, overlaps
from charts_py.causes.attribution import changed_fields, pointer_to_path, source_at
from charts_py.causes.line_edits import SourceText
from charts_py.contract import path_checks
from charts_py.contract.accessors import value_at_field
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import APP, GENERATED, USER_COMPONENT
from charts_py.inputs.documents import parse_objects
from charts_py.inputs.git import read_file
from charts_py.output.file_names import file_name
from charts_py.resources import region_layers
from charts_py.resources.additions import is_omitted

_STRING: Final = re.compile(r"""["']([^"'\s]+)["']""")
_REMOVAL: Final = "try_remove_child"


@dataclass(frozen=True)
class AppPatch:
    source: AppSource
    value: Any
    """The value of the field in `generated/`, or None if it is removed."""


class AppPatches:
    """Compares `generated/` with what the fleet file alone gives, and finds each difference in the code."""

    def __init__(self, root: Path) -> None:
        self._root = root

    def in_region(self, region: Region) -> Iterator[AppPatch]:
        directory = self._root / GENERATED / region.path
        if not path_checks.is_dir(directory):
            return

        for path, original in _built_in_objects(region).items():
            identity = ObjectId.of(original)
            content = read_file(directory / path)
            if content is not None and not is_from_app(content):
                continue
            generated = (parse_objects(content) or {}).get(identity)

            sources = self._removal(identity) if generated is None else self._patches(original, generated)
            for source in sources:
                yield AppPatch(source, value_at_field(generated, source.field))

    def _removal(self, identity: ObjectId) -> list[AppSource]:
        for line, text in self._code.items():
            if _REMOVAL in text:
                return [source_at(identity, "removed", "", line)]
        return []

    def _patches(self, original: Manifest, generated: Manifest) -> list[AppSource]:
        identity = ObjectId.of(original)
        fields = list(changed_fields(original, generated))

        # A field that the code never names probably differs because the fleet file was edited since.
        named = []
        for field in fields:
            if line := self._line_that_names(field, generated):
                named.append(source_at(identity, "patched", field, line))
        return named or [source_at(identity, "patched", field, Line(APP, 1)) for field in fields]

    def _line_that_names(self, field: str, manifest: Manifest) -> Line | None:
        """Return a line with the field's JSON pointer or metadata key. Prefer one that has its value too."""
        lines = []
        for line, text in self._code.items():
            if any(_names_field(string, field, manifest) for string in _STRING.findall(text)):
                lines.append(line)

        value = str(value_at_field(manifest, field))
        return max(reversed(lines), key=lambda line: value in self._code[line], default=None)

    @cached_property
    def _code(self) -> dict[Line, str]:
        code = {}
        for file in sorted(path_checks.rglob((self._root / APP).parent, "*.py")):
            if file.name.startswith("test_"):
                continue
            path = file.relative_to(self._root).as_posix()
            for number, text in enumerate(SourceText(path, read_file(file)).lines, start=1):
                code[Line(path, number)] = text
        return code


def _names_field(string: str, field: str, manifest: Manifest) -> bool:
    if string.startswith("/"):
        return overlaps(pointer_to_path(string, manifest), field)
    for key in ("labels", "annotations"):
        if string in (manifest["metadata"].get(key) or ()) and overlaps(f"metadata.{key}.{string}", field):
            return True
    return False


def _built_in_objects(region: Region) -> dict[str, Manifest]:
    """Return NovaCron's objects without the app's patches, by their file in the region's directory."""
    objects = {}
    for layer, components in region_layers.manifests(region).items():
        for component, manifests in components.items():
            for manifest in manifests:
                if component != USER_COMPONENT and not is_omitted(region, component, manifest):
                    objects[f"{layer}/{component}/{file_name(ObjectId.of(manifest))}"] = manifest
    return objects
