"""Generate a region's public DNS records for external-dns, and the certificate for its public hosts.

external-dns discovers the region's own names by itself: the API host in Istio's Gateway, and the DWCP
endpoint in an annotation on its Service. Only a name that several regions share needs a DNSEndpoint.
external-dns has routing policies only for Route 53. With another provider, the user publishes that name.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final, NamedTuple

from charts_py.contract import names
from charts_py.contract.accessors import entries, string_map, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import SharedName
from charts_py.resources import certificates
from charts_py.resources.objects import add_on


def _annotation(name: str, value: str) -> dict[str, str]:
    """Return the external-dns annotation `name` under both prefixes.

    Versions from 0.22 read only the first prefix, and earlier versions only the second.
    """
    prefixes = ("external-dns.kubernetes.io", "external-dns.alpha.kubernetes.io")
    return {f"{prefix}/{name}": value for prefix in prefixes}


IGNORE_ANNOTATIONS: Final = _annotation("controller", "none")

_ADDRESS_TYPES: Final = ("A", "AAAA", "CNAME", "NS")
"""The types of records that decide where a host's clients connect."""

TTL_SECONDS: Final = 60
"""The TTL of the shared record. Clients can use a region for this long after its health check fails."""


def manifests(region: Region) -> list[Manifest]:
    settings, region_host = region.dns, region.api.host
    if settings is None or region_host is None:
        return []
    objects = []
    if settings.shared is not None and settings.provider == "route53":
        objects.append(_shared_record(region, settings.shared, region_host))
    if settings.issuer is not None and region.service_mesh.enabled:
        secret, hosts = region.service_mesh.gateway_secret, list(api_hosts(region).values())
        objects.append(certificates.for_gateway(secret, hosts, settings.issuer, component="dns"))
    return objects


def api_hosts(region: Region) -> dict[str, str]:
    """Return every public host name of the region's API, by the name of the Gateway that serves it."""
    shared = region.dns.shared if region.dns is not None else None
    hosts = {names.API: region.api.host, names.API_SHARED: shared.host if shared else None}
    return {gateway: host for gateway, host in hosts.items() if host is not None}


def gateway_annotations(region: Region, gateway: str) -> dict[str, str] | None:
    """Return the annotations that hide a Gateway from external-dns, if its host must not be published.

    external-dns would point the shared name at this region only. A region that is being restored has no data.
    """
    if gateway == names.API_SHARED or region.backup.recovering:
        return IGNORE_ANNOTATIONS
    return None


def is_ignored(manifest: Manifest) -> bool:
    """Return whether external-dns skips an object."""
    return _annotated_value(manifest, "controller") not in (None, "dns-controller")


def has_routing_policy(manifest: Manifest) -> bool:
    return bool(_annotated_value(manifest, "set-identifier"))


class Record(NamedTuple):
    """A host to which external-dns gives an address."""

    host: str
    field: str
    has_routing_policy: bool


def declared_records(manifest: Manifest) -> Iterator[Record]:
    """Yield the records of an object's annotations or endpoints. A Gateway's servers add further ones."""
    if manifest["kind"] == "DNSEndpoint":
        for field, endpoint in entries(manifest, "spec.endpoints[]"):
            if text(endpoint, "recordType").upper() in _ADDRESS_TYPES:
                host = _normalized(text(endpoint, "dnsName"))
                yield Record(host, f"{field}.dnsName", bool(text(endpoint, "setIdentifier")))
    elif manifest["kind"] in ("Service", "Gateway") and not is_ignored(manifest):
        annotations = string_map(manifest, "metadata", "annotations")
        keys = (*_annotation("hostname", ""), *_annotation("internal-hostname", ""))
        hosts = {_normalized(host) for key in keys for host in annotations.get(key, "").split(",")}
        for host in sorted(hosts - {""}):
            yield Record(host, "metadata.annotations", has_routing_policy(manifest))


def _normalized(host: str) -> str:
    return host.strip().lower().removesuffix(".")


def _annotated_value(manifest: Manifest, name: str) -> str | None:
    annotations = string_map(manifest, "metadata", "annotations")
    return next((annotations[key] for key in _annotation(name, "") if key in annotations), None)


def service_annotations(region: Region) -> dict[str, str]:
    """Return the gateway Service's annotations that point the DWCP endpoint's name at its load balancer."""
    endpoint = region.network.dwcp_endpoint
    if region.dns is None or endpoint is None or region.backup.recovering:
        return {}
    annotations = _annotation("hostname", endpoint.rpartition(":")[0])
    if region.dns.provider == "cloudflare":
        # Cloudflare's proxies support only HTTP.
        annotations |= _annotation("cloudflare-proxied", "false")
    return annotations


def _shared_record(region: Region, shared: SharedName, region_host: str) -> Manifest:
    """Return this region's record for the shared host name, with the region as its set identifier."""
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
