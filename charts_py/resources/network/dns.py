"""A region's public names: what external-dns needs to know of them, and their certificate.

external-dns finds the region's own names by itself: that of the API in Istio's Gateway, that of the DWCP
endpoint in an annotation of its Service. Only a name that regions share has an object here.
"""

from __future__ import annotations

from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import SharedName
from charts_py.resources import certificates
from charts_py.resources.objects import add_on


def _annotation(name: str, value: str) -> dict[str, str]:
    """What external-dns reads as `name`. From 0.22 on it knows the first spelling only, before that only the
    second one."""
    prefixes = ("external-dns.kubernetes.io", "external-dns.alpha.kubernetes.io")
    return {f"{prefix}/{name}": value for prefix in prefixes}


IGNORE_ANNOTATIONS: Final = _annotation("controller", "none")
"""Annotations of an object in which external-dns is not to look for names."""

TTL_SECONDS: Final = 60
"""For so long clients may go on to a region whose health check fails."""


def manifests(region: Region) -> list[Manifest]:
    settings, region_host = region.dns, region.api.host
    if settings is None or region_host is None:
        return []
    objects = []
    if settings.shared is not None:
        objects.append(_shared_record(region, settings.shared, region_host))
    if settings.issuer is not None and region.service_mesh.enabled:
        objects.append(
            certificates.for_gateway(
                region.service_mesh.gateway_secret,
                list(api_hosts(region).values()),
                settings.issuer,
                component="dns",
            )
        )
    return objects


def api_hosts(region: Region) -> dict[str, str]:
    """Every public name of the region's API, by the Gateway that serves it."""
    shared = region.dns.shared if region.dns is not None else None
    hosts = {names.API: region.api.host, names.API_SHARED: shared.host if shared else None}
    return {gateway: host for gateway, host in hosts.items() if host is not None}


def service_annotations(region: Region) -> dict[str, str]:
    """Of the Service at the DWCP endpoint: the name that leads to its balancer."""
    endpoint = region.network.dwcp_endpoint
    if region.dns is None or endpoint is None:
        return {}
    annotations = _annotation("hostname", endpoint.rpartition(":")[0])
    if region.dns.provider == "cloudflare":
        # Its proxies speak HTTP only.
        annotations |= _annotation("cloudflare-proxied", "false")
    return annotations


def _shared_record(region: Region, shared: SharedName, region_host: str) -> Manifest:
    """One of the records of that name, told apart by the region."""
    routing = {
        "latency": {"aws/region": shared.aws_region or region.name},
        "weight": {"aws/weight": str(shared.weight)},
        "place": (
            {"aws/geolocation-continent-code": shared.continent}
            if shared.continent is not None
            else {"aws/geolocation-country-code": "*"}
        ),
    }[shared.by]
    properties: dict[str, Any] = {**routing, "aws/health-check-id": shared.health_check}
    spec = {
        "endpoints": [
            {
                "dnsName": shared.host,
                "recordType": "CNAME",
                "recordTTL": TTL_SECONDS,
                "targets": [region_host],
                "setIdentifier": region.path,
                "providerSpecific": [{"name": name, "value": value} for name, value in properties.items()],
            }
        ]
    }
    return add_on(
        "externaldns.k8s.io/v1alpha1",
        "DNSEndpoint",
        names.API,
        namespace=names.NAMESPACE,
        app=names.API,
        component="dns",
        spec=spec,
    )
