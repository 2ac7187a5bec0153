"""Replace the etcd pods that have an outdated template, as `update_plan` decides."""

from __future__ import annotations

from collections.abc import Sequence

from charts_py.contract import labels, names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.operator.decisions import update_plan
from dwcp_runtime.operator.decisions.update_plan import UpdateState, Wait
from dwcp_runtime.operator.decisions.workload_status import (
    all_pods_updated,
    desired_replicas,
    is_observed,
    is_rolled_out,
    status_of,
)
from dwcp_runtime.operator.decisions.zone_balance import ZoneLayout
from dwcp_runtime.operator.events import record_event
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import PODS, STATEFUL_SETS


def may_need_update(stateful_set: Manifest) -> bool:
    """Return whether the operator restarts this StatefulSet's pods, and some are not updated and ready."""
    on_delete = text(stateful_set, "spec", "updateStrategy", "type") == "OnDelete"
    return on_delete and is_observed(stateful_set) and not is_rolled_out(stateful_set)


async def read_stateful_set(kube: KubeClient) -> Manifest | None:
    """Read the consensus StatefulSet from the API server instead of the cache."""
    response = await kube.get(STATEFUL_SETS.path, {"fieldSelector": f"metadata.name={names.CONSENSUS}"})
    return next(iter(response.get("items") or ()), None)


async def update_next_member(
    kube: KubeClient,
    region: Manifest,
    reports: Sequence[ClusterStatus],
    desired_voters: int,
    layout: ZoneLayout,
) -> Wait | None:
    """Replace at most one pod, and return why the update waits, if it does."""
    # The caches may not show the previous replacement or a revert yet.
    pod_list = await kube.get(PODS.path, {"labelSelector": f"{labels.APP}={names.CONSENSUS}"})
    stateful_set = await read_stateful_set(kube)
    if stateful_set is None or not may_need_update(stateful_set):
        return None
    if all_pods_updated(stateful_set):
        await _record_completion(kube, stateful_set)
        return None

    pods = _owned_pods(pod_list.get("items") or (), stateful_set)
    revision, now = status_of(stateful_set)["updateRevision"], kube.now()
    state = UpdateState(
        pods=[update_plan.member_pod(pod, revision, now) for pod in pods.values()],
        reports={report.name: report for report in reports},
        replicas=desired_replicas(stateful_set),
        desired_voters=desired_voters,
        min_ready_seconds=stateful_set["spec"].get("minReadySeconds", 0),
        now=now,
        layout=layout,
    )
    step = update_plan.next_update_step(state)
    if step is None or isinstance(step, Wait):
        return step

    path, metadata = PODS.object_path(step.name), pods[step.name]["metadata"]
    try:
        if step.evict:
            await kube.evict(path, metadata)
        elif not await kube.delete(path, metadata):
            return None
    except KubeError as error:
        return Wait(f"{step.name} cannot be restarted now: {error}")
    await record_event(kube, region, "MemberRestarted", f"restarted {step.name} to update it to {revision}")
    return None


def _owned_pods(pods: Sequence[Manifest], stateful_set: Manifest) -> dict[str, Manifest]:
    owned = {}
    for pod in pods:
        owners = [owner["uid"] for owner in mappings(pod, "metadata", "ownerReferences")]
        if stateful_set["metadata"]["uid"] in owners:
            owned[pod["metadata"]["name"]] = pod
    return owned


async def _record_completion(kube: KubeClient, stateful_set: Manifest) -> None:
    """Advance `currentRevision`, which older versions of Kubernetes do only for a rolling update.

    Otherwise the update would never look finished, and its rollback would look finished from the start.
    """
    status = status_of(stateful_set)
    completed = {"status": {**status, "currentRevision": status["updateRevision"]}}
    path = STATEFUL_SETS.object_path(names.CONSENSUS, "status")
    await kube.merge(path, completed, version=stateful_set["metadata"]["resourceVersion"])
