from typing import Any

import pytest

from charts_py.fleet.read import read_fleet
from charts_py.resources import region_layers
from charts_py.resources.nodes import lost_node
from tests.repository import ROOT

NOT_READY, UNREACHABLE = "node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"


def seconds(tolerations: list[Any]) -> dict[str, int | None]:
    """For how long a pod stays, by the taint; None: for ever."""
    return {
        each["key"]: each.get("tolerationSeconds")
        for each in tolerations
        if each.get("key") in (NOT_READY, UNREACHABLE) and each.get("effect", "NoExecute") == "NoExecute"
    }


def test_pods_that_may_run_twice_leave_a_lost_node_within_seconds_and_those_with_a_volume_wait() -> None:
    hurried = {NOT_READY: 15, UNREACHABLE: 15}
    expected = {"Deployment": hurried, "Pooler": hurried, "StatefulSet": {}}
    (environment,) = read_fleet([ROOT / "fleet/production.yaml"])
    objects = [
        each
        for components in region_layers.manifests(environment.regions[0]).values()
        for held in components.values()
        for each in held
    ]
    found = {
        (each["kind"], each["metadata"]["name"]): seconds(
            each["spec"]["template"]["spec"].get("tolerations", [])
        )
        for each in objects
        if each["kind"] in expected
    }
    assert {kind for kind, _ in found} == expected.keys()
    assert {each: times for each, times in found.items() if times != expected[each[0]]} == {}


@pytest.mark.parametrize(
    ("own", "left"),
    [
        ({"key": UNREACHABLE, "tolerationSeconds": 600}, {NOT_READY: 15, UNREACHABLE: 600}),
        ({"key": UNREACHABLE, "effect": "NoExecute"}, {NOT_READY: 15, UNREACHABLE: None}),
        ({"key": UNREACHABLE, "effect": "NoSchedule"}, {NOT_READY: 15, UNREACHABLE: 15}),
        ({"key": "gpu"}, {NOT_READY: 15, UNREACHABLE: 15}),
        ({}, {}),
    ],
)
def test_the_fleet_s_own_toleration_of_a_lost_node_holds_in_place_of_ours(
    own: dict[str, Any], left: dict[str, int | None]
) -> None:
    joined = lost_node.joined(lost_node.tolerations(), [own])
    assert own in joined
    assert seconds(joined) == left
