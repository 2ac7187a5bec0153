"""Read a manifest without trusting its shape: the schema check reports a wrong type, the rules skip it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import product
from typing import Any, Final

from charts_py.contract.manifest import ObjectId, identity_of


def at(value: object, *path: str) -> Any:
    """What lies at `path` inside nested mappings, None when it is absent or the way there isn't a mapping."""
    for key in path:
        if not isinstance(value, dict):
            return None
        value = value.get(key)
    return value


_Leg = tuple[tuple[str, ...], str]
"""Keys that lead down to a list (`[]`) or a mapping (`*`), whose entries all lead on, or to the end ("")."""


def walk(value: object, path: str, field: str = "") -> Iterator[tuple[str, Any]]:
    """Everything at `path`, each with its field; `field` is that of `value` itself.

    `a[]` is each entry of a list, `a*` each of a mapping, and `a|b` either key. What an entry lacks is None.
    There may be several paths, with spaces between them.
    """
    for way in _ways(path):
        yield from _walk(value, way, 0, field)


@cache
def _ways(path: str) -> tuple[tuple[_Leg, ...], ...]:
    if " " in path:
        return tuple(way for each in path.split() for way in _ways(each))
    steps = (_STEP.findall(step) for step in path.split("."))
    choices = ([(key, each) for key in keys.split("|")] for ((keys, each),) in steps)
    return tuple(tuple(_legs(way)) for way in product(*choices))


_STEP: Final = re.compile(r"([^\[*]+)(\[\]|\*|)")


def _legs(steps: Iterable[tuple[str, str]]) -> Iterator[_Leg]:
    keys: tuple[str, ...] = ()
    for key, each in steps:
        keys = (*keys, key)
        if each:
            yield keys, each
            keys = ()
    if keys:
        yield keys, ""


def _walk(value: object, way: Sequence[_Leg], leg: int, field: str) -> Iterator[tuple[str, Any]]:
    if leg == len(way):
        yield field, value
        return
    keys, each = way[leg]
    if leg and not isinstance(value, dict):
        return
    found = at(value, *keys)
    field = ".".join((field, *keys) if field else keys)
    if not each:
        yield field, found
    elif each == "[]" and isinstance(found, list):
        for index, entry in enumerate(found):
            yield from _walk(entry, way, leg + 1, f"{field}[{index}]")
    elif each == "*" and isinstance(found, dict):
        for key, entry in found.items():
            yield from _walk(entry, way, leg + 1, f"{field}.{key}")


def mapping(value: object, *path: str) -> Mapping[str, Any]:
    found = at(value, *path)
    return found if isinstance(found, dict) else {}


def entries(value: object, path: str, field: str = "") -> Iterator[tuple[str, Mapping[str, Any]]]:
    """The mappings among what `walk` finds."""
    return (found for found in walk(value, path, field) if isinstance(found[1], dict))


def mappings(value: object, *path: str) -> list[Mapping[str, Any]]:
    """Those in the list at `path`."""
    found = at(value, *path)
    return [item for item in found if isinstance(item, dict)] if isinstance(found, list) else []


def texts(value: object, *path: str) -> list[str]:
    """The strings in the list at `path`."""
    found = at(value, *path)
    return [item for item in found if isinstance(item, str)] if isinstance(found, list) else []


def text(value: object, *path: str) -> str:
    """The string at `path`, "" when there is none."""
    found = at(value, *path)
    return found if isinstance(found, str) else ""


def number(value: object, *path: str) -> int | None:
    """The integer at `path`, None when there is none (true and false are not integers here)."""
    found = at(value, *path)
    return found if isinstance(found, int) and not isinstance(found, bool) else None


def string_map(value: object, *path: str) -> dict[str, str]:
    return {key: item for key, item in mapping(value, *path).items() if isinstance(item, str)}


def identify(manifest: object) -> ObjectId | None:
    """The identity of `manifest`, None when apiVersion, kind or metadata.name is missing or no text."""
    needed = (text(manifest, "apiVersion"), text(manifest, "kind"), text(manifest, "metadata", "name"))
    if not isinstance(manifest, dict) or not all(needed):
        return None
    api_version, kind, name = needed
    return identity_of(api_version, kind, text(manifest, "metadata", "namespace"), name)
