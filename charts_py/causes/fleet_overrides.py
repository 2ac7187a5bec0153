"""Trace a finding to the fleet patch, team image or `pods.env` entry that set the value of its field."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Final

from charts_py.causes.findings import setting_cause
from charts_py.causes.patch_lines import patch_cause
from charts_py.contract.accessors import descendants, value_at_field
from charts_py.contract.finding import Cause, Finding, cause_at
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.additions import patch_keys
from charts_py.fleet.check import FleetSource
from charts_py.fleet.image_files import ImageFile, read_image_files
from charts_py.fleet.problem import format_path
from charts_py.resources.additions import environment, variable_setting

_LIST_INDEX: Final = re.compile(r"\[\d+\]")


class FleetOverrides:
    """The patches and team images of a fleet. To edit the line that created an object does not undo them."""

    def __init__(
        self, directory: Path, sources: Sequence[FleetSource], objects: Mapping[str, Sequence[Manifest]]
    ) -> None:
        """`objects` are the final objects of each region, by `Region.path`."""
        self._directory = directory
        self._files = {source.environment.name: source for source in sources}
        self._regions = {region.path: region for source in sources for region in source.environment.regions}
        self._objects = objects
        self._objects_by_id: dict[str, dict[ObjectId, Manifest]] = {}

    def with_cause(self, finding: Finding) -> Finding:
        """Return the finding with the line of the override that sets its field, if there is one."""
        region = self._regions.get(finding.cluster)
        if region is None or not finding.field:
            return finding

        if finding.cause and finding.cause.patch:
            return finding

        value = value_at_field(self._manifest(finding), finding.field)
        cause = self._patch_cause(finding, region, value) or self._image_cause(finding, region, value)
        return replace(finding, cause=cause or self._variable_cause(finding, region, value) or finding.cause)

    def _manifest(self, finding: Finding) -> Manifest | None:
        if finding.cluster not in self._objects_by_id:
            manifests = self._objects.get(finding.cluster, ())
            self._objects_by_id[finding.cluster] = {ObjectId.of(each): each for each in manifests}
        return self._objects_by_id[finding.cluster].get(finding.object)

    def _patch_cause(self, finding: Finding, region: Region, value: object) -> Cause | None:
        file = self._files[region.environment]
        # A patch merges list entries by name, so their indexes differ from those in the object.
        field = _LIST_INDEX.sub("", finding.field)
        for key in reversed(patch_keys(region.patches, finding.object)):
            for steps, patched in descendants(region.patches[key]):
                if patched == value and ".".join(step for step in steps if isinstance(step, str)) == field:
                    return patch_cause(file, region, key, steps)
        return None

    def _variable_cause(self, finding: Finding, region: Region, value: object) -> Cause | None:
        if value is None or not _LIST_INDEX.sub("", finding.field).endswith(".env.value"):
            return None
        name = str(value_at_field(self._manifest(finding), finding.field.removesuffix("value") + "name"))
        if environment(region, finding.object.name).get(name) != value:
            return None

        setting = variable_setting(region, finding.object.name, name)
        return setting_cause(self._files[region.environment], region, setting)

    def _image_cause(self, finding: Finding, region: Region, value: object) -> Cause | None:
        if not finding.field.endswith(".image"):
            return None
        for file in self._image_files:
            if file.environment != region.environment or file.namespace != finding.object.namespace:
                continue
            for entry in file.entries_in(region.name).values():
                if entry.reference == value:
                    return cause_at(file.path.as_posix(), entry.mark, format_path(entry.path))
        return None

    @cached_property
    def _image_files(self) -> list[ImageFile]:
        files, _problems = read_image_files(self._directory)
        return files
