"""How many failures a group survives, and whether a step may be taken."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Self

from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.view import Member, View


@dataclass(frozen=True, kw_only=True)
class QuorumHealth:
    voters: int
    healthy: int

    @classmethod
    def from_voters(cls, voters: Iterable[Member]) -> Self:
        """Counts voters; one that doesn't answer isn't healthy."""
        reachable = [voter.reachable for voter in voters]
        return cls(voters=len(reachable), healthy=sum(reachable))

    @property
    def tolerance(self) -> int:
        """How many healthy voters may still fail before the group stops. Below 0 it has stopped."""
        return self.healthy - quorum(self.voters)

    @property
    def has_quorum(self) -> bool:
        return self.voters > 0 and self.tolerance >= 0

    def with_one_more(self, *, healthy: bool) -> QuorumHealth:
        return QuorumHealth(voters=self.voters + 1, healthy=self.healthy + healthy)

    def with_one_less(self, *, healthy: bool) -> QuorumHealth:
        return QuorumHealth(voters=self.voters - 1, healthy=self.healthy - healthy)


def step_refusal(before: QuorumHealth, after: QuorumHealth, *, target: int) -> str | None:
    """Why the group may not go from `before` to `after` on its way to `target` voters, or None if it may.

    A step counts as if it took effect at once. It may be taken while a quorum stands and if one more failure
    is survived after it. That much is asked of no group which doesn't survive a failure before the step
    (three voters, one of them dead, whose dead one is replaced), nor on the way to a target which survives
    none when it is whole (one voter, and two on the way there).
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
"""A learner votes only when it is at most this many log entries behind the leader: at 10,000 entries a
second it catches up within 0.1 s, so it doesn't slow down the quorum that it becomes a part of."""


def lag(view: View, member: Member) -> int | None:
    """How many log entries `member` is behind the leader; None when one of the two doesn't say."""
    leader = view.member(view.leader)
    if leader is None or leader.raft_index is None or member.raft_index is None:
        return None
    return max(0, leader.raft_index - member.raft_index)


def caught_up(view: View, member: Member) -> bool:
    """Whether `member` has started, answers, and is near enough to the leader to vote."""
    entries = lag(view, member)
    return (
        member.reachable and bool(member.name) and entries is not None and entries <= MAX_LEARNER_LAG_ENTRIES
    )


def stays_available(view: View, member: Member) -> bool:
    """Whether `member` answers and goes on to: the one that may restart now can be away at any moment."""
    return member.reachable and (not member.name or member.name != view.restarting)


def is_desired(view: View, member: Member) -> bool:
    """Whether the wanted voters include `member`: those with the lowest ordinals, which are also the pods
    that stay when the StatefulSet shrinks to that number."""
    return view.desired_voters is None or member.rank < view.desired_voters


def unhealthy_members(view: View) -> tuple[str, ...]:
    """Members, learners among them, that are away or have not caught up: while there are any, nobody else
    is restarted or kept busy."""
    return tuple(m.label for m in (*view.voters, *view.learners) if not caught_up(view, m))


def next_leader(view: View, outgoing: Member) -> Member | None:
    """Who leads when `leaver` does no more: of the voters that stay, the first that has caught up."""
    eligible = [
        m for m in view.voters if m.id != outgoing.id and caught_up(view, m) and stays_available(view, m)
    ]
    return min(eligible, key=lambda m: (not is_desired(view, m), m.rank, m.id), default=None)
