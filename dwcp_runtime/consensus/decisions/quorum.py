"""Compute a cluster's fault tolerance, and decide whether a membership change is safe."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Self

from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.view import Member, View


@dataclass(frozen=True, kw_only=True)
class QuorumHealth:
    """The number of voters, and how many of them are healthy."""

    voters: int
    healthy: int

    @classmethod
    def from_voters(cls, voters: Iterable[Member]) -> Self:
        """Count the voters. An unreachable voter is not healthy."""
        reachable = [voter.reachable for voter in voters]
        return cls(voters=len(reachable), healthy=sum(reachable))

    @property
    def tolerance(self) -> int:
        """How many more voters can fail before the quorum is lost. Negative if it is already lost."""
        return self.healthy - quorum(self.voters)

    @property
    def has_quorum(self) -> bool:
        return self.voters > 0 and self.tolerance >= 0

    def with_one_more(self, *, healthy: bool) -> QuorumHealth:
        return QuorumHealth(voters=self.voters + 1, healthy=self.healthy + healthy)

    def with_one_less(self, *, healthy: bool) -> QuorumHealth:
        return QuorumHealth(voters=self.voters - 1, healthy=self.healthy - healthy)


def step_refusal(before: QuorumHealth, after: QuorumHealth, *, target: int) -> str | None:
    """Return why the step from `before` to `after`, toward `target` voters, is unsafe, or None if it is safe.

    A step is treated as taking effect immediately. It requires a quorum, and the cluster must tolerate one
    more failure afterward. That tolerance is not required in two cases:

    - The cluster tolerates no failure before the step, such as three voters whose dead voter is being
      replaced.
    - The target tolerates no failure even when healthy: one voter, and two on the way there.
    """
    if not before.has_quorum:
        return f"only {before.healthy} of {before.voters} voters are reachable, which is not a quorum"
    required = min(1, before.tolerance, QuorumHealth(voters=target, healthy=target).tolerance)
    if after.tolerance >= required:
        return None
    if after.tolerance < 0:
        return f"{after.healthy} healthy voters of {after.voters} would not be a quorum"
    return f"{after.healthy} healthy voters of {after.voters} would not survive one more failure"


MAX_LEARNER_LAG_ENTRIES: Final = 1000
"""A learner is promoted only if it is at most this many log entries behind the leader.

At 10,000 entries per second it catches up within 0.1 s, so it does not slow down the quorum that it joins.
"""


def lag(view: View, member: Member) -> int | None:
    """Return how many log entries `member` is behind the leader, or None if either index is unknown."""
    leader = view.member(view.leader)
    if leader is None or leader.raft_index is None or member.raft_index is None:
        return None
    return max(0, leader.raft_index - member.raft_index)


def caught_up(view: View, member: Member) -> bool:
    """Return whether `member` has started, is reachable, and is close enough to the leader to vote."""
    entries = lag(view, member)
    return (
        member.reachable and bool(member.name) and entries is not None and entries <= MAX_LEARNER_LAG_ENTRIES
    )


def stays_available(view: View, member: Member) -> bool:
    """Return whether `member` is reachable and is not the one that may restart at any moment."""
    return member.reachable and (not member.name or member.name != view.restarting)


def is_desired(view: View, member: Member) -> bool:
    """Return whether `member` is one of the desired voters.

    These have the lowest ordinals, like the pods that remain when the StatefulSet scales down to that number.
    """
    return view.desired_voters is None or member.rank < view.desired_voters


def unhealthy_members(view: View) -> tuple[str, ...]:
    """Return the labels of the voters and learners that are unreachable or lagging.

    While there are any, no other member is restarted or given disruptive work.
    """
    return tuple(m.label for m in (*view.voters, *view.learners) if not caught_up(view, m))


def next_leader(view: View, outgoing: Member, preferred: int | None = None) -> Member | None:
    """Choose the successor of `outgoing` among the voters that have caught up and stay available.

    That is the voter with the ID `preferred`, or else the one with the lowest ordinal.
    """
    eligible = [
        m for m in view.voters if m.id != outgoing.id and caught_up(view, m) and stays_available(view, m)
    ]
    return min(
        eligible, key=lambda m: (not is_desired(view, m), m.id != preferred, m.rank, m.id), default=None
    )
