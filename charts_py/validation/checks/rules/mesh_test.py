import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.listeners import host_matches
from charts_py.validation.checks.rules.mesh import resolve_host

SERVICE = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "api", "namespace": "n"}}
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "n"}}
VIEW = ClusterView([(ObjectId.of(item), item) for item in (SERVICE, NAMESPACE)])


@pytest.mark.parametrize("host", ["api", "api.n.svc.cluster.local", "*.n.svc.cluster.local"])
def test_short_or_fully_qualified_host_resolves(host):
    assert resolve_host(VIEW, host, "n") is not None


@pytest.mark.parametrize("host", ["", "api.n", "api.n.svc", "ap", "api.m.svc.cluster.local", "example.com"])
def test_partially_qualified_or_unknown_host_does_not_resolve(host):
    assert resolve_host(VIEW, host, "n") is None


def test_short_host_resolves_only_in_the_objects_namespace():
    assert resolve_host(VIEW, "api", "m") is None


@pytest.mark.parametrize(
    ("pattern", "host", "covered"),
    [
        ("*", "a.example", True),
        ("*.example", "a.example", True),
        ("*.example", "a.b.example", True),
        ("*.example", "example", False),
        ("*.example", "*.example", True),
        ("a.example", "b.example", False),
    ],
)
def test_wildcard_host_matches_all_subdomains(pattern, host, covered):
    assert host_matches(pattern, host) is covered


GATEWAY = "Gateway.networking.istio.io novacron/public"
ROUTES = "VirtualService.networking.istio.io novacron/novacron-api"


def test_virtual_service_hosts_may_be_served_by_different_gateways(baseline):
    baseline.copy(GATEWAY, "shared")["spec"]["servers"][0]["hosts"] = ["api.shared.example"]
    baseline.put(ROUTES, "spec.hosts[1]", "api.shared.example")
    assert baseline.locations("virtual-service-host-unserved") == [(ROUTES, "spec.hosts[1]")]
    baseline.put(ROUTES, "spec.gateways[1]", "shared")
    assert baseline.locations("virtual-service-host-unserved") == []


def test_service_entry_is_a_valid_destination(baseline):
    baseline.put(ROUTES, "spec.http[0].route[0].destination", {"host": "eu.partner.example"})
    assert len(baseline.locations("virtual-service-destination-missing")) == 1
    baseline.add("""
        apiVersion: networking.istio.io/v1
        kind: ServiceEntry
        metadata: {name: partner, namespace: novacron}
        spec: {hosts: ["*.partner.example"]}
    """)
    assert baseline.locations("virtual-service-destination-missing") == []
