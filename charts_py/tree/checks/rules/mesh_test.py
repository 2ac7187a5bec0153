import pytest

from charts_py.contract.manifest import ObjectId
from charts_py.tree.checks.cluster_view import ClusterView
from charts_py.tree.checks.rules.mesh import covers, resolve

SERVICE = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "api", "namespace": "n"}}
NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "n"}}
VIEW = ClusterView([(ObjectId.of(item), item) for item in (SERVICE, NAMESPACE)])


@pytest.mark.parametrize("host", ["api", "api.n.svc.cluster.local", "*.n.svc.cluster.local"])
def test_a_name_that_istio_completes_is_a_service(host):
    assert resolve(VIEW, host, "n") is not None


@pytest.mark.parametrize("host", ["", "api.n", "api.n.svc", "ap", "api.m.svc.cluster.local", "example.com"])
def test_a_name_that_istio_does_not_complete_is_nothing(host):
    assert resolve(VIEW, host, "n") is None


def test_a_short_name_is_looked_for_in_the_namespace_of_its_object():
    assert resolve(VIEW, "api", "m") is None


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
def test_a_wildcard_covers_every_name_below_it(pattern, host, covered):
    assert covers(pattern, host) is covered


GATEWAY = "Gateway.networking.istio.io novacron/public"
ROUTES = "VirtualService.networking.istio.io novacron/novacron-api"


def test_each_of_a_virtual_services_hosts_may_have_a_gateway_of_its_own(tree):
    tree.copy(GATEWAY, "shared")["spec"]["servers"][0]["hosts"] = ["api.shared.example"]
    tree.put(ROUTES, "spec.hosts[1]", "api.shared.example")
    assert tree.found("virtual-service-host-unserved") == [(ROUTES, "spec.hosts[1]")]
    tree.put(ROUTES, "spec.gateways[1]", "shared")
    assert tree.found("virtual-service-host-unserved") == []


def test_a_service_entry_is_a_destination(tree):
    tree.put(ROUTES, "spec.http[0].route[0].destination", {"host": "eu.partner.example"})
    assert len(tree.found("virtual-service-destination-missing")) == 1
    tree.add("""
        apiVersion: networking.istio.io/v1
        kind: ServiceEntry
        metadata: {name: partner, namespace: novacron}
        spec: {hosts: ["*.partner.example"]}
    """)
    assert tree.found("virtual-service-destination-missing") == []
