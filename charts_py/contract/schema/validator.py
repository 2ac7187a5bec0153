"""Where plain data is not as a schema says, for the keywords that `json_schema` writes.

Importing a library for that takes longer than reading a whole fleet. Two things are stricter than in JSON
Schema. 3.0 is no whole number, because a manifest would say 3.0, and a pattern's `$` is the end of the text.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from charts_py.contract.schema.setting import matches

Path = tuple[str | int, ...]

_TYPES: dict[str, type] = {"object": dict, "array": list, "string": str, "boolean": bool, "integer": int}


class Deviation(NamedTuple):
    keyword: str
    """Of the schema, that doesn't hold."""
    path: Path
    value: Any
    schema: dict[str, Any]


def accepts(schema: dict[str, Any], value: Any) -> bool:
    return next(deviations(schema, value), None) is None


def deviations(schema: dict[str, Any], value: Any, path: Path = ()) -> Iterator[Deviation]:
    """Each keyword that doesn't hold; of one text or number only the first."""
    wanted: Any = _TYPES.get(schema.get("type", ""))
    if wanted is None:
        return
    if value.__class__ is not wanted:
        yield Deviation("type", path, value, schema)
    elif wanted is dict:
        yield from _in_object(schema, value, path)
    elif wanted is list:
        size = len(value)
        for keyword, fits in (
            ("minItems", size >= schema.get("minItems", 0)),
            ("maxItems", size <= schema.get("maxItems", size)),
        ):
            if not fits:
                yield Deviation(keyword, path, value, schema)
        for position, entry in enumerate(value):
            yield from deviations(schema["items"], entry, (*path, position))
    elif (broken := _broken(schema, value)) is not None:
        yield Deviation(broken, path, value, schema)


def _in_object(schema: dict[str, Any], value: dict[str, Any], path: Path) -> Iterator[Deviation]:
    properties, others = schema.get("properties", {}), schema.get("additionalProperties", {})
    if any(key not in value for key in schema.get("required", ())):
        yield Deviation("required", path, value, schema)
    for key, entry in value.items():
        if key in properties or others:
            yield from deviations(properties.get(key, others), entry, (*path, key))
    if others is False and not value.keys() <= properties.keys():
        yield Deviation("additionalProperties", path, value, schema)


def _broken(schema: dict[str, Any], value: Any) -> str | None:
    if "enum" in schema and value not in schema["enum"]:
        return "enum"
    if "pattern" in schema and not matches(schema["pattern"], value):
        return "pattern"
    if "maxLength" in schema and len(value) > schema["maxLength"]:
        return "maxLength"
    if "minimum" in schema and value < schema["minimum"]:
        return "minimum"
    return "maximum" if "maximum" in schema and value > schema["maximum"] else None
