"""Describe how a workload replaces its pods, and which objects decide how many pods it has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from charts_py.contract.accessors import mapping, mappings, sequence, value_at
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.workload_kinds import (
    AUTOSCALER_KINDS,
    FEDERATED_HPA,
    ROLLOUT,
    autoscaler_kind,
    scale_target,
    template_owner,
)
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
    rollout = review.new if review.is_a(ROLLOUT) else rollout_of(review, review.object)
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
    for autoscaler in autoscalers_of(review, ObjectId.of(workload or {})):
        kind = autoscaler_kind(autoscaler)
        minimum, maximum = kind.minimum.of(autoscaler), kind.maximum.of(autoscaler)
        count = format_pod_count(minimum) if minimum == maximum else f"{minimum} to {maximum} pods"
        is_federated = qualified_kind(ObjectId.of(autoscaler)) == FEDERATED_HPA
        return count + (_federation_scope(review) if is_federated else "")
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


def autoscalers_of(review: ObjectReview, workload: ObjectId) -> Iterator[Manifest]:
    """Yield the autoscalers that scale a workload after the change."""
    for kind in AUTOSCALER_KINDS:
        for autoscaler in _referring(review, kind, "spec.scaleTargetRef", workload):
            if scale_target(ObjectId.of(autoscaler), autoscaler).kind == workload.kind:
                yield autoscaler


def rollout_of(review: ObjectReview, workload: ObjectId) -> Manifest | None:
    """Return the Rollout that runs the pods of a workload after the change. The workload then has none."""
    for rollout in _referring(review, ROLLOUT, "spec.workloadRef", workload):
        if template_owner(ObjectId.of(rollout), rollout).kind == workload.kind:
            return rollout
    return None


def remaining_workload(review: ObjectReview, workload: ObjectId) -> Manifest | None:
    """Return a workload of the review's region as it is after the change, or None if there is none."""
    found = review.region_objects.referring(workload.kind, "metadata", workload.namespace, workload.name)
    return next(iter(found), None)


def _referring(review: ObjectReview, kind: str, field: str, target: ObjectId) -> Iterator[Manifest]:
    """Yield the objects of a kind in the target's namespace whose `field` has the target's name."""
    for each in review.region_objects.referring(kind.partition(".")[0], field, target.namespace, target.name):
        if qualified_kind(ObjectId.of(each)) == kind:
            yield each
