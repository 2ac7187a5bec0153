"""Derive Raft timings from measured round-trip times, and apply them with a rolling restart.

etcd's tuning guide recommends a heartbeat interval of 0.5 to 1.5 times the round-trip time between members,
and an election timeout of at least ten times that. etcd accepts an election timeout of at most 50 s.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import combinations
from math import ceil
from typing import Final

from dwcp_runtime.consensus.decisions.quorum import caught_up, next_leader, unhealthy_members
from dwcp_runtime.consensus.decisions.view import (
    AllowRestart,
    ClearRestart,
    Decision,
    Member,
    Memory,
    MoveLeader,
    SetDesiredTimings,
    Timings,
    View,
)

MIN_HEARTBEAT_MS: Final = 100
"""etcd's default. Below it, the extra heartbeats cost more than a faster election gains."""

HEARTBEAT_STEP_MS: Final = 10
"""The heartbeat interval is rounded up to a multiple of this."""

ELECTION_HEARTBEATS: Final = 10
"""The election timeout in heartbeats. This is the minimum that etcd's tuning guide allows.

With an election timeout T, the surviving voters split the vote in about one of every T / RTT elections. A
longer T makes more failovers finish within 2T, but makes each one slower. Over a 150 ms link, a timeout of 20
round trips gives 93% instead of 81%, and a median of 4.4 s instead of 2.5 s. A heartbeat of 0.5 or 1.5 round
trips changes that percentage by 3 points. Run `make simulate-elections` to reproduce this.
"""

MAX_ELECTION_MS: Final = 50_000
"""etcd refuses to start with a longer election timeout."""

MAX_HEARTBEAT_MS: Final = MAX_ELECTION_MS // ELECTION_HEARTBEATS

DEFAULT_TIMINGS: Final = Timings(
    heartbeat_ms=MIN_HEARTBEAT_MS, election_ms=MIN_HEARTBEAT_MS * ELECTION_HEARTBEATS
)
"""The timings that a member uses until the cluster has set any."""

CHANGE_RATIO: Final = 1.3
"""The desired timings change only if the measured ones are longer or shorter by more than this factor."""

CHANGE_DELAY_SECONDS: Final = 60.0
"""How long the difference must persist. New timings cost a restart of every member, which is justified for a
rerouted link but not for a burst of traffic.
"""

HANDOVER_DELAY_SECONDS: Final = 15.0
"""How long a leader that has restarted no other voter waits before it hands over for its own restart.

Its peers' reports can be one poll old, and a poll can fail. Without the wait, each new leader could believe
that it is the last member to restart, and pass the leadership on.
"""


def for_round_trip(seconds: float) -> Timings:
    """Return the timings for members with a round-trip time of `seconds`."""
    steps = ceil(round(seconds * 1000 / HEARTBEAT_STEP_MS, 6))
    heartbeat = min(max(MIN_HEARTBEAT_MS, steps * HEARTBEAT_STEP_MS), MAX_HEARTBEAT_MS)
    return Timings(heartbeat_ms=heartbeat, election_ms=heartbeat * ELECTION_HEARTBEATS)


def round_trip(one: Member, other: Member) -> float | None:
    """Return the longer round-trip time that two members measure to each other, in seconds, if any."""
    both = (one.round_trips.get(other.name), other.round_trips.get(one.name))
    return max((seconds for seconds in both if seconds is not None), default=None)


def desired_timings(view: View) -> Timings:
    return view.desired_timings or DEFAULT_TIMINGS


def next_timings(view: View, memory: Memory) -> Decision:
    """Update the desired timings if the voters' round-trip times call for different ones.

    Nothing changes while a voter is unreachable or a pair of voters is unmeasured, because the missing round
    trip could be the longest.
    """
    since, memory = memory.timings_since, replace(memory, timings_since=None)
    pairs = [round_trip(one, other) for one, other in combinations(view.voters, 2)]
    measured_rtts = [seconds for seconds in pairs if seconds is not None]
    if len(measured_rtts) < len(pairs) or not all(voter.reachable for voter in view.voters):
        return Decision(memory=memory)
    measured, current = for_round_trip(max(measured_rtts, default=0.0)), desired_timings(view)
    ratio = measured.heartbeat_ms / current.heartbeat_ms
    if 1 / CHANGE_RATIO <= ratio <= CHANGE_RATIO:
        return Decision(memory=memory)
    since = view.now if since is None else since
    if view.now - since < CHANGE_DELAY_SECONDS:
        return Decision(memory=replace(memory, timings_since=since))
    action = SetDesiredTimings(timings=measured, generation=view.timings_generation + 1)
    return Decision(memory=memory, action=action)


