"""Detects an app whose output changes from run to run, by comparing it with that of `second_build.py`."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

import msgspec

from charts_py.causes.attribution import changed_fields
from charts_py.charts.manifests import Synthesized
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.synth.placement import is_built_in
from charts_py.validation.checks.registry import NOT_DETERMINISTIC

AppObjects = Mapping[str, Manifest]
"""What the app created or changed in one region, by construct path."""


def app_objects(synthesized: Iterable[Synthesized]) -> AppObjects:
    return {
        each.path: each.manifest for each in synthesized if not (each.is_unmodified and is_built_in(each))
    }


def differences(cluster: str, first: AppObjects, second: AppObjects) -> Iterator[Finding]:
    """Yield a finding for each field that differs. The values are omitted because they may be secrets."""
    advice = (
        "so Argo CD would apply a change after every synth. Remove its dependency on time, randomness or the "
        "order of a set. For a Helm chart that generates a value, pass the value or an existing Secret."
    )
    for path, manifest in (dict(second) | dict(first)).items():
        if path not in first or path not in second:
            fields = ["metadata.name"]
            problem = "only one of two runs of the app produced this object or change"
        elif fields := list(changed_fields(first[path], second[path])):
            problem = "this field differs between two runs of the app"
        elif msgspec.json.encode(first[path]) != msgspec.json.encode(second[path]):
            fields = [_find_reordered_mapping(first[path], second[path])]
            problem = "the order of keys differs between two runs"
        for field in fields:
            yield Finding(
                NOT_DETERMINISTIC,
                f"{problem}, {advice}",
                cluster=cluster,
                object=ObjectId.of(manifest),
                field=field,
            )


def _find_reordered_mapping(first: object, second: object, field: str = "") -> str:
    """Return the path of the first mapping whose key order differs between two equal values."""
    if isinstance(first, dict) and isinstance(second, dict) and list(first) == list(second):
        pairs = [(f"{field}.{key}" if field else key, first[key], second[key]) for key in first]
    elif isinstance(first, list) and isinstance(second, list):
        pairs = [(f"{field}[{index}]", item, second[index]) for index, item in enumerate(first)]
    else:
        return field
    for path, left, right in pairs:
        if msgspec.json.encode(left) != msgspec.json.encode(right):
            return _find_reordered_mapping(left, right, path)
    return field
