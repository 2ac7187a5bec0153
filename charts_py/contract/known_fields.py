"""Find the fields of a document that are not on an allowlist."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from charts_py.contract.accessors import mapping, walk

KnownFields = Mapping[str, str]
"""For the path of each mapping, in the syntax of `walk`, the names of its fields, separated by spaces.

The empty path is the document itself. A mapping that is not listed can have any field.
"""


def unknown_fields(document: Mapping[str, Any], known: KnownFields) -> list[str]:
    """Return the paths of the fields that have a value and are not known."""
    unknown = []
    for path, names in known.items():
        blocks = list(walk(document, path)) if path else [("", document)]
        for location, block in blocks:
            for name, value in mapping(block).items():
                if value is not None and name not in names.split():
                    unknown.append(f"{location}.{name}".removeprefix("."))
    return unknown


def with_known_case(value: Any, known: KnownFields, path: str = "") -> Any:
    """Return a copy in which each known field has its usual case, because Go's JSON decoder accepts any."""
    if isinstance(value, list):
        return [with_known_case(entry, known, f"{path}[]") for entry in value]
    if not isinstance(value, dict) or path not in known:
        return value

    spellings = {name.lower(): name for name in known[path].split()}
    result = {}
    for written, content in value.items():
        name = spellings.get(str(written).lower(), written)
        result[name] = with_known_case(content, known, f"{path}.{name}".removeprefix("."))
    return result
