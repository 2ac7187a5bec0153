"""A real API server refuses what would give a team one of NovaCron's identities."""

from dataclasses import replace

import pytest

from charts_py.contract.access.certificates import region_certificates, vm_sender_certificate
from charts_py.contract.settings.platform import Issuer, Security
from charts_py.contract.settings.vms import ProtectedVms, VmSelector
from charts_py.resources import issuer_policy, rbac
from tests.harness.apply import apply_crds
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import as_list
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.lab import lab

pytestmark = pytest.mark.long(seconds=30)

SECURITY = Security(certificates="cert-manager", issuer=Issuer(name="novacron-ca"))
VMS = (ProtectedVms(select=VmSelector(namespace="machines"), to="two"),)
REGION = replace(lab(), security=SECURITY, vms=VMS)
ISSUER = {"kind": "ClusterIssuer", "name": "novacron-ca"}
MEMBER = region_certificates(REGION)[0].dns_names[0]
OWN_NAMES = [name for each in region_certificates(REGION) for name in each.dns_names if "novacron" in name]


def crd(kind):
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.cert-manager.io"},
        "spec": {
            "group": "cert-manager.io",
            "names": {"kind": kind, "plural": plural},
            "scope": "Namespaced",
            "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
        },
    }


def refusal(kubectl, *options, kind="Certificate", namespace="shop", **spec):
    manifest = {
        "apiVersion": "cert-manager.io/v1",
        "kind": kind,
        "metadata": {"name": "own", "namespace": namespace},
        "spec": {"issuerRef": ISSUER, **spec},
    }
    return kubectl.error_output("create", "--dry-run=server", *options, "-f", "-", stdin=as_list([manifest]))


@pytest.fixture(scope="module")
def kubectl():
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        for namespace in ("shop", "machines", "novacron"):
            kubectl("create", "namespace", namespace)
        # In a new cluster, `core` can arrive before cert-manager.
        kubectl.apply(issuer_policy.manifests(REGION))
        apply_crds(kubectl, [crd("Certificate"), crd("CertificateRequest")])
        rules = [rbac.rule("cert-manager.io", ["certificaterequests"], ["create"])]
        for group, namespace in (("team", "shop"), ("controller", None)):
            role = rbac.role_and_binding(
                group, rules, rbac.group(group), namespace=namespace, component="test"
            )
            kubectl.apply(role)
        wait_until(
            "the policy is in force",
            lambda: issuer_policy.NAME_MESSAGE in refusal(kubectl, dnsNames=[MEMBER]),
            seconds=60,
        )
        yield kubectl


def test_each_name_of_novacron_is_refused_in_a_team_but_not_in_its_own_namespace(kubectl):
    wildcard = "*." + MEMBER.partition(".")[2]
    for name in (*OWN_NAMES, MEMBER.upper(), wildcard, "*.novacron.svc"):
        assert issuer_policy.NAME_MESSAGE in refusal(kubectl, dnsNames=["shop.example.com", name]), name
    assert refusal(kubectl, namespace="novacron", dnsNames=OWN_NAMES) == ""


@pytest.mark.parametrize(
    "spec",
    [
        {"dnsNames": ["shop.example.com", "web.shop.svc", "my-novacron-api", "novacron-api.example.com"]},
        {"commonName": "shop"},
        {"dnsNames": [MEMBER], "isCA": True, "issuerRef": {"kind": "ClusterIssuer", "name": "other"}},
        {"dnsNames": [MEMBER], "issuerRef": {"name": "novacron-ca"}},
    ],
)
def test_own_names_and_other_issuers_are_admitted(kubectl, spec):
    assert refusal(kubectl, **spec) == ""


def test_ca_is_refused(kubectl):
    assert issuer_policy.CA_MESSAGE in refusal(kubectl, commonName="shop", isCA=True)


def test_only_a_namespace_with_vms_gets_the_certificate_of_its_senders(kubectl):
    own, foreign = (list(vm_sender_certificate(REGION, each).dns_names) for each in ("machines", "shop"))
    assert refusal(kubectl, namespace="machines", dnsNames=own) == ""
    for namespace, dns_names in (("shop", foreign), ("machines", foreign), ("machines", [*own, MEMBER])):
        assert issuer_policy.NAME_MESSAGE in refusal(kubectl, namespace=namespace, dnsNames=dns_names)


def test_only_a_controller_for_all_namespaces_sends_requests(kubectl):
    def request_as(group):
        return refusal(
            kubectl, "--as=someone", f"--as-group={group}", "--validate=false", kind="CertificateRequest"
        )

    assert issuer_policy.REQUEST_MESSAGE in request_as("team")
    assert request_as("controller") == ""
