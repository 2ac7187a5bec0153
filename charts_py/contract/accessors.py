"""Read fields from a manifest that may be malformed, without raising exceptions.

A value of the wrong type is treated as absent. The schema check reports it, and the rules skip it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import product
from typing import Any, Final

from charts_py.contract.manifest import ObjectId, identity_of


def value_at(value: object, *path: str) -> Any:
    """Return the value at `path` in nested mappings, or None if it is absent or a parent is not a mapping."""
    for key in path:
        if not isinstance(value, dict):
            return None
        value = value.get(key)
    return value


def value_at_field(value: object, field: str) -> Any:
    """Return the value at a field path such as `spec.ports[0].name`, or None. Keys may contain dots."""
    if not field:
        return value
    children = {}
    if isinstance(value, list):
        children = {f"[{index}]": item for index, item in enumerate(value)}
    elif isinstance(value, dict):
        children = {str(key): item for key, item in value.items()}
    for step, child in children.items():
        rest = field.removeprefix(step)
        if not field.startswith(step) or rest[:1] not in ("", ".", "["):
            continue
        result = value_at_field(child, rest.removeprefix("."))
        if result is not None:
            return result
    return None


_Segment = tuple[tuple[str, ...], str]
"""Keys to descend through, and a suffix: `[]` for each list entry, `*` for each map entry, or none."""


def walk(value: object, path: str, field: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the field path and value of everything that `path` matches.

    `field` is the path of `value` itself.

    In `path`, `a[]` matches each entry of a list, `a*` each entry of a mapping, and `a|b` either key.
    Separate multiple paths with spaces. A missing key yields the value None.
    """
    matches: list[tuple[str, Any]] = []
    for segments in _parse_paths(path):
        _walk(value, segments, 0, field, matches)
    return iter(matches)


@cache
def _parse_paths(path: str) -> tuple[tuple[_Segment, ...], ...]:
    if " " in path:
        return tuple(segments for part in path.split() for segments in _parse_paths(part))
    steps = (_STEP.findall(step) for step in path.split("."))
    choices = ([(key, part) for key in keys.split("|")] for ((keys, part),) in steps)
    return tuple(tuple(_segments(segments)) for segments in product(*choices))


_STEP: Final = re.compile(r"([^\[*]+)(\[\]|\*|)")


def _segments(steps: Iterable[tuple[str, str]]) -> Iterator[_Segment]:
    keys: tuple[str, ...] = ()
    for key, suffix in steps:
        keys = (*keys, key)
        if suffix:
            yield keys, suffix
            keys = ()
    if keys:
        yield keys, ""


def _walk(
    value: object, segments: Sequence[_Segment], position: int, field: str, matches: list[tuple[str, Any]]
) -> None:
    """Append the matches to a list, which is faster than nested generators."""
    if position == len(segments):
        matches.append((field, value))
        return
    if position and not isinstance(value, dict):
        return
    keys, suffix = segments[position]
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    if suffix and not value:
        return
    field = ".".join((field, *keys) if field else keys)
    if not suffix:
        matches.append((field, value))
    elif suffix == "[]" and isinstance(value, list):
        for index, entry in enumerate(value):
            _walk(entry, segments, position + 1, f"{field}[{index}]", matches)
    elif suffix == "*" and isinstance(value, dict):
        for key, entry in value.items():
            _walk(entry, segments, position + 1, f"{field}.{key}", matches)


def mapping(value: object, *path: str) -> Mapping[str, Any]:
    """Return the mapping at `path`, or an empty one."""
    for key in path:  # inlined, as in `text`
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}


