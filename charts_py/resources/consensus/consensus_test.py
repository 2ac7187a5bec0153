import math
from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES, Acp, Dwcp, quorum
from charts_py.contract.settings.platform import ServiceMesh
from charts_py.contract.settings.workloads import Consensus, KeyRight
from charts_py.resources.consensus import consensus
from tests.lab import lab

LAB = lab()


def region_with_members(nodes: int) -> Region:
    return replace(LAB, dwcp=Dwcp(acp=Acp(nodes=nodes)))


def all_of_kind(kind: str, region: Region = LAB) -> list[Manifest]:
    return [each for each in consensus.manifests(region) if each["kind"] == kind]


def only_of_kind(kind: str, region: Region = LAB) -> Manifest:
    (manifest,) = all_of_kind(kind, region)
    return manifest


def pod(region: Region = LAB) -> dict[str, Any]:
    return only_of_kind("StatefulSet", region)["spec"]["template"]["spec"]


@pytest.mark.parametrize("present", range(1, max(CONSENSUS_SIZES) + 1))
def test_disruption_budget_keeps_a_quorum_at_every_member_count(present: int):
    sizes = [size for size in CONSENSUS_SIZES if size > 1]
    (share,) = {
        only_of_kind("PodDisruptionBudget", region_with_members(size))["spec"]["minAvailable"]
        for size in sizes
    }
    assert math.ceil(present * int(share.removesuffix("%")) / 100) == quorum(present)


def test_single_member_has_no_disruption_budget():
    assert all_of_kind("PodDisruptionBudget", region_with_members(1)) == []


def test_scaling_up_from_one_member_keeps_the_pod_template():
    assert pod(region_with_members(1)) == pod(region_with_members(3))


def test_members_can_access_only_the_bootstrap_lease():
    create, rest = only_of_kind("Role")["rules"]
    assert (create["resources"], create["verbs"]) == (["leases"], ["create"])
    assert rest["resourceNames"] == ["novacron-consensus-founding"]
    assert "delete" not in rest["verbs"]


def test_member_count_does_not_change_the_manifests():
    assert consensus.manifests(region_with_members(5)) == consensus.manifests(region_with_members(7))


def test_acl_variable_is_set_only_when_configured_and_without_a_mesh():
    def acl_variable(region: Region) -> str | None:
        variables = {each["name"]: each.get("value") for each in pod(region)["containers"][0]["env"]}
        return variables.get(commands.KEY_PERMISSIONS_VARIABLE)

    acl = (KeyRight(name="novacron-api", prefix="api/", may="write"), KeyRight(name="auditor"))
    with_acl = replace(LAB, consensus=Consensus(rights=acl))
    assert acl_variable(LAB) is None
    assert acl_variable(with_acl) == "novacron-api:write:api/ auditor:read:"
    assert acl_variable(replace(LAB, consensus=Consensus(rights=()))) == ""
    assert acl_variable(replace(with_acl, service_mesh=ServiceMesh(enabled=True))) is None


def test_rights_in_mesh_changes_the_members_only_in_a_mesh_with_rights():
    rights, mesh = (KeyRight(name="web", namespace="shop"),), ServiceMesh(enabled=True)
    opted_in = Consensus(rights=rights, rights_in_mesh=True)
    container = pod(replace(LAB, consensus=opted_in, service_mesh=mesh))["containers"][0]
    variables = {each["name"]: each.get("value") for each in container["env"]}
    assert container["args"] == ["consensus", "--mesh-rights"]
    assert variables[commands.KEY_PERMISSIONS_VARIABLE] == "shop/web:read:"
    assert commands.PLAIN_KEYS_VARIABLE not in variables

    assert pod(replace(LAB, consensus=opted_in)) == pod(replace(LAB, consensus=Consensus(rights=rights)))
    in_mesh = replace(LAB, service_mesh=mesh)
    assert pod(replace(in_mesh, consensus=Consensus(rights_in_mesh=True))) == pod(in_mesh)
