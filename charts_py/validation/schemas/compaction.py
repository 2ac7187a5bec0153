"""Keep schema files small: share repeated subschemas, and write short values on one line."""

from __future__ import annotations

import itertools
import json
import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping

from charts_py.validation.schemas.structural import Schema

MAX_LINE_WIDTH = 110


def compact_json(value: object, *, width: int = MAX_LINE_WIDTH) -> str:
    """Serialize `value` with sorted keys, putting each element on one line if it fits in `width` columns.

    The output is deterministic and ends with a newline.
    """
    return "".join(_render(value, 0, "", width)) + "\n"


def _render(value: object, depth: int, label: str, width: int) -> list[str]:
    indent = " " * depth
    line = json.dumps(value, sort_keys=True, ensure_ascii=False)
    if len(indent) + len(label) + len(line) < width or not isinstance(value, dict | list) or not value:
        return [indent, label, line]
    if isinstance(value, dict):
        children = [(json.dumps(key, ensure_ascii=False) + ": ", value[key]) for key in sorted(value)]
        opening, closing = "{", "}"
    else:
        children = [("", item) for item in value]
        opening, closing = "[", "]"
    parts = [indent, label, opening]
    for number, (child_label, child) in enumerate(children):
        parts.append(",\n" if number else "\n")
        parts.extend(_render(child, depth + 1, child_label, width))
    return [*parts, "\n", indent, closing]


MIN_SHARED_CHARACTERS = 200
"""Subschemas with less JSON than this are easier to read inline."""

_SCHEMA_LIST_KEYWORDS = ("allOf", "anyOf", "oneOf")
_SUBSCHEMA_KEYWORDS = ("additionalProperties", "items", "not")


def deduplicate(schema: Schema) -> Schema:
    """Return an equivalent schema in which each repeated subschema is moved to `definitions`.

    CRDs have no references, so a type is repeated wherever it is used: about thirty times in ApplicationSet.
    A single copy is much smaller and compiles much faster.

    `schema` must not already have references or definitions. The result is deterministic.
    """
    uses: Counter[str] = Counter()
    paths: dict[str, tuple[str, ...]] = {}
    pending: list[tuple[Schema, tuple[str, ...]]] = [(schema, ())]
    while pending:
        node, path = pending.pop()
        # Visit the children of a repeated subschema once, to count only the uses left after deduplication.
        for name, child in _children(node):
            text = _canonical_json(child)
            uses[text] += 1
            if text not in paths:
                paths[text] = (*path, name) if name else path
                pending.append((child, paths[text]))
    names: dict[str, str] = {}
    repeated = (text for text, count in uses.items() if count > 1 and len(text) >= MIN_SHARED_CHARACTERS)
    for text in sorted(repeated, key=lambda text: (paths[text], text)):
        names[text] = _unique_name(".".join(paths[text][-2:]), names.values())
    if not names:
        return schema
    definitions = {name: _with_references(json.loads(text), names) for text, name in names.items()}
    return {**_with_references(schema, names), "definitions": definitions}


def _unique_name(preferred: str, taken: Collection[str]) -> str:
    """Return `preferred` in a form that needs no escaping in a reference, numbered if it is taken."""
    base = re.sub(r"[^A-Za-z0-9.]", "-", preferred)
    candidates = (base if number == 1 else f"{base}-{number}" for number in itertools.count(1))
    return next(name for name in candidates if name not in taken)


def _canonical_json(node: Schema) -> str:
    return json.dumps(node, sort_keys=True)


def _children(node: Schema) -> Iterator[tuple[str, Schema]]:
    for name, child in sorted((node.get("properties") or {}).items()):
        yield name, child
    for key in _SUBSCHEMA_KEYWORDS:
        if isinstance(node.get(key), Mapping):
            yield "", node[key]
    for key in _SCHEMA_LIST_KEYWORDS:
        for child in node.get(key, ()):
            yield "", child


def _with_references(node: Schema, names: Mapping[str, str]) -> Schema:
    """Return `node` with its repeated descendants, but never the node itself, replaced by references."""

    def replace_child(child: Schema) -> Schema:
        name = names.get(_canonical_json(child))
        return {"$ref": f"#/definitions/{name}"} if name else _with_references(child, names)

    out = dict(node)
    if "properties" in node:
        out["properties"] = {name: replace_child(child) for name, child in node["properties"].items()}
    for key in _SUBSCHEMA_KEYWORDS:
        if isinstance(node.get(key), Mapping):
            out[key] = replace_child(node[key])
    for key in _SCHEMA_LIST_KEYWORDS:
        if key in node:
            out[key] = [replace_child(child) for child in node[key]]
    return out
