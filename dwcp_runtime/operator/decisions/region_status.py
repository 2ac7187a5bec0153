"""Compute the status of a NovaCronRegion from its spec and the observed state of its workloads."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.dwcp import quorum
from charts_py.contract.settings.workloads import uses_rollout_analysis
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.operator.decisions import workload_status
from dwcp_runtime.operator.decisions.conditions import (
    ComponentHealth,
    Health,
    build_conditions,
    clamp_to_now,
    format_time,
    parse_time,
)
from dwcp_runtime.operator.decisions.membership_plan import DesiredVoters, HeldScaleDown, leader_report
from dwcp_runtime.operator.decisions.stuck_pods import StuckPod, summarize_stuck_pods
from dwcp_runtime.operator.decisions.update_plan import Wait, is_outdated
from dwcp_runtime.operator.decisions.zone_balance import Imbalance

CERTIFICATE_WARNING_SECONDS: Final = 14 * 86400.0


@dataclass(frozen=True, kw_only=True)
class RegionObservations:
    """The observed state of a region. A workload is None if it does not exist."""

    stateful_set: Manifest | None
    daemon_set: Manifest | None
    deployment: Manifest | None
    rollout: Manifest | None = None
    """The Argo Rollout that runs the API's pods if new versions are analyzed. The Deployment then has no
    pods.
    """
    store: Manifest | None = None
    reports: tuple[ClusterStatus, ...] = ()
    desired: DesiredVoters | None = None
    """The desired number of voters, or None before it has been decided."""
    update_wait: Wait | None = None
    held_scale_down: HeldScaleDown | None = None
    imbalance: Imbalance | None = None
    member_pods: Sequence[Manifest] = ()
    certificates: Mapping[str, float | None] = field(default_factory=dict)
    """The expiry of each Secret's certificate as a Unix timestamp, or None if it has no certificate yet."""
    foreign_secrets: tuple[str, ...] = ()
    """Secrets that are due for a new certificate but that the operator does not own."""
    volume_problem: str | None = None
    volumes_growing: str | None = None
    watch_errors: tuple[str, ...] = ()
    """The errors of watches that have been failing for too long."""
    stuck_pods: tuple[StuckPod, ...] = ()
    lost_volumes: Mapping[str, str] = field(default_factory=dict)
    """The names of lost volumes, keyed by the PVC that was bound to each."""
    links: Sequence[Mapping[str, Any]] | None = None
    """The replica store's links to other regions as status entries, or None before the first poll."""
    notice: ComponentHealth | None = None
    """An additional entry to report to users."""
    clock_warnings: Sequence[str] = ()
    """Messages about clocks that differ."""


def has_dwcp(spec: Mapping[str, Any]) -> bool:
    """Return whether a NovaCronRegion with this spec should have node agents and a replica store."""
    return bool(spec["dwcp"].get("enabled", True))


def has_rollout(region: Manifest) -> bool:
    return uses_rollout_analysis(region["spec"].get("api", {}).get("strategy"))


_DISPLAY_NAMES: Final = {
    names.CONSENSUS: "consensus",
    names.API: "API",
    names.DWCP: "agents",
    names.DWCP_STORE: "store",
}

_OVERRIDING_REASONS: Final = frozenset({"QuorumLost", "NotObserved", "VolumeLost", "ApiTakenBack"})
"""Reasons that take precedence over the reason of a stuck pod."""


