"""external-dns changes only the records that have its owner ID."""

import pytest

from charts_py.contract import names
from tests.fakes.reviewed_change import manifest, ratings


def external_dns(name, owner, cluster="eu"):
    source = {"chart": "external-dns", "helm": {"valuesObject": {"txtOwnerId": owner}}}
    spec = {"source": source, "destination": {"name": cluster, "namespace": "external-dns"}}
    return manifest("Application.argoproj.io", name, {"spec": spec})


@pytest.mark.parametrize(
    ("after", "is_reported"),
    [
        (external_dns("old", "new-id"), True),
        (external_dns("renamed", "new-id"), True),
        (external_dns("renamed", "old-id"), False),
        (external_dns("other-region", "new-id", cluster="us"), False),
    ],
)
def test_new_owner_id_in_the_same_cluster_is_a_risk(after, is_reported):
    assert ("warning dns-owner-changed" in ratings([external_dns("old", "old-id")], [after])) == is_reported


def route(*gateways):
    spec = {"parentRefs": [{"name": name} for name in gateways], "hostnames": ["shop.example.com"]}
    return manifest("HTTPRoute.gateway.networking.k8s.io", "web", {"spec": spec})


def test_route_is_a_danger_unless_all_of_its_gateways_are_internal():
    assert ratings([], [route("edge-internal-lan")]) == {"warning service-exposed"}
    assert ratings([], [route("edge-internal-lan", "edge")]) == {"danger service-exposed"}
    assert ratings([route("internal")], [route("internal", "edge")]) == {"danger service-open-to-all"}


def test_tailscale_ingress_is_a_danger_only_with_funnel():
    spec = "spec: {ingressClassName: tailscale, defaultBackend: {service: {name: web}}}"
    private = manifest("Ingress.networking.k8s.io", "web", spec)
    public = manifest("Ingress.networking.k8s.io", "web", spec, annotations={"tailscale.com/funnel": "true"})
    assert ratings([], [private]) == {"warning service-exposed"}
    assert ratings([], [public]) == {"danger service-exposed"}
    assert ratings([private], [public]) == {"danger service-open-to-all"}


def test_host_policy_revokes_access_only_where_a_gateway_was_in_use():
    gateway = manifest("Gateway.networking.istio.io", "api", {})
    kind = "ValidatingAdmissionPolicy.admissionregistration.k8s.io"
    policy = manifest(kind, names.PUBLIC_HOSTS_POLICY, {}, namespace="")
    assert "warning access-revoked" in ratings([gateway], [gateway, policy])
    assert "warning access-revoked" not in ratings([], [gateway, policy])