def entries(value: object, path: str, field: str = "") -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield the results of `walk` whose values are mappings."""
    return (entry for entry in walk(value, path, field) if isinstance(entry[1], dict))


def mappings(value: object, *path: str) -> list[Mapping[str, Any]]:
    """Return the mappings in the list at `path`."""
    result = value_at(value, *path)
    return [item for item in result if isinstance(item, dict)] if isinstance(result, list) else []


def sequence(value: object, *path: str) -> list[Any]:
    """Return the list at `path`, or an empty one."""
    result = value_at(value, *path)
    return result if isinstance(result, list) else []


def string_set(value: object, *path: str) -> set[str]:
    """Return the entries of the list at `path`, each converted to a string."""
    return {str(entry) for entry in sequence(value, *path)}


def texts(value: object, *path: str) -> list[str]:
    """Return the strings in the list at `path`."""
    result = value_at(value, *path)
    return [item for item in result if isinstance(item, str)] if isinstance(result, list) else []


def text(value: object, *path: str) -> str:
    """Return the string at `path`, or an empty string."""
    for key in path:  # `value_at` is inlined, because this is the most frequent call of a run.
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, str) else ""


def number(value: object, *path: str) -> int | None:
    """Return the integer at `path`, or None. Booleans do not count as integers."""
    result = value_at(value, *path)
    return result if isinstance(result, int) and not isinstance(result, bool) else None


def integer(value: object, *path: str, default: int) -> int:
    """Return the integer at `path`, or the default."""
    result = number(value, *path)
    return default if result is None else result


def string_map(value: object, *path: str) -> dict[str, str]:
    """Return the entries of the mapping at `path` whose values are strings."""
    return {key: item for key, item in mapping(value, *path).items() if isinstance(item, str)}


def identify(manifest: object) -> ObjectId | None:
    """Return the identity, or None if apiVersion, kind or metadata.name is missing or not a string."""
    required = (text(manifest, "apiVersion"), text(manifest, "kind"), text(manifest, "metadata", "name"))
    if not isinstance(manifest, dict) or not all(required):
        return None
    api_version, kind, name = required
    return identity_of(api_version, kind, text(manifest, "metadata", "namespace"), name)


_NAME_KEYS: Final = (
    "name",
    "key",
    "topologyKey",
    "mountPath",
    "containerPort",
    "port",
    "ip",
    "alert",
    "region",
)
_NAME_PATHS: Final = (*((key,) for key in _NAME_KEYS), ("metadata", "name"))
"""The fields that identify list entries, in order of preference."""
_COLLECTIONS: Final = (dict, list)


def entry_names(*sides: Sequence[Any]) -> list[list[str]] | None:
    """Return a unique name for every entry of each list, all from one field, or None if none qualifies."""
    if not any(sides):
        return None
    first = next(filter(None, sides))[0]
    if not isinstance(first, dict):
        return None

    for path in _NAME_PATHS:
        if path[0] in first and (names := _names_at(path, sides)):
            return names
    return None


def _names_at(path: Sequence[str], sides: Iterable[Sequence[Any]]) -> list[list[str]] | None:
    """Return the value at `path` in every entry of each list, or None unless all are usable as names."""
    names_by_side = []
    for side in sides:
        names = []
        for entry in side:
            value = value_at(entry, *path)
            if type(value) not in (str, int):
                return None
            name = str(value)
            if "@" in name and "://" in name:
                return None  # Reports print the names, so a URL with credentials must not be one.
            names.append(name)

        if len(set(names)) < len(names):
            return None
        names_by_side.append(names)
    return names_by_side


def named_entries(entries: Sequence[Any]) -> Iterator[tuple[str, Any]]:
    """Pair each entry of a list with its name, or with its index if the entries have no names."""
    (names,) = entry_names(entries) or [[str(index) for index in range(len(entries))]]
    return zip(names, entries, strict=True)


def walk_mappings(value: Any, path: str = "") -> list[tuple[str, dict[str, Any]]]:
    """Return every mapping inside a value, with a path such as `spec.template.spec.containers[api]`."""
    mappings: list[tuple[str, dict[str, Any]]] = []
    _collect_mappings(value, path, mappings)
    return mappings


def _collect_mappings(value: Any, path: str, mappings: list[tuple[str, dict[str, Any]]]) -> None:
    if isinstance(value, dict):
        mappings.append((path, value))
        for key, entry in value.items():
            if isinstance(entry, _COLLECTIONS):
                _collect_mappings(entry, f"{path}.{key}" if path else key, mappings)
    elif isinstance(value, list) and any(isinstance(entry, _COLLECTIONS) for entry in value):
        for name, entry in named_entries(value):
            _collect_mappings(entry, f"{path}[{name}]", mappings)


def descendants(value: Any, *path: str | int) -> Iterator[tuple[tuple[str | int, ...], Any]]:
    """Yield a value and everything inside it, each after its path of keys and list indexes."""
    yield path, value
    if isinstance(value, dict | list):
        for step, child in value.items() if isinstance(value, dict) else enumerate(value):
            yield from descendants(child, *path, step)