def build_status(region: Manifest, observed: RegionObservations, now: float) -> dict[str, Any]:
    """Return the complete `status` of a NovaCronRegion.

    It equals the previous status if nothing has changed.
    """
    spec, previous = region["spec"], region.get("status") or {}
    desired_entry = {"wanted": observed.desired.to_status()} if observed.desired else {}
    if observed.watch_errors:
        # Keep the last observation in all other fields.
        errors = [
            ComponentHealth(
                Health.DEGRADED, "NotObserved", f"the operator cannot observe the region: {error}"
            )
            for error in observed.watch_errors
        ]
        members = {**(previous.get("consensus") or {}), **desired_entry}
        return {**previous, **build_conditions(region, errors, now), "consensus": members}
    nodes: int = spec["dwcp"]["acp"]["nodes"]
    voters = _effective_voters(observed.desired, nodes)
    with_agents = has_dwcp(spec)
    min_replicas: int = spec.get("api", {}).get("minReplicas", 1)
    if has_rollout(region):
        api = observed.rollout
        api_health = workload_status.rollout_health(api, observed.deployment, previous, min_replicas)
    else:
        api = observed.deployment
        api_health = workload_status.deployment_health(api, previous, min_replicas)
    apps = {
        names.CONSENSUS: _consensus_health(voters, nodes, observed, previous),
        names.API: api_health,
        **({names.DWCP: workload_status.daemon_set_health(observed.daemon_set)} if with_agents else {}),
        **(
            {names.DWCP_STORE: workload_status.store_health(observed.store, observed.lost_volumes)}
            if with_agents
            else {}
        ),
    }
    components = [
        *(_with_workload_details(health, app, observed) for app, health in apps.items()),
        *_certificate_health(observed.certificates, now),
        *map(_foreign_secret_health, observed.foreign_secrets),
        *_volume_health(observed),
        *_version_health(spec["version"], observed),
        *([observed.notice] if observed.notice else []),
        *_zone_health(voters, observed),
        *(
            ComponentHealth(Health.READY, "ClocksDiffer", each, notable=True)
            for each in observed.clock_warnings
        ),
    ]
    ready = all(health.state is Health.READY for health in components)
    members = {**_consensus_status(observed, previous), **desired_entry}
    if _is_updating(observed, previous):
        members["updating"] = True
    missing = abs(voters - members.get("members", 0))
    progress = {} if ready else _progress(_count_outdated_pods(observed) + missing, previous, now)
    status: dict[str, Any] = {
        **build_conditions(region, components, now, last_progress=last_progress_time({"progress": progress})),
        "progress": progress,
        "consensus": members,
        "api": _replica_counts(api, "replicas", "availableReplicas"),
        "agents": _replica_counts(observed.daemon_set, "desiredNumberScheduled", "numberAvailable")
        if with_agents
        else {},
        "links": previous.get("links") if observed.links is None else list(observed.links),
        "certificates": [
            {"name": secret, "end": format_time(end)}
            for secret, end in observed.certificates.items()
            if end is not None
        ],
        "version": spec["version"] if ready else previous.get("version"),
    }
    return {key: value for key, value in status.items() if value not in (None, {}, [])}


def last_progress_time(status: Mapping[str, Any]) -> float:
    """Return the Unix time at which an unready region last made progress, or 0 if it has made none."""
    at = (status.get("progress") or {}).get("at")
    return 0.0 if at is None else parse_time(at)


def _progress(remaining: int, previous: Mapping[str, Any], now: float) -> dict[str, Any]:
    """Return `status.progress`. `remaining` counts the pods to replace and the voters to add or remove."""
    last_known: Mapping[str, Any] = previous.get("progress") or {}
    at = format_time(now) if remaining < last_known.get("left", remaining) else last_known.get("at")
    return {"left": remaining} if at is None else {"left": remaining, "at": clamp_to_now(at, now)}


def _count_outdated_pods(observed: RegionObservations) -> int:
    """Count the pods that still have to be replaced.

    Pods added by a new node or an autoscaler do not count.
    """
    count: int = 0
    for workload in (observed.stateful_set, observed.store, observed.deployment, observed.rollout):
        status = workload_status.status_of(workload)
        count += max(0, status.get("replicas", 0) - status.get("updatedReplicas", 0))
    agents = workload_status.status_of(observed.daemon_set)
    count += max(0, agents.get("currentNumberScheduled", 0) - agents.get("updatedNumberScheduled", 0))
    return count


