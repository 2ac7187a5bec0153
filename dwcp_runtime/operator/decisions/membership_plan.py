"""Decide how many voters the etcd cluster should have, and the next safe step toward that number.

The most recent request wins, whether it comes from the fleet file or from scaling the StatefulSet. `kubectl
scale statefulset` can raise the number, which then applies until the fleet file specifies a different one.
The API server does not always record who wrote `spec.replicas`, so the region's status stores the last
observed value. A higher value that the operator had no reason to write counts as a manual request.

The consensus agents change the membership one member at a time, and never in a way that lets one more failure
stop the cluster. The operator only sets the desired number of voters and provides a pod for each member. It
adds pods first and removes them last.

A scale-down keeps the lowest ordinals, so these must be spread evenly over the zones. New pods are therefore
scheduled in order, and a scale-down waits while the remaining members would be unbalanced.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import asdict, dataclass

from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.operator.decisions.conditions import is_condition_true
from dwcp_runtime.operator.decisions.zone_balance import (
    Imbalance,
    ZoneLayout,
    find_imbalance,
    unplaced_members,
)


def leader_report(reports: Iterable[ClusterStatus]) -> ClusterStatus | None:
    """Return the report of the leader, which is authoritative, or None if no leader has a quorum."""
    return next((report for report in reports if report.is_leader), None)


def required_pods(reports: Collection[ClusterStatus]) -> int:
    """Return the number of replicas that gives every known member its pod."""
    leader = leader_report(reports)
    members = leader.members if leader else [member for report in reports for member in report.members]
    ordinals = [member.name.rpartition("-")[2] for member in members]
    return max((int(ordinal) + 1 for ordinal in ordinals if ordinal.isdecimal()), default=0)


@dataclass(frozen=True, kw_only=True)
class DesiredVoters:
    """The desired number of voters, and the inputs from which it was decided."""

    voters: int
    nodes: int
    """The number that the fleet file specified."""
    pods: int
    """`spec.replicas` of the StatefulSet."""

    def to_status(self) -> dict[str, int]:
        """Return the value of `status.consensus.wanted`."""
        return asdict(self)


def recorded_voters(region: Manifest) -> DesiredVoters | None:
    """Return the decision that is stored in the region's status, if any."""
    recorded = ((region.get("status") or {}).get("consensus") or {}).get("wanted")
    return DesiredVoters(**recorded) if recorded else None


def desired_voters(
    previous: DesiredVoters | None, *, nodes: int, pods: int, reports: Collection[ClusterStatus]
) -> DesiredVoters:
    """Return the updated decision. `reports` has one entry for each agent that responded."""

    def with_voters(voters: int) -> DesiredVoters:
        return DesiredVoters(voters=voters, nodes=nodes, pods=pods)

    if previous is None:
        # The StatefulSet may have been scaled before the operator was installed.
        return with_voters(pods if pods > nodes and pods in CONSENSUS_SIZES else nodes)
    if nodes != previous.nodes:
        return with_voters(nodes)
    if not reports:
        return previous
    scaled_manually = pods > max(previous.pods, previous.voters, required_pods(reports))
    return with_voters(pods if scaled_manually and pods in CONSENSUS_SIZES else previous.voters)


@dataclass(frozen=True, kw_only=True)
class HeldScaleDown:
    """A scale-down that must not start, because the remaining members are unbalanced or may be."""

    voters: int
    """The number of voters to keep meanwhile."""
    imbalance: Imbalance | None
    unplaced: Sequence[str]


def held_scale_down(
    desired: int, reports: Collection[ClusterStatus], layout: ZoneLayout
) -> HeldScaleDown | None:
    """Return why a scale-down to `desired` voters must wait. One that has started is never held."""
    leader = leader_report(reports)
    if leader is None:
        return None
    # While a member's volume is replaced, the cluster has one voter less.
    current = len(leader.voters) + (len(leader.voters) + 1) % 2
    current = min(current, leader.wanted_voters or current)
    if not 1 < desired < current:
        return None
    imbalance, unplaced = find_imbalance(layout, desired), unplaced_members(layout, desired)
    if imbalance is None and not unplaced:
        return None
    return HeldScaleDown(voters=current, imbalance=imbalance, unplaced=unplaced)


def members_with_place(pods: Iterable[Manifest], pvcs: Iterable[Manifest]) -> set[str]:
    """Return the members whose zone is decided, by their pod's node or by their volume."""
    bound = {pvc["metadata"]["name"] for pvc in pvcs if text(pvc, "status", "phase") == "Bound"}
    members = names.consensus_members(max(CONSENSUS_SIZES))
    scheduled = {
        pod["metadata"]["name"] for pod in pods if is_condition_true(pod.get("status"), "PodScheduled")
    }
    return {name for name in members if name in scheduled or names.consensus_claim(name) in bound}


def _pods_to_run(desired: int, placed: Collection[str]) -> int:
    """Return how many of the desired pods may exist, so that the scheduler places new members in order.

    A member that has a volume never waits for a lower one, because the quorum may need it.
    """
    members = names.consensus_members(desired)
    highest = max((count for count, name in enumerate(members, 1) if name in placed), default=0)
    is_complete = all(name in placed for name in members[:highest])
    return min(desired, highest + 1) if is_complete else highest


@dataclass(frozen=True, kw_only=True)
class ScaleStatefulSet:
    """Plan step: set the replicas of the consensus StatefulSet."""

    pods: int
    reason: str


@dataclass(frozen=True, kw_only=True)
class SetDesiredVoters:
    """Plan step: set the etcd cluster's desired number of voters through the agent of `member`."""

    voters: int
    member: str


def next_step(
    *, desired: int, pods: int, reports: Collection[ClusterStatus], placed: Collection[str]
) -> ScaleStatefulSet | SetDesiredVoters | None:
    """Return one step that is safe now, or None if there is nothing to do or it is necessary to wait.

    Args:
        desired: The desired number of voters.
        pods: `spec.replicas` of the StatefulSet.
        reports: The status from each agent that responded.
        placed: The result of `members_with_place`.
    """
    leader = leader_report(reports)
    allowed = max(_pods_to_run(desired, placed), required_pods(reports))
    if pods < allowed:
        # Adding pods is always safe, because a new pod joins as a learner. It is also the only way to regain
        # quorum after the StatefulSet was recreated with one pod.
        return ScaleStatefulSet(
            pods=allowed, reason=f"the desired number of voters is {desired}, and each member needs a pod"
        )
    if leader is None:
        return None
    if leader.wanted_voters != desired:
        return SetDesiredVoters(voters=desired, member=leader.name)
    needed = max(desired, required_pods(reports))
    if pods > needed:
        # The cluster already knows the desired number, so no surplus pod can join any more.
        return ScaleStatefulSet(
            pods=needed, reason=f"the pods beyond the first {needed} are no longer members"
        )
    return None
