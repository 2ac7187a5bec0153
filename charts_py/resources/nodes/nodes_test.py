from dataclasses import replace
from typing import Any

import pytest

from charts_py.contract.clouds import CLOUDS
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.schema.quantity import parse
from charts_py.contract.settings.images import Images
from charts_py.contract.settings.nodes import NodeGroup, Nodes
from charts_py.resources import namespaces, priority_classes
from charts_py.resources.nodes import nodes, spot
from tests.lab import lab

LAB = lab(provider="aws")
GROUPS = (NodeGroup(name="steady", min_nodes=10), NodeGroup(name="cheap", max_nodes=20, spot=True))
WITH_AUTOSCALER = replace(LAB, nodes=Nodes(autoscaler="cluster-autoscaler", groups=GROUPS))
WITH_KARPENTER = replace(
    LAB,
    nodes=Nodes(autoscaler="karpenter", groups=(NodeGroup(name="steady"), GROUPS[1])),
)


def objects_by_name(region: Region) -> dict[tuple[str, str], Manifest]:
    return {(each["kind"], each["metadata"]["name"]): each for each in nodes.manifests(region)}


def test_cluster_autoscaler_can_write_only_nodes_evictions_pod_status_and_events() -> None:
    rules: list[dict[str, Any]] = objects_by_name(WITH_AUTOSCALER)["ClusterRole", "cluster-autoscaler"][
        "rules"
    ]
    changed = {
        resource
        for rule in rules
        for resource in rule["resources"]
        if not set(rule["verbs"]) <= {"get", "list", "watch"}
    }
    assert changed == {"events", "nodes", "pods/eviction", "pods/status"}


def test_only_spot_node_pool_has_the_taint_that_api_pods_tolerate() -> None:
    steady, cheap = (
        objects_by_name(WITH_KARPENTER)["NodePool", name]["spec"] for name in ("steady", "cheap")
    )
    assert "taints" not in steady["template"]["spec"]
    (taint,) = cheap["template"]["spec"]["taints"]
    assert {**taint, "operator": "Equal"} in spot.tolerations(CLOUDS["aws"])
    assert (steady["limits"], cheap["limits"]) == ({"nodes": 100}, {"nodes": 20})


def test_placeholder_pods_match_api_pod_size_and_have_the_lowest_priority() -> None:
    with_spare = replace(LAB, nodes=Nodes(spare_pods=5))
    spec = objects_by_name(with_spare)["Deployment", "novacron-spare-room"]["spec"]
    (container,) = spec["template"]["spec"]["containers"]
    assert (spec["replicas"], container["resources"]) == (5, LAB.api.resources.manifest())
    priority = objects_by_name(with_spare)["PriorityClass", spec["template"]["spec"]["priorityClassName"]][
        "value"
    ]
    assert priority < 0 < min(each["value"] for each in priority_classes.manifests(LAB))


def test_quota_includes_placeholder_pods() -> None:
    without, with_spare = (
        parse(namespaces.quota(replace(LAB, nodes=Nodes(spare_pods=count)))["pods"]).nano // 10**9
        for count in (0, 50)
    )
    assert with_spare - without >= 50


@pytest.mark.parametrize(("built", "launched"), [("arm64", "arm64"), ("amd64", "amd64"), (None, "amd64")])
def test_node_pools_launch_the_architecture_of_the_images(built, launched) -> None:
    steady, cheap = nodes.node_pools(replace(WITH_KARPENTER, images=Images(architecture=built)))
    expected = {"key": "kubernetes.io/arch", "operator": "In", "values": [launched]}
    for pool in (steady, cheap):
        assert expected in pool["spec"]["template"]["spec"]["requirements"]
