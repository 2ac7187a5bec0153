"""Describe how a workload replaces its pods, and how many pods it has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from charts_py.contract.manifest import Manifest
from charts_py.review.fields import at, items, mapping, number
from charts_py.review.model import Reviewed


def restart(review: Reviewed) -> str:
    """For example "20 to 100 pods, maxSurge 1, maxUnavailable 0"."""
    spec = mapping(review.new, "spec")
    if review.is_a("DaemonSet.apps"):
        return f"one pod per node, {at(spec, 'updateStrategy.rollingUpdate.maxUnavailable') or 1} at a time"
    if review.is_a("StatefulSet.apps"):
        # Without `replicas`, NovaCron's operator decides how many consensus members there are.
        return f"{_pods(review, review.new, unset='all pods')}, one at a time"
    rollout = review.new if review.is_a("Rollout.argoproj.io") else None
    rollout = rollout or next(_referring(review, review.new, "Rollout", "spec.workloadRef"), None)
    if rollout is not None:
        strategy = "blue-green" if "blueGreen" in mapping(rollout, "spec.strategy") else "canary"
        return f"{_pods(review, rollout)}, as a {strategy} rollout"
    if at(spec, "strategy.type") == "Recreate":
        return f"{_pods(review, review.new)}, all at once"
    rolling = mapping(spec, "strategy.rollingUpdate")
    surge, unavailable = rolling.get("maxSurge", "25%"), rolling.get("maxUnavailable", "25%")
    return f"{_pods(review, review.new)}, maxSurge {surge}, maxUnavailable {unavailable}"


def pods(count: Any) -> str:
    return f"{count} pod{'' if count == 1 else 's'}"


def _pods(review: Reviewed, workload: Manifest | None, unset: str = "1 pod") -> str:
    for kind in ("HorizontalPodAutoscaler", "FederatedHPA"):
        for scaler in _referring(review, workload, kind, "spec.scaleTargetRef"):
            scope = _federation(review) if kind == "FederatedHPA" else ""
            return (
                _range(number(scaler, "spec.minReplicas", 1), number(scaler, "spec.maxReplicas", 1)) + scope
            )
    for scaler in _referring(review, workload, "ScaledObject", "spec.scaleTargetRef"):
        return _range(number(scaler, "spec.minReplicaCount", 0), number(scaler, "spec.maxReplicaCount", 100))
    replicas = at(workload, "spec.replicas")
    return unset if replicas is None else pods(replicas)


def _range(minimum: int, maximum: int) -> str:
    return pods(minimum) if minimum == maximum else f"{minimum} to {maximum} pods"


def _federation(review: Reviewed) -> str:
    """A FederatedHPA counts the pods of all member clusters together."""
    for policy in review.beside("PropagationPolicy"):
        if any(at(each, "name") == review.object.name for each in items(policy, "spec.resourceSelectors")):
            return f" across {len(items(policy, 'spec.placement.clusterAffinity.clusterNames'))} clusters"
    return " across the federation"


def _referring(review: Reviewed, target: Manifest | None, kind: str, field: str) -> Iterator[Manifest]:
    """The objects of a kind in the target's namespace whose `field` refers to the target."""
    for each in review.beside(kind):
        reference = mapping(each, field)
        if (
            at(each, "metadata.namespace") == at(target, "metadata.namespace")
            and reference.get("name") == at(target, "metadata.name")
            and reference.get("kind", "Deployment") == at(target, "kind")
        ):
            yield each
