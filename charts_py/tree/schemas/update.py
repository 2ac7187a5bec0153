"""`novacron schemas update`: make `schemas/` what its lock file says."""

from __future__ import annotations

import itertools
import json
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract.program.user_error import UserError
from charts_py.tree.atomic_write import replace_file
from charts_py.tree.schemas.releases import LOCK_FILE, Upstream, definitions, fetch, read_lock
from charts_py.tree.schemas.structural import GroupVersionKind, Schema, SchemaError, schemas_of_crd
from charts_py.tree.write_plan import INDEX_NAME, format_index, parse_index


@dataclass(frozen=True, kw_only=True)
class SchemaChanges:
    """What differs between `schemas/` and its lock file. Paths are relative to `schemas/`, sorted."""

    added: tuple[str, ...]
    changed: tuple[str, ...]
    removed: tuple[str, ...]
    total: int
    """Schemas that the lock file gives."""

    def __bool__(self) -> bool:
        return bool(self.added or self.changed or self.removed)


def update(
    folder: Path,
    *,
    lock: Path | None = None,
    mirror: Path | None = None,
    check: bool = False,
    progress: Callable[[str], None] = lambda line: None,
) -> SchemaChanges:
    """Write the schema of every kind in `folder`/lock.yaml and delete those of ours that it no longer names.

    Schemas that people put there for kinds of their own stay: the folder's index says which are ours.
    A folder without a lock file gets the one in the folder `lock`. Nothing is written before every release
    has been read and every schema made; each file is then replaced as a whole. With `check` nothing is
    written at all. Raises UserError.
    """
    wanted: dict[str, str] = {}
    listed = folder if lock is None or (folder / LOCK_FILE).exists() else lock
    upstreams = read_lock(listed)
    for number, upstream in enumerate(upstreams, 1):
        progress(
            f"[{number}/{len(upstreams)}] {upstream.project} {upstream.release}: {len(upstream.kinds)} kinds"
        )
        for gvk, schema in schemas_of(upstream, fetch(upstream, mirror)).items():
            wanted[gvk.schema_path] = compact_json(share(schema))
    index = folder / INDEX_NAME
    ours = parse_index(index.read_bytes(), index.as_posix()) if index.is_file() else frozenset()
    found = {path.relative_to(folder).as_posix(): path for path in folder.glob("*/*.json")}
    present = {name: path for name, path in found.items() if name in wanted or name in ours}
    both = sorted(wanted.keys() & present.keys())
    changes = SchemaChanges(
        added=tuple(sorted(wanted.keys() - present.keys())),
        changed=tuple(name for name in both if present[name].read_bytes() != wanted[name].encode()),
        removed=tuple(sorted(present.keys() - wanted.keys())),
        total=len(wanted),
    )
    if not check:
        if foreign := [name for name in changes.changed if name not in ours]:
            raise UserError(
                f"{folder / foreign[0]} already exists and was not written by NovaCron. Move the file, or "
                f"remove its kind from {LOCK_FILE}."
            )
        if listed != folder:
            replace_file(folder / LOCK_FILE, (listed / LOCK_FILE).read_bytes())
        for name in (*changes.added, *changes.changed):
            replace_file(folder / name, wanted[name].encode())
        replace_file(index, format_index(wanted))
        for name in changes.removed:
            present[name].unlink()
            if not any(present[name].parent.iterdir()):
                present[name].parent.rmdir()
    return changes


