"""The edits between two versions of a fleet file, and their positions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from charts_py.causes.setting_changes import ABSENT, SettingChange, diff_settings
from charts_py.contract.accessors import mapping, mappings, value_at
from charts_py.contract.finding import Cause, cause_at
from charts_py.contract.grouping import group_by
from charts_py.contract.repository import APP_VALUES
from charts_py.fleet.problem import format_path
from charts_py.fleet.raw_file import RawFleetFile
from charts_py.inputs.positions import Mark, Node


@dataclass(frozen=True, kw_only=True)
class FleetVersions:
    """Both versions of one fleet file."""

    environment: str
    name: str
    old: Node | None
    new: RawFleetFile | None

    @property
    def old_settings(self) -> Mapping[str, Any]:
        return mapping(self.old.value) if self.old else {}

    @property
    def new_settings(self) -> Mapping[str, Any]:
        return self.new.root.value if self.new else {}

    @cached_property
    def edits(self) -> list[SettingChange]:
        """The edits that can affect the generated manifests. Waivers generate nothing."""
        all_edits = diff_settings(self.old.value, self.new.root) if self.old and self.new else ()
        return [edit for edit in all_edits if edit.path and edit.path[0] != "waivers"]

    @cached_property
    def region_edits(self) -> dict[object, list[SettingChange]]:
        """The edits that add or remove a region, by its name."""
        edits = (edit for edit in self.edits if edit.stable_path == ("regions", edit.region))
        return group_by(edits, lambda edit: edit.region)

    @cached_property
    def _edits_by_mark(self) -> dict[Mark, list[SettingChange]]:
        return group_by((edit for edit in self.edits if edit.new is not ABSENT), lambda edit: edit.mark)

    @cached_property
    def causes(self) -> list[str]:
        return [str(self.cause(edit)) for edit in self.edits]

    def edits_in(self, region: str) -> list[SettingChange]:
        """Return the edits of a region, and the shared ones, except for values that the region overrides."""
        edits = [edit for edit in self.edits if edit.region in (None, region)]
        return [edit for edit in edits if not self._is_overridden_value(edit, region)]

    def _is_overridden_value(self, edit: SettingChange, region: str) -> bool:
        if self.new is None or edit.path[:2] != ("defaults", APP_VALUES):
            return False
        for entry in mappings(self.new.root.value, "regions"):
            if entry.get("name") == region:
                override = value_at(entry, *map(str, edit.path[1:]))
                return override is not None and not isinstance(override, Mapping)
        return False

    def cause(self, edit: SettingChange) -> Cause:
        if edit.new is not ABSENT:
            # Regions that share a value through a YAML anchor have different paths to the same line.
            edit = self._edits_by_mark[edit.mark][0]
        path = format_path(edit.path) + (" (removed)" if edit.new is ABSENT else "")
        return cause_at(self.name, edit.mark, path)