def _effective_voters(desired: DesiredVoters | None, nodes: int) -> int:
    """Return the desired number of voters, ignoring a decision that was based on an older fleet file."""
    return desired.voters if desired is not None and desired.nodes == nodes else nodes


def _with_workload_details(
    health: ComponentHealth, app: str, observed: RegionObservations
) -> ComponentHealth:
    """Prefix the message with the workload's name and, unless it is ready, add why its pods are stuck."""
    reason, message = health.reason, f"{_DISPLAY_NAMES[app]}: {health.message}"
    stuck = summarize_stuck_pods(observed.stuck_pods, app)
    if stuck is not None and health.state is not Health.READY and reason != "VolumeLost":
        stuck_reason, explanation = stuck
        message += f"; {explanation}"
        # A member whose node is down or drained is no sign of a bad template.
        waits_for_node = reason == "UpdateWaits" and stuck_reason == "Unschedulable"
        if reason not in _OVERRIDING_REASONS and not waits_for_node:
            reason = stuck_reason
    return ComponentHealth(health.state, reason, message)


def _consensus_health(
    desired: int, nodes: int, observed: RegionObservations, previous: Mapping[str, Any]
) -> ComponentHealth:
    if observed.stateful_set is None:
        return ComponentHealth(Health.PROGRESSING, "ConsensusMissing", "the StatefulSet does not exist yet")
    leader = leader_report(observed.reports)
    is_updating = _is_updating(observed, previous)
    if leader is None and is_updating and _is_only_member_starting(observed, previous):
        message = "the only member restarts for an update, and requests fail until it is ready"
        return ComponentHealth(Health.PROGRESSING, "ConsensusRollsOut", message)
    if _is_running_but_unreachable(observed, previous):
        return ComponentHealth(
            Health.DEGRADED,
            "NotObserved",
            "the operator cannot reach any member, although Kubernetes reports the pods as ready. Check "
            f"whether a network policy or a service mesh blocks port {ports.CONSENSUS_HTTP.number}",
        )
    if leader is None:
        return _leaderless_health(
            observed, bootstrapped=bool((previous.get("consensus") or {}).get("members"))
        )
    voters, learners = leader.voters, len(leader.members) - len(leader.voters)
    # A learner that does not respond yet is still starting, so check only the voters.
    unreachable = [member.name for member in voters if not member.reachable]
    problem = (
        f"{', '.join(unreachable)} cannot be reached" if unreachable else "not all pods are updated and ready"
    )
    voter_count = _voter_count(len(voters), len(unreachable), desired)
    if desired != nodes:
        voter_count += f" (the StatefulSet was scaled; the fleet file specifies {nodes})"
    if lost := [name for name in unreachable if names.consensus_claim(name) in observed.lost_volumes]:
        return ComponentHealth(
            Health.DEGRADED, "VolumeLost", f"{voter_count}. {_volume_replacement_hint(lost[0], observed)}"
        )
    if observed.update_wait is not None:
        message = f"{voter_count}, and the update waits because {observed.update_wait.reason}"
        return ComponentHealth(Health.PROGRESSING, "UpdateWaits", message)
    if unreachable and not is_updating:
        return ComponentHealth(Health.DEGRADED, "MembersAway", f"{voter_count}, and {problem}")
    if observed.held_scale_down is not None:
        return ComponentHealth(Health.PROGRESSING, "ScaleDownWaits", voter_count)
    if len(voters) != desired or learners:
        waits = f": {'; '.join(leader.waiting_for)}" if leader.waiting_for else ""
        joining = f", {learners} joining" if learners else ""
        return ComponentHealth(Health.PROGRESSING, "MembersChange", f"{voter_count}{joining}{waits}")
    if (
        unreachable
        or not workload_status.is_rolled_out(observed.stateful_set)
        or workload_status.desired_replicas(observed.stateful_set) != desired
    ):
        return ComponentHealth(Health.PROGRESSING, "ConsensusRollsOut", f"{voter_count}, and {problem}")
    return ComponentHealth(Health.READY, "ConsensusReady", voter_count)