def schemas_of(upstream: Upstream, content: bytes) -> dict[GroupVersionKind, Schema]:
    wanted = [GroupVersionKind.parse(kind) for kind in upstream.kinds]
    kinds = {(gvk.group, gvk.kind) for gvk in wanted}
    found: dict[GroupVersionKind, Schema] = {}
    held: list[str] = []
    for crd in definitions(content, project=upstream.project):
        spec = crd.get("spec") or {}
        identity = (spec.get("group"), (spec.get("names") or {}).get("kind"))
        held.append(f"{identity[1]}.{identity[0]}")
        if identity in kinds:
            try:
                found.update(schemas_of_crd(crd))
            except SchemaError as error:
                raise UserError(f"{upstream.project} {upstream.release}: {error}") from error
    absent = [str(gvk) for gvk in wanted if gvk not in found]
    if absent:
        served = sorted(map(str, found))
        raise UserError(
            (
                f"{upstream.project} {upstream.release} does not serve {', '.join(absent)}; its CRDs are "
                f"{', '.join(sorted(held)) or 'none'}"
            )
            + (f"; the listed kinds are served as {', '.join(served)}" if served else "")
        )
    return {gvk: found[gvk] for gvk in wanted}


WIDTH = 110
"""Columns."""


def compact_json(value: object, *, width: int = WIDTH) -> str:
    """`value` with sorted keys; whatever fits on one line of `width` columns stands on one line.

    The same value gives the same text on every machine. Ends with a newline.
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


MIN_CHARACTERS = 200
"""Subschemas of less JSON than that are easier to read where they are used."""

_LISTS = ("allOf", "anyOf", "oneOf")
_SINGLE = ("additionalProperties", "items", "not")


def share(schema: Schema) -> Schema:
    """`schema` with each repeated subschema moved into `definitions`; it accepts exactly the same documents.

    Definitions of kinds have no references: a type is written out wherever it is used, in ApplicationSet some
    thirty times. Once is much smaller, and compiled in much less time.

    `schema` must not have references or definitions yet. The result is the same on every machine.
    """
    uses: Counter[str] = Counter()
    paths: dict[str, tuple[str, ...]] = {}
    waiting: list[tuple[Schema, tuple[str, ...]]] = [(schema, ())]
    while waiting:
        node, path = waiting.pop()
        # A subschema inside a repeated one is seen once: only uses that sharing would leave over count.
        for name, child in _children(node):
            text = _text(child)
            uses[text] += 1
            if text not in paths:
                paths[text] = (*path, name) if name else path
                waiting.append((child, paths[text]))
    names: dict[str, str] = {}
    repeated = (text for text, count in uses.items() if count > 1 and len(text) >= MIN_CHARACTERS)
    for text in sorted(repeated, key=lambda text: (paths[text], text)):
        names[text] = _unused(".".join(paths[text][-2:]), names.values())
    if not names:
        return schema
    definitions = {name: _replaced(json.loads(text), names) for text, name in names.items()}
    return {**_replaced(schema, names), "definitions": definitions}


def _unused(wish: str, taken: Collection[str]) -> str:
    """`wish`, spelt so that it needs no escaping in a reference, with a number if it is taken."""
    base = re.sub(r"[^A-Za-z0-9.]", "-", wish)
    candidates = (base if number == 1 else f"{base}-{number}" for number in itertools.count(1))
    return next(name for name in candidates if name not in taken)


def _text(node: Schema) -> str:
    return json.dumps(node, sort_keys=True)


def _children(node: Schema) -> Iterator[tuple[str, Schema]]:
    for name, child in sorted((node.get("properties") or {}).items()):
        yield name, child
    for key in _SINGLE:
        if isinstance(node.get(key), Mapping):
            yield "", node[key]
    for key in _LISTS:
        for child in node.get(key, ()):
            yield "", child


def _replaced(node: Schema, names: Mapping[str, str]) -> Schema:
    """`node` with its children, but never itself, replaced by references."""

    def child_of(child: Schema) -> Schema:
        name = names.get(_text(child))
        return {"$ref": f"#/definitions/{name}"} if name else _replaced(child, names)

    out = dict(node)
    if "properties" in node:
        out["properties"] = {name: child_of(child) for name, child in node["properties"].items()}
    for key in _SINGLE:
        if isinstance(node.get(key), Mapping):
            out[key] = child_of(node[key])
    for key in _LISTS:
        if key in node:
            out[key] = [child_of(child) for child in node[key]]
    return out
