"""Model the nodes that Karpenter or the Cluster Autoscaler could add. No I/O.

Cloud quotas and the sizes of instance types are unknown, so such a node is a possibility, not a promise.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from charts_py.contract import clouds, labels, names
from charts_py.contract.accessors import mapping, mappings, string_map, text, texts
from charts_py.contract.manifest import Manifest
from charts_py.contract.node_filters import (
    Node,
    Pod,
    capacity_obstacle,
    eligibility_obstacle,
    topology_obstacles,
)
from charts_py.contract.region import Region
from charts_py.contract.scheduling import Object, allows_label, amounts, node_terms
from charts_py.doctor.scheduler import Schedule
from charts_py.doctor.workloads import of_kind

NODE_POOLS_PATH: Final = "/apis/karpenter.sh/v1/nodepools"
NODE_CLASSES_PATH: Final = "/apis/karpenter.k8s.aws/v1/ec2nodeclasses"
STATUS_PATH: Final = f"/api/v1/namespaces/{names.KUBE_NAMESPACE}/configmaps/{names.AUTOSCALER_STATUS}"
PATHS: Final = (NODE_POOLS_PATH, NODE_CLASSES_PATH, STATUS_PATH)

_GROUP_SIZES: Final = re.compile(r"cloudProviderTarget[=:] ?(\d+).*?maxSize[=:] ?(\d+)", re.DOTALL)
"""Matches a node group in the Cluster Autoscaler's status, which is YAML or, in older versions, prose."""

_PROVIDER_LABEL: Final = re.compile(r"[^/]*(kubernetes\.io|karpenter\.|amazonaws\.com|azure\.com)[^/]*/")
"""Matches the labels that Karpenter's nodes have even if their NodePool does not mention them."""

_UNLIMITED: Final = "1Ei"


class Autoscalers:
    """The autoscalers that the cluster has, or that the region's manifests add."""

    def __init__(
        self, region: Region, manifests: Sequence[Manifest], responses: Mapping[str, object]
    ) -> None:
        self._pools: dict[str, Object] = {}
        for pool in (*mappings(responses[NODE_POOLS_PATH], "items"), *of_kind(manifests, "NodePool")):
            self._pools[text(pool, "metadata", "name")] = pool

        self._classes_with_default_disk = set()
        for node_class in mappings(responses[NODE_CLASSES_PATH], "items"):
            if not mapping(node_class, "spec").keys() & {"blockDeviceMappings", "instanceStorePolicy"}:
                self._classes_with_default_disk.add(text(node_class, "metadata", "name"))

        groups = _GROUP_SIZES.findall(text(responses[STATUS_PATH], "data", "status"))
        growing_sizes = [int(size) for size, maximum in groups if int(size) < int(maximum)]
        is_planned = region.nodes is not None and region.nodes.autoscaler == "cluster-autoscaler"
        self._can_grow = bool(growing_sizes) if groups else is_planned
        self._has_empty_group = 0 in growing_sizes

    def source_of_node(self, pod: Pod, schedule: Schedule) -> str:
        """Return the autoscaler that could add a node for the pod, or ""."""
        daemons = [each.workload.pod for each in schedule.placements if each.workload.on_every_node]
        for node in self.pool_nodes(pod):
            node.pods = [each for each in daemons if not eligibility_obstacle(each, node)]
            if not capacity_obstacle(pod, node):
                return node.name
        # The nodes of an empty group are unknown.
        if self._has_empty_group or (self._can_grow and _fits_on_a_copy(pod, schedule)):
            return "the Cluster Autoscaler"
        return ""

    def pool_nodes(self, pod: Pod) -> Iterator[Node]:
        """Yield the largest empty node of each Karpenter NodePool whose labels and taints suit the pod."""
        for name, pool in self._pools.items():
            spec = mapping(pool, "spec", "template", "spec")
            size = {**dict.fromkeys(pod.requests, _UNLIMITED), **mapping(pool, "spec", "limits")}
            node_class = mapping(spec, "nodeClassRef")
            if (
                node_class.get("kind") == "EC2NodeClass"
                and node_class.get("name") in self._classes_with_default_disk
            ):
                size["ephemeral-storage"] = clouds.EKS_DEFAULT_NODE_DISK
            for term in node_terms(pod.spec) or [{}]:
                node = Node(
                    name=f"NodePool {name}",
                    labels=_best_labels(pool, pod, term),
                    taints=mappings(spec, "taints"),
                    allocatable=amounts(size),
                )
                if not eligibility_obstacle(pod, node):
                    yield node
                    break


def _best_labels(pool: Object, pod: Pod, term: Object) -> dict[str, str]:
    """Choose, among the labels that the pool allows, those that meet the pod's selector and affinity term."""
    offered = mappings(pool, "spec", "template", "spec", "requirements")
    desired = mappings(term, "matchExpressions")
    for key, value in string_map(pod.spec, "nodeSelector").items():
        desired.append({"key": key, "operator": "In", "values": [value]})

    chosen = {}
    for key in {text(each, "key") for each in desired}:
        of_pool = [each for each in offered if each.get("key") == key]
        of_pod = [each for each in desired if each.get("key") == key]
        if not of_pool and not _PROVIDER_LABEL.match(key):
            continue
        values = ["any"]
        for requirement in (*of_pool, *of_pod):
            values += texts(requirement, "values")
        for value in values:
            if allows_label(of_pool, key, value):
                chosen[key] = value
                if allows_label(of_pod, key, value):
                    break
    fixed = string_map(pool, "spec", "template", "metadata", "labels")
    return {**chosen, **fixed, "karpenter.sh/nodepool": text(pool, "metadata", "name")}


def _fits_on_a_copy(pod: Pod, schedule: Schedule) -> bool:
    """Return whether the pod fits on a new node like an existing one, which is all that a node group adds."""
    copies = []
    for node in schedule.nodes:
        name = f"copy of {node.name}"
        daemons = [each for each in node.pods if each in schedule.daemon_pods]
        copies.append(replace(node, name=name, labels={**node.labels, labels.HOSTNAME: name}, pods=daemons))
    ruled_out = topology_obstacles(pod, [*schedule.nodes, *copies])
    return any(
        node not in ruled_out and not eligibility_obstacle(pod, node) and not capacity_obstacle(pod, node)
        for node in copies
    )
