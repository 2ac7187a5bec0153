"""Settings for node autoscaling and spare capacity in a region's cluster."""

from __future__ import annotations

from dataclasses import dataclass
from typing import ClassVar, Final, Literal

from charts_py.contract.schema.patterns import AWS_ROLE, DNS_NAME, NODE_GROUP
from charts_py.contract.schema.setting import CelRule, optional, setting, settings_class
from charts_py.contract.settings import conditions

MAX_GROUPS: Final = 32


@settings_class
class NodeGroup:
    """A group of identical nodes that the autoscaler resizes."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("minNodes",),
            message="minNodes must not exceed maxNodes",
            cel="!has(self.minNodes) || self.minNodes <= self.maxNodes",
        ),
    )

    name: str = setting(
        "Name of the AWS Auto Scaling group (with `cluster-autoscaler`) or of the NodePool (with "
        "`karpenter`).",
        pattern=NODE_GROUP,
    )
    min_nodes: int | None = optional(
        "Minimum number of nodes in the group. Only `cluster-autoscaler` supports it.",
        "1",
        minimum=1,
        maximum=5000,
    )
    max_nodes: int = setting("Maximum number of nodes in the group.", default=100, minimum=1, maximum=5000)
    spot: bool = setting(
        "Whether the group consists of spot instances. etcd members never run on them.", default=False
    )


@dataclass(frozen=True, kw_only=True)
class Nodes:
    """Node autoscaling and spare capacity."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("groups",),
            message="an autoscaler needs groups, the node groups that it may resize",
            cel="!has(self.autoscaler) || (has(self.groups) && size(self.groups) > 0)",
        ),
        CelRule(
            path=("autoscaler",),
            message="groups need an autoscaler: cluster-autoscaler or karpenter",
            cel="has(self.autoscaler) || !has(self.groups) || size(self.groups) == 0",
        ),
        CelRule(
            path=("groups",),
            message="consensus never runs on spot nodes: add a group without spot",
            cel="!has(self.groups) || size(self.groups) == 0 || self.groups.exists(group, !group.spot)",
        ),
        CelRule(
            path=("groups",),
            message="karpenter does not support minNodes; remove it, and use sparePods to keep spare "
            "capacity",
            cel="!has(self.autoscaler) || self.autoscaler != 'karpenter' || !has(self.groups) "
            "|| self.groups.all(group, !has(group.minNodes))",
        ),
    )

    autoscaler: Literal["cluster-autoscaler", "karpenter"] | None = optional(
        "Node autoscaler to configure on AWS. Leave it unset on GKE and AKS, which scale their own node "
        "pools.",
        "none",
    )
    groups: tuple[NodeGroup, ...] = setting(
        "Node groups that the autoscaler resizes. At least one must not be a spot group.",
        default=(),
        max_items=MAX_GROUPS,
        list_key="name",
    )
    role: str | None = optional(
        "ARN of the IAM role that the Cluster Autoscaler assumes.",
        "the role of the EKS Pod Identity association for kube-system/cluster-autoscaler",
        pattern=AWS_ROLE,
        only_if=(conditions.autoscaler("cluster-autoscaler"),),
    )
    node_class: str = setting(
        "Name of the Karpenter EC2NodeClass that all node groups use. You create it; it defines the nodes' "
        "images and disks.",
        default="default",
        pattern=DNS_NAME,
        only_if=(conditions.autoscaler("karpenter"),),
    )
    spare_pods: int = setting(
        "Number of additional API pods for which capacity is kept free. Low-priority placeholder pods "
        "reserve the capacity, and any other pod preempts them.",
        default=0,
        minimum=0,
        maximum=100,
    )
