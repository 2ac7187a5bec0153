"""Adds the patches of the user's app to what `novacron explain` prints. The app is not run."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import Final

from charts_py.causes.app_patches import AppPatch, AppPatches
from charts_py.causes.app_sources import overlaps
from charts_py.causes.explain import Origin, Row
from charts_py.causes.findings import setting_for_field
from charts_py.contract.grouping import common_prefix
from charts_py.contract.region import Region

_RESOURCES: Final = re.compile(r"containers\[0\]\.resources(\..+)")


def with_app_overrides(rows: Sequence[Row], regions: Iterable[Region], root: Path) -> list[Row]:
    """Replace each value that the app overrides, and append its other patches of the same components.

    The values come from `generated/`, so they are those of the last `novacron synth`.
    """
    result = {row.path: row for row in rows}
    patches = AppPatches(root)
    for region in regions:
        prefix = f"{region.environment}.regions.{region.name}"
        shown = [row.path.split(".") for row in rows if row.path.startswith(f"{prefix}.")]
        if not shown:
            continue

        query = ".".join(common_prefix(shown))
        for patch in patches.in_region(region):
            if row := _row_of(patch, prefix, query, result.keys(), root):
                result[row.path] = row
    return list(result.values())


def _row_of(patch: AppPatch, prefix: str, query: str, paths: Collection[str], root: Path) -> Row | None:
    """Return the row that shows a patch, or None if the user asked about another setting."""
    source = patch.source
    origin = Origin(kind="file", file=(root / source.file).as_posix(), line=source.line, column=1)
    setting = setting_for_field(source.object, source.field)
    key = ".".join(map(str, (prefix, *setting)))

    exact = key
    if match := _RESOURCES.search(source.field):
        exact += match[1]
    if exact in paths and exact.rpartition(".")[2] == source.field.rpartition(".")[2]:
        return Row(path=exact, value=patch.value, origin=origin)

    # A patch that belongs only to a whole component is not shown for each of that component's settings.
    if overlaps(key, query) and (len(query) <= len(key) or len(setting) > 1):
        return Row(
            path=f"{key} ({source.object} {source.field or source.action})", value=patch.value, origin=origin
        )
    return None
