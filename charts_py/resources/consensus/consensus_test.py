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


@pytest.mark.parametrize("has_mesh", [False, True])
@pytest.mark.parametrize(
    ("rights", "entries"),
    [
        (None, ""),
        ((), ""),
        (
            (KeyRight(name="web", namespace="shop", prefix="shop/", may="write"), KeyRight(name="auditor")),
            "shop/web:write:shop/ auditor:read:",
        ),
    ],
)
def test_members_always_get_an_access_control_list(has_mesh, rights, entries):
    arguments, variables = access_settings(Consensus(rights=rights), has_mesh=has_mesh)
    assert variables == {commands.KEY_PERMISSIONS_VARIABLE: entries}
    assert arguments == ["consensus", *["--mesh-rights"] * has_mesh]


def test_plain_keys_replace_the_list_only_outside_a_mesh():
    plain = Consensus(plain_keys=True)
    assert access_settings(plain, has_mesh=False) == (["consensus"], {commands.PLAIN_KEYS_VARIABLE: "true"})
    assert access_settings(plain, has_mesh=True) == access_settings(Consensus(), has_mesh=True)


def access_settings(settings, *, has_mesh):
    region = replace(LAB, consensus=settings, service_mesh=ServiceMesh(enabled=has_mesh))
    (container,) = pod(region)["containers"]
    relevant = (commands.KEY_PERMISSIONS_VARIABLE, commands.PLAIN_KEYS_VARIABLE)
    variables = {each["name"]: each["value"] for each in container["env"] if each["name"] in relevant}
    return container["args"], variables
