"""`read_values`: gives the user's app the `values` of its region, and locates the invalid ones."""

from __future__ import annotations

import dataclasses
from dataclasses import dataclass
from typing import Any

from charts_py.contract.finding import Finding
from charts_py.contract.region import Region
from charts_py.contract.repository import APP_VALUES
from charts_py.fleet.merge import setting_path
from charts_py.fleet.problem import FleetError, SourceFile, file_problem
from charts_py.fleet.schema_problems import describe_node
from charts_py.fleet.suggestions import closest_match
from charts_py.fleet.typed_values import Mismatch, convert, dataclass_schema
from charts_py.inputs.positions import Node


class ValuesError(FleetError):
    """The `values` of a region do not fit the app's dataclass."""


@dataclass(frozen=True, kw_only=True)
class ValuesOrigin:
    source: SourceFile
    root: Node
    position: int
    """The index of the region in the file."""


class FleetValues(dict[str, Any]):
    """Values that know their fleet file. The origin has no effect on whether two regions are equal."""

    origin: ValuesOrigin | None = None
    schema: dict[str, Any] | None = None
    """The JSON Schema of the dataclass that the app has read these values into."""


def read_values[T](region: Region, cls: type[T]) -> T:
    """Return the `values` of a region, with defaults and overrides merged, as an instance of your dataclass.

    Each key is the name of a field. A field can be a `str`, `int`, `float`, `bool`, `Literal`, `Enum`, `Any`
    or another dataclass, or a `list`, `tuple`, `dict` or union of those. A field without a default is
    required. To reject other values, raise `ValueError` in `__post_init__`.

    Args:
        region: The region that your `build` function received.
        cls: Your dataclass.

    Raises:
        FleetError: A key is unknown or missing, or a value is not valid. The message has the file and line of
            each problem.
        TypeError: `cls` is not a dataclass.

    Example:
        >>> from dataclasses import dataclass
        >>> @dataclass
        ... class Values:
        ...     replicas: int = 2
        >>> read_values(region, Values)
        Values(replicas=2)
    """
    if not (isinstance(cls, type) and dataclasses.is_dataclass(cls)):
        raise TypeError(f"read_values() needs a class with the @dataclass decorator, not {cls!r}")

    if isinstance(region.values, FleetValues):
        region.values.schema = dataclass_schema(cls)

    mismatches: list[Mismatch] = []
    result: T = convert(region.values, cls, (APP_VALUES,), mismatches)
    if mismatches:
        raise ValuesError(_problem(mismatch, region) for mismatch in mismatches)
    return result


def _problem(mismatch: Mismatch, region: Region) -> Finding:
    allowed = mismatch.allowed_keys or ()
    nearest = closest_match(str(mismatch.path[-1]), allowed)

    origin = region.values.origin if isinstance(region.values, FleetValues) else None
    if origin is None:  # The region or its values were created in Python.
        return file_problem(
            region.path, mismatch.message, path=mismatch.path, allowed=allowed, nearest=nearest
        )

    # A missing key has no line, so the mapping that lacks it decides between the region and `defaults`.
    path = setting_path(origin.root, origin.position, mismatch.path)
    if mismatch.is_missing:
        path = (*setting_path(origin.root, origin.position, mismatch.path[:-1]), mismatch.path[-1])

    entry = origin.root.find(path)
    if entry is None or mismatch.is_missing:
        return origin.source.problem(
            origin.root.mark_of(path), path, f"{mismatch.message} (region {region.path})"
        )
    if mismatch.allowed_keys is not None:
        return origin.source.problem(entry.mark, path, mismatch.message, allowed=allowed, nearest=nearest)
    found = describe_node(entry.node) if mismatch.has_wrong_type else None
    return origin.source.problem(entry.node.mark, path, mismatch.message, found=found)
