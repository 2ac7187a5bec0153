"""Move Raft leadership to the voter that would give the lowest commit latency."""

from __future__ import annotations

from dataclasses import replace
from math import inf
from typing import Final

from charts_py.contract.settings.dwcp import quorum
from dwcp_runtime.consensus.decisions.quorum import caught_up, is_desired
from dwcp_runtime.consensus.decisions.timing import round_trip
from dwcp_runtime.consensus.decisions.view import Decision, Member, Memory, MoveLeader, View

MIN_GAIN_SHARE: Final = 0.2
"""Leadership moves only if commit latency drops by this fraction, because a transfer delays writes."""

MIN_GAIN_SECONDS: Final = 0.005
"""Latency must also drop by this absolute amount: a fifth of 1 ms is not worth a transfer."""

MIN_STABLE_SECONDS: Final = 60.0
"""The same candidate must have been better for this long."""

MAX_MOVES_PER_HOUR: Final = 3
"""Only transfers made to reduce latency count toward this limit."""


def commit_seconds(view: View, leader: Member) -> float:
    """Estimate the commit latency under `leader`, or return infinity if too few voters are measured.

    An entry is committed when it is on the disks of a quorum: the leader and the fastest other voters, each
    of which adds a round trip.
    """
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
    """Compare the leader with the best voter that has caught up and is not about to be removed."""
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
