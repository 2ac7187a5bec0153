"""Raft timings from measured round trips, and their way into the members, one restart at a time.

etcd's tuning guide asks for a heartbeat of about the round trip between members (0.5 to 1.5 times) and an
election timeout of at least ten times that; it accepts at most 50 s.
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
    SetWantedTimings,
    Timings,
    View,
)

MIN_HEARTBEAT_MS: Final = 100
"""etcd's own default. Below it heartbeats cost more than an earlier election gains."""

HEARTBEAT_STEP_MS: Final = 10
"""Heartbeats are multiples of it."""

ELECTION_HEARTBEATS: Final = 10
"""Heartbeats in an election timeout: the least that etcd's guide allows. Survivors that are a round trip
apart split their votes in about one election of T / RTT, T being the election timeout. So a longer T has more
failovers end within 2T, and makes each of them longer: over a line of 150 ms, at 20 round trips, 93 % instead
of 81 % and a median of 4.4 s instead of 2.5 s. A heartbeat of half a round trip or of 1.5 changes the share
by 3 points, shown by `make simulate-elections`."""

MAX_ELECTION_MS: Final = 50_000
"""etcd starts with no longer one."""

MAX_HEARTBEAT_MS: Final = MAX_ELECTION_MS // ELECTION_HEARTBEATS

DEFAULT_TIMINGS: Final = Timings(
    heartbeat_ms=MIN_HEARTBEAT_MS, election_ms=MIN_HEARTBEAT_MS * ELECTION_HEARTBEATS
)
"""What a member starts with before the group has agreed on anything."""

CHANGE_RATIO: Final = 1.3
"""The wanted timings change only if the measured ones are longer or shorter by this factor."""

CHANGE_DELAY_SECONDS: Final = 60.0
"""That must have been so for this time. New timings cost a restart of each member: a line that was rerouted
is worth it, a burst of traffic is not."""


def for_round_trip(seconds: float) -> Timings:
    """The timings for members that are `seconds` apart, there and back."""
    steps = ceil(round(seconds * 1000 / HEARTBEAT_STEP_MS, 6))
    heartbeat = min(max(MIN_HEARTBEAT_MS, steps * HEARTBEAT_STEP_MS), MAX_HEARTBEAT_MS)
    return Timings(heartbeat_ms=heartbeat, election_ms=heartbeat * ELECTION_HEARTBEATS)


def round_trip(one: Member, other: Member) -> float | None:
    """Seconds between two members: the longer one of what both measure, None if neither does."""
    both = (one.round_trips.get(other.name), other.round_trips.get(one.name))
    return max((seconds for seconds in both if seconds is not None), default=None)


def desired_timings(view: View) -> Timings:
    return view.desired_timings or DEFAULT_TIMINGS


def next_timings(view: View, memory: Memory) -> Decision:
    """Compares the wanted timings with those that the voters' round trips ask for.

    Nothing changes while a voter is away or a pair of voters is
    not measured: theirs may be the longest round trip.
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
    action = SetWantedTimings(timings=measured, generation=view.timings_generation + 1)
    return Decision(memory=memory, action=action)


def needs_restart(view: View, member: Member) -> bool:
    """Whether `member` runs with other timings than wanted, trusts another CA than lies in its mount, or more
    certificates than it has to. False if its agent says nothing of them."""
    old_timings = member.timings is not None and member.timings != desired_timings(view)
    known = member.ca_digest is not None and member.ca_file_digest is not None
    return old_timings or (known and member.ca_digest != member.ca_file_digest) or member.restart_due


def next_restart(view: View, memory: Memory, *, in_progress: bool) -> Decision:
    """The next step of restarting stale members. One restarts at a time, learners and high ordinals first.
    The leader is the last one, and gives leadership away before. Nobody restarts while a member is unwell or
    the membership changes."""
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
    successor = next_leader(view, chosen) if chosen.id == view.leader else None
    if successor is None:
        return Decision(memory=memory, action=AllowRestart(name=chosen.name))
    reason = f"the leader {chosen.label} is the last member to restart"
    return Decision(memory=memory, action=MoveLeader(to=successor.id, why=reason))


def _continue_restart(view: View, memory: Memory, name: str, blocker: str) -> Decision:
    member = next((m for m in view.members if m.name == name), None)
    if member is None or (caught_up(view, member) and not needs_restart(view, member)):
        return Decision(memory=memory, action=ClearRestart(name=name))
    if member.reachable and needs_restart(view, member):
        if blocker:
            return Decision(memory=memory, action=ClearRestart(name=name))
        successor = next_leader(view, member) if member.id == view.leader else None
        if successor is not None:
            # It was elected after it had been allowed to restart, and a leader of others never restarts.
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
    """What the member `name` restarts with now; None: it goes on as it is.

    `restarting`: the one member that may restart now. `wanted`: the group's timings, if it has set any.
    `view` is None for a learner. `same_trust`: whether the member trusts those that it is to trust.
    """
    if restarting != name or _leads_others(view):
        return None
    timings = desired or DEFAULT_TIMINGS
    return None if timings == running and trust_current else timings


def _leads_others(view: View | None) -> bool:
    """A leader gives leadership away first. The only voter has nobody to give it to."""
    return view is not None and view.leading and len(view.voters) > 1
