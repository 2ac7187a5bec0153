"""Warn about keys without a value. YAML reads them as null, which removes a setting. No I/O.

Such a key usually remains after its last child is commented out. A written `null` is intended.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from charts_py.contract.accessors import value_at
from charts_py.contract.finding import Finding
from charts_py.contract.region import FleetSettings
from charts_py.contract.schema.setting import declared_settings
from charts_py.contract.settings.add_ons import VALUES
from charts_py.contract.settings.additions import PATCHES
from charts_py.fleet.check import FleetSource
from charts_py.fleet.problem import format_path
from charts_py.fleet.shared_file import SHARED_FILE
from charts_py.inputs.positions import KeyPath, Mark, Node

_FIX: Final = "Remove the key, or write `null` if you intend that"


def empty_key_warnings(sources: Iterable[FleetSource]) -> Iterator[Finding]:
    for file in sources:
        reported: set[Mark] = set()  # Regions can share a key through an anchor.
        for path, mark in _empty_keys(file.root, ()):
            if mark not in reported and (consequence := _consequence(path, mark, file)):
                reported.add(mark)
                yield file.source.problem(mark, path, f"this key has no value, so it {consequence}")


def _empty_keys(node: Node, path: KeyPath) -> Iterator[tuple[KeyPath, Mark]]:
    for key, entry in node.entries.items():
        if entry.node.entries:
            yield from _empty_keys(entry.node, (*path, key))
        elif entry.node.raw == "" and isinstance(key, str):
            yield (*path, key), entry.mark


def _consequence(path: KeyPath, mark: Mark, file: FleetSource) -> str:
    """Return what an empty key does and how to fix it, or an empty string if it does nothing."""
    data = file.root.value
    if file.shared and not mark.file and value_at(file.shared.value, *map(str, path)) is not None:
        return f"discards the value of {SHARED_FILE} in this environment. {_FIX}"

    setting = path[2:] if path[0] == "regions" else path[1:]
    if path[0] == "regions":
        # A region inherits the keys below `images` from the top level, also if `images` itself is empty.
        origin = setting if setting[0] == "images" and setting[1:] else ("defaults", *setting)
        if value_at(data, *map(str, origin)) is not None:
            return f"discards {format_path(origin)} in this region. {_FIX}"

    is_in_patch = setting[:1] == (PATCHES,) and len(setting) > 2
    if is_in_patch or path[:2] == ("argocd", "layers"):
        return f"removes the field from the patched object. {_FIX}"
    if setting[:1] == ("addOns",) and setting[2:3] == (VALUES,) and len(setting) > 4:
        return f"discards the values that the chart and NovaCron set there. {_FIX}"

    if setting[:-1] == ("addOns",):
        return f"does not list {setting[-1]}. Write `{{}}` or its settings to install it, or remove the key"
    if _is_optional_feature(setting):
        return f"leaves {setting[-1]} disabled. Write `{{}}` or its settings to enable it, or remove the key"
    return ""


def _is_optional_feature(setting: KeyPath) -> bool:
    defaults = FleetSettings()
    return any(
        setting == (key,) and getattr(defaults, name) is None and info.implied is None
        for name, key, info in declared_settings(FleetSettings)
    )
