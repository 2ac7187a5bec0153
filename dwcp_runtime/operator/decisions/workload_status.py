"""Evaluate the health of a region's API, agents and replica store from their Kubernetes workloads."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import (
    ComponentHealth,
    Health,
    find_condition,
    is_condition_true,
)


def format_count(count: int, desired: int, noun: str) -> str:
    if count > desired:
        return f"{count} {noun} ({desired} desired)"
    return f"{count} of {desired} {noun}"


def _is_only_scaling(workload: Manifest, previous: Mapping[str, Any], *, observed: bool) -> bool:
    """Return whether a previously ready region's API is only being scaled, as its autoscaler often does.

    That is the case if no pod is outdated and as many pods are ready as before.

    Args:
        previous: The region's previous status.
        observed: Whether the workload's status reflects its latest spec.
    """
    status, desired = status_of(workload), desired_replicas(workload)
    pods = status.get("replicas", 0)
    min_ready = min(desired, (previous.get("api") or {}).get("ready", desired))
    return bool(
        is_condition_true(previous, "Ready")
        # Until the controller has observed the spec, only a different replica count distinguishes scaling
        # from a new version.
        and (observed or pods != desired)
        and status.get("updatedReplicas", 0) == pods
        and status.get("availableReplicas", 0) >= min_ready > 0
    )


def _stopped_api_health(kind: str, min_replicas: int) -> ComponentHealth:
    """Return the health of an API with 0 replicas. An autoscaler does not scale such a workload up."""
    scale_command = f"kubectl scale {kind}/{names.API} -n {names.NAMESPACE} --replicas={min_replicas}"
    message = f"scaled to 0 pods, which disables autoscaling. To start the API, run `{scale_command}`"
    return ComponentHealth(Health.DEGRADED, "ApiStopped", message)


def deployment_health(
    workload: Manifest | None, previous: Mapping[str, Any], min_replicas: int
) -> ComponentHealth:
    if workload is None:
        return ComponentHealth(Health.PROGRESSING, "ApiMissing", "the Deployment does not exist yet")
    status, desired = status_of(workload), desired_replicas(workload)
    if desired == 0:
        return _stopped_api_health("deployment", min_replicas)
    ready, updated = status.get("availableReplicas", 0), status.get("updatedReplicas", 0)
    count_message = format_count(ready, desired, "pods")
    if is_observed(workload) and status.get("replicas", 0) == updated == ready == desired:
        return ComponentHealth(Health.READY, "ApiReady", count_message)
    if find_condition(status, "Progressing").get("status") == "False":
        return ComponentHealth(Health.DEGRADED, "ApiStuck", f"{count_message}, and the rollout has stalled")
    if is_condition_true(status, "ReplicaFailure"):
        failure = find_condition(status, "ReplicaFailure").get("message", "")
        return ComponentHealth(
            Health.PROGRESSING, "FailedCreate", f"{count_message}, and no more can be created: {failure}"
        )
    if _is_only_scaling(workload, previous, observed=is_observed(workload)):
        return ComponentHealth(Health.READY, "ApiReady", count_message)
    return ComponentHealth(Health.PROGRESSING, "ApiRollsOut", count_message)


def rollout_health(
    workload: Manifest | None, deployment: Manifest | None, previous: Mapping[str, Any], min_replicas: int
) -> ComponentHealth:
    """Return the health of the API from the phase that Argo Rollouts reports."""
    if workload is None:
        return ComponentHealth(Health.PROGRESSING, "ApiMissing", "the Rollout does not exist yet")
    if desired_replicas(workload) == 0:
        return _stopped_api_health("rollouts.argoproj.io", min_replicas)
    status = status_of(workload)
    count_message = format_count(status.get("availableReplicas", 0), desired_replicas(workload), "pods")
    # After a switch from rolling updates, the Deployment keeps its pods until the Rollout's are ready.
    if remaining := status_of(deployment).get("availableReplicas", 0):
        count_message += f" in the Rollout and {remaining} still ready in the Deployment"
    # Unlike other kinds, a Rollout has a string in `observedGeneration`.
    observed = status.get("observedGeneration") == str(workload["metadata"]["generation"])
    if status.get("phase") != "Degraded" and _is_only_scaling(workload, previous, observed=observed):
        return ComponentHealth(Health.READY, "ApiReady", count_message)
    if not observed:
        return ComponentHealth(Health.PROGRESSING, "ApiRollsOut", count_message)
    if status.get("phase") == "Healthy":
        return ComponentHealth(Health.READY, "ApiReady", count_message)
    if status.get("phase") == "Degraded":
        reason = status.get("message", "no reason given")
        return ComponentHealth(
            Health.DEGRADED, "ApiTakenBack", f"{count_message}, and the new version was rolled back: {reason}"
        )
    if status.get("stableRS") in (None, status.get("currentPodHash")):
        # Argo Rollouts analyzes neither a Rollout's first version nor its stable one.
        return ComponentHealth(Health.PROGRESSING, "ApiRollsOut", count_message)
    return ComponentHealth(
        Health.PROGRESSING, "ApiRollsOut", f"{count_message}, and the new version is being analyzed"
    )


def daemon_set_health(workload: Manifest | None) -> ComponentHealth:
    if workload is None:
        return ComponentHealth(Health.PROGRESSING, "AgentsMissing", "the DaemonSet does not exist yet")
    status = status_of(workload)
    desired, ready = status.get("desiredNumberScheduled", 0), status.get("numberAvailable", 0)
    count_message = f"{ready} of {desired} nodes"
    if is_observed(workload) and status.get("updatedNumberScheduled", 0) == ready == desired:
        return ComponentHealth(Health.READY, "AgentsReady", count_message)
    return ComponentHealth(Health.PROGRESSING, "AgentsRollOut", count_message)


def store_health(workload: Manifest | None, lost_volumes: Mapping[str, str]) -> ComponentHealth:
    """Return the health of the replica store.

    `lost_volumes` maps PVC names to the volumes that they have lost.
    """
    if workload is None:
        return ComponentHealth(Health.PROGRESSING, "StoreMissing", "the StatefulSet does not exist yet")
    if desired_replicas(workload) == 0:
        return ComponentHealth(Health.PROGRESSING, "StoreStopped", "scaled to 0 pods")
    if is_rolled_out(workload):
        return ComponentHealth(Health.READY, "StoreReady", "the pod is ready")
    if (volume := lost_volumes.get(f"{names.DWCP_DATA}-{names.DWCP_STORE}-0")) is not None:
        message = (
            f"the volume {volume} was lost. To restore its files, see "
            "docs/guides/backup-and-restore.md#restore-received-files"
        )
        return ComponentHealth(Health.DEGRADED, "VolumeLost", message)
    return ComponentHealth(
        Health.PROGRESSING, "StoreRollsOut", "the pod is not ready, so transfers to this region are waiting"
    )


def status_of(workload: Manifest | None) -> dict[str, Any]:
    return (workload or {}).get("status") or {}


def desired_replicas(workload: Manifest) -> int:
    replicas: int = workload["spec"].get("replicas", 1)
    return replicas


def is_observed(workload: Manifest) -> bool:
    """Return whether the workload's status reflects its latest spec."""
    return bool(status_of(workload).get("observedGeneration", 0) >= workload["metadata"]["generation"])


def is_rolled_out(workload: Manifest) -> bool:
    """Return whether a StatefulSet's update is complete. After a revert, the revisions are equal at once."""
    status = status_of(workload)
    has_one_revision = status.get("updateRevision") == status.get("currentRevision")
    return is_observed(workload) and has_one_revision and all_pods_updated(workload)


def all_pods_updated(workload: Manifest) -> bool:
    """Return whether all pods of a StatefulSet are updated and ready."""
    pods, ready = status_of(workload).get("replicas", 0), status_of(workload).get("readyReplicas", 0)
    return bool(status_of(workload).get("updatedReplicas", 0) == pods == ready == desired_replicas(workload))
