from dataclasses import replace

import pytest

from charts_py.contract.access import ports
from charts_py.contract.access.flows import CONSENSUS, WORKLOADS
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Issuer, Security, ServiceMesh
from charts_py.contract.settings.workloads import Consensus, KeyRight
from charts_py.resources.consensus import consensus
from charts_py.resources.mesh import mesh
from charts_py.resources.network import clients, policies
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rules.consensus_clients import (
    certificate_name_taken,
    consensus_client_unlisted,
)

LAB = Region(
    environment="lab", name="one", cluster="one", version="3.7.0", service_mesh=ServiceMesh(enabled=True)
)
WEB = clients.Client(
    workload=ObjectId(group="apps", kind="Deployment", namespace="shop", name="web"),
    labels={"app": "web"},
    selector={"app": "web"},
    service_account="web",
)


def messages(*rights, source=None, workload="consensus", **operation):
    """Check NovaCron's own objects together with the policies that `allow_from` adds."""
    region = replace(LAB, consensus=Consensus(rights=rights))
    workloads = [each for each in WORKLOADS if each.app == f"novacron-{workload}"]
    server = clients.server_of(region, workloads, ports.CONSENSUS_HTTP)
    *_, policy = clients.manifests(region, server, WEB, egress=False)
    policy["spec"]["rules"][0]["to"][0]["operation"].update(operation)
    if source is not None:
        policy["spec"]["rules"][0]["from"] = [{"source": source}]
    return check([*consensus.manifests(region), *mesh.manifests(region), policy])


def check(objects):
    view = ClusterView([(ObjectId.of(each), each) for each in objects])
    return [each.message for each in consensus_client_unlisted.check(view)]


@pytest.mark.parametrize("rights", [[], [KeyRight(name="web")], [KeyRight(name="web", namespace="other")]])
def test_admitted_client_without_an_entry_is_reported_with_the_entry_to_add(rights):
    (message,) = messages(*rights)
    assert "ServiceAccount shop/web " in message
    assert "{name: web, namespace: shop, prefix: PREFIX, may: write}" in message


def test_client_that_the_members_do_not_deny_is_not_reported():
    assert not messages(KeyRight(name="web", namespace="shop"))


def test_only_clients_that_are_admitted_to_keys_need_an_entry():
    assert messages(paths=["/v1/*"])
    assert messages(paths=["/v1/keys/shop/*"])
    assert not messages(paths=["/status"])
    assert not messages(ports=["15020"])
    assert not messages(workload="api")


@pytest.mark.parametrize(
    "source",
    [
        {"namespaces": ["shop"]},
        {"serviceAccounts": ["shop/web"]},
        {"principals": ["cluster.local/ns/shop/*"]},
        {"principals": ["cluster.local/ns/shop/sa/w*"]},
        {"principals": ["*"]},
        {},
    ],
)
def test_every_kind_of_source_needs_an_entry_that_it_matches(source):
    assert len(messages(KeyRight(name="novacron-api"), source=source)) == 1
    assert not messages(KeyRight(name="web", namespace="shop"), source=source)


def without_mesh(*entries, issuer=None, plain_keys=False, peer=None, second_namespace=None):
    """Check a client that mounts the Secret `tls`. With `issuer`, the manifests have its Certificate."""
    region = replace(
        LAB,
        service_mesh=ServiceMesh(),
        security=Security(certificates="cert-manager", issuer=Issuer(name="fleet", kind="ClusterIssuer")),
        consensus=Consensus(rights=tuple(KeyRight(name=name) for name in entries), plain_keys=plain_keys),
    )
    server = clients.server_of(region, [CONSENSUS], ports.CONSENSUS_HTTP)
    (policy,) = clients.manifests(region, server, WEB, egress=False)
    if peer is not None:
        policy["spec"]["ingress"][0]["from"] = [peer]
    pod = {"containers": [{"name": "web"}], "volumes": [{"name": "tls", "secret": {"secretName": "tls"}}]}
    metadata = {"name": "web", "namespace": "shop", "labels": WEB.labels}
    objects = [
        *consensus.manifests(region),
        *policies.manifests(region),
        policy,
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod},
    ]
    if second_namespace:
        second = {**metadata, "name": "worker", "namespace": second_namespace}
        objects.append({"apiVersion": "v1", "kind": "Pod", "metadata": second, "spec": pod})
        objects.append({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "blog"}})
    if issuer is not None:
        reference = {"name": issuer, "kind": "ClusterIssuer"}
        spec = {"secretName": "tls", "dnsNames": ["web.shop"], "issuerRef": reference}
        objects.append(
            {"apiVersion": "cert-manager.io/v1", "kind": "Certificate", "metadata": metadata, "spec": spec}
        )
    return check(objects)


