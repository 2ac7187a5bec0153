from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Dns, Issuer, Network, ServiceMesh, SharedName
from charts_py.contract.settings.workloads import Api
from charts_py.resources.dwcp import dwcp
from charts_py.resources.mesh import traffic
from charts_py.resources.network import dns
from charts_py.resources.prerequisites.externals import externals
from tests.lab import lab

HEALTH_CHECK = "0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01"
SHARED = SharedName(host="api.example", health_check=HEALTH_CHECK)
REGION = lab(
    name="eu-west-1",
    cluster="eu-west-1",
    api=Api(host="api.eu.example"),
    network=Network(dwcp_endpoint="dwcp.eu.example:8888"),
    service_mesh=ServiceMesh(enabled=True),
    dns=Dns(provider="route53", shared=SHARED),
)


def record(region: Region) -> dict[str, Any]:
    (manifest,) = (obj for obj in dns.manifests(region) if obj["kind"] == "DNSEndpoint")
    (endpoint,) = manifest["spec"]["endpoints"]
    return dict(endpoint)


@pytest.mark.parametrize(
    ("shared", "routing"),
    [
        (SHARED, {"name": "aws/region", "value": "eu-west-1"}),
        (replace(SHARED, aws_region="eu-north-1"), {"name": "aws/region", "value": "eu-north-1"}),
        (replace(SHARED, by="weight", weight=20), {"name": "aws/weight", "value": "20"}),
        (
            replace(SHARED, by="place", continent="EU"),
            {"name": "aws/geolocation-continent-code", "value": "EU"},
        ),
        (replace(SHARED, by="place"), {"name": "aws/geolocation-country-code", "value": "*"}),
    ],
)
def test_shared_record_uses_the_configured_routing_policy(
    shared: SharedName, routing: dict[str, str]
) -> None:
    region = replace(REGION, dns=Dns(provider="route53", shared=shared))
    assert record(region)["providerSpecific"][0] == routing


@pytest.mark.parametrize("provider", ["cloudflare", "google", "other"])
def test_shared_name_outside_route_53_is_served_and_certified_but_not_published(provider: Any) -> None:
    settings = Dns(provider=provider, shared=SharedName(host="api.example"), issuer=Issuer(name="public"))
    region = replace(REGION, dns=settings)

    (certificate,) = dns.manifests(region)
    assert certificate["spec"]["dnsNames"] == ["api.eu.example", "api.example"]

    _, gateway, routes, *_ = traffic.manifests(region)
    https = gateway["spec"]["servers"][0]
    assert https["hosts"] == ["./api.eu.example", "./api.example"]
    assert https["tls"]["credentialName"] == certificate["spec"]["secretName"]
    assert "api.example" in routes["spec"]["hosts"]
    assert gateway["metadata"]["annotations"]["external-dns.kubernetes.io/controller"] == "none"


def test_certificate_that_the_user_provides_is_requested_for_both_names() -> None:
    (secret,) = (each for each in externals(REGION) if each.name == REGION.service_mesh.gateway_secret)
    assert secret.owner.endswith("api.eu.example and api.example")


def test_dwcp_endpoint_bypasses_the_cloudflare_proxy() -> None:
    objects = dwcp.manifests(replace(REGION, dns=Dns(provider="cloudflare")))
    (service,) = (obj for obj in objects if obj["metadata"]["name"] == "novacron-dwcp-gateway")
    assert service["metadata"]["annotations"]["external-dns.kubernetes.io/cloudflare-proxied"] == "false"


def test_recovering_region_publishes_neither_its_api_host_nor_its_dwcp_endpoint():
    region = replace(REGION, backup=replace(REGION.backup, recovering=True))
    assert dns.service_annotations(REGION) and not dns.service_annotations(region)
    assert dns.gateway_annotations(region, "novacron-api") == dns.IGNORE_ANNOTATIONS
