"""Choose the settings that `novacron init` writes for a particular cluster. No I/O.

As defaults of the fleet file, they would replace the StorageClasses or widen the policies of existing fleets.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from charts_py.contract import clouds, labels
from charts_py.contract.accessors import mappings, text
from charts_py.contract.settings.images import ARCHITECTURES
from charts_py.resources.prerequisites import cluster_traits

_ADD_ON_APIS: Final = {
    "metricsServer": "/apis/metrics.k8s.io/v1beta1",
    "certManager": "/apis/cert-manager.io/v1",
}
"""The add-ons that a new region can need, by their keys under `addOns`."""

PATHS: Final = (*cluster_traits.PATHS, *_ADD_ON_APIS.values())


def cluster_settings(
    provider: str, responses: Mapping[str, object], *, add_ons: bool = True
) -> dict[str, Any]:
    """Return a region's settings.

    Args:
        responses: The cluster's response for each of `PATHS`, or nothing if there is no cluster to query.
        add_ons: Whether Argo CD installs the region's add-ons.
    """
    settings: dict[str, Any] = {}
    if clouds.CLOUDS[provider].has_host_dns:
        settings["network"] = {"dnsAnywhere": True}
    if provider == "aws" and cluster_traits.is_eks_auto_mode(responses):
        settings["disks"] = {"driver": clouds.EKS_AUTO_CSI_DRIVER}
    if provider == "gcp" and cluster_traits.needs_hyperdisks(responses):
        settings["disks"] = {"type": clouds.GKE_HYPERDISK}
    if selector := cluster_traits.platform_selector(responses):
        settings["pods"] = {"nodeSelector": selector}
    if add_ons and (overrides := _add_on_settings(responses)):
        settings["addOns"] = overrides
    return settings


def image_architecture(responses: Mapping[str, object]) -> str:
    """Return the architecture of the nodes that the region's pods will run on, or "" if it is unknown."""
    if selected := cluster_traits.platform_selector(responses).get(labels.ARCHITECTURE):
        return selected
    for node in mappings(responses.get(cluster_traits.NODES_PATH), "items"):
        architecture = text(node, "metadata", "labels", labels.ARCHITECTURE)
        if architecture in ARCHITECTURES:
            return architecture
    return ""


def _add_on_settings(responses: Mapping[str, object]) -> dict[str, Any]:
    settings: dict[str, Any] = {}
    for key, path in _ADD_ON_APIS.items():
        if isinstance(responses.get(path), Mapping):
            settings[key] = {"managed": False}
    return settings
