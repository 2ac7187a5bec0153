"""Convert plain data to a user's dataclass, and find every value that does not fit. No I/O.

msgspec converts the single values. It cannot convert a whole dataclass for us, because it ignores unknown
keys, stops at the first error, and omits the keys of a dictionary from the error's path.
"""

from __future__ import annotations

import copy
import dataclasses
import enum
import types
import typing
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, Literal

lazy import msgspec

from charts_py.contract.schema.setting import is_required
from charts_py.inputs.positions import KeyPath

_TYPE_NAMES: Final = {
    str: "a string",
    int: "an integer",
    float: "a number",
    bool: "true or false",
    dict: "a mapping",
    Mapping: "a mapping",
    list: "a list",
    tuple: "a list",
    Sequence: "a list",
}
_UNIONS: Final = (typing.Union, types.UnionType)


@dataclass(frozen=True)
class Mismatch:
    path: KeyPath
    message: str
    allowed_keys: tuple[str, ...] | None = None
    """Set only if the last step of the path is an unknown key."""
    is_missing: bool = False
    has_wrong_type: bool = False


def convert(value: Any, annotation: Any, path: KeyPath, mismatches: list[Mismatch]) -> Any:
    """Return `value` as the annotated type. The result is unusable if this call adds to `mismatches`."""
    container = typing.get_origin(annotation)
    arguments = typing.get_args(annotation)

    if container in _UNIONS:
        return _convert_union(value, annotation, path, mismatches)
    if dataclasses.is_dataclass(annotation) and isinstance(value, Mapping):
        return _convert_dataclass(value, annotation, path, mismatches)

    if container in (dict, Mapping) and arguments and isinstance(value, Mapping):
        key_type, item_type = arguments
        mapping = {}
        for key, item in value.items():
            converted_key = convert(key, key_type, (*path, key), mismatches)
            mapping[converted_key] = convert(item, item_type, (*path, key), mismatches)
        return mapping

    has_one_item_type = container in (list, Sequence) or (container is tuple and ... in arguments)
    if has_one_item_type and arguments and isinstance(value, list):
        items = [convert(item, arguments[0], (*path, index), mismatches) for index, item in enumerate(value)]
        return tuple(items) if container is tuple else items

    return _convert_single(value, annotation, path, mismatches)


def _convert_dataclass(data: Mapping[str, Any], cls: Any, path: KeyPath, mismatches: list[Mismatch]) -> Any:
    fields = {field.name: field for field in dataclasses.fields(cls) if field.init}
    annotations = typing.get_type_hints(cls)
    earlier_mismatches = len(mismatches)

    arguments = {}
    for key, value in data.items():
        if key in fields:
            arguments[key] = convert(value, annotations[key], (*path, key), mismatches)
        else:
            mismatches.append(Mismatch((*path, key), "unknown key", allowed_keys=tuple(fields)))

    for name, field in fields.items():
        if is_required(field) and name not in data:
            mismatches.append(Mismatch((*path, name), "required key is missing", is_missing=True))

    if len(mismatches) > earlier_mismatches:
        return None
    try:
        return cls(**arguments)
    except ValueError as error:
        mismatches.append(Mismatch(path, str(error)))
        return None


def _convert_union(value: Any, annotation: Any, path: KeyPath, mismatches: list[Mismatch]) -> Any:
    """Return the value as the first member of the union that it fits."""
    closest = [Mismatch(path, f"expected {_describe(annotation)}", has_wrong_type=True)]
    for member in typing.get_args(annotation):
        attempt: list[Mismatch] = []
        result = convert(value, member, path, attempt)
        if not attempt:
            return result
        # If the value has the shape of this member, the problems inside it say more than a list of types.
        if attempt[0].path != path or not attempt[0].has_wrong_type:
            closest = attempt

    mismatches += closest
    return None


def _convert_single(value: Any, annotation: Any, path: KeyPath, mismatches: list[Mismatch]) -> Any:
    try:
        return msgspec.convert(copy.deepcopy(value), annotation)
    except msgspec.ValidationError:
        message = f"expected {_describe(annotation)}"
        if annotation is str and isinstance(value, int | float):
            message += ", so put the value in quotes"
        mismatches.append(Mismatch(path, message, has_wrong_type=True))
        return None


def dataclass_schema(cls: type) -> dict[str, Any] | None:
    """Return a JSON Schema that consists of `$ref` and `$defs`, or None if a field's type has no schema."""
    try:
        return msgspec.json.schema(cls)
    except TypeError:
        return None


def _describe(annotation: Any) -> str:
    container = typing.get_origin(annotation)
    arguments = typing.get_args(annotation)

    if container in _UNIONS:
        return " or ".join(_describe(member) for member in arguments if member is not types.NoneType)
    if container is Literal:
        return f"one of {', '.join(map(str, arguments))}"
    if container is tuple and ... not in arguments:
        return f"a list of {' and '.join(map(_describe, arguments))}"
    if isinstance(annotation, enum.EnumType):
        members: Sequence[enum.Enum] = list(annotation)
        return f"one of {', '.join(str(member.value) for member in members)}"
    if dataclasses.is_dataclass(annotation):
        return "a mapping"
    return _TYPE_NAMES.get(
        container or annotation, f"a value of type {getattr(annotation, '__name__', annotation)}"
    )
