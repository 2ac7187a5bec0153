"""Risks of deleting a NetworkPolicy or an AuthorizationPolicy.

A policy isolates the pods that it selects, and allows some traffic. If another policy isolates the same pods,
deleting it only takes that traffic away. Otherwise, it opens the pods to everything.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from charts_py.contract import labels, names, selectors
from charts_py.contract.accessors import mapping, mappings, sequence, string_map, text, texts, value_at
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.resources.mesh import client_identity
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.connections.other_policies import unless_isolated_otherwise
from charts_py.review.model import NETWORK_POLICY, ObjectReview
from charts_py.review.pod_index import PodIndex, deleted_pods, remaining_pods
from charts_py.review.rule_registry import on_prune
from charts_py.review.rules.claims import ends_with_route
from charts_py.review.rules.network import AUTHORIZATION_POLICY, directions

_MEMBERS: Final = ObjectId(group="apps", kind="StatefulSet", namespace=names.NAMESPACE, name=names.CONSENSUS)
_REQUESTS: Final = "ALLOW"
_PRINCIPAL: Final = re.compile(r"[^/]+/ns/([^/*]+)/sa/([^/*]+)")
_OPENED: Final = {
    "Ingress": "its pods accept traffic from every source, because no other policy selects them",
    "Egress": "its pods can connect to every destination, because no other policy selects them",
    _REQUESTS: "its workloads allow all requests, because no other ALLOW policy applies to them",
}


@dataclass(frozen=True, kw_only=True)
class _Isolation:
    """The part of a policy for one direction of traffic, or for one action of Istio."""

    namespace: str
    scope: str
    """`Ingress`, `Egress`, or the action of an AuthorizationPolicy."""
    selector: selectors.Selector
    targets: Any
    """The `targetRefs` of an AuthorizationPolicy, which replace its selector."""
    rules: Sequence[Any]

    @property
    def required_labels(self) -> dict[str, str]:
        return string_map(self.selector, "matchLabels")


@on_prune
def policy_deleted(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if review.old is None or not review.is_a(NETWORK_POLICY, AUTHORIZATION_POLICY):
        return
    if _is_unused_identity_policy(review, cluster):
        return
    for removed in _isolations(review.old):
        if removed.scope == "AUDIT" or _pods_are_deleted(removed, cluster):
            continue
        covering = [other for other in _candidates(removed, cluster) if _covers(other, removed, cluster)]
        lost = [rule for rule in removed.rules if not any(rule in other.rules for other in covering)]
        if removed.scope not in _OPENED:
            if lost:
                consequence = f"the requests that its {removed.scope} rules blocked may pass"
                yield Finding(RiskRule.POLICY_REMOVED, consequence, _KEEP)
        elif not covering:
            risk = Finding(RiskRule.POLICY_REMOVED, _OPENED[removed.scope], _KEEP)
            if review.is_a(NETWORK_POLICY):
                if not review.built_in:
                    risk = _unless_isolated_by_operator(risk, removed, cluster)
                risk = unless_isolated_otherwise(risk, removed.namespace, cluster)
            yield risk
        elif not ends_with_route(review, cluster) and not all(
            _peers_are_deleted(rule, removed, cluster) for rule in lost
        ):
            consequence = "the traffic that only this policy allowed is denied"
            yield Finding(RiskRule.TRAFFIC_DENIED, consequence, "make sure that no running client needs it")


_KEEP: Final = "keep the policy unless its pods are removed too"


def _is_unused_identity_policy(review: ObjectReview, cluster: ClusterChange) -> bool:
    """The policy only guards a header. `etcd_access_weakened` reports members that stop using it."""
    if (review.object.namespace, review.object.name) != (names.NAMESPACE, client_identity.NAME):
        return False
    members = cluster.get(_MEMBERS)
    return members is not None and not client_identity.is_trusted_by(members)


def _unless_isolated_by_operator(risk: Finding, removed: _Isolation, cluster: ClusterChange) -> Finding:
    """Git shows neither the pods of an operator nor the policies that it creates, so it proves no danger."""
    manager = removed.required_labels.get(labels.MANAGED_BY_KEY, "Helm")
    if manager == "Helm" or any(cluster.index(remaining_pods).matching(removed.namespace, removed.selector)):
        return risk
    consequence = f"{risk.problem}, unless {manager} creates one"
    return replace(risk, problem=consequence, severity=Severity.WARNING)


def _isolations(policy: Manifest) -> Iterator[_Isolation]:
    namespace, spec = ObjectId.of(policy).namespace, mapping(policy, "spec")
    if policy["kind"] == "NetworkPolicy":
        selector = mapping(spec, "podSelector")
        for scope in sorted(directions(policy)):
            rules = sequence(spec, scope.lower())
            yield _Isolation(namespace=namespace, scope=scope, selector=selector, targets=None, rules=rules)
        return
    yield _Isolation(
        namespace=namespace,
        scope=text(spec, "action") or _REQUESTS,
        selector=mapping(spec, "selector"),
        targets=spec.get("targetRefs") or spec.get("targetRef"),
        rules=sequence(spec, "rules"),
    )


def _remaining_isolations(cluster: ClusterChange) -> selectors.Index[_Isolation]:
    index: selectors.Index[_Isolation] = selectors.Index()
    for policy in cluster.remaining(NETWORK_POLICY, AUTHORIZATION_POLICY):
        for isolation in _isolations(policy):
            index.add(isolation.namespace, selectors.from_labels(isolation.required_labels), isolation)
    return index


def _candidates(removed: _Isolation, cluster: ClusterChange) -> Iterator[_Isolation]:
    """Yield the remaining policies that can select all pods of a removed one."""
    pod = next(cluster.index(remaining_pods).matching(removed.namespace, removed.selector), None)
    known_labels = {**removed.required_labels, **(pod.labels if pod else {})}
    matching = cluster.index(_remaining_isolations).matching(removed.namespace, known_labels)
    return (other for other in matching if other.scope == removed.scope)


def _covers(other: _Isolation, removed: _Isolation, cluster: ClusterChange) -> bool:
    """Return whether `other` selects every pod that `removed` selects."""
    if other.targets != removed.targets:
        return False
    if other.selector == removed.selector:
        return True
    # Operators create pods that no manifest shows, so the selectors must prove it where they can.
    if not other.selector.get("matchExpressions") and selectors.matches(
        other.selector, removed.required_labels
    ):
        return True
    if selectors.is_empty(removed.selector):
        return False
    pods = list(cluster.index(remaining_pods).matching(removed.namespace, removed.selector))
    return bool(pods) and all(selectors.matches(other.selector, pod.labels) for pod in pods)


def _pods_are_deleted(policy: _Isolation, cluster: ClusterChange) -> bool:
    if policy.targets or any(cluster.index(remaining_pods).matching(policy.namespace, policy.selector)):
        return False
    if policy.namespace in cluster.index(_deleted_namespaces):
        return True
    # A policy for the whole namespace also protects the pods that others create there.
    return not selectors.is_empty(policy.selector) and any(
        cluster.index(deleted_pods).matching(policy.namespace, policy.selector)
    )


def _deleted_namespaces(cluster: ClusterChange) -> set[str]:
    return {ObjectId.of(namespace).name for namespace in cluster.deleted("Namespace")}


def _peers_are_deleted(rule: Any, policy: _Isolation, cluster: ClusterChange) -> bool:
    """Return whether the sync deletes every workload that a rule names as the other end of a connection."""
    peers = mappings(rule, "to" if policy.scope == "Egress" else "from")
    has_pods = _source_has_pods if policy.scope == _REQUESTS else _peer_has_pods
    return bool(peers) and all(
        has_pods(peer, policy.namespace, cluster.index(deleted_pods))
        and not has_pods(peer, policy.namespace, cluster.index(remaining_pods))
        for peer in peers
    )


def _peer_has_pods(peer: Any, namespace: str, pods: PodIndex) -> bool:
    """Return whether a NetworkPolicy peer can match any of the pods."""
    if "ipBlock" in peer:
        return False
    namespaces = [namespace]
    if value_at(peer, "namespaceSelector") is not None:
        named = text(peer, "namespaceSelector", "matchLabels", labels.NAMESPACE_NAME)
        namespaces = [named] if named else list(pods.by_namespace)
    return any(any(pods.matching(name, mapping(peer, "podSelector"))) for name in namespaces)


def _source_has_pods(peer: Any, _: str, pods: PodIndex) -> bool:
    """Return whether an AuthorizationPolicy source names the identity or namespace of any of the pods."""
    for principal in texts(peer, "source", "principals"):
        match = _PRINCIPAL.fullmatch(principal)
        if match and any(pod.service_account == match[2] for pod in pods.by_namespace.get(match[1], ())):
            return True
    return any(name in pods.by_namespace for name in texts(peer, "source", "namespaces"))
