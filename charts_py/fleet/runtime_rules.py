"""Validation rules for the settings that need NovaCron's own workloads."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, Final

from charts_py.contract.accessors import mapping, sequence, value_at
from charts_py.contract.region import FleetSettings, Region
from charts_py.contract.schema.setting import setting_keys, to_plain_data
from charts_py.contract.settings.additions import PodAdditions, Pods
from charts_py.fleet.settings_rules import BrokenRule
from charts_py.inputs.positions import KeyPath

INDEPENDENT_KEYS: Final = frozenset(
    [
        "addOns",
        "annotations",
        "checks",
        "existing",
        "kubernetes",
        "labels",
        "patches",
        "pods",
        "provider",
        "values",
    ]
)
"""The settings of a region that work without the runtime."""

_NEEDS_RUNTIME: Final = (
    "this setting configures NovaCron's runtime, but `runtime` is false; remove the setting, or set "
    "runtime to true"
)


@cache
def _runtime_paths() -> tuple[tuple[str, ...], ...]:
    """Return the paths of a region's settings that need the runtime."""
    paths: list[tuple[str, ...]] = []
    for _, key in setting_keys(FleetSettings):
        if key not in INDEPENDENT_KEYS:
            paths.append((key,))
    for name, key in setting_keys(Pods):
        if (name, key) not in setting_keys(PodAdditions):
            paths.append(("pods", key))
    return tuple(paths)


def runtime_findings(data: Mapping[str, Any]) -> Iterator[BrokenRule]:
    """Yield the findings of a fleet file, which does not have to conform to the schema."""
    if data.get("runtime") is not False:
        if "version" not in data:
            message = (
                "required key is missing: NovaCron version to deploy. To deploy only your own apps, set "
                "runtime to false instead"
            )
            yield BrokenRule(("version",), message)
        return
    if "home" in data:
        yield BrokenRule(("home",), _NEEDS_RUNTIME)
    defaults = mapping(data, "defaults")
    yield from _settings_findings(defaults, ("defaults",))
    for position, region in enumerate(sequence(data, "regions")):
        yield from _settings_findings(region, ("regions", position))


def _settings_findings(settings: object, location: KeyPath) -> Iterator[BrokenRule]:
    for path in _runtime_paths():
        if value_at(settings, *path) is None:
            continue
        message = _NEEDS_RUNTIME
        if path[0] in _ADD_ON_OF_SETTING:
            message += f". To install only the add-on, list {_ADD_ON_OF_SETTING[path[0]]} under addOns"
        yield BrokenRule((*location, *path), message)


_ADD_ON_OF_SETTING: Final = {
    "backup": "velero",
    "dns": "externalDns",
    "monitoring": "prometheus",
    "postgresql": "cloudNativePg",
    "redis": "redisOperator",
    "secrets": "externalSecrets",
    "security": "certManager",
    "serviceMesh": "istio",
    "traces": "openTelemetry",
}


def region_runtime_findings(region: Region) -> Iterator[BrokenRule]:
    """Yield the findings of a region that was built in Python, where only a changed value shows a setting."""
    if region.runtime:
        return
    settings = to_plain_data(region)
    defaults = to_plain_data(FleetSettings())
    for path in _runtime_paths():
        if value_at(settings, *path) != value_at(defaults, *path):
            yield BrokenRule(path, _NEEDS_RUNTIME)
