"""Declare a setting as a field of a frozen dataclass.

The fleet file's JSON Schema, the CRD's OpenAPI schema, the agent's loader and the reference documentation are
all derived from that one declaration. Field names are snake_case, and the keys in files and CRDs are
camelCase.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Mapping
from dataclasses import MISSING, dataclass, field
from functools import cache
from typing import Any, dataclass_transform

_METADATA_KEY = "novacron"
OTHER_KEYS = "NAME"
"""The `key` of a field that maps each undeclared key of its class to that key's settings."""

_ACRONYMS = {"url": "URL", "cidrs": "CIDRs"}


@dataclass(frozen=True, kw_only=True)
class Condition:
    """A condition without which a setting has no effect. Synth's warning and the reference derive from it."""

    text: str
    """Completes the sentence "It applies only if", in Markdown."""
    fix: str
    """Precedes "or remove the setting" in the warning. Empty if meeting the condition is bad advice."""
    includes_default: bool = False
    """Whether writing down the default also gets the warning, because that value asks for something too."""


@dataclass(frozen=True, kw_only=True)
class SettingInfo:
    """The metadata of a setting, apart from its type. All limits are inclusive."""

    doc: str
    """The description that the reference documentation and editors show."""
    minimum: int | None = None
    maximum: int | None = None
    pattern: str | None = None
    """A regular expression that means the same in ECMA 262 (editors) and in Go's RE2 (the API server)."""
    max_length: int | None = None
    choices: tuple[str | int, ...] | None = None
    min_items: int | None = None
    max_items: int | None = None
    list_key: str | None = None
    """The key that uniquely identifies an item of a list."""
    key: str | None = None
    """The key in files, if it is not the camelCase form of the field name."""
    default_text: str | None = None
    """A description of the default, if the default is derived from other settings."""
    implied: Any = None
    """The value that means the same as None. The manifests omit it, so writing it down changes nothing."""
    only_if: tuple[Condition, ...] = ()
    """What the setting, and every setting below it, depends on."""

    @property
    def description(self) -> str:
        """`doc` with the conditions."""
        conditions = ", and ".join(condition.text for condition in self.only_if)
        return f"{self.doc} It applies only if {conditions}." if conditions else self.doc


@dataclass(frozen=True, kw_only=True)
class CelRule:
    """A validation rule that involves several fields of one class."""

    path: tuple[str, ...]
    """The key that an error in a fleet file points to, relative to the class."""
    message: str
    cel: str
    """The condition that must be true, in CEL. Both the API server and `cel.compile_rule` evaluate it."""


def setting(doc: str, *, default: Any = MISSING, default_factory: Any = MISSING, **info: Any) -> Any:
    """Return a field that is required unless it has a default. `info` holds fields of `SettingInfo`."""
    metadata = {_METADATA_KEY: SettingInfo(doc=doc, **info)}
    return field(default=default, default_factory=default_factory, metadata=metadata)


def optional(doc: str, default_text: str | None = None, **info: Any) -> Any:
    """Declare a setting that defaults to None. `default_text` says what None means, unless it is obvious."""
    return setting(doc, default=None, default_text=default_text, **info)


@dataclass_transform(kw_only_default=True, frozen_default=True, field_specifiers=(setting,))
def settings_class[Settings](cls: type[Settings]) -> type[Settings]:
    """Create a frozen, keyword-only dataclass. Use this for a public class that has a required setting.

    Under `@dataclass`, type checkers take every call of `setting` for a default value.
    """
    return dataclass(frozen=True, kw_only=True)(cls)


def setting_info(declared: dataclasses.Field[Any]) -> SettingInfo:
    """Return the `SettingInfo` of a field. Raise TypeError if it was not declared with `setting`."""
    info = declared.metadata.get(_METADATA_KEY)
    if not isinstance(info, SettingInfo):
        raise TypeError(f"{declared.name} is not declared with setting()")
    return info


@cache
def setting_key(declared: dataclasses.Field[Any]) -> str:
    """Return a field's key in files: `min_streams` is `minStreams`, and `repo_url` is `repoURL`."""
    explicit = setting_info(declared).key
    if explicit is not None:
        return explicit
    first, *rest = declared.name.split("_")
    return first + "".join(_ACRONYMS.get(word, word.capitalize()) for word in rest)


@cache
def setting_keys(cls: type[Any]) -> tuple[tuple[str, str], ...]:
    """Return the name and key of every field of a settings class, in declaration order."""
    return tuple((declared.name, setting_key(declared)) for declared in dataclasses.fields(cls))


@cache
def declared_settings(cls: type[Any]) -> tuple[tuple[str, str, SettingInfo], ...]:
    return tuple((each.name, setting_key(each), setting_info(each)) for each in dataclasses.fields(cls))


@cache
def declared_rules(cls: type[Any]) -> tuple[CelRule, ...]:
    """Return the cross-field rules in the `RULES` of a settings class and of its base classes."""
    return tuple(rule for base in reversed(cls.__mro__) for rule in vars(base).get("RULES", ()))


def is_required(declared: dataclasses.Field[Any]) -> bool:
    return declared.default is MISSING and declared.default_factory is MISSING


def setting_default(declared: dataclasses.Field[Any]) -> Any:
    """Return the default of an optional field. Raise ValueError for a required one."""
    if declared.default is not MISSING:
        return declared.default
    if declared.default_factory is not MISSING:
        return declared.default_factory()
    raise ValueError(f"{declared.name} has no default")


def matches(pattern: str, text: str) -> bool:
    """Return whether all of `text` matches `pattern`, which must be anchored as JSON Schema requires.

    In ECMA 262 and RE2, `$` matches only at the end of the text. In Python it also matches before a trailing
    newline.
    """
    return re.search(pattern, text) is not None and not text.endswith("\n")


def to_plain_data(value: Any) -> Any:
    """Convert settings to JSON-compatible data with the keys used in files.

    Fields stay in declaration order, and those that are None or have their `implied` value are omitted.
    """
    if value is None or isinstance(value, str | int | float):
        return value
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        data = {}
        for name, key, info in declared_settings(type(value)):
            entry = getattr(value, name)
            if key == OTHER_KEYS:
                data.update(to_plain_data(entry))
            elif entry is not None and entry != info.implied:
                data[key] = to_plain_data(entry)
        return data
    if isinstance(value, Mapping):
        return {key: to_plain_data(entry) for key, entry in value.items()}
    if isinstance(value, tuple | list):
        return [to_plain_data(entry) for entry in value]
    return value
