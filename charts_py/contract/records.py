"""Declare a frozen, keyword-only dataclass that is faster to create.

`@dataclass` writes and compiles the source of six methods for each class. With more than 200 classes, that is
a third of the time that `novacron synth` and `novacron diff` spend on imports. Records share three of them.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, fields
from functools import cache
from operator import attrgetter
from typing import Any, TypeVar, dataclass_transform

_Record = TypeVar("_Record")


@dataclass_transform(frozen_default=True, kw_only_default=True, field_specifiers=(field,))
def frozen_record(cls: type[_Record]) -> type[_Record]:
    """Create a class that behaves like one with `@dataclass(frozen=True, kw_only=True)`."""
    for name, method in (("__eq__", _equals), ("__hash__", _hash), ("__repr__", _repr)):
        if vars(cls).get(name) is None:
            setattr(cls, name, method)
    return dataclass(frozen=True, kw_only=True, eq=False, repr=False)(cls)


def _equals(self: Any, other: Any) -> Any:
    if other.__class__ is not self.__class__:
        return NotImplemented
    values = _compared_values(self.__class__)
    return values(self) == values(other)


def _hash(self: Any) -> int:
    return hash(_compared_values(self.__class__)(self))


def _repr(self: Any) -> str:
    values = (f"{each.name}={getattr(self, each.name)!r}" for each in fields(self) if each.repr)
    return f"{self.__class__.__qualname__}({', '.join(values)})"


@cache
def _compared_values(cls: type[Any]) -> Callable[[object], tuple[Any, ...]]:
    names = [each.name for each in fields(cls) if each.compare]
    if len(names) > 1:  # Only then does `attrgetter` return a tuple.
        return attrgetter(*names)
    return lambda instance: tuple(getattr(instance, name) for name in names)
