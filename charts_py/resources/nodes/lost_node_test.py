from typing import Any

import pytest

from charts_py.fleet.read import read_fleet
from charts_py.resources import region_layers
from charts_py.resources.nodes import lost_node
from tests.repository import ROOT

NOT_READY, UNREACHABLE = "node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"


def toleration_seconds(tolerations: list[Any]) -> dict[str, int | None]:
    """Return how long a pod tolerates each taint. None means indefinitely."""
    return {
        each["key"]: each.get("tolerationSeconds")
        for each in tolerations
        if each.get("key") in (NOT_READY, UNREACHABLE) and each.get("effect", "NoExecute") == "NoExecute"
    }


def test_stateless_pods_leave_a_lost_node_quickly_and_stateful_pods_keep_the_default() -> None:
    fast = {NOT_READY: 15, UNREACHABLE: 15}
    expected = {"Deployment": fast, "Pooler": fast, "StatefulSet": {}}
    (environment,) = read_fleet(ROOT / "fleet/production.yaml")
    objects = [
        each
        for components in region_layers.manifests(environment.regions[0]).values()
        for manifests in components.values()
        for each in manifests
    ]
    actual = {
        (each["kind"], each["metadata"]["name"]): toleration_seconds(
            each["spec"]["template"]["spec"].get("tolerations", [])
        )
        for each in objects
        if each["kind"] in expected
    }
    assert {kind for kind, _ in actual} == expected.keys()
    assert {each: times for each, times in actual.items() if times != expected[each[0]]} == {}


@pytest.mark.parametrize(
    ("user_toleration", "expected"),
    [
        ({"key": UNREACHABLE, "tolerationSeconds": 600}, {NOT_READY: 15, UNREACHABLE: 600}),
        ({"key": UNREACHABLE, "effect": "NoExecute"}, {NOT_READY: 15, UNREACHABLE: None}),
        ({"key": UNREACHABLE, "effect": "NoSchedule"}, {NOT_READY: 15, UNREACHABLE: 15}),
        ({"key": "gpu"}, {NOT_READY: 15, UNREACHABLE: 15}),
        ({}, {}),
    ],
)
def test_fleet_toleration_overrides_the_default_for_the_same_taint(
    user_toleration: dict[str, Any], expected: dict[str, int | None]
) -> None:
    merged = lost_node.merge_tolerations(lost_node.tolerations(), [user_toleration])
    assert user_toleration in merged
    assert toleration_seconds(merged) == expected
