from dataclasses import replace

import pytest

from charts_py.contract.access import ports
from charts_py.contract.access.flows import WORKLOADS
from charts_py.contract.manifest import ObjectId
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import ServiceMesh
from charts_py.contract.settings.workloads import Consensus, KeyRight
from charts_py.resources.consensus import consensus
from charts_py.resources.mesh import mesh
from charts_py.resources.network import clients
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.rules.consensus_clients import consensus_client_unlisted

LAB = Region(
    environment="lab", name="one", cluster="one", version="3.7.0", service_mesh=ServiceMesh(enabled=True)
)
WEB = clients.Client(
    workload=ObjectId(group="apps", kind="Deployment", namespace="shop", name="web"),
    labels={"app": "web"},
    selector={"app": "web"},
    service_account="web",
)


def messages(*rights, enforced=True, workload="consensus", **operation):
    """Check NovaCron's own objects together with the policies that `allow_from` adds."""
    region = replace(LAB, consensus=Consensus(rights=rights, rights_in_mesh=enforced))
    workloads = [each for each in WORKLOADS if each.app == f"novacron-{workload}"]
    server = clients.server_of(region, workloads, ports.CONSENSUS_HTTP)
    *_, policy = clients.manifests(region, server, WEB, egress=False)
    policy["spec"]["rules"][0]["to"][0]["operation"].update(operation)
    objects = [*consensus.manifests(region), *mesh.manifests(region), policy]
    view = ClusterView([(ObjectId.of(each), each) for each in objects])
    return [message for _, _, message in consensus_client_unlisted.check(view)]


@pytest.mark.parametrize("rights", [[], [KeyRight(name="web")], [KeyRight(name="web", namespace="other")]])
def test_admitted_client_without_an_entry_is_reported_with_the_entry_to_add(rights):
    (message,) = messages(*rights)
    assert "ServiceAccount shop/web " in message
    assert "{name: web, namespace: shop, prefix: PREFIX, may: write}" in message


def test_client_that_the_members_do_not_deny_is_not_reported():
    assert not messages(KeyRight(name="web", namespace="shop"))
    assert not messages(enforced=False)


def test_only_clients_that_are_admitted_to_keys_need_an_entry():
    assert messages(paths=["/v1/*"])
    assert messages(paths=["/v1/keys/shop/*"])
    assert not messages(paths=["/status"])
    assert not messages(ports=["15020"])
    assert not messages(workload="api")