def _is_updating(observed: RegionObservations, previous: Mapping[str, Any]) -> bool:
    """Return whether an update of the members has started, and its last member has not caught up yet.

    The StatefulSet shows no trace of an update once the last pod is recreated, so the status remembers it.
    """
    if observed.stateful_set is None:
        return False
    status = workload_status.status_of(observed.stateful_set)
    revision = status.get("updateRevision", "")
    if revision != status.get("currentRevision", ""):
        return True
    if revision and any(is_outdated(pod, revision) for pod in observed.member_pods):
        return True
    leader = leader_report(observed.reports)
    all_reachable = leader is not None and all(voter.reachable for voter in leader.voters)
    is_complete = all_reachable and workload_status.is_rolled_out(observed.stateful_set)
    return bool((previous.get("consensus") or {}).get("updating")) and not is_complete


def _is_only_member_starting(observed: RegionObservations, previous: Mapping[str, Any]) -> bool:
    is_broken = any(pod.app == names.CONSENSUS and not pod.needs_events for pod in observed.stuck_pods)
    return (previous.get("consensus") or {}).get("members") == 1 and not is_broken


def _zone_health(desired: int, observed: RegionObservations) -> Iterator[ComponentHealth]:
    """Report at most one imbalance, so that the status never asks for two different moves."""
    held = observed.held_scale_down
    if held is not None and held.imbalance is not None:
        message = f"zones: the scale-down to {desired} etcd members waits. It would leave {held.imbalance}"
        yield ComponentHealth(Health.DEGRADED, "ScaleDownWaits", message)
    elif held is not None:
        message = f"zones: the scale-down waits for a node for {', '.join(held.unplaced)}"
        yield ComponentHealth(Health.PROGRESSING, "ScaleDownWaits", message)
    elif observed.imbalance is not None:
        # The region works, and an unhealthy one would stop the rollouts to all later regions.
        message = f"zones: the etcd members are unbalanced, with {observed.imbalance}"
        yield ComponentHealth(Health.READY, "ZonesUnbalanced", message, notable=True)


def _voter_count(voters: int, unreachable: int, desired: int) -> str:
    if not unreachable:
        return workload_status.format_count(voters, desired, "voters")
    count = f"{voters - unreachable} of {voters} voters are reachable"
    return count if voters == desired else f"{count} ({desired} desired)"


def _volume_replacement_hint(member: str, observed: RegionObservations) -> str:
    """Return instructions for replacing a member's volume.

    They are safe only if the other members have a quorum.
    """
    pvc = names.consensus_claim(member)
    return (
        f"The volume {observed.lost_volumes[pvc]} of {member} was lost, but the other members have the data. "
        f"To replace it, run `kubectl delete pvc {pvc} -n {names.NAMESPACE} --wait=false`, then `kubectl "
        f"delete pod {member} -n {names.NAMESPACE} --timeout=10m`"
    )


def _is_running_but_unreachable(observed: RegionObservations, previous: Mapping[str, Any]) -> bool:
    """Return whether etcd works although the operator cannot reach it.

    A member's pod is ready only while the member accepts writes.
    """
    bootstrapped = (previous.get("consensus") or {}).get("members")
    return bool(
        bootstrapped
        and workload_status.status_of(observed.stateful_set).get("readyReplicas", 0)
        and not observed.reports
    )


