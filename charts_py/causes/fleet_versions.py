"""The edits between two versions of a fleet file, and their positions."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from charts_py.causes.setting_changes import ABSENT, SettingChange, diff_settings
from charts_py.contract.accessors import mappings, value_at
from charts_py.contract.finding import Cause, cause_at
from charts_py.contract.grouping import group_by
from charts_py.contract.repository import APP_VALUES
from charts_py.fleet.problem import format_path
from charts_py.fleet.raw_file import RawFleetFile
from charts_py.inputs.positions import KeyPath, Mark, Node


@dataclass(frozen=True, kw_only=True)
class FleetVersions:
    """Both versions of one fleet file, each with the values that it inherits from `fleet/_all.yaml`."""

    environment: str
    name: str
    old: RawFleetFile | None
    new: RawFleetFile | None

    @property
    def old_settings(self) -> Mapping[str, Any]:
        return self.old.root.value if self.old else {}

    @property
    def new_settings(self) -> Mapping[str, Any]:
        return self.new.root.value if self.new else {}

    @cached_property
    def edits(self) -> list[SettingChange]:
        """The edits that can affect the generated manifests. Waivers generate nothing."""
        all_edits = diff_settings(self.old.root.value, self.new.root) if self.old and self.new else ()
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
        if edit.region is None and self.old and self.new and (self.old.shared or self.new.shared):
            return self._layered_cause(edit, self.old, self.new)
        path = format_path(edit.path) + (" (removed)" if edit.new is ABSENT else "")
        return cause_at(self.name, edit.mark, path)

    def _layered_cause(self, edit: SettingChange, old: RawFleetFile, new: RawFleetFile) -> Cause:
        """Locate an edit in the one of the two files in which it was made."""
        path, removed = format_path(edit.path), f"{format_path(edit.path)} (removed)"
        if edit.new is not ABSENT:
            # An unchanged shared value takes effect when the environment no longer overrides it.
            was_shared = old.shared and old.shared.find(edit.path)
            if edit.mark.file and was_shared and was_shared.node.value == edit.new:
                return cause_at(self.name, _parent_mark(new.own, edit.path), removed)
            return cause_at(self.name, edit.mark, path)

        if null := new.own.find(edit.path):
            return cause_at(self.name, null.node.mark, path)
        if old.shared is None or old.own.find(edit.path):
            return cause_at(self.name, _parent_mark(new.own, edit.path), removed)
        if new.shared is None:
            return Cause(file=old.shared.mark.file, path=removed)
        return cause_at(self.name, _parent_mark(new.shared, edit.path), removed)


def _parent_mark(root: Node, path: KeyPath) -> Mark:
    return root.mark_of(path[:-1])
