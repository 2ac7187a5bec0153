"""How many members consensus is to have, and the next step towards that.

Wanted is what whoever spoke last asks for, the fleet or somebody at the StatefulSet. `kubectl scale
statefulset` may raise the number, and it holds until the fleet asks for another one. The API server doesn't
always tell who wrote `spec.replicas`. So the region's status keeps what was seen last. A number above it that
the operator has no reason to write is somebody's wish.

The agents change the group, one member at a time, and never so that one more failure would stop it. The
operator says how many voters there are to be, and has a pod for each member: more pods first, fewer last.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass

from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from dwcp_runtime.consensus_client.status import ClusterStatus


def leader_report(reports: Iterable[ClusterStatus]) -> ClusterStatus | None:
    """What the leader of a group with a quorum says; it knows best. None without one."""
    return next((report for report in reports if report.is_leader), None)


def required_pods(reports: Collection[ClusterStatus]) -> int:
    """How many pods there must be for each member that is known to have its own."""
    leader = leader_report(reports)
    members = leader.members if leader else [member for report in reports for member in report.members]
    ordinals = [member.name.rpartition("-")[2] for member in members]
    return max((int(ordinal) + 1 for ordinal in ordinals if ordinal.isdecimal()), default=0)


@dataclass(frozen=True, kw_only=True)
class DesiredVoters:
    """What holds, and on what it was decided."""

    voters: int
    nodes: int
    """What the fleet asked for."""
    pods: int
    """`spec.replicas` of the StatefulSet."""

    def to_status(self) -> dict[str, int]:
        """As the region's status keeps it."""
        return asdict(self)


def recorded_voters(region: Manifest) -> DesiredVoters | None:
    """What the region's status keeps."""
    recorded = ((region.get("status") or {}).get("consensus") or {}).get("wanted")
    return DesiredVoters(**recorded) if recorded else None


def desired_voters(
    previous: DesiredVoters | None, *, nodes: int, pods: int, reports: Collection[ClusterStatus]
) -> DesiredVoters:
    """What holds from now on. reports: of every agent that answers."""

    def with_voters(voters: int) -> DesiredVoters:
        return DesiredVoters(voters=voters, nodes=nodes, pods=pods)

    if previous is None:
        # Somebody may have scaled the group before there was an operator.
        return with_voters(pods if pods > nodes and pods in CONSENSUS_SIZES else nodes)
    if nodes != previous.nodes:
        return with_voters(nodes)
    if not reports:
        return previous
    scaled_manually = pods > max(previous.pods, previous.voters, required_pods(reports))
    return with_voters(pods if scaled_manually and pods in CONSENSUS_SIZES else previous.voters)


@dataclass(frozen=True, kw_only=True)
class ScaleStatefulSet:
    pods: int
    reason: str


@dataclass(frozen=True, kw_only=True)
class SetDesiredVoters:
    """Tell the group how many voters it is to have, by the agent of the member `through`."""

    voters: int
    member: str


def next_step(
    *, desired: int, pods: int, reports: Collection[ClusterStatus]
) -> ScaleStatefulSet | SetDesiredVoters | None:
    """One step that is safe now; None if there is nothing to do but wait, or nothing at all.

    wanted: voters that there are to be. pods: `spec.replicas` of the StatefulSet. reports: of every agent
    that answers.
    """
    leader = leader_report(reports)
    needed = max(desired, required_pods(reports))
    if pods < needed:
        # Always safe. A new pod joins as a learner. And a group whose StatefulSet was made anew, with one
        # pod, gets its quorum back only by this.
        return ScaleStatefulSet(
            pods=needed, reason=f"the desired number of voters is {desired}, and each member needs a pod"
        )
    if leader is None:
        return None
    if leader.wanted_voters != desired:
        return SetDesiredVoters(voters=desired, member=leader.name)
    if pods > needed:
        # The group knows how many are wanted, so no pod above that number can join any more.
        return ScaleStatefulSet(
            pods=needed, reason=f"the pods beyond the first {needed} are no longer members"
        )
    return None
