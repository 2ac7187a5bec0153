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
from dwcp_runtime.consensus_client.status import GroupStatus


def leading(reports: Iterable[GroupStatus]) -> GroupStatus | None:
    """What the leader of a group with a quorum says; it knows best. None without one."""
    return next((report for report in reports if report.leads), None)


def places(reports: Collection[GroupStatus]) -> int:
    """How many pods there must be for each member that is known to have its own."""
    leader = leading(reports)
    known = leader.members if leader else [member for report in reports for member in report.members]
    ordinals = [member.name.rpartition("-")[2] for member in known]
    return max((int(ordinal) + 1 for ordinal in ordinals if ordinal.isdecimal()), default=0)


@dataclass(frozen=True, kw_only=True)
class Wanted:
    """What holds, and on what it was decided."""

    voters: int
    nodes: int
    """What the fleet asked for."""
    pods: int
    """`spec.replicas` of the StatefulSet."""

    def document(self) -> dict[str, int]:
        """As the region's status keeps it."""
        return asdict(self)


def recorded(region: Manifest) -> Wanted | None:
    """What the region's status keeps."""
    found = ((region.get("status") or {}).get("consensus") or {}).get("wanted")
    return Wanted(**found) if found else None


def wanted_voters(
    before: Wanted | None, *, nodes: int, pods: int, reports: Collection[GroupStatus]
) -> Wanted:
    """What holds from now on. reports: of every agent that answers."""

    def made(voters: int) -> Wanted:
        return Wanted(voters=voters, nodes=nodes, pods=pods)

    if before is None:
        # Somebody may have scaled the group before there was an operator.
        return made(pods if pods > nodes and pods in CONSENSUS_SIZES else nodes)
    if nodes != before.nodes:
        return made(nodes)
    if not reports:
        return before
    by_hand = pods > max(before.pods, before.voters, places(reports))
    return made(pods if by_hand and pods in CONSENSUS_SIZES else before.voters)


@dataclass(frozen=True, kw_only=True)
class Scale:
    pods: int
    why: str


@dataclass(frozen=True, kw_only=True)
class WantVoters:
    """Tell the group how many voters it is to have, by the agent of the member `through`."""

    voters: int
    through: str


def next_step(*, wanted: int, pods: int, reports: Collection[GroupStatus]) -> Scale | WantVoters | None:
    """One step that is safe now; None if there is nothing to do but wait, or nothing at all.

    wanted: voters that there are to be. pods: `spec.replicas` of the StatefulSet. reports: of every agent
    that answers.
    """
    leader = leading(reports)
    needed = max(wanted, places(reports))
    if pods < needed:
        # Always safe. A new pod joins as a learner. And a group whose StatefulSet was made anew, with one
        # pod, gets its quorum back only by this.
        return Scale(
            pods=needed, why=f"the desired number of voters is {wanted}, and each member needs a pod"
        )
    if leader is None:
        return None
    if leader.wanted_voters != wanted:
        return WantVoters(voters=wanted, through=leader.name)
    if pods > needed:
        # The group knows how many are wanted, so no pod above that number can join any more.
        return Scale(pods=needed, why=f"the pods beyond the first {needed} are no longer members")
    return None
