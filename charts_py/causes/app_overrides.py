"""Adds the patches of the user's app to what `novacron explain` prints. The app is not run."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

from charts_py.causes.app_sources import AppSource, find_source_files, overlaps, parse_sources
from charts_py.causes.explain import Origin, Row
from charts_py.causes.findings import setting_for_field
from charts_py.contract.accessors import value_at_field
from charts_py.contract.repository import GENERATED
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value
from charts_py.output.file_names import file_name

_RESOURCES: Final = re.compile(r"containers\[0\]\.resources(\..+)")


def with_app_overrides(rows: Sequence[Row], root: Path) -> list[Row]:
    """Replace each value that the app overrides, and append its other patches of the same components.

    The values come from `generated/`, so they are those of the last `novacron synth`.
    """
    result = {row.path: row for row in rows}
    regions = (path.split(".")[:3] for path in result)
    for prefix in dict.fromkeys(".".join(steps) for steps in regions if steps[1:2] == ["regions"]):
        environment, _, region = prefix.split(".")
        shown = [row.path.split(".") for row in rows if row.path.startswith(f"{prefix}.")]
        query = ".".join(each[0] for each in takewhile(lambda s: len(set(s)) == 1, zip(*shown, strict=False)))
        for source, value in _patches(root / GENERATED / environment / region):
            key = ".".join(map(str, (prefix, *setting_for_field(source.object, source.field))))
            exact = key + match[1] if (match := _RESOURCES.search(source.field)) else key
            origin = Origin(kind="file", file=(root / source.file).as_posix(), line=source.line, column=1)
            if exact in result and exact.rpartition(".")[2] == source.field.rpartition(".")[2]:
                result[exact] = replace(result[exact], value=value, origin=origin)
            elif overlaps(key, query) and (len(query) <= len(key) or key.count(".") > prefix.count(".") + 1):
                path = f"{key} ({source.object} {source.field or source.action})"
                result[path] = Row(path=path, value=value, origin=origin)
    return list(result.values())


def _patches(directory: Path) -> Iterator[tuple[AppSource, Any]]:
    """Yield what the app did to NovaCron's objects in a region, each with the resulting value."""
    sources = []
    for file in find_source_files(directory):
        sources += parse_sources(file.read_bytes() if file.is_file() else None)
    created = {each.object for each in sources if each.action == "created"}
    for source in sources:
        if source.object not in created:
            yield source, _generated_value(directory, source)


def _generated_value(directory: Path, source: AppSource) -> Any:
    file = next(directory.glob(f"*/*/{file_name(source.object)}"), None)
    try:
        return value_at_field(load_value(file.read_bytes()), source.field) if file and source.field else None
    except YamlError:
        return None
