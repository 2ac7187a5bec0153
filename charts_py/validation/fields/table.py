"""The notation for constraints: a tree of `Fields` that has the shape of the manifest."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from charts_py.contract.accessors import value_at

Section = Mapping[str, Any]
"""A mapping in a manifest. Its values can have any type, because the schema check runs separately."""


class Invalid(NamedTuple):
    field: str
    """Relative to the section that was checked."""
    problem: str
    fix: str


class Refusal(NamedTuple):
    """Why a value is invalid, wherever it is."""

    problem: str
    fix: str


ValueCheck = Callable[[Any], Refusal | None]
SectionCheck = Callable[[Section], Iterable[Invalid]]


class Fields:
    """The checks of a whole section, and those of its fields by name. Each entry of a list is checked."""

    def __init__(self, *checks: SectionCheck, **children: Fields | ValueCheck) -> None:
        self._checks = checks
        self._children = children

    def extended(self, *checks: SectionCheck, **children: Fields | ValueCheck) -> Fields:
        return Fields(*self._checks, *checks, **(self._children | children))

    def problems(self, section: Section) -> list[Invalid]:
        problems: list[Invalid] = []
        for check in self._checks:
            problems += check(section)

        # Synth checks thousands of objects, so only the fields that are set are visited.
        for name, value in section.items():
            child = self._children.get(name)
            if child is None:
                continue
            if isinstance(value, list):
                for index, entry in enumerate(value):
                    _collect(child, entry, f"{name}[{index}]", problems)
            else:
                _collect(child, value, name, problems)
        return problems


def _collect(check: Fields | ValueCheck, value: Any, field: str, problems: list[Invalid]) -> None:
    if not isinstance(check, Fields):
        if refusal := check(value):
            problems.append(Invalid(field, *refusal))
    elif isinstance(value, dict):
        for inner in check.problems(value):
            problems.append(inner._replace(field=f"{field}.{inner.field}" if inner.field else field))


def is_set(section: Section, path: str) -> bool:
    value = value_at(section, *path.split(".")) if "." in path else section.get(path)
    return value not in (None, "", [])


def required(*paths: str) -> SectionCheck:
    """Require fields that the schema calls optional."""

    def check(section: Section) -> Iterator[Invalid]:
        for path in paths:
            if not is_set(section, path):
                yield Invalid(path, "a value is required", "set the field")

    return check


def not_empty(*names: str) -> SectionCheck:
    """Refuse an empty string or list. If the field is required, the schema reports its absence."""

    def check(section: Section) -> Iterator[Invalid]:
        for name in names:
            if section.get(name) in ("", []):
                yield Invalid(name, "it must not be empty", "set a value")

    return check


def only_if(switch: str, values: tuple[str | None, ...], *paths: str) -> SectionCheck:
    """Allow fields only while `switch` has one of `values`. None stands for an unset switch."""

    def check(section: Section) -> Iterator[Invalid]:
        if (section.get(switch) or None) in values:
            return
        for path in paths:
            if is_set(section, path):
                allowed = " or ".join(filter(None, values))
                yield Invalid(
                    path, f"it is allowed only if {switch} is {allowed}", f"remove it, or set {switch}"
                )

    return check


def required_if(switch: str, values: tuple[str | None, ...], path: str) -> SectionCheck:
    def check(section: Section) -> Iterator[Invalid]:
        value = section.get(switch) or None
        if value in values and not is_set(section, path):
            yield Invalid(path, f"a value is required if {switch} is {value or 'not set'}", "set the field")

    return check


def conflict(first: str, first_value: object, second: str, second_value: object) -> SectionCheck:
    def check(section: Section) -> Iterator[Invalid]:
        if section.get(first) == first_value and section.get(second) == second_value:
            pair = f"{first}: {_as_yaml(first_value)} conflicts with {second}: {_as_yaml(second_value)}"
            yield Invalid(second, pair, "remove one of them")

    return check


def _as_yaml(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value)


def keys(check_key: ValueCheck) -> SectionCheck:
    def check(section: Section) -> Iterator[Invalid]:
        for key in section:
            if refusal := check_key(key):
                yield Invalid("", f"the key {refusal.problem}", refusal.fix)

    return check


def values(check_value: ValueCheck) -> SectionCheck:
    def check(section: Section) -> Iterator[Invalid]:
        for key, value in section.items():
            if refusal := check_value(value):
                yield Invalid(key, *refusal)

    return check