def _leaderless_health(observed: RegionObservations, *, bootstrapped: bool) -> ComponentHealth:
    waits = dict.fromkeys(
        f"{report.name}: {detail}" for report in observed.reports for detail in report.waiting_for
    )
    detail = f": {'; '.join(waits)}" if waits else ""
    members = {member.name: member.reachable for report in observed.reports for member in report.members}
    # The agents are not polled at one instant, so each can name another member while the leadership moves.
    has_quorum = any(report.has_quorum for report in observed.reports)
    if has_quorum or (members and sum(members.values()) >= quorum(len(members))):
        return ComponentHealth(Health.PROGRESSING, "ConsensusElects", f"no leader is known yet{detail}")
    if members or bootstrapped:
        return ComponentHealth(
            Health.DEGRADED,
            "QuorumLost",
            f"the etcd cluster has lost its quorum and rejects all writes{detail}. Do not delete volumes; "
            "see docs/runbooks/novacron-consensus-quorum-lost.md",
        )
    return ComponentHealth(Health.PROGRESSING, "ConsensusStarts", f"no member is responding yet{detail}")


def _certificate_health(expiries: Mapping[str, float | None], now: float) -> Iterator[ComponentHealth]:
    for secret, expires_at in expiries.items():
        if expires_at is None:
            yield ComponentHealth(
                Health.PROGRESSING, "CertificateMissing", f"certificate {secret}: not issued yet"
            )
        elif expires_at - now < CERTIFICATE_WARNING_SECONDS:
            yield ComponentHealth(
                Health.DEGRADED,
                "CertificateEnds",
                f"certificate {secret}: expires at {format_time(expires_at)}",
            )


def _foreign_secret_health(secret: str) -> ComponentHealth:
    message = (
        f"certificate {secret}: a new certificate is due, but the operator does not own the Secret. Delete "
        f"the Secret, or label it {labels.MANAGED_BY_KEY}={names.OPERATOR}"
    )
    return ComponentHealth(Health.DEGRADED, "SecretOfOthers", message)


def _volume_health(observed: RegionObservations) -> Iterator[ComponentHealth]:
    if observed.volume_problem is not None:
        yield ComponentHealth(Health.DEGRADED, "VolumesCannotGrow", f"volumes: {observed.volume_problem}")
    if observed.volumes_growing is not None:
        yield ComponentHealth(Health.PROGRESSING, "VolumesGrow", f"volumes: {observed.volumes_growing}")


def _version_health(desired: str, observed: RegionObservations) -> Iterator[ComponentHealth]:
    existing = (
        observed.stateful_set,
        observed.store,
        observed.daemon_set,
        observed.deployment,
        observed.rollout,
    )
    versions = {
        each["metadata"].get("labels", {}).get(labels.VERSION) for each in existing if each is not None
    }
    if others := sorted(versions - {desired, None}):
        message = f"version: {desired} is desired, but {', '.join(others)} is running"
        yield ComponentHealth(Health.PROGRESSING, "VersionChanges", message)


def _consensus_status(observed: RegionObservations, previous: Mapping[str, Any]) -> dict[str, Any]:
    """Return `status.consensus`. Without a leader, it keeps the last known member count."""
    leader = leader_report(observed.reports)
    selector = f"{labels.APP}={names.CONSENSUS}"
    last_known: Mapping[str, Any] = previous.get("consensus") or {}
    if _is_running_but_unreachable(observed, previous):
        return {key: value for key, value in last_known.items() if key != "updating"}
    if leader is None:
        last = {key: last_known[key] for key in ("members", "quorum") if key in last_known}
        return {**last, "healthy": 0, "selector": selector}
    voters = leader.voters
    return {
        "members": len(voters),
        "quorum": quorum(len(voters)),
        "healthy": sum(member.reachable for member in voters),
        "leader": leader.name,
        "selector": selector,
    }


def _replica_counts(workload: Manifest | None, desired_key: str, ready_key: str) -> dict[str, int]:
    status = workload_status.status_of(workload)
    return (
        {} if workload is None else {"desired": status.get(desired_key, 0), "ready": status.get(ready_key, 0)}
    )
