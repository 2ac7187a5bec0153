"""Find the network policies that NovaCron does not evaluate, and that can therefore prevent a danger."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import ObjectId
from charts_py.review.cluster_change import ClusterChange

_NAMESPACED_PLUGIN_POLICIES: Final = (
    "CiliumNetworkPolicy.cilium.io",
    "NetworkPolicy.projectcalico.org",
    "NetworkPolicy.crd.projectcalico.org",
)
_CLUSTER_POLICIES: Final = (
    "CiliumClusterwideNetworkPolicy.cilium.io",
    "GlobalNetworkPolicy.projectcalico.org",
    "GlobalNetworkPolicy.crd.projectcalico.org",
    "AdminNetworkPolicy.policy.networking.k8s.io",
    "ClusterNetworkPolicy.policy.networking.k8s.io",
)
UNANALYZED_KINDS: Final = (*_NAMESPACED_PLUGIN_POLICIES, *_CLUSTER_POLICIES)


def unanalyzed_policy(namespace: str, cluster: ClusterChange) -> ObjectId | None:
    """Return one such policy that may apply to the pods of a namespace."""
    policies = cluster.index(_by_namespace)
    return policies.get(namespace) or policies.get(None)


def unless_isolated_otherwise(risk: Finding, namespace: str, cluster: ClusterChange) -> Finding:
    """Lower the danger of lost isolation to a warning if such a policy may still isolate the pods."""
    policy = unanalyzed_policy(namespace, cluster)
    if policy is None:
        return risk
    consequence = f"{risk.problem}; {policy} was not analyzed, and may still restrict the traffic"
    return replace(risk, problem=consequence, severity=Severity.WARNING)


def _by_namespace(cluster: ClusterChange) -> dict[str | None, ObjectId]:
    policies: dict[str | None, ObjectId] = {}
    for identity in map(ObjectId.of, cluster.remaining(*_NAMESPACED_PLUGIN_POLICIES)):
        policies.setdefault(identity.namespace, identity)
    for identity in map(ObjectId.of, cluster.remaining(*_CLUSTER_POLICIES)):
        policies.setdefault(None, identity)
    return policies
