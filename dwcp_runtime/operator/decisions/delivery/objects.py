"""Render the objects that the operator applies to a region: the generated manifests plus ownership labels.

This is the only place where the runtime imports the generator's resources. That avoids a second renderer.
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
from dwcp_runtime.operator.kube.kind import Kind, object_reference

REGION_KIND: Final = "NovaCronRegion"

_PREREQUISITE_KINDS: Final = ("Namespace", "CustomResourceDefinition", "PriorityClass")
"""Kinds that other objects depend on, in apply order. A NovaCronRegion cannot own them."""


def region_manifests(region: Region) -> list[Manifest]:
    """Return the manifests for the region's own cluster. The federation layer belongs to another cluster."""
    layers = region_layers.manifests(region)
    return [
        manifest
        for layer, components in layers.items()
        if layer != names.FEDERATION
        for component in components.values()
        for manifest in component
    ]


def owned_manifests(region: Region, owner: Owner) -> list[Manifest]:
    """Return the region's manifests with the owner's labels, in apply order."""
    manifests = [_with_labels(each, owner.ownership_labels) for each in region_manifests(region)]
    return sorted(manifests, key=_apply_order)


@cache
def managed_kinds() -> tuple[Kind, ...]:
    """Return every kind that `owned_manifests` can produce. These kinds are searched for objects to prune."""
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
    return kinds_of(region_manifests(everything))


def kinds_of(manifests: Iterable[Manifest]) -> tuple[Kind, ...]:
    return tuple(sorted({Kind(each["apiVersion"], each["kind"], None) for each in manifests}))


def with_owner_reference(manifest: Manifest, owner: Manifest) -> Manifest:
    """Return the manifest with an owner reference to the NovaCronRegion `owner`.

    Kubernetes allows that only within one namespace. Other objects are returned unchanged and are pruned by
    their ownership labels.
    """
    metadata = manifest["metadata"]
    if metadata.get("namespace") != names.NAMESPACE or manifest["kind"] == REGION_KIND:
        return manifest
    return {**manifest, "metadata": {**metadata, "ownerReferences": [object_reference(owner)]}}


def _with_labels(manifest: Manifest, extra_labels: Mapping[str, str]) -> Manifest:
    metadata: dict[str, Any] = manifest["metadata"]
    return {**manifest, "metadata": {**metadata, "labels": {**metadata.get("labels", {}), **extra_labels}}}


def _apply_order(manifest: Manifest) -> tuple[int, int]:
    kind = manifest["kind"]
    if kind in _PREREQUISITE_KINDS:
        return _PREREQUISITE_KINDS.index(kind), 0
    if kind == REGION_KIND:
        return len(_PREREQUISITE_KINDS), 0
    annotations = manifest["metadata"].get("annotations", {})
    return len(_PREREQUISITE_KINDS) + 1, int(annotations.get(labels.SYNC_WAVE, "0"))
