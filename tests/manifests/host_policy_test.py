"""A real API server refuses a team's objects that would take or break a host of `expose` or of the API."""

from dataclasses import replace

import pytest

from charts_py.contract.settings.platform import Dns, Issuer
from charts_py.contract.settings.workloads import Api
from charts_py.resources.mesh import exposures, host_policy, traffic
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import as_list
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.lab import lab

pytestmark = pytest.mark.long(seconds=30)

HOST, API_HOST = "shop.example.com", "api.example.com"
ISSUER = Issuer(name="letsencrypt")
REGION = replace(lab(), dns=Dns(provider="route53", issuer=ISSUER), api=Api(host=API_HOST))
ANY_OBJECT = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}


def crd(kind):
    plural = f"{kind.lower()}s"
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.networking.istio.io"},
        "spec": {
            "group": "networking.istio.io",
            "names": {"kind": kind, "plural": plural},
            "scope": "Namespaced",
            "versions": [
                {"name": name, "served": True, "storage": name == "v1", "schema": ANY_OBJECT}
                for name in ("v1", "v1alpha3")
            ],
        },
    }


def exposed(host):
    return exposures.host_manifests(REGION, ISSUER, host, publish=True)[0]


def gateway(host, *, namespace="rival", version="v1", **metadata):
    return {
        "apiVersion": f"networking.istio.io/{version}",
        "kind": "Gateway",
        "metadata": {"name": "own", "namespace": namespace, **metadata},
        "spec": {"servers": [{"hosts": ["own.example.com"]}, {"hosts": ["other.example.com", host]}]},
    }


def own(kind, **spec):
    return {**gateway(""), "kind": kind, "spec": spec}


def create(kubectl, manifest):
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([manifest]))


@pytest.fixture(scope="module")
def kubectl():
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        for namespace in ("rival", "istio-system", "novacron"):
            kubectl("create", "namespace", namespace)
        # In a new cluster, `core` can arrive before Istio.
        kubectl.apply(host_policy.manifests(REGION))
        apply_crds(kubectl, [crd("Gateway"), crd("VirtualService")])
        api = [each for each in traffic.manifests(REGION) if each["kind"] == "Gateway"]
        kubectl.apply([exposed("blog.example.com"), *api])
        older = gateway(HOST, name="older", finalizers=["example.com/wait"])
        wait_until("the policy admits a free host", lambda: not create(kubectl, older), seconds=120)
        kubectl.apply([older, exposed(HOST)])
        wait_until("the policy knows the host", lambda: create(kubectl, gateway(HOST)), seconds=60)
        yield kubectl


@pytest.mark.parametrize("version", ["v1", "v1alpha3"])
@pytest.mark.parametrize(
    "entry", [HOST, f"./{HOST}", f"*/{HOST}", HOST.upper(), "blog.example.com", API_HOST]
)
def test_gateway_for_a_taken_host_is_refused(kubectl, entry, version):
    assert host_policy.HOST_MESSAGE in create(kubectl, gateway(entry, version=version))


@pytest.mark.parametrize("entry", [f"my{HOST}", f"www.{HOST}", "*.example.com"])
def test_gateway_for_other_hosts_is_admitted(kubectl, entry):
    assert create(kubectl, gateway(entry)) == ""


@pytest.mark.parametrize(
    ("host", "server_name", "gateways", "is_refused"),
    [
        (HOST, None, ["own"], True),
        (API_HOST, None, ["mesh", "own"], True),
        ("*.example.com", HOST, ["own"], True),
        ("*.example.com", "own.example.com", ["own"], False),
        (HOST, HOST, ["mesh"], False),
        (HOST, None, None, False),
    ],
)
def test_route_on_a_gateway_cannot_name_a_taken_host(kubectl, host, server_name, gateways, is_refused):
    tls = [{"match": [{"sniHosts": [server_name]}]}] if server_name else None
    spec = {"hosts": [host], "gateways": gateways, "tls": tls}
    error = create(kubectl, own("VirtualService", **{key: value for key, value in spec.items() if value}))

    assert host_policy.HOST_MESSAGE in error if is_refused else error == ""


@pytest.mark.parametrize(
    ("selector", "port", "protocol", "options", "is_refused"),
    [
        ({"istio": "ingressgateway"}, 443, "TCP", {}, True),
        ({"app": "istio-ingressgateway"}, 443, "HTTP", {}, True),
        (None, 80, "TCP", {}, True),
        ({"istio": "ingressgateway"}, 80, "HTTP", {"bind": "10.0.0.1"}, True),
        ({"istio": "ingressgateway"}, 443, "https", {}, False),
        ({"istio": "ingressgateway"}, 5432, "TCP", {"bind": "10.0.0.1"}, False),
        ({"istio": "own"}, 443, "TCP", {}, False),
    ],
)
def test_wildcard_server_cannot_take_a_shared_port(kubectl, selector, port, protocol, options, is_refused):
    server = {"hosts": ["*"], "port": {"number": port, "protocol": protocol}, **options}
    error = create(kubectl, own("Gateway", servers=[server], **({"selector": selector} if selector else {})))

    assert host_policy.PORT_MESSAGE in error if is_refused else error == ""


def test_older_gateway_can_be_deleted_but_not_changed(kubectl):
    def patch(body):
        return kubectl.error_output("patch", "gateway/older", "-n", "rival", "--type=merge", "-p", body)

    kubectl("delete", "gateway/older", "-n", "rival", "--wait=false")
    assert host_policy.HOST_MESSAGE in patch('{"spec": {"selector": {"istio": "other"}}}')
    assert patch('{"metadata": {"finalizers": null}}') == ""


def test_host_is_free_once_its_exposure_is_gone(kubectl):
    host = "sale.example.com"
    kubectl.apply([exposed(host)])
    wait_until("the host is taken", lambda: create(kubectl, gateway(host)), seconds=60)
    kubectl("delete", "-f", "-", stdin=as_list([exposed(host)]))
    wait_until("the host is free", lambda: not create(kubectl, gateway(host)), seconds=60)
