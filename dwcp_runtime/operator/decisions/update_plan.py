"""Decide which etcd pod to replace next with one of the StatefulSet's current template.

Kubernetes' own rolling update ignores both the quorum and the disruption budget, so the StatefulSet uses
`OnDelete`. A member that serves is replaced only while all others serve, which also stops a bad template
after one member. A member that does not serve is replaced first, because the new template may be its fix.

An unready pod is replaced at once only if it is known to be broken. Otherwise it gets time to recover.
There is one clock, `_seconds_waited`, and `_required_wait` selects one of three limits for it. The less
certain it is that a replacement helps, the longer the limit.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from charts_py.contract import names
from charts_py.contract.accessors import mappings, text
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus_client.status import ClusterStatus, MemberStatus, Phase
from dwcp_runtime.operator.decisions.conditions import find_condition, parse_time
from dwcp_runtime.operator.decisions.membership_plan import leader_report
from dwcp_runtime.operator.decisions.stuck_pods import find_stuck_pods
from dwcp_runtime.operator.decisions.zone_balance import ZoneLayout, can_return

REVISION_LABEL: Final = "controller-revision-hash"

UNREADY_SECONDS: Final = 30.0
"""The wait while the other members have a quorum. It is short, because the cluster does not need the pod."""

NO_QUORUM_SECONDS: Final = 120.0
"""The wait without a quorum. Every pod is unready then, including those that are about to elect a leader."""

UNPROVEN_TEMPLATE_SECONDS: Final = 600.0
"""The wait without a quorum if an updated pod does not run etcd either. The new template may be worse."""

MAX_LAG_ENTRIES: Final = 1000
"""Writes would pause if the quorum depended on a member that is further behind the leader."""


@dataclass(frozen=True, kw_only=True)
class MemberPod:
    """The state of one pod. Times are Unix timestamps."""

    name: str
    outdated: bool
    ready: bool
    readiness_changed_at: float
    created_at: float
    deleted_at: float | None = None
    """The end of the grace period of a terminating pod."""
    running: bool = True
    """Whether the member's container runs."""
    stuck: bool = False
    """Whether the scheduler or the kubelet reports why the pod cannot run."""


@dataclass(frozen=True, kw_only=True)
class UpdateState:
    pods: Sequence[MemberPod]
    reports: Mapping[str, ClusterStatus]
    """The status of each agent that responded, by name."""
    replicas: int
    desired_voters: int
    min_ready_seconds: float
    now: float
    layout: ZoneLayout = field(default_factory=ZoneLayout)


@dataclass(frozen=True, kw_only=True)
class ReplacePod:
    name: str
    evict: bool
    """Whether the disruption budget must agree, which orders the restart with those of a node drain."""


@dataclass(frozen=True)
class Wait:
    reason: str


def is_outdated(pod: Manifest, revision: str) -> bool:
    return text(pod, "metadata", "labels", REVISION_LABEL) != revision


def member_pod(pod: Manifest, revision: str, now: float) -> MemberPod:
    """Summarize a pod of the StatefulSet, whose current template has the given revision."""
    metadata = pod["metadata"]
    created, deleted = metadata["creationTimestamp"], metadata.get("deletionTimestamp")
    readiness = find_condition(pod.get("status"), "Ready")
    states = {each["name"]: each.get("state", {}) for each in mappings(pod, "status", "containerStatuses")}
    return MemberPod(
        name=metadata["name"],
        outdated=is_outdated(pod, revision),
        ready=readiness.get("status") == "True" and not deleted,
        readiness_changed_at=parse_time(readiness.get("lastTransitionTime") or created),
        created_at=parse_time(created),
        deleted_at=parse_time(deleted) if deleted else None,
        running="running" in states.get(names.CONSENSUS_CONTAINER, {}),
        # A pod that is still being created may only be slow.
        stuck=any(not each.needs_events for each in find_stuck_pods([pod], now)),
    )


def next_update_step(state: UpdateState) -> ReplacePod | Wait | None:
    """Return the pod to replace now, the reason to wait, or None if no pod is left to replace."""
    outdated = [pod for pod in state.pods if pod.outdated and pod.deleted_at is None]
    if not outdated:
        return None
    if state.replicas == state.desired_voters == len(state.pods) == 1:
        # No restart of the only member preserves the quorum, so waiting gains nothing.
        return ReplacePod(name=outdated[0].name, evict=False)

    view = _quorum_view(state)
    leader = view.leader if view else None
    # Pods without a running etcd go first. The leader goes last, because its restart causes an election.
    outdated.sort(key=lambda pod: (_runs_etcd(state, pod), pod.name == leader, pod.name))
    for pod in outdated:
        if not pod.ready and _may_replace_unready(state, pod, view):
            return ReplacePod(name=pod.name, evict=False)

    if obstacle := _obstacle(state, outdated[0], view):
        return Wait(obstacle)
    return ReplacePod(name=outdated[0].name, evict=True)


def _quorum_view(state: UpdateState) -> ClusterStatus | None:
    """Return the best report of a quorum. A bad template can cut the operator off from the leader."""
    with_quorum = [report for report in state.reports.values() if report.has_quorum]
    return leader_report(with_quorum) or next(iter(with_quorum), None)


def _runs_etcd(state: UpdateState, pod: MemberPod) -> bool:
    report = state.reports.get(pod.name)
    return report is not None and (report.has_quorum or report.timings_running is not None)


