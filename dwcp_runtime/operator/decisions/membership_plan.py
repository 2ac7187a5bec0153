"""Decide how many voters the etcd cluster should have, and the next safe step toward that number.

The most recent request wins, whether it comes from the fleet file or from scaling the StatefulSet. `kubectl
scale statefulset` can raise the number, which then applies until the fleet file specifies a different one.
The API server does not always record who wrote `spec.replicas`, so the region's status stores the last
observed value. A higher value that the operator had no reason to write counts as a manual request.

The consensus agents change the membership one member at a time, and never in a way that lets one more failure
stop the cluster. The operator only sets the desired number of voters and provides a pod for each member. It
adds pods first and removes them last.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass

from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.dwcp import CONSENSUS_SIZES
from dwcp_runtime.consensus_client.status import ClusterStatus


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
    *, desired: int, pods: int, reports: Collection[ClusterStatus]
) -> ScaleStatefulSet | SetDesiredVoters | None:
    """Return one step that is safe now, or None if there is nothing to do or it is necessary to wait.

    Args:
        desired: The desired number of voters.
        pods: `spec.replicas` of the StatefulSet.
        reports: The status from each agent that responded.
    """
    leader = leader_report(reports)
    needed = max(desired, required_pods(reports))
    if pods < needed:
        # Adding pods is always safe, because a new pod joins as a learner. It is also the only way to regain
        # quorum after the StatefulSet was recreated with one pod.
        return ScaleStatefulSet(
            pods=needed, reason=f"the desired number of voters is {desired}, and each member needs a pod"
        )
    if leader is None:
        return None
    if leader.wanted_voters != desired:
        return SetDesiredVoters(voters=desired, member=leader.name)
    if pods > needed:
        # The cluster already knows the desired number, so no surplus pod can join any more.
        return ScaleStatefulSet(
            pods=needed, reason=f"the pods beyond the first {needed} are no longer members"
        )
    return None
