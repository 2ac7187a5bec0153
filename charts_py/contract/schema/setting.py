"""How a setting is declared: once, as a field of a frozen dataclass.

From one declaration come the fleet file's JSON Schema, the CRD's OpenAPI schema, the agent's loader and the
reference in the docs. Python names are snake_case, every outside spelling is camelCase.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Mapping
from dataclasses import MISSING, dataclass, field
from functools import cache
from typing import Any

_METADATA_KEY = "novacron"
_ACRONYMS = {"url": "URL", "cidrs": "CIDRs"}


@dataclass(frozen=True, kw_only=True)
class SettingInfo:
    """What is known of a field besides its type. Limits are inclusive."""

    doc: str
    """What the setting means, for the reference and for editors."""
    minimum: int | None = None
    maximum: int | None = None
    pattern: str | None = None
    """A regular expression that means the same in ECMA 262 (editors) and in Go's RE2 (the API server)."""
    max_length: int | None = None
    choices: tuple[str | int, ...] | None = None
    min_items: int | None = None
    max_items: int | None = None
    list_key: str | None = None
    """The key that tells the entries of a list apart."""
    key: str | None = None
    """The spelling in files, where it is not the camelCase of the Python name."""
    default_text: str | None = None
    """What an omitted value becomes, in words, where it is derived from other settings."""


@dataclass(frozen=True, kw_only=True)
class Rule:
    """A rule over several fields of one class."""

    path: tuple[str, ...]
    """Where an error in a fleet file points, relative to the class."""
    message: str
    cel: str
    """What must hold, in the API server's Common Expression Language. `cel.judge` knows it, too."""


def setting(doc: str, *, default: Any = MISSING, default_factory: Any = MISSING, **info: Any) -> Any:
    """A dataclass field that carries its documentation and limits. It is required unless it has a default.
    more: fields of `SettingInfo`."""
    metadata = {_METADATA_KEY: SettingInfo(doc=doc, **info)}
    if default_factory is not MISSING:
        return field(default_factory=default_factory, metadata=metadata)
    return field(default=default, metadata=metadata)


def optional(doc: str, default_text: str | None = None, **info: Any) -> Any:
    """A setting that may be None. words: what that means, where it is more than the lack of it."""
    return setting(doc, default=None, default_text=default_text, **info)


def setting_info(declared: dataclasses.Field[Any]) -> SettingInfo:
    """The `SettingInfo` of a field made by `setting`; TypeError for any other field."""
    info = declared.metadata.get(_METADATA_KEY)
    if not isinstance(info, SettingInfo):
        raise TypeError(f"{declared.name} is not declared with setting()")
    return info


@cache
def setting_key(declared: dataclasses.Field[Any]) -> str:
    """The outside spelling of a field: `min_streams` is `minStreams`, `repo_url` is `repoURL`."""
    explicit = setting_info(declared).key
    if explicit is not None:
        return explicit
    first, *rest = declared.name.split("_")
    return first + "".join(_ACRONYMS.get(word, word.capitalize()) for word in rest)


@cache
def setting_keys(cls: type[Any]) -> tuple[tuple[str, str], ...]:
    """Name and outside spelling of every field of a settings class, in declaration order."""
    return tuple((declared.name, setting_key(declared)) for declared in dataclasses.fields(cls))


@cache
def declared_rules(cls: type[Any]) -> tuple[Rule, ...]:
    """The cross-field rules that a settings class and the classes it extends declare in their `RULES`."""
    return tuple(rule for base in reversed(cls.__mro__) for rule in vars(base).get("RULES", ()))


def is_required(declared: dataclasses.Field[Any]) -> bool:
    return declared.default is MISSING and declared.default_factory is MISSING


def setting_default(declared: dataclasses.Field[Any]) -> Any:
    """The default of an optional field; ValueError for a required one."""
    if declared.default is not MISSING:
        return declared.default
    if declared.default_factory is not MISSING:
        return declared.default_factory()
    raise ValueError(f"{declared.name} has no default")


def matches(pattern: str, text: str) -> bool:
    """Whether the whole of `text` matches. Patterns are written anchored, as JSON Schema needs them.

    In ECMA 262 and RE2 `$` is the end of the text; Python's would also match before a last line break.
    """
    return re.search(pattern, text) is not None and not text.endswith("\n")


def to_plain_data(value: Any) -> Any:
    """Settings as JSON-compatible data in outside spelling, fields in declaration order. None is left out."""
    if value is None or isinstance(value, str | int | float):
        return value
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        entries = ((key, getattr(value, name)) for name, key in setting_keys(type(value)))
        return {key: to_plain_data(entry) for key, entry in entries if entry is not None}
    if isinstance(value, Mapping):
        return {key: to_plain_data(entry) for key, entry in value.items()}
    if isinstance(value, tuple | list):
        return [to_plain_data(entry) for entry in value]
    return value
