"""Describe how a workload replaces its pods, and how many pods it has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from charts_py.contract.accessors import integer, mapping, sequence, value_at
from charts_py.contract.manifest import Manifest
from charts_py.review.model import ObjectReview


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
    for kind in ("HorizontalPodAutoscaler", "FederatedHPA"):
        for scaler in _referring_objects(review, workload, kind, "spec.scaleTargetRef"):
            scope = _federation_scope(review) if kind == "FederatedHPA" else ""
            return (
                _range(
                    integer(scaler, "spec", "minReplicas", default=1),
                    integer(scaler, "spec", "maxReplicas", default=1),
                )
                + scope
            )
    for scaler in _referring_objects(review, workload, "ScaledObject", "spec.scaleTargetRef"):
        return _range(
            integer(scaler, "spec", "minReplicaCount", default=0),
            integer(scaler, "spec", "maxReplicaCount", default=100),
        )
    replicas = value_at(workload, "spec", "replicas")
    return unset if replicas is None else format_pod_count(replicas)


def _range(minimum: int, maximum: int) -> str:
    return format_pod_count(minimum) if minimum == maximum else f"{minimum} to {maximum} pods"


def _federation_scope(review: ObjectReview) -> str:
    """Describe the scope of a FederatedHPA, which counts the pods of all member clusters together."""
    for policy in review.region_objects.of_kind("PropagationPolicy"):
        if any(
            value_at(each, "name") == review.object.name
            for each in sequence(policy, "spec", "resourceSelectors")
        ):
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