def _may_replace_unready(state: UpdateState, pod: MemberPod, view: ClusterStatus | None) -> bool:
    if _is_broken(state, pod):
        return True
    required = _required_wait(state, pod, view)
    return required is not None and _seconds_waited(state, pod) >= required


def _is_broken(state: UpdateState, pod: MemberPod) -> bool:
    """Return whether the pod cannot run. Its status can lag behind a recovery, so the agent counts too."""
    return pod.stuck and not pod.running and not _runs_etcd(state, pod)


def _seconds_waited(state: UpdateState, pod: MemberPod) -> float:
    """Return the time since the pod became unready, or since any pod was replaced if that is later.

    Each replacement restarts the clock, so slow members are never replaced together.
    """
    last_replacement = max(each.deleted_at or each.created_at for each in state.pods)
    return state.now - max(pod.readiness_changed_at, last_replacement)


def _required_wait(state: UpdateState, pod: MemberPod, view: ClusterStatus | None) -> float | None:
    """Return the seconds to wait before an unready pod is replaced, or None if the cluster needs the pod."""
    if view is not None:
        return UNREADY_SECONDS if _is_dispensable(state, pod, view) else None

    majority = quorum(state.replicas)
    if ready_pods := sum(each.ready for each in state.pods):
        # A ready pod is evidence of a quorum that the operator cannot see.
        return UNREADY_SECONDS if ready_pods >= majority else None

    running_pods = sum(each.running for each in state.pods)
    if _runs_etcd(state, pod) and running_pods < majority:
        # This member works and lacks only its peers, so replacing it cannot restore the quorum.
        return None

    updated_pods_run_etcd = all(_runs_etcd(state, each) for each in state.pods if not each.outdated)
    return NO_QUORUM_SECONDS if updated_pods_run_etcd else UNPROVEN_TEMPLATE_SECONDS


def _is_dispensable(state: UpdateState, pod: MemberPod, view: ClusterStatus) -> bool:
    """Return whether a quorum remains without this pod, which can vote even though it is not ready."""
    if any(each.name == pod.name and each.learner and each.reachable for each in view.members):
        # The leader may promote it at any moment.
        return False
    staying = {each.name for each in state.pods if each is not pod and each.deleted_at is None}
    serving = [voter for voter in view.voters if voter.name in staying and _serves(state, voter)]
    return len(serving) >= quorum(len(view.voters))


def _serves(state: UpdateState, member: MemberStatus) -> bool:
    """Return whether both the cluster and the member itself report that it keeps up."""
    report = state.reports.get(member.name)
    if report is None or report.phase is not Phase.RUNNING or not report.has_quorum:
        return False
    return member.reachable and (member.lag or 0) <= MAX_LAG_ENTRIES


def _obstacle(state: UpdateState, candidate: MemberPod, view: ClusterStatus | None) -> str | None:
    """Return why a member that may be serving must keep running, or None if it can restart."""
    if down := _unavailable_members(state, candidate, view):
        return f"{', '.join(sorted(down))} must first be ready and caught up{_readiness_hint(state, view)}"
    if view is None:
        return "no member reports a quorum"
    if _membership_is_changing(state, view):
        return "a membership change is in progress"
    for name, report in state.reports.items():
        if name != candidate.name and _restarts_itself(report):
            return f"{name} must first restart etcd to apply new timeouts or certificates"
    if not can_return(state.layout, candidate.name):
        # The region's status adds which member to move.
        return f"{candidate.name} would stay Pending after a restart, as its zone has too many members"
    return None


def _unavailable_members(state: UpdateState, candidate: MemberPod, view: ClusterStatus | None) -> set[str]:
    """Return the pods that are missing or not yet stably ready, and the other voters that do not serve."""
    down = set(names.consensus_members(state.replicas))
    for pod in state.pods:
        if pod.ready and state.now - pod.readiness_changed_at >= state.min_ready_seconds:
            down.discard(pod.name)
    for voter in view.voters if view else ():
        if voter.name != candidate.name and not _serves(state, voter):
            down.add(voter.name)
    return down


def _membership_is_changing(state: UpdateState, view: ClusterStatus) -> bool:
    """Return whether etcd, the StatefulSet or the agents still have another size than the desired one."""
    sizes = {len(view.members), len(view.voters), state.replicas, view.wanted_voters or state.replicas}
    return sizes != {state.desired_voters}


def _readiness_hint(state: UpdateState, view: ClusterStatus | None) -> str:
    """Return advice if a member works although its pod is unready, or an empty string."""
    if view is None:
        return ""
    serving = {voter.name for voter in view.voters if _serves(state, voter)}
    for pod in state.pods:
        if pod.name in serving and not pod.ready and pod.deleted_at is None:
            return (
                f"; etcd works in {pod.name}, but the pod is not ready. If this lasts, check its probes "
                f"with `kubectl describe pod {pod.name} -n {names.NAMESPACE}`"
            )
    return ""


def _restarts_itself(report: ClusterStatus) -> bool:
    """Return whether the agents are about to restart this member's etcd, which Kubernetes does not see."""
    old_timings = report.timings_wanted not in (None, report.timings_running)
    old_ca = report.ca_file_digest not in (None, report.ca_digest)
    return old_timings or old_ca or report.restart_due
