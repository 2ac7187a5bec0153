"""Build settings objects from plain data. The fleet reader, the operator and the agent all use this module.

The data must already satisfy the class's `json_schema`, so only the cross-field rules remain to be checked.
An unknown key or a wrong type is a bug in the caller and raises TypeError.
"""

from __future__ import annotations

import dataclasses
import typing
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache, partial
from typing import TYPE_CHECKING, Any

from charts_py.contract.schema.cel import compile_rule
from charts_py.contract.schema.json_schema import field_types, strip_optional
from charts_py.contract.schema.setting import OTHER_KEYS, declared_rules, setting_keys

if TYPE_CHECKING:
    from _typeshed import DataclassInstance


@dataclass(frozen=True, kw_only=True)
class RuleViolation:
    path: tuple[str | int, ...]
    """Path of the offending setting, as keys in the file and list indexes."""
    message: str


def load[S: DataclassInstance](cls: type[S], data: Mapping[str, Any]) -> S:
    """Return an instance of `cls` from `data`, with defaults for absent keys. Rules are not checked."""
    fields = _fields(cls)
    if OTHER_KEYS in fields:
        declared = {key: value for key, value in data.items() if key in fields and key != OTHER_KEYS}
        data = {**declared, OTHER_KEYS: {key: data[key] for key in data if key not in declared}}
    unknown = data.keys() - fields.keys()
    if unknown:
        raise TypeError(f"{cls.__name__} has no setting {', '.join(sorted(unknown))}")
    arguments = {}
    for key, value in data.items():
        name, convert = fields[key]
        arguments[name] = convert(value)
    return cls(**arguments)


@cache
def _fields(cls: type[DataclassInstance]) -> Mapping[str, tuple[str, Callable[[Any], Any]]]:
    """Return the name and converter of each field, by key. A fleet of 100 regions asks 10,000 times."""
    hints = field_types(cls)
    return {key: (name, _converter(hints[name])) for name, key in setting_keys(cls)}


def _converter(annotation: Any) -> Callable[[Any], Any]:
    inner, optional = strip_optional(annotation)
    if optional:
        convert = _converter(inner)
        return convert if convert is _identity else lambda value: None if value is None else convert(value)
    origin = typing.get_origin(inner)
    if dataclasses.is_dataclass(inner) and isinstance(inner, type):
        return partial(load, inner)
    if origin is tuple:
        convert_item = _converter(typing.get_args(inner)[0])
        return lambda value: tuple(map(convert_item, value))
    if origin is not None and isinstance(origin, type) and issubclass(origin, Mapping):
        convert_value = _converter(typing.get_args(inner)[1])
        return lambda value: {key: convert_value(each) for key, each in value.items()}
    return _identity


def _identity(value: Any) -> Any:
    return value


def rule_violations(settings: Any, path: tuple[str | int, ...] = ()) -> Iterator[RuleViolation]:
    """Yield every violated cross-field rule of `settings` and of its nested settings."""
    if isinstance(settings, tuple):
        for position, entry in enumerate(settings):
            yield from rule_violations(entry, (*path, position))
    if not dataclasses.is_dataclass(settings) or isinstance(settings, type):
        return
    for rule in declared_rules(type(settings)):
        # Skip transition rules: `oldSelf` is the previous version of an object, and loaded settings have
        # none.
        if "oldSelf" not in rule.cel and not compile_rule(rule.cel)(settings):
            yield RuleViolation(path=(*path, *rule.path), message=rule.message)
    for key, (name, convert) in _fields(type(settings)).items():
        if convert is not _identity:  # A scalar has no rules.
            yield from rule_violations(getattr(settings, name), (*path, key))
