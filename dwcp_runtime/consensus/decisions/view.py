"""What a deciding agent sees of its group, what it remembers until it decides again, and what it may do.

Times are seconds of the agent's monotonic clock; sizes are bytes.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property
from types import MappingProxyType
from typing import NamedTuple

from dwcp_runtime.consensus.decisions.peer_map import ordinal_of


class Timings(NamedTuple):
    heartbeat_ms: int
    election_ms: int


@dataclass(frozen=True, kw_only=True)
class Member:
    """One entry of etcd's member list, joined with what that member answers itself."""

    id: int
    name: str
    """As etcd lists it; empty as long as the member has been added and has never started."""
    ordinal: int | None
    """From the name, or else from the peer URL; None for a member whose pod isn't one of ours."""
    peer_url: str
    learner: bool
    reachable: bool
    """Whether it answered when it was last asked for its status, and named the same leader, or none, too."""
    unreachable_since: float | None = None
    """When this agent first missed it; None while it is reachable."""
    instance: str | None = None
    """The disk that this member was admitted for; None for the founder, and when its admission was cut
    short between adding it and recording for whom."""
    raft_index: int | None = None
    db_size: int | None = None
    db_in_use: int | None = None
    commit_seconds: float | None = None
    """Median time to make a log entry durable on its disk."""
    round_trips: Mapping[str, float] = field(default_factory=lambda: MappingProxyType({}))
    """Seconds to each other member by name, as its agent measures them; may lack some."""
    timings: Timings | None = None
    """What its etcd runs with; None when its agent doesn't say."""
    ca_digest: str | None = None
    """Of the CA that its etcd was started with."""
    ca_file_digest: str | None = None
    """Of the CA that lies in its mount now."""
    restart_due: bool = False
    """Whether its etcd would let in fewer certificates after a restart."""
    alarms: frozenset[str] = frozenset()
    """As etcd spells them, such as `NOSPACE`."""

    @property
    def label(self) -> str:
        """What people call it: its name, or its peer URL as long as it has none."""
        return self.name or self.peer_url

    @property
    def rank(self) -> float:
        """Its ordinal; a member that isn't one of our pods counts above all of them."""
        return float("inf") if self.ordinal is None else self.ordinal


@dataclass(frozen=True, kw_only=True)
class Joiner:
    """An empty disk whose agent asks that it be admitted as a learner. No etcd runs on it yet."""

    name: str
    peer_url: str
    instance: str
    """The disk's name: written to it while it was empty, so a disk that replaces it has another one."""
    mark: str | None = None
    """Of the group that it means: see `kinship`. None: an agent without marks asks, or that group has
    none."""

    @cached_property
    def ordinal(self) -> int | None:
        """From the name; None for a pod that isn't one of ours."""
        return ordinal_of(self.name)


@dataclass(frozen=True, kw_only=True)
class SharedState:
    """What the agents of a group share, as it was at one revision. What can't be read counts as absent."""

    epoch: int = 1
    mark: str | None = None
    """The group's: see `kinship`. None: nobody has written it since the group was founded or made anew."""
    desired_voters: int | None = None
    """How many voters the group is to have; None when nobody has said."""
    desired_timings: Timings | None = None
    """The timings that every member is to run with; None until a leader has set some."""
    timings_generation: int = 0
    """Of `wanted_timings`: counts how often they were set."""
    restarting: str | None = None
    """The one member that may restart now, by name."""
    placement_moves: int = 0
    """Moves of leadership for the sake of placement within the last hour, by whichever agent."""
    joiners: tuple[Joiner, ...] = ()
    admitted: Mapping[int, str] = field(default_factory=dict)
    """The instance of the disk that a member was admitted for, by member id; former members are among them if
    the group was made anew of their data."""