def needs_restart(view: View, member: Member) -> bool:
    """Return whether `member` has outdated timings, has an outdated CA, or accepts too many certificates.

    Values that its agent does not report count as current.
    """
    old_timings = member.timings is not None and member.timings != desired_timings(view)
    known = member.ca_digest is not None and member.ca_file_digest is not None
    return old_timings or (known and member.ca_digest != member.ca_file_digest) or member.restart_due


def next_restart(view: View, memory: Memory, *, in_progress: bool) -> Decision:
    """Return the next step of a rolling restart.

    Members restart one at a time, starting with learners and high ordinals. The leader goes last, after
    transferring leadership. No member restarts while another is unhealthy or the membership is changing.

    The leadership moves at most twice, even if the members become due one after another. The second leader
    restarts the first one, and so has a successor that needs no restart.
    """
    alone_since, memory = memory.only_restart_since, replace(memory, only_restart_since=None)
    others_unhealthy = tuple(label for label in unhealthy_members(view) if label != view.restarting)
    blocker = "a membership change is in progress" if in_progress else ", ".join(others_unhealthy)
    if view.restarting is not None:
        return _continue_restart(view, memory, view.restarting, blocker)
    waiting = [m for m in (*reversed(view.learners), *reversed(view.voters)) if needs_restart(view, m)]
    if not waiting:
        return Decision(memory=memory)
    if blocker:
        reason = blocker if in_progress else f"{blocker} must first be reachable and caught up"
        names = ", ".join(m.label for m in waiting)
        return Decision(
            memory=memory,
            reasons=(
                f"{names} must restart to apply new timeouts or certificates; the restart is postponed "
                f"because {reason}",
            ),
        )
    chosen = next((m for m in waiting if m.id != view.leader), waiting[0])
    successor = next_leader(view, chosen, memory.last_restarted) if chosen.id == view.leader else None
    if successor is None:
        return Decision(memory=memory, action=AllowRestart(name=chosen.name))
    alone_since = view.now if alone_since is None else alone_since
    if successor.id != memory.last_restarted and view.now - alone_since < HANDOVER_DELAY_SECONDS:
        reason = f"the leader {chosen.label} must restart, and waits for current reports from the others"
        return Decision(memory=replace(memory, only_restart_since=alone_since), reasons=(reason,))
    reason = f"the leader {chosen.label} is the last member to restart"
    return Decision(memory=memory, action=MoveLeader(to=successor.id, why=reason))


def _continue_restart(view: View, memory: Memory, name: str, blocker: str) -> Decision:
    member = next((m for m in view.members if m.name == name), None)
    if member is None or (caught_up(view, member) and not needs_restart(view, member)):
        if member is not None and not member.learner:
            memory = replace(memory, last_restarted=member.id)
        return Decision(memory=memory, action=ClearRestart(name=name))
    if member.reachable and needs_restart(view, member):
        if blocker:
            return Decision(memory=memory, action=ClearRestart(name=name))
        successor = next_leader(view, member) if member.id == view.leader else None
        if successor is not None:
            # The member was elected after it was allowed to restart. A leader must transfer leadership first.
            return Decision(memory=memory, action=MoveLeader(to=successor.id, why=f"{name} is restarting"))
    return Decision(memory=memory, reasons=(f"{name} is restarting",))


def timings_for_restart(
    *,
    name: str,
    restarting: str | None,
    desired: Timings | None,
    view: View | None,
    running: Timings,
    trust_current: bool,
) -> Timings | None:
    """Return the timings with which the member `name` must restart now, or None if it keeps running.

    Args:
        name: The local member.
        restarting: The member that is currently allowed to restart.
        desired: The cluster's timings, if it has set any.
        view: The member's view of the cluster, or None for a learner.
        running: The timings that its etcd currently uses.
        trust_current: Whether its etcd already trusts exactly the CAs and names that it should.
    """
    if restarting != name or _leads_others(view):
        return None
    timings = desired or DEFAULT_TIMINGS
    return None if timings == running and trust_current else timings


def _leads_others(view: View | None) -> bool:
    """Return whether the member must transfer leadership before restarting. A single voter cannot."""
    return view is not None and view.leading and len(view.voters) > 1