@pytest.mark.parametrize("peer", [None, {"namespaceSelector": {}}])
def test_client_with_a_certificate_from_the_members_issuer_needs_an_entry_for_its_name(peer):
    (message,) = without_mesh("other.example", issuer="fleet", peer=peer)
    assert message.startswith("Pod shop/web may connect")
    assert "{name: web.shop, prefix: PREFIX, may: write}" in message
    assert not without_mesh("web.shop", issuer="fleet", peer=peer)


@pytest.mark.parametrize("peer", [None, {"ipBlock": {"cidr": "10.0.0.0/8"}}, {"podSelector": {}}])
@pytest.mark.parametrize("issuer", [None, "public"])
def test_client_with_an_unknown_certificate_is_reported_unless_an_entry_can_be_its_own(issuer, peer):
    assert len(without_mesh("novacron-api", issuer=issuer, peer=peer)) == 1
    assert not without_mesh("other.example", issuer=issuer, peer=peer)


def test_each_team_with_an_unknown_certificate_needs_its_own_entry():
    peer = {"namespaceSelector": {}, "podSelector": {"matchLabels": WEB.labels}}
    reported = without_mesh("shop.example", peer=peer, second_namespace="blog")
    assert sorted(each.split()[1] for each in reported) == ["blog/worker", "shop/web"]
    assert all("only 1 of 2 such clients" in each for each in reported)
    assert not without_mesh("shop.example", "blog.example", peer=peer, second_namespace="blog")
    assert not without_mesh("shop.example", peer=peer, second_namespace="shop")


def test_plain_keys_need_no_entry():
    assert not without_mesh(plain_keys=True)


def taken_names(*certificates):
    """Check Certificates, each given as its namespace and spec, in a region that grants `shop.example`."""
    region = replace(
        LAB,
        security=Security(certificates="cert-manager", issuer=Issuer(name="fleet")),
        consensus=Consensus(rights=(KeyRight(name="shop.example"),)),
    )
    objects = consensus.manifests(region)
    for number, (namespace, spec) in enumerate(certificates):
        objects.append(
            {
                "apiVersion": "cert-manager.io/v1",
                "kind": "Certificate",
                "metadata": {"name": f"tls-{number}", "namespace": namespace},
                "spec": {"issuerRef": {"kind": "ClusterIssuer", "name": "fleet"}, **spec},
            }
        )
    view = ClusterView([(ObjectId.of(each), each) for each in objects])
    return [(each.object.namespace, each.field) for each in certificate_name_taken.check(view)]


def test_name_with_rights_belongs_to_one_namespace():
    granted, other = {"dnsNames": ["shop.example"]}, {"dnsNames": ["localhost"]}
    assert taken_names(("shop", granted), ("shop", granted), ("shop", other), ("blog", other)) == []
    reported = taken_names(("shop", granted), ("blog", {"dnsNames": ["SHOP.example"]}))
    assert sorted(reported) == [("blog", "spec.dnsNames[0]"), ("shop", "spec.dnsNames[0]")]


def test_team_gets_no_identity_of_novacron_from_the_members_issuer():
    member = {"dnsNames": ["web.shop", "one.lab.consensus.novacron.io"]}
    assert taken_names(("shop", member), ("blog", {"isCA": True})) == [
        ("shop", "spec.dnsNames[1]"),
        ("blog", "spec.isCA"),
    ]
    assert taken_names(("shop", {**member, "issuerRef": {"kind": "ClusterIssuer", "name": "public"}})) == []
