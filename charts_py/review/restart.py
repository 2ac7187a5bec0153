"""Describe how a workload replaces its pods, and how many pods it has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

from charts_py.contract.accessors import integer, mapping, mappings, sequence, value_at
from charts_py.contract.manifest import Manifest
from charts_py.review.model import ObjectReview

_AUTOSCALERS: Final = {
    "HorizontalPodAutoscaler": ("minReplicas", 1, "maxReplicas", 1),
    "FederatedHPA": ("minReplicas", 1, "maxReplicas", 1),
    "ScaledObject": ("minReplicaCount", 0, "maxReplicaCount", 100),
}
"""The field and the default of each kind's minimum, and then of its maximum."""


def describe_restart(review: ObjectReview) -> str:
    """Describe the rollout, for example as "20 to 100 pods, maxSurge 1, maxUnavailable 0"."""
    spec = mapping(review.new, "spec")
    if review.is_a("DaemonSet.apps"):
        max_unavailable = value_at(spec, "updateStrategy", "rollingUpdate", "maxUnavailable") or 1
        return f"one pod per node, {max_unavailable} at a time"
    if review.is_a("StatefulSet.apps"):
        # Without `replicas`, NovaCron's operator decides how many consensus members there are.
        return f"{_describe_replicas(review, review.new, unset='all pods')}, one at a time"
    rollout = review.new if review.is_a("Rollout.argoproj.io") else None
    rollout = rollout or next(_referring_objects(review, review.new, "Rollout", "spec.workloadRef"), None)
    if rollout is not None:
        strategy = "blue-green" if "blueGreen" in mapping(rollout, "spec", "strategy") else "canary"
        return f"{_describe_replicas(review, rollout)}, as a {strategy} rollout"
    if value_at(spec, "strategy", "type") == "Recreate":
        return f"{_describe_replicas(review, review.new)}, all at once"
    rolling = mapping(spec, "strategy", "rollingUpdate")
    surge, unavailable = rolling.get("maxSurge", "25%"), rolling.get("maxUnavailable", "25%")
    return f"{_describe_replicas(review, review.new)}, maxSurge {surge}, maxUnavailable {unavailable}"


def format_pod_count(count: Any) -> str:
    return f"{count} pod{'' if count == 1 else 's'}"


def _describe_replicas(review: ObjectReview, workload: Manifest | None, unset: str = "1 pod") -> str:
    for kind, (minimum_key, default_minimum, maximum_key, default_maximum) in _AUTOSCALERS.items():
        for scaler in _referring_objects(review, workload, kind, "spec.scaleTargetRef"):
            minimum = integer(scaler, "spec", minimum_key, default=default_minimum)
            maximum = integer(scaler, "spec", maximum_key, default=default_maximum)
            count = format_pod_count(minimum) if minimum == maximum else f"{minimum} to {maximum} pods"
            return count + (_federation_scope(review) if kind == "FederatedHPA" else "")
    replicas = value_at(workload, "spec", "replicas")
    return unset if replicas is None else format_pod_count(replicas)


def _federation_scope(review: ObjectReview) -> str:
    """Describe the scope of a FederatedHPA, which counts the pods of all member clusters together."""
    for policy in review.region_objects.of_kind("PropagationPolicy"):
        selectors = mappings(policy, "spec", "resourceSelectors")
        if any(selector.get("name") == review.object.name for selector in selectors):
            clusters = sequence(policy, "spec", "placement", "clusterAffinity", "clusterNames")
            return f" across {len(clusters)} clusters"
    return " across the federation"


def _referring_objects(
    review: ObjectReview, target: Manifest | None, kind: str, field: str
) -> Iterator[Manifest]:
    """Yield the objects of a kind in the target's namespace whose `field` refers to the target."""
    namespace, name = value_at(target, "metadata", "namespace"), value_at(target, "metadata", "name")
    for candidate in review.region_objects.referring(kind, field, namespace, name):
        if mapping(candidate, *field.split(".")).get("kind", "Deployment") == value_at(target, "kind"):
            yield candidate
