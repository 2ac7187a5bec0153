"""A minimal JSON Schema validator for the keywords that `json_schema` generates.

Importing a validation library would take longer than reading a whole fleet. This validator is stricter than
JSON Schema in two ways. It does not accept 3.0 as an integer, because the manifest would contain 3.0, and `$`
in a pattern matches only at the very end of the string.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from charts_py.contract.schema.setting import matches

KeyPath = tuple[str | int, ...]

_TYPES: dict[str, type] = {"object": dict, "array": list, "string": str, "boolean": bool, "integer": int}


class Violation(NamedTuple):
    keyword: str
    """The schema keyword that is violated, such as `maximum`."""
    path: KeyPath
    value: Any
    schema: dict[str, Any]


def is_valid(schema: dict[str, Any], value: Any) -> bool:
    return next(iter_violations(schema, value), None) is None


def iter_violations(schema: dict[str, Any], value: Any, path: KeyPath = ()) -> Iterator[Violation]:
    """Yield every violation of `schema` in `value`. For a scalar, only the first violation is reported."""
    expected_type: Any = _TYPES.get(schema.get("type", ""))
    if expected_type is None:
        return
    if value.__class__ is not expected_type:
        yield Violation("type", path, value, schema)
    elif expected_type is dict:
        yield from _object_violations(schema, value, path)
    elif expected_type is list:
        size = len(value)
        for keyword, fits in (
            ("minItems", size >= schema.get("minItems", 0)),
            ("maxItems", size <= schema.get("maxItems", size)),
        ):
            if not fits:
                yield Violation(keyword, path, value, schema)
        for position, entry in enumerate(value):
            yield from iter_violations(schema["items"], entry, (*path, position))
    elif (violated := _violated_scalar_keyword(schema, value)) is not None:
        yield Violation(violated, path, value, schema)


def _object_violations(schema: dict[str, Any], value: dict[str, Any], path: KeyPath) -> Iterator[Violation]:
    properties, additional = schema.get("properties", {}), schema.get("additionalProperties", {})
    if any(key not in value for key in schema.get("required", ())):
        yield Violation("required", path, value, schema)
    for key, entry in value.items():
        if key in properties or additional:
            yield from iter_violations(properties.get(key, additional), entry, (*path, key))
    if additional is False and not value.keys() <= properties.keys():
        yield Violation("additionalProperties", path, value, schema)


def _violated_scalar_keyword(schema: dict[str, Any], value: Any) -> str | None:
    if "enum" in schema and value not in schema["enum"]:
        return "enum"
    if "pattern" in schema and not matches(schema["pattern"], value):
        return "pattern"
    if "maxLength" in schema and len(value) > schema["maxLength"]:
        return "maxLength"
    if "minimum" in schema and value < schema["minimum"]:
        return "minimum"
    return "maximum" if "maximum" in schema and value > schema["maximum"] else None
