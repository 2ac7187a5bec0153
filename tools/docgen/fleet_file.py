"""Generates the fleet file reference."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Final

from charts_py.contract.region import FleetSettings
from charts_py.contract.settings.environment import FleetFile
from tools.docgen import markdown
from tools.docgen.settings import HEAD, Setting, settings, without_repeated_keys

_INTRODUCTION: Final = """
A fleet file, `fleet/ENVIRONMENT.yaml`, describes one environment and its regions. It inherits the keys of
`fleet/_all.yaml`. This page lists every key with its type and default. For examples, see
[Configure a fleet](../guides/fleet-configuration.md).

- A dotted key is nested YAML: `api.minReplicas` means `api: {minReplicas: 3}`. `[]` marks a list entry.
- A **required** key inside an optional object is required only when you set that object.
- An optional feature whose keys all have defaults is enabled by an empty object, such as `postgresql: {}`.
- NovaCron ignores top-level keys that start with `x-`, so you can use them for YAML anchors.

To see the effective value of a key and the line that sets it, run
`novacron explain ENVIRONMENT.regions.REGION.KEY`.
"""

_REGION_SETTINGS: Final = """
Set these keys under `defaults` for all regions, or in an entry of `regions` for one region. A region's value
overrides the value under `defaults`.
"""


def page() -> str:
    per_region = list(settings(FleetSettings))
    listed_below = {f"{parent}.{key.path}" for parent in ("defaults", "regions[]") for key in per_region}
    top_level = [key for key in settings(FleetFile) if key.path not in listed_below]
    rows = list(without_repeated_keys([*top_level, *per_region]))
    first_region_row = rows.index(per_region[0])
    return markdown.page(
        "Fleet file reference",
        "the settings classes in charts_py/contract/",
        _INTRODUCTION,
        "## Top-level keys",
        *_sections(rows[:first_region_row]),
        "## Region settings",
        _REGION_SETTINGS,
        *_sections(rows[first_region_row:]),
    )


def _sections(keys: Iterable[Setting]) -> Iterator[str]:
    """Yield one table for the keys without children, then a section for each other key."""
    groups = [list(group) for _, group in groupby(keys, lambda setting: setting.top_level_key)]
    yield markdown.table(HEAD, (group[0].row for group in groups if len(group) == 1))
    for group in groups:
        if len(group) > 1:
            yield f"### `{group[0].path}`"
            yield markdown.table(HEAD, (setting.row for setting in group))
