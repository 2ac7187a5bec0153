"""Identify the pods of a region's Istio ingress gateway, and the Gateways that configure them."""

from __future__ import annotations

from charts_py.contract import names
from charts_py.contract.accessors import mapping, string_map
from charts_py.contract.exposure import ISTIO_GROUP, gateway_pod_labels
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region


def gateway_name(region: Region) -> str:
    """Return the name of the gateway's Deployment, Service and ServiceAccount."""
    return f"istio-{region.service_mesh.gateway}"


def application_name(environment: str, region: str) -> str:
    """Return the name of the Application that installs the gateway's Helm chart."""
    return names.region_application(environment, region, "istio-gateway")


def has_load_balancer(application: Manifest | None) -> bool:
    """Return whether the Application of the gateway's Helm chart gives it a load balancer."""
    service = mapping(application, "spec", "source", "helm", "valuesObject", "service")
    return application is not None and service.get("type", "LoadBalancer") == "LoadBalancer"


def chart_values(region: Region) -> Manifest:
    """Return the values that the fleet file sets for the gateway's Helm chart."""
    return dict(mapping(region.add_ons.istio.values, "gateway")) if region.add_ons else {}


def gateway_labels(region: Region) -> dict[str, str]:
    """Return the labels that the Helm chart gives to the gateway's pods."""
    return gateway_pod_labels(region.service_mesh.gateway) | string_map(chart_values(region), "labels")


def is_gateway(identity: ObjectId) -> bool:
    return (identity.group, identity.kind) == (ISTIO_GROUP, "Gateway")


def configures_gateway(region: Region, manifest: Manifest) -> bool:
    """Return whether an object is a Gateway that selects the pods of the region's ingress gateway."""
    if manifest["kind"] != "Gateway" or not is_gateway(ObjectId.of(manifest)):
        return False
    return string_map(manifest, "spec", "selector").items() <= gateway_labels(region).items()
