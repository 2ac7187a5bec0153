"""Validate a region that a library user built in Python, by the rules of fleet files."""

from __future__ import annotations

import dataclasses
import typing
from collections.abc import Iterator
from functools import cache
from typing import Any, Final
from weakref import WeakValueDictionary

from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import FleetRegion, Region
from charts_py.contract.schema.json_schema import field_types, json_schema, strip_optional
from charts_py.contract.schema.load import load
from charts_py.contract.schema.patterns import DNS_LABEL
from charts_py.contract.schema.setting import setting_keys, to_plain_data
from charts_py.contract.schema.validator import Violation, iter_violations
from charts_py.fleet.problem import format_path
from charts_py.fleet.runtime_rules import region_runtime_findings
from charts_py.fleet.schema_problems import describe_pattern
from charts_py.fleet.settings_rules import settings_findings
from charts_py.fleet.version_rules import version_findings
from charts_py.inputs.positions import KeyPath


class RegionError(UserError, ValueError):
    """A region does not exist in the fleet, or its settings are not valid."""


_VALID: Final[WeakValueDictionary[int, Region]] = WeakValueDictionary()
"""The regions that passed validation, by `id` because a region is not hashable. Every component validates its
region, and validation is slow.
"""


def mark_valid(region: Region) -> Region:
    """Exempt a region from `validate_region` because the fleet reader has validated it."""
    _VALID[id(region)] = region
    return region


def validate_region(region: Region) -> None:
    """Raise RegionError with every problem that the same settings would have in a fleet file."""
    if _VALID.get(id(region)) is region:
        return
    problems = list(_type_errors(region, Region, ()))
    if not problems:
        # The other fields of a Region are derived from the other regions of its environment.
        values = ((key, to_plain_data(getattr(region, name))) for name, key in setting_keys(FleetRegion))
        data = {key: value for key, value in values if value is not None}
        problems = [
            (each.path, _message(each))
            for each in iter_violations(_schema(), data | {"environment": region.environment})
        ]
    if not problems:
        findings = [
            *version_findings(region),
            *region_runtime_findings(region),
            *settings_findings(load(FleetRegion, data)),
        ]
        problems = [(finding.path, finding.message) for finding in findings]
    if problems:
        lines = (f"\n  {format_path(path) or 'region'}: {message}" for path, message in problems)
        raise RegionError(f"the region is not valid:{''.join(lines)}")
    mark_valid(region)


@cache
def _schema() -> dict[str, Any]:
    schema = json_schema(FleetRegion, strict=True, defaults=False)
    schema["properties"]["environment"] = {"type": "string", "pattern": DNS_LABEL}
    return schema


def _type_errors(value: Any, annotation: Any, path: KeyPath) -> Iterator[tuple[KeyPath, str]]:
    """Find values that are not instances of their settings class. A dictionary would pass the schema."""
    expected, is_optional = strip_optional(annotation)
    if value is None:
        if not is_optional:
            yield path, "must not be None"
    elif typing.get_origin(expected) is tuple and isinstance(value, tuple | list):
        for index, item in enumerate(value):
            yield from _type_errors(item, typing.get_args(expected)[0], (*path, index))
    elif isinstance(expected, type) and dataclasses.is_dataclass(expected):
        if not isinstance(value, expected):
            yield path, f"must be a charts_py.settings.{expected.__name__}, not a {type(value).__name__}"
            return
        for name, key in setting_keys(expected):
            yield from _type_errors(getattr(value, name), field_types(expected)[name], (*path, key))


_EXPECTED: Final = {
    "type": "of type {}",
    "enum": "one of {}",
    "minimum": "at least {}",
    "maximum": "at most {}",
    "maxLength": "at most {} characters long",
    "minItems": "a list of at least {} items",
    "maxItems": "a list of at most {} items",
    "required": "a mapping with the keys {}",
}


def _message(violation: Violation) -> str:
    limit = violation.schema[violation.keyword]
    if violation.keyword == "additionalProperties":
        return f"allows only the keys {', '.join(violation.schema['properties'])}"
    expected = (
        describe_pattern(limit)
        if violation.keyword == "pattern"
        else _EXPECTED[violation.keyword].format(limit)
    )
    return f"must be {expected}, but is {violation.value!r}"
