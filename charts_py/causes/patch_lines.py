"""Locate the line of a fleet patch that a finding is about. No I/O."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from charts_py.causes.findings import setting_cause
from charts_py.contract.accessors import value_at, value_at_field
from charts_py.contract.finding import Cause, Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.additions import PATCHES, patch_keys
from charts_py.fleet.check import FleetSource
from charts_py.inputs.positions import KeyPath
from charts_py.resources.patch import MERGE_KEYS


def patch_cause(file: FleetSource, region: Region, key: str, steps: KeyPath) -> Cause:
    """Return the location of the value at `steps` in the patch with this key."""
    return setting_cause(file, region, (PATCHES, key, *steps))


def with_patch_cause(
    finding: Finding, manifest: Manifest | None, key: str, file: FleetSource, region: Region
) -> Finding:
    """Return the finding with a line of the patch that causes it. `manifest` is the finding's object."""
    if not patch_keys([key], finding.object):
        return replace(finding, cause=patch_cause(file, region, key, ()))

    steps = _steps_to_field(region.patches[key], manifest, finding)
    finding = finding.with_remark(_container_hint(manifest, finding.field))
    return replace(finding, cause=patch_cause(file, region, key, steps))


def _steps_to_field(patch: Any, value: Any, finding: Finding) -> KeyPath:
    """Follow the finding's field through the patch and the patched `value`, as far as the patch goes."""
    steps: list[str | int] = []
    field = finding.field
    while field:
        step: str | int | None = None
        if isinstance(patch, dict):
            step = max((key for key in patch if _starts_with(field, key)), key=len, default="")
            value, field = value_at(value, step), field.removeprefix(step)
        elif isinstance(patch, list) and field.startswith("["):
            index, bracket, field = field.partition("]")
            value = value_at_field(value, index + bracket)
            step = _entry_index(patch, value, str(steps[-1]))

        if step is None or step == "":
            return tuple(steps)
        steps.append(step)
        patch, field = patch[step], field.removeprefix(".")

        # A wrong container name is one mistake, whichever fields the findings are about.
        if steps[-2:-1] in (["containers"], ["initContainers"]) and not value_at(value, "image"):
            return tuple(steps)

    # A finding about an unknown key is located at the parent.
    keys = patch if isinstance(patch, dict) else ()
    named = [key for key in keys if key in (*finding.rejected, finding.missing)]
    return (*steps, *named[:1])


def _starts_with(field: str, key: str) -> bool:
    return field == key or field.startswith((f"{key}.", f"{key}["))


def _entry_index(entries: list[Any], merged: Any, list_name: str) -> int | None:
    """Return the index of the patch's entry that went into `merged`, which has another index in its list."""
    if merged in entries:
        return entries.index(merged)
    for key in MERGE_KEYS.get(list_name, ()):
        for index, entry in enumerate(entries):
            if value_at(entry, key) is not None and value_at(entry, key) == value_at(merged, key):
                return index
    return None


def _container_hint(manifest: Manifest | None, field: str) -> str:
    """Explain a container without an image, which results from a patch with a wrong container name."""
    if not field.endswith("].image") or value_at_field(manifest, field) is not None:
        return ""

    containers = value_at_field(manifest, field.rpartition("[")[0]) or ()
    existing = [str(value_at(each, "name")) for each in containers if value_at(each, "image")]
    if not existing:
        return ""
    return f"A patch adds a new container unless it names an existing one: {', '.join(existing)}."