@dataclass(frozen=True, kw_only=True)
class View(SharedState):
    """The group as one agent sees it at one time."""

    now: float
    me: int
    """The id of the agent's own member."""
    leader: int | None
    """As the agent's own member says, in `term`; None when it knows of none."""
    term: int
    members: tuple[Member, ...]
    """From a linearizable member list."""
    snapshot_age: float | None = None
    """Seconds since this agent's member was last saved with success; None when it never was."""
    revision: int = 0
    """Of the last write that the agent's own member has applied."""
    quota: int | None = None
    """The size at which etcd raises NOSPACE."""
    join_refusals: tuple[str, ...] = ()
    """Why pods that ask to join are none of this group, a sentence each. They are not among `joiners`."""
    removed_without_space: tuple[int, ...] = ()
    """Ids of former members whose NOSPACE is still raised: removing a member doesn't end it, nor does a
    recovery from its data."""

    @property
    def leading(self) -> bool:
        return self.leader == self.me

    @cached_property
    def voters(self) -> tuple[Member, ...]:
        """Members that vote, in the order of their ordinals."""
        return tuple(sorted((m for m in self.members if not m.learner), key=lambda m: (m.rank, m.id)))

    @cached_property
    def learners(self) -> tuple[Member, ...]:
        """Members that don't vote yet, in the order of their ordinals."""
        return tuple(sorted((m for m in self.members if m.learner), key=lambda m: (m.rank, m.id)))

    def member(self, member_id: int | None) -> Member | None:
        return next((m for m in self.members if m.id == member_id), None)


@dataclass(frozen=True, kw_only=True)
class Memory:
    """What an agent remembers from one decision to the next. A new leader starts with an empty memory: every
    waiting time then starts anew, so some actions come later than necessary."""

    term: int | None = None
    """The term that the rest was learnt in."""
    even_since: float | None = None
    """Since when the number of voters has been even with nobody to complete it."""
    timings_since: float | None = None
    """Since when the measurements have asked for other timings than `View.wanted_timings`."""
    placement_candidate: int | None = None
    """The member under which commits would take less time than under the leader."""
    placement_since: float | None = None
    """Since when that has been so of the same member."""
    revisions: tuple[tuple[float, int], ...] = ()
    """`View.revision` at some times of the last minutes, the oldest first."""
    tried: Mapping[tuple[str, int], float] = field(default_factory=lambda: MappingProxyType({}))
    """When maintenance was last attempted, by kind and member id."""


@dataclass(frozen=True, kw_only=True)
class AddLearner:
    """Add a learner, then record the instance that it was added for under its new id."""

    name: str
    peer_url: str
    instance: str


@dataclass(frozen=True, kw_only=True)
class Promote:
    id: int


@dataclass(frozen=True, kw_only=True)
class Remove:
    id: int
    why: str


@dataclass(frozen=True, kw_only=True)
class MoveLeader:
    to: int
    why: str
    for_placement: bool = False
    """Then it counts among `View.placement_moves` for an hour."""


@dataclass(frozen=True, kw_only=True)
class SetWantedTimings:
    """Store with which timings every member is to run."""

    timings: Timings
    generation: int


@dataclass(frozen=True, kw_only=True)
class AllowRestart:
    """Let one member restart its etcd, to take up new timings or a new CA."""

    name: str


@dataclass(frozen=True, kw_only=True)
class ClearRestart:
    name: str


@dataclass(frozen=True, kw_only=True)
class TakeSnapshot:
    """Save the agent's own member."""


@dataclass(frozen=True, kw_only=True)
class Compact:
    """Forget what keys were before a revision."""

    revision: int


@dataclass(frozen=True, kw_only=True)
class Defragment:
    """Give a member's unused pages back to its disk. It answers nothing meanwhile."""

    id: int


@dataclass(frozen=True, kw_only=True)
class DisarmNoSpace:
    """Let a member write again after its store has become small enough."""

    id: int


Action = (
    AddLearner
    | Promote
    | Remove
    | MoveLeader
    | SetWantedTimings
    | AllowRestart
    | ClearRestart
    | TakeSnapshot
    | Compact
    | Defragment
    | DisarmNoSpace
)


@dataclass(frozen=True, kw_only=True)
class Decision:
    """At most one action, why nothing else is done, and what to remember for the next decision."""

    action: Action | None = None
    reasons: tuple[str, ...] = ()
    """What the group waits for, a sentence each, for people."""
    memory: Memory = field(default_factory=Memory)
    in_progress: bool = False
    """Whether members are being changed, so that nothing else should restart one."""
