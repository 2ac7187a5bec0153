"""How the workloads of a region are beside its consensus, each by its own Kubernetes object."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from dwcp_runtime.operator.decisions.conditions import Part, State, condition, holds


def _only_scales(found: Manifest, before: Mapping[str, Any], *, observed: bool) -> bool:
    """Whether the API of a region that was ready gets another number of pods, as its autoscaler asks for now
    and then: none is old, and as many as before are ready. observed: whether its status speaks of its newest
    spec."""
    status, wanted = status_of(found), replicas(found)
    pods = status.get("replicas", 0)
    enough = min(wanted, (before.get("api") or {}).get("ready", wanted))
    return bool(
        holds(before, "Ready")
        # Before its controller has looked, only another number tells this from a new version.
        and (observed or pods != wanted)
        and status.get("updatedReplicas", 0) == pods
        and status.get("availableReplicas", 0) >= enough > 0
    )


def _stopped(kind: str, fewest: int) -> Part:
    """An autoscaler leaves a workload alone that has 0 replicas."""
    start = f"kubectl scale {kind}/{names.API} -n {names.NAMESPACE} --replicas={fewest}"
    told = f"scaled to 0 pods, which disables autoscaling. To start the API, run `{start}`"
    return Part(State.BROKEN, "ApiStopped", told)


def deployment(found: Manifest | None, before: Mapping[str, Any], fewest: int) -> Part:
    if found is None:
        return Part(State.CHANGING, "ApiMissing", "the Deployment does not exist yet")
    status, wanted = status_of(found), replicas(found)
    if wanted == 0:
        return _stopped("deployment", fewest)
    ready, updated = status.get("availableReplicas", 0), status.get("updatedReplicas", 0)
    counted = f"{ready} of {wanted} pods"
    if _is_observed(found) and status.get("replicas", 0) == updated == ready == wanted:
        return Part(State.READY, "ApiReady", counted)
    if condition(status, "Progressing").get("status") == "False":
        return Part(State.BROKEN, "ApiStuck", f"{counted}, and the rollout has stalled")
    if holds(status, "ReplicaFailure"):
        refused = condition(status, "ReplicaFailure").get("message", "")
        return Part(State.CHANGING, "FailedCreate", f"{counted}, and no more can be created: {refused}")
    if _only_scales(found, before, observed=_is_observed(found)):
        return Part(State.READY, "ApiReady", counted)
    return Part(State.CHANGING, "ApiRollsOut", counted)


def rollout(found: Manifest | None, before: Mapping[str, Any], fewest: int) -> Part:
    """By the phase that Argo Rollouts gives it."""
    if found is None:
        return Part(State.CHANGING, "ApiMissing", "the Rollout does not exist yet")
    if replicas(found) == 0:
        return _stopped("rollouts.argoproj.io", fewest)
    status = status_of(found)
    counted = f"{status.get('availableReplicas', 0)} of {replicas(found)} pods"
    # Of this kind alone it is a text.
    observed = status.get("observedGeneration") == str(found["metadata"]["generation"])
    if status.get("phase") != "Degraded" and _only_scales(found, before, observed=observed):
        return Part(State.READY, "ApiReady", counted)
    if not observed:
        return Part(State.CHANGING, "ApiRollsOut", counted)
    if status.get("phase") == "Healthy":
        return Part(State.READY, "ApiReady", counted)
    if status.get("phase") == "Degraded":
        why = status.get("message", "no reason given")
        return Part(State.BROKEN, "ApiTakenBack", f"{counted}, and the new version was rolled back: {why}")
    return Part(State.CHANGING, "ApiRollsOut", f"{counted}, and the new version is being analyzed")


def daemon_set(found: Manifest | None) -> Part:
    if found is None:
        return Part(State.CHANGING, "AgentsMissing", "the DaemonSet does not exist yet")
    status = status_of(found)
    wanted, ready = status.get("desiredNumberScheduled", 0), status.get("numberAvailable", 0)
    counted = f"{ready} of {wanted} nodes"
    if _is_observed(found) and status.get("updatedNumberScheduled", 0) == ready == wanted:
        return Part(State.READY, "AgentsReady", counted)
    return Part(State.CHANGING, "AgentsRollOut", counted)


def store(found: Manifest | None, lost: Mapping[str, str]) -> Part:
    """lost: volumes that are gone, by the claim that was bound to them."""
    if found is None:
        return Part(State.CHANGING, "StoreMissing", "the StatefulSet does not exist yet")
    if replicas(found) == 0:
        return Part(State.CHANGING, "StoreStopped", "scaled to 0 pods")
    if is_complete(found):
        return Part(State.READY, "StoreReady", "the pod is ready")
    if (volume := lost.get(f"{names.DWCP_DATA}-{names.DWCP_STORE}-0")) is not None:
        told = (
            f"the volume {volume} was lost. To restore its files, see "
            "docs/guides/backup-and-restore.md#restore-received-files"
        )
        return Part(State.BROKEN, "VolumeLost", told)
    return Part(
        State.CHANGING, "StoreRollsOut", "the pod is not ready, so transfers to this region are waiting"
    )


def status_of(of: Manifest | None) -> dict[str, Any]:
    return (of or {}).get("status") or {}


def replicas(of: Manifest) -> int:
    found: int = of["spec"].get("replicas", 1)
    return found


def _is_observed(found: Manifest) -> bool:
    """Whether its status speaks of its newest spec."""
    return bool(status_of(found).get("observedGeneration", 0) >= found["metadata"]["generation"])


def has_one_revision(found: Manifest) -> bool:
    """Whether no pod of a StatefulSet is to be replaced."""
    status = status_of(found)
    return _is_observed(found) and status.get("updateRevision") == status.get("currentRevision")


def is_complete(found: Manifest) -> bool:
    """Whether all pods of a StatefulSet are new and ready."""
    pods, ready = status_of(found).get("replicas", 0), status_of(found).get("readyReplicas", 0)
    return has_one_revision(found) and pods == ready == replicas(found)
