"""Generate the JSON Schema of a settings class, for fleet files, CRDs and editors.

The output uses only the features that JSON Schema 2020-12 and Kubernetes structural schemas share, so it has
no $ref and no type lists. `strict` adds `additionalProperties: false`, which a structural schema does not
allow next to `properties`.
"""

from __future__ import annotations

import dataclasses
import types
import typing
from collections.abc import Mapping
from functools import cache
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Literal

from charts_py.contract.schema.setting import (
    OTHER_KEYS,
    SettingInfo,
    declared_rules,
    is_required,
    setting_default,
    setting_info,
    setting_key,
    to_plain_data,
)

if TYPE_CHECKING:
    from _typeshed import DataclassInstance

_SCALARS: dict[type, str] = {str: "string", bool: "boolean", int: "integer", float: "number"}


@cache
def field_types(cls: type[DataclassInstance]) -> Mapping[str, Any]:
    """Return the resolved type of each field of a settings class, by field name."""
    hints = typing.get_type_hints(cls)
    return MappingProxyType({declared.name: hints[declared.name] for declared in dataclasses.fields(cls)})


def strip_optional(annotation: Any) -> tuple[Any, bool]:
    """Return `(X, True)` for the annotation `X | None`, and `(annotation, False)` for any other."""
    if isinstance(annotation, types.UnionType) or typing.get_origin(annotation) is typing.Union:
        members = [member for member in typing.get_args(annotation) if member is not type(None)]
        if len(members) == 1 and len(members) != len(typing.get_args(annotation)):
            return members[0], True
        raise TypeError(f"{annotation} is not a valid settings type: the only supported union is `X | None`")
    return annotation, False


def json_schema(
    cls: type[DataclassInstance], *, strict: bool, cel: bool = False, defaults: bool = True
) -> dict[str, Any]:
    """Return the object schema of a settings class.

    Args:
        strict: Whether to reject unknown keys.
        cel: Whether to add the extensions that only the API server reads: CEL rules and list map keys.
        defaults: Whether to state the default of each optional field. The API server writes a CRD's defaults
            into the stored objects.
    """
    hints = field_types(cls)
    properties = {
        setting_key(declared): _field_schema(declared, hints[declared.name], strict, cel, defaults)
        for declared in dataclasses.fields(cls)
    }
    schema: dict[str, Any] = {"type": "object"}
    if cls.__doc__:
        schema["description"] = " ".join(cls.__doc__.split())
    required_keys = [setting_key(declared) for declared in dataclasses.fields(cls) if is_required(declared)]
    if required_keys:
        schema["required"] = required_keys
    schema["properties"] = properties
    if other_keys := properties.pop(OTHER_KEYS, None):
        description = other_keys["description"]
        schema["additionalProperties"] = {**other_keys["additionalProperties"], "description": description}
    elif strict:
        schema["additionalProperties"] = False
    if cel and declared_rules(cls):
        schema["x-kubernetes-validations"] = [
            {"rule": rule.cel, "message": rule.message} for rule in declared_rules(cls)
        ]
    return schema


def key_schema(schema: Mapping[str, Any], key: str | int) -> dict[str, Any]:
    """Return the schema of a value in a mapping or list, or an empty schema if the key is unknown."""
    additional = schema.get("additionalProperties")
    child = schema.get("items") if isinstance(key, int) else schema.get("properties", {}).get(key, additional)
    return child if isinstance(child, dict) else {}


def _field_schema(
    declared: dataclasses.Field[Any], annotation: Any, strict: bool, cel: bool, defaults: bool
) -> dict[str, Any]:
    info = setting_info(declared)
    inner, _ = strip_optional(annotation)
    schema = _type_schema(inner, info, strict, cel, defaults)
    # The conditions name keys of a fleet file, some of which the CRDs lack.
    schema["description"] = info.doc if cel else info.description
    if defaults and not is_required(declared):
        default = setting_default(declared)
        if default is not None:
            # The default is written out in full, because the API server validates it against the CEL rules
            # before it fills in nested defaults.
            schema["default"] = to_plain_data(default)
    return schema


def _type_schema(
    annotation: Any, info: SettingInfo, strict: bool, cel: bool, defaults: bool
) -> dict[str, Any]:
    origin = typing.get_origin(annotation)
    if dataclasses.is_dataclass(annotation) and isinstance(annotation, type):
        return json_schema(annotation, strict=strict, cel=cel, defaults=defaults)
    if origin is Literal:
        values = typing.get_args(annotation)
        return {"type": _SCALARS[type(values[0])], "enum": list(values)}
    if origin is tuple:
        (item, _ellipsis) = typing.get_args(annotation)
        schema: dict[str, Any] = {"type": "array"}
        if info.min_items is not None:
            schema["minItems"] = info.min_items
        if info.max_items is not None:
            schema["maxItems"] = info.max_items
        if cel and info.list_key is not None:
            schema["x-kubernetes-list-type"] = "map"
            schema["x-kubernetes-list-map-keys"] = [info.list_key]
        schema["items"] = _type_schema(
            item, dataclasses.replace(info, min_items=None, list_key=None), strict, cel, defaults
        )
        return schema
    if origin is not None and issubclass(origin, Mapping):
        _, value = typing.get_args(annotation)
        return {"type": "object", "additionalProperties": _type_schema(value, info, strict, cel, defaults)}
    if annotation is Any:
        return {}
    if annotation in _SCALARS:
        return {"type": _SCALARS[annotation], **_limits(info)}
    raise TypeError(f"{annotation} is not a valid settings type")


def _limits(info: SettingInfo) -> dict[str, Any]:
    limits = {
        "enum": list(info.choices) if info.choices is not None else None,
        "minimum": info.minimum,
        "maximum": info.maximum,
        "pattern": info.pattern,
        "maxLength": info.max_length,
    }
    return {key: value for key, value in limits.items() if value is not None}
