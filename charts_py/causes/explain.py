"""Implement `novacron explain`: show the effective value of a setting and where it comes from.

A value is written in a fleet file, is a built-in default, or is derived from other settings.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Literal

from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import align_columns
from charts_py.contract.region import Region
from charts_py.contract.repository import APP_VALUES
from charts_py.contract.schema.setting import OTHER_KEYS, setting_info, setting_key, to_plain_data
from charts_py.contract.settings.add_ons import AddOnSettings
from charts_py.fleet.check import FleetSource, check_settings
from charts_py.fleet.merge import REGION_ONLY_KEYS, merged_settings
from charts_py.fleet.runtime_rules import INDEPENDENT_KEYS
from charts_py.fleet.suggestions import closest_match
from charts_py.inputs.positions import Entry, KeyPath, Node
from charts_py.resources.versions import DEFAULT_CHART_VERSIONS

_SEPARATORS = re.compile(r"[\s./\[\]]+")
_DERIVED_FIELDS = frozenset(
    {
        "environment",
        "position",
        "members",
        "federated",
        "federated_others",
        "neighbors",
        "listed_add_ons",
        "has_gateways",
        "is_postgresql_origin",
        "is_postgresql_replaced",
        "add_on_objects",
        "add_on_volume_namespaces",
        "synced_by_argocd",
        "separate_applications",
        "manifest_directories",
        "team_images",
        "manifests",
    }
)
"""Fields of `Region` that no fleet file sets."""

_VALUES_FIELD = next(field for field in dataclasses.fields(Region) if field.name == APP_VALUES)
_CHART_VERSION_FIELD = next(field for field in dataclasses.fields(AddOnSettings) if field.name == "version")

_FROM_OTHER_REGIONS = {
    "peers": "every other region with dwcp.enabled and network.dwcpEndpoint",
    "copies": "every other region with backup.enabled and backup.crossRegion",
}


@dataclass(frozen=True, kw_only=True)
class Origin:
    kind: Literal["file", "default", "derived"]
    file: str | None = None
    """Together with `line` and `column`, the position of a value of kind `file`."""
    line: int | None = None
    column: int | None = None
    detail: str | None = None
    """For a value that no file sets, a description of its default or of what it is derived from."""

    def __str__(self) -> str:
        if self.kind == "file":
            return f"{self.file}:{self.line}:{self.column}"
        return f"{self.kind}: {self.detail}" if self.detail else self.kind


@dataclass(frozen=True, kw_only=True)
class Row:
    """An effective value as JSON-compatible data, with its path and its origin."""

    path: str
    value: Any
    origin: Origin

    def to_json(self) -> dict[str, Any]:
        fields = dataclasses.asdict(self.origin) | {"words": self.origin.detail}  # the key of release 3.2
        origin = {key: entry for key, entry in fields.items() if entry is not None}
        return {"path": self.path, "value": self.value, "origin": origin}


class UnknownPathError(UserError):
    """A path does not name a setting. The message lists the valid names at the step that failed."""

    def __init__(self, path: str, step: str, allowed: Sequence[str]) -> None:
        text = f"unknown name {step} under {path}" if path else f"unknown name {step}"
        if allowed:
            nearest = closest_match(step, allowed)
            text += f"; did you mean {nearest}?" if nearest else ";"
            text += f" available: {', '.join(allowed)}"
        else:
            text += ", which is a single value and has no keys"
        super().__init__(text)


def explain(files: Sequence[FleetSource], path: str) -> tuple[Row, ...]:
    """Return the value at `path`, or all values below it in declaration order.

    Dots, slashes, spaces and brackets all separate steps, and `regions` is optional. So
    `production.regions.us-east-1.api.minReplicas`, `production/us-east-1 api.minReplicas` and `production
    regions[0].api.minReplicas` (the form in error messages) are equivalent. A path without a region lists the
    value of every region.

    Raises:
        UnknownPathError: A step does not exist. The error suggests the closest name.
    """
    steps = [step for step in _SEPARATORS.split(path) if step]
    tree = {file.environment.name: _environment_tree(file) for file in files}
    return tuple(_rows(tree, steps, ()))


def render_rows(rows: Sequence[Row]) -> str:
    cells = [
        (row.path, "-" if row.value is None else _format_value(row.value), str(row.origin)) for row in rows
    ]
    return "\n".join(align_columns(cells))


def _format_value(value: Any) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    return f"[{', '.join(map(str, value))}]" if isinstance(value, list) else str(value)


class _Regions(dict[str, Any]):
    """Regions by name. A region can also be looked up by its index in the fleet file."""

    def __missing__(self, step: str) -> Any:
        if step.isdecimal() and int(step) < len(self):
            return list(self.values())[int(step)]
        raise KeyError(step)


def _rows(tree: Any, steps: Sequence[str], prefix: KeyPath) -> Iterator[Row]:
    if isinstance(tree, Row):
        if steps:
            raise UnknownPathError(tree.path, steps[0], [])
        yield tree
    elif not steps:
        for key, child in tree.items():
            if key == "defaults" and len(prefix) == 1:
                continue  # Each region already shows the values that it inherits.
            yield from _rows(child, (), (*prefix, key))
    else:
        yield from _descend(tree, steps, prefix)


def _descend(tree: dict[str, Any], steps: Sequence[str], prefix: KeyPath) -> Iterator[Row]:
    step, *rest = steps
    regions: dict[str, Any] = tree.get("regions", {}) if len(prefix) == 1 else {}
    try:
        child = tree[step]
    except KeyError:
        if step in regions:
            yield from _rows(regions[step], rest, (*prefix, "regions", step))
            return
        first: dict[str, Any] = next(iter(regions.values()), {})
        if step in first:
            for name, region in regions.items():
                yield from _rows(region, steps, (*prefix, "regions", name))
            return
        known = [*tree, *regions, *(key for key in first if key not in tree)]
        raise UnknownPathError(".".join(map(str, prefix)), step, known) from None
    yield from _rows(child, rest, (*prefix, step))


def _environment_tree(file: FleetSource) -> dict[str, Any]:
    environment, top = file.environment, (file.environment.name,)
    first = environment.regions[0]
    home = next(region.name for region in environment.regions if region.members)
    defaults, _ = check_settings(merged_settings(file.root.value.get("defaults", {})))
    applications = file.root.value.get("applications") or "shared"

    def row(key: str, value: Any, default_text: str | None = None) -> Row:
        return _row(file, (*top, key), value, [(key,)], default_text)

    tree: dict[str, Any] = {
        "environment": row("environment", environment.name),
        "runtime": row("runtime", first.runtime),
        "version": row("version", environment.version),
        "images": _settings_tree(file, first.images, (*top, "images"), [("images",)]),
        "argocd": _settings_tree(file, environment.argocd, (*top, "argocd"), [("argocd",)]),
        "applications": row("applications", applications),
        "home": row("home", home, "the first region"),
        "defaults": _settings_tree(file, defaults, (*top, "defaults"), [("defaults",)]),
        "regions": _Regions({region.name: _region_tree(file, region) for region in environment.regions}),
    }
    if environment.waivers:
        tree["waivers"] = _waivers_tree(file)
    if not first.runtime:
        del tree["version"], tree["images"], tree["home"]
        tree["defaults"] = _without_runtime_settings(tree["defaults"])
    return tree


def _waivers_tree(file: FleetSource) -> dict[str, Any]:
    environment, tree = file.environment, dict[str, Any]()
    for root, waivers in ((file.root, environment.own_waivers), (file.shared, environment.shared_waivers)):
        origin = dataclasses.replace(file, root=root or file.root)
        for position, waiver in enumerate(waivers):
            key = str(len(tree))
            tree[key] = _settings_tree(
                origin, waiver, (environment.name, "waivers", key), [("waivers", position)]
            )
    return tree


def _without_runtime_settings(tree: dict[str, Any]) -> dict[str, Any]:
    """Omit the settings whose defaults would describe workloads that are not deployed."""
    keys = {"name", "cluster", "runtime", *INDEPENDENT_KEYS}
    return {key: child for key, child in tree.items() if key in keys}


def _region_tree(file: FleetSource, region: Region) -> dict[str, Any]:
    top: KeyPath = (region.environment, "regions", region.name)
    layers: list[KeyPath] = [("regions", region.position), ("defaults",), ()]
    tree: dict[str, Any] = {}
    identity_keys = {"name": None, "cluster": "the region's name", "version": None}
    for key, default_text in identity_keys.items():
        paths: list[KeyPath] = [(*layers[0], key), *([(key,)] if key == "version" else [])]
        tree[key] = _row(file, (*top, key), getattr(region, key), paths, default_text)
    for declared in dataclasses.fields(Region):
        key, value = setting_key(declared), getattr(region, declared.name)
        if declared.name in _DERIVED_FIELDS or key in tree:
            continue
        if key in _FROM_OTHER_REGIONS:
            tree[key] = _row(
                file, (*top, key), [other.region for other in value], [], _FROM_OTHER_REGIONS[key]
            )
        else:
            tree[key] = _setting_node(file, declared, value, (*top, key), [(*layer, key) for layer in layers])
    return tree if region.runtime else _without_runtime_settings(tree)


def _settings_tree(
    file: FleetSource, settings: Any, display_path: KeyPath, candidates: list[KeyPath]
) -> dict[str, Any]:
    tree = {}
    for declared in dataclasses.fields(settings):
        declared_key, value = setting_key(declared), getattr(settings, declared.name)
        for key, entry in value.items() if declared_key == OTHER_KEYS else [(declared_key, value)]:
            child_candidates = [(*candidate, key) for candidate in candidates]
            tree[key] = _setting_node(file, declared, entry, (*display_path, key), child_candidates)
    return tree


def _setting_node(
    file: FleetSource,
    declared: dataclasses.Field[Any],
    value: Any,
    display_path: KeyPath,
    candidates: list[KeyPath],
) -> Any:
    if dataclasses.is_dataclass(value):
        return _settings_tree(file, value, display_path, candidates)
    if isinstance(value, dict) and declared is _VALUES_FIELD:
        return _values_tree(file, value, display_path, candidates)
    default_text = setting_info(declared).default_text if value is None or value == () else None
    row = _row(file, display_path, to_plain_data(value), candidates, default_text)
    if value is None and declared is _CHART_VERSION_FIELD:
        return dataclasses.replace(row, value=DEFAULT_CHART_VERSIONS[str(display_path[-2])])
    return row


def _values_tree(file: FleetSource, value: Any, display_path: KeyPath, candidates: list[KeyPath]) -> Any:
    """Return a row for each of the app's values, because each one can come from another line."""
    if not isinstance(value, dict) or not value:
        return _row(file, display_path, value, candidates, None)

    tree = {}
    for key, child in value.items():
        child_candidates = [(*candidate, key) for candidate in candidates]
        tree[key] = _values_tree(file, child, (*display_path, key), child_candidates)
    return tree


def _deciding_entry(root: Node, path: KeyPath) -> Entry | None:
    """Return the entry at `path`, or the null above it that removes the values of all earlier layers."""
    entry = None
    for length in range(1, len(path) + 1):
        entry = root.find(path[:length])
        if entry is None or entry.node.value is None:
            # A region without one of these keys has the environment's value.
            is_unset = length == 3 and path[0] == "regions" and path[2] in REGION_ONLY_KEYS
            return None if is_unset else entry
    return entry


def _row(
    file: FleetSource, display_path: KeyPath, value: Any, candidates: list[KeyPath], default_text: str | None
) -> Row:
    path = ".".join(str(step) for step in display_path)
    for candidate in candidates:
        entry = _deciding_entry(file.root, candidate)
        # The fleet's digest does not apply to a region that runs its own version.
        if entry is not None and (value is not None or entry.node.value is None):
            line, column, inherited_from = entry.node.mark
            origin = Origin(kind="file", file=inherited_from or file.source.file, line=line, column=column)
            return Row(path=path, value=value, origin=origin)
    is_derived = default_text is not None and value not in (None, [])
    origin = Origin(kind="derived" if is_derived else "default", detail=default_text)
    return Row(path=path, value=value, origin=origin)
