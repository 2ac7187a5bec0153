"""The objects of a region as the operator applies them: those of the tree, with a mark of whose they are.

This is the one place where the runtime uses the generator's resources, so there is no second renderer.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import cache
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Dashboards, Issuer, Monitoring, Security, ServiceMesh, Traces
from charts_py.resources import region_layers
from dwcp_runtime.operator.decisions.delivery.ownership import Owner
from dwcp_runtime.operator.kube.kind import Kind, reference

REGION_KIND: Final = "NovaCronRegion"

_FIRST: Final = ("Namespace", "CustomResourceDefinition", "PriorityClass")
"""Kinds that others need, in their order. No NovaCronRegion can own them."""


def of_region(region: Region) -> list[Manifest]:
    """All that the tree has for the region's own cluster. Another one gets the part of the federation."""
    found = region_layers.manifests(region)
    return [
        each
        for part, components in found.items()
        if part != names.FEDERATION
        for component in components.values()
        for each in component
    ]


def objects(region: Region, owner: Owner) -> list[Manifest]:
    """All of them in the order in which they are applied."""
    found = [_marked(each, owner.marks) for each in of_region(region)]
    return sorted(found, key=_order)


@cache
def kinds() -> tuple[Kind, ...]:
    """Every kind that `objects` gives for some region: what is looked through for objects that must go."""
    everything = Region(
        environment="all",
        name="all",
        cluster="all",
        version="0.0.0",
        monitoring=Monitoring(prometheus=True),
        service_mesh=ServiceMesh(enabled=True),
        security=Security(certificates="cert-manager", issuer=Issuer(name="all")),
        dashboards=Dashboards(),
        traces=Traces(),
    )
    return listed(of_region(everything))


def listed(found: Iterable[Manifest]) -> tuple[Kind, ...]:
    return tuple(sorted({Kind(each["apiVersion"], each["kind"], None) for each in found}))


def owned(found: Manifest, owner: Manifest) -> Manifest:
    """The object with the NovaCronRegion `owner` as its owner, where Kubernetes allows it: both are in one
    namespace then. The others go by their mark."""
    metadata = found["metadata"]
    if metadata.get("namespace") != names.NAMESPACE or found["kind"] == REGION_KIND:
        return found
    return {**found, "metadata": {**metadata, "ownerReferences": [reference(owner)]}}


def _marked(found: Manifest, marks: Mapping[str, str]) -> Manifest:
    metadata: dict[str, Any] = found["metadata"]
    return {**found, "metadata": {**metadata, "labels": {**metadata.get("labels", {}), **marks}}}


def _order(found: Manifest) -> tuple[int, int]:
    kind = found["kind"]
    if kind in _FIRST:
        return _FIRST.index(kind), 0
    if kind == REGION_KIND:
        return len(_FIRST), 0
    annotations = found["metadata"].get("annotations", {})
    return len(_FIRST) + 1, int(annotations.get(labels.SYNC_WAVE, "0"))
