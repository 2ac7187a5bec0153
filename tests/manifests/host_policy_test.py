"""A real API server refuses a team's Gateway for a host of `expose`."""

from dataclasses import replace

import pytest

from charts_py.contract.settings.platform import Dns, Issuer
from charts_py.resources.mesh import exposures, host_policy
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import as_list
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.lab import lab

pytestmark = pytest.mark.long(seconds=30)

HOST = "shop.example.com"
ISSUER = Issuer(name="letsencrypt")
REGION = replace(lab(), dns=Dns(provider="route53", issuer=ISSUER))
ANY_OBJECT = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
CRD = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "gateways.networking.istio.io"},
    "spec": {
        "group": "networking.istio.io",
        "names": {"kind": "Gateway", "plural": "gateways"},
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


def create(kubectl, manifest):
    return kubectl.error_output("create", "--dry-run=server", "-f", "-", stdin=as_list([manifest]))


@pytest.fixture(scope="module")
def kubectl():
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        for namespace in ("rival", "istio-system"):
            kubectl("create", "namespace", namespace)
        # In a new cluster, `core` can arrive before Istio.
        kubectl.apply(host_policy.manifests(REGION))
        apply_crds(kubectl, [CRD])
        kubectl.apply([exposed("blog.example.com")])
        older = gateway(HOST, name="older", finalizers=["example.com/wait"])
        wait_until("the policy admits a free host", lambda: not create(kubectl, older), seconds=120)
        kubectl.apply([older, exposed(HOST)])
        wait_until("the policy knows the host", lambda: create(kubectl, gateway(HOST)), seconds=60)
        yield kubectl


@pytest.mark.parametrize("version", ["v1", "v1alpha3"])
@pytest.mark.parametrize("entry", [HOST, f"./{HOST}", f"*/{HOST}", HOST.upper(), "blog.example.com"])
def test_gateway_for_an_exposed_host_is_refused(kubectl, entry, version):
    assert host_policy.MESSAGE in create(kubectl, gateway(entry, version=version))


@pytest.mark.parametrize("entry", [f"my{HOST}", f"www.{HOST}", "*.example.com"])
def test_gateway_for_other_hosts_is_admitted(kubectl, entry):
    assert create(kubectl, gateway(entry)) == ""


def test_older_gateway_can_be_deleted_but_not_changed(kubectl):
    def patch(body):
        return kubectl.error_output("patch", "gateway/older", "-n", "rival", "--type=merge", "-p", body)

    kubectl("delete", "gateway/older", "-n", "rival", "--wait=false")
    assert host_policy.MESSAGE in patch('{"spec": {"selector": {"istio": "other"}}}')
    assert patch('{"metadata": {"finalizers": null}}') == ""


def test_host_is_free_once_its_exposure_is_gone(kubectl):
    host = "sale.example.com"
    kubectl.apply([exposed(host)])
    wait_until("the host is taken", lambda: create(kubectl, gateway(host)), seconds=60)
    kubectl("delete", "-f", "-", stdin=as_list([exposed(host)]))
    wait_until("the host is free", lambda: not create(kubectl, gateway(host)), seconds=60)
