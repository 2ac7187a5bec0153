"""Table rows for settings classes and JSON schemas, shared by the fleet file and CRD references."""

from __future__ import annotations

import dataclasses
import json
import typing
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from charts_py.contract.schema.json_schema import field_types, json_schema, strip_optional
from charts_py.contract.schema.setting import (
    OTHER_KEYS,
    is_required,
    setting_default,
    setting_info,
    setting_key,
    to_plain_data,
)
from tools.docgen import markdown

HEAD: Final = ("Key", "Type", "Default", "Description")


class Setting(NamedTuple):
    path: str
    """The dotted key, with `[]` for the entries of a list."""
    type: str
    default: str
    description: str

    @property
    def top_level_key(self) -> str:
        return self.path.partition(".")[0].removesuffix("[]")

    @property
    def row(self) -> tuple[str, ...]:
        return (f"`{self.path}`", self.type, self.default, self.description)


def settings(cls: type[Any], prefix: str = "", inherited: Any = None) -> Iterator[Setting]:
    """Yield every key of a settings class, depth first.

    `inherited` is the default of the enclosing key. It takes precedence over the defaults of the class:
    `api.resources` and `consensus.resources` share a class but not their defaults.
    """
    properties = json_schema(cls, strict=False)["properties"]
    for field in dataclasses.fields(cls):
        path, info = prefix + setting_key(field), setting_info(field)
        if info.key == OTHER_KEYS:
            yield Setting(path, "object", "", markdown.text(info.description))
            yield from settings(typing.get_args(field_types(cls)[field.name])[1], f"{path}.")
            continue
        if inherited is not None:
            default = getattr(inherited, field.name)
        else:
            default = dataclasses.MISSING if is_required(field) else setting_default(field)
        yield Setting(
            path,
            type_name(properties[setting_key(field)]),
            _default(default, info.default_text),
            markdown.text(info.description),
        )
        annotation, _ = strip_optional(field_types(cls)[field.name])
        if typing.get_origin(annotation) is tuple:
            annotation, path = typing.get_args(annotation)[0], f"{path}[]"
        if isinstance(annotation, type) and dataclasses.is_dataclass(annotation):
            yield from settings(annotation, f"{path}.", default if isinstance(default, annotation) else None)


def without_repeated_keys(keys: Sequence[Setting], documented: Sequence[Setting] = ()) -> Iterator[Setting]:
    """Replace an object's keys with a reference if an earlier object has the same keys.

    The reference lists the object's defaults if they differ.

    Args:
        keys: The rows of one page or table.
        documented: The rows of the fleet file reference, if `keys` belong to another page.
    """
    originals: dict[tuple[Setting, ...], tuple[str, list[Setting]]] = {}
    for setting in documented:
        children = _children(setting, documented)
        link = f"[`{setting.path}`](fleet-file.md#{setting.top_level_key.lower()}) in the fleet file"
        originals.setdefault(_without_defaults(children), (link, children))
    replaced: list[str] = []
    for setting in keys:
        if setting.path.startswith(tuple(replaced)):
            continue
        children = _children(setting, keys)
        shape = _without_defaults(children)
        if len(children) > 1 and shape in originals:
            name, original = originals[shape]
            replaced.append(f"{setting.path}.")
            reference = f"Same keys as {name}{_other_defaults(children, original)}."
            yield setting._replace(description=f"{setting.description} {reference}")
        else:
            originals[shape] = f"`{setting.path}`", children
            yield setting


def _children(parent: Setting, keys: Iterable[Setting]) -> list[Setting]:
    """Return the keys below an object, with paths relative to it."""
    prefix = f"{parent.path}."
    return [key._replace(path=key.path.removeprefix(prefix)) for key in keys if key.path.startswith(prefix)]


def _without_defaults(keys: Iterable[Setting]) -> tuple[Setting, ...]:
    return tuple(key._replace(default="") for key in keys)


def _other_defaults(keys: list[Setting], original: list[Setting]) -> str:
    """List every literal default too, so that the reader does not have to combine two rows."""
    if keys == original:
        return ""
    listed = [key for key in keys if key not in original or key.default.startswith("`")]
    defaults = ", ".join(f"`{key.path}`: {key.default}" for key in listed)
    return f", with its own defaults ({defaults})"


def _default(value: Any, explanation: str | None) -> str:
    if value is dataclasses.MISSING:
        return "**required**"
    if dataclasses.is_dataclass(value):
        return ""
    if value is None or (explanation and value == ()):
        return markdown.text(explanation or "not set")
    value = to_plain_data(value)
    return f"`{value if value and isinstance(value, str) else json.dumps(value)}`"


def type_name(schema: Mapping[str, Any]) -> str:
    """Describe the type of a JSON schema, with its allowed values or range."""
    if "enum" in schema:
        return ", ".join(f"`{value}`" for value in schema["enum"])
    kind: str = schema.get("type", "any")
    if kind == "array":
        return f"list of {_plural(schema['items'])}"
    if kind == "object" and "properties" not in schema and schema.get("additionalProperties"):
        return f"map of {_plural(schema['additionalProperties'])}"
    if "minimum" in schema and "maximum" in schema:
        return f"{kind}, {schema['minimum']} to {schema['maximum']}"
    if "minimum" in schema:
        return f"{kind}, at least {schema['minimum']}"
    return "timestamp" if schema.get("format") == "date-time" else kind


def _plural(schema: Mapping[str, Any]) -> str:
    return type_name(schema) if "enum" in schema else f"{schema.get('type', 'value')}s"
