"""Which member should lead: the one whose commits take the least time."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import Final

from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.quorum import caught_up, is_desired
from dwcp_runtime.consensus.decisions.timing import round_trip
from dwcp_runtime.consensus.decisions.view import Decision, Member, Memory, MoveLeader, View

MIN_GAIN_SHARE: Final = 0.2
"""Leadership moves only if commits take shorter by this share of their time, since a move delays writes."""

MIN_GAIN_SECONDS: Final = 0.005
"""Commits must also take shorter by so much: a fifth of 1 ms is worth no move."""

MIN_STABLE_SECONDS: Final = 60.0
"""The same candidate must have been better for so long."""

MAX_MOVES_PER_HOUR: Final = 3
"""Moves for the sake of placement; others are not counted."""


def commit_seconds(view: View, leader: Member) -> float:
    """How long a commit takes with this leader. A quorum must have the entry on its disks: the leader, and
    the fastest of the others, which get it after a round trip. Infinite when too few of them are measured."""
    others = []
    for voter in view.voters:
        rtt = round_trip(leader, voter)
        if voter.id != leader.id and voter.reachable and rtt is not None:
            others.append(rtt + (voter.commit_seconds or 0.0))
    needed = quorum(len(view.voters)) - 1
    if needed > len(others):
        return inf
    return max(leader.commit_seconds or 0.0, *sorted(others)[:needed], 0.0)


def place_leader(view: View, memory: Memory) -> Decision:
    """Compares the leader with the best voter that has caught up and stays."""
    candidate, since = memory.placement_candidate, memory.placement_since
    memory = replace(memory, placement_candidate=None, placement_since=None)
    leader = view.member(view.leader)
    eligible = [m for m in view.voters if m.id != view.leader and caught_up(view, m) and is_desired(view, m)]
    if leader is None or not eligible:
        return Decision(memory=memory)
    current_latency = commit_seconds(view, leader)
    best = min(eligible, key=lambda m: (commit_seconds(view, m), m.rank))
    best_latency = commit_seconds(view, best)
    if (
        current_latency == inf
        or best_latency >= current_latency * (1 - MIN_GAIN_SHARE)
        or best_latency > current_latency - MIN_GAIN_SECONDS
    ):
        return Decision(memory=memory)
    since = view.now if best.id != candidate or since is None else since
    waiting = replace(memory, placement_candidate=best.id, placement_since=since)
    if view.now - since < MIN_STABLE_SECONDS:
        return Decision(memory=waiting)
    gain = (
        f"commits would take {best_latency * 1000:.0f} ms with {best.label} as leader, compared with "
        f"{current_latency * 1000:.0f} ms with {leader.label}"
    )
    if view.placement_moves >= MAX_MOVES_PER_HOUR:
        reason = f"{gain}, but leadership has already moved {view.placement_moves} times in the last hour"
        return Decision(memory=waiting, reasons=(reason,))
    return Decision(memory=memory, action=MoveLeader(to=best.id, why=gain, for_placement=True))
