"""The base classes of NovaCron's constructs."""

from __future__ import annotations

from collections.abc import Callable, Collection
from typing import ClassVar

import constructs

from charts_py.charts.empty import warn_empty
from charts_py.charts.manifests import Manifests
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import USER_COMPONENT
from charts_py.fleet.python_region import validate_region
from charts_py.resources import region_layers
from charts_py.resources.additions import is_omitted, with_additions


class Component(Manifests):
    """A construct for the manifests that a function returns for a region.

    The region's `labels`, `annotations`, `pods` and `patches` settings are applied to the manifests. Objects
    that are listed under `existing`, or deleted by a patch, are omitted.

    Args:
        scope: A chart, or a construct inside a chart.
        id: The construct ID, unique within `scope`.
        region: The region to generate objects for.
        resources: A function that returns the manifests for a region.

    Raises:
        RegionError: The settings of the region are not valid.
    """

    region: Region
    """The region that the objects belong to."""

    def __init__(
        self,
        scope: constructs.Construct,
        id: str,
        *,
        region: Region,
        resources: Callable[[Region], list[Manifest]],
    ) -> None:
        validate_region(region)
        included: list[Manifest] = []
        self._omitted: list[Manifest] = []
        for manifest in with_additions(region, resources(region)):
            omit = (region.patches or region.existing) and is_omitted(region, self._name(id), manifest)
            (self._omitted if omit else included).append(manifest)
        super().__init__(scope, id, included)
        self.region = region

    def _name(self, id: str) -> str:
        return id

    def _missing_reason(self, kind: str) -> str:
        if omitted := [str(ObjectId.of(each)) for each in self._omitted if each["kind"] == kind]:
            return f"`existing` or `patches` in the fleet file omits {', '.join(omitted)}"
        if not self._entries and not self.region.runtime:
            return f"the fleet file of {self.region.path} sets runtime: false"
        if not self._entries:
            return f"the component is not enabled in {self.region.path}"
        return f"in {self.region.path} {super()._missing_reason(kind)}"


def omitted_objects(component: Component) -> list[Manifest]:
    """Return the manifests that the fleet file removes from a component."""
    return component._omitted


class BuiltIn(Component):
    """A component that is listed in `resources/region_layers.py`."""

    LAYER: ClassVar[str]
    NAME: ClassVar[str]

    def __init__(self, scope: constructs.Construct, id: str, *, region: Region) -> None:
        super().__init__(
            scope, id, region=region, resources=region_layers.LAYERS[self.LAYER][self.NAME].manifests
        )

        # The chart of a layer creates all of its components, whether or not the region enables them.
        is_part_of_layer = id == self.NAME and getattr(scope, "LAYER", None) == self.LAYER
        if not self._entries and not is_part_of_layer:
            warn_empty(self, self._empty_reason())

    def _name(self, id: str) -> str:
        return self.NAME

    def _empty_reason(self) -> str:
        if self._omitted:
            return f"`existing` or `patches` omits all of them in {self.region.path}"
        if self.NAME == USER_COMPONENT:
            return f"{self.region.path} has no `manifests`, which load_region reads from fleet/manifests/"
        if not self.region.runtime:
            return f"{self.region.path} sets `runtime: false`"
        return self._disabled_reason()

    def _disabled_reason(self) -> str:
        example = region_layers.LAYERS[self.LAYER][self.NAME].enabled_by.replace("\n", ", ")
        return (
            f"{self.region.path} does not enable it. Set, for example, `{example}` in the fleet file, or "
            "pass the same settings to Region"
        )


def empty_layer_reason(components: Collection[Component]) -> str | None:
    """Return why the first component of a layer is empty, or None if the layer has objects."""
    if any(component._entries for component in components):
        return None
    return next((each._empty_reason() for each in components if isinstance(each, BuiltIn)), None)
