"""Generate a region's node autoscaling: the Cluster Autoscaler or Karpenter NodePools, and spare capacity."""

from __future__ import annotations

from typing import Any

from charts_py.contract.clouds import KARPENTER_SPOT
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.contract.settings.nodes import NodeGroup, Nodes
from charts_py.resources.nodes import cluster_autoscaler, spare_capacity
from charts_py.resources.objects import add_on


def manifests(region: Region) -> list[Manifest]:
    """Return the objects of at most one autoscaler, and the placeholder pods that reserve spare capacity."""
    return [
        *cluster_autoscaler.manifests(region),
        *node_pools(region),
        *spare_capacity.manifests(region),
    ]


def node_pools(region: Region) -> list[Manifest]:
    nodes = region.nodes
    if nodes is None or nodes.autoscaler != "karpenter":
        return []
    architecture = region.images.architecture or "amd64"
    return [_pool(nodes, group, architecture) for group in nodes.groups]


def externals(region: Region) -> tuple[ExternalObject, ...]:
    if not node_pools(region) or region.nodes is None:
        return ()
    kind = "EC2NodeClass.karpenter.k8s.aws"
    return (ExternalObject.create(kind, region.nodes.node_class, "your Karpenter administrator"),)


def _pool(nodes: Nodes, group: NodeGroup, architecture: str) -> Manifest:
    capacity = KARPENTER_SPOT
    capacity_type = capacity.value if group.spot else "on-demand"
    node: dict[str, Any] = {
        # Karpenter ignores budgets when nodes expire, so it would replace all nodes of the same age at once.
        # Drifted nodes, such as those with an old image, are still replaced within the budgets.
        "expireAfter": "Never",
        "nodeClassRef": {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": nodes.node_class},
        "requirements": [
            {"key": capacity.key, "operator": "In", "values": [capacity_type]},
            {"key": "kubernetes.io/os", "operator": "In", "values": ["linux"]},
            {"key": "kubernetes.io/arch", "operator": "In", "values": [architecture]},
        ],
    }
    if group.spot:
        # The etcd members do not tolerate this taint.
        node["taints"] = [{"key": capacity.key, "value": capacity.value, "effect": "NoSchedule"}]
    spec = {
        "template": {"spec": node},
        "limits": {"nodes": group.max_nodes},
        "disruption": {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "5m"},
    }
    return add_on("karpenter.sh/v1", "NodePool", group.name, component="nodes", spec=spec)
