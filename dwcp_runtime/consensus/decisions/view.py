"""The inputs and outputs of a decision: the observed cluster, the agent's memory, and the possible actions.

Times are in seconds on the agent's monotonic clock, and sizes are in bytes. Actions are logged by their
`repr`, so their class and field names appear in the agent's log.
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
    """An entry in etcd's member list, combined with the status that the member itself reports."""

    id: int
    name: str
    """The name in etcd's member list. Empty if the member was added but has never started."""
    ordinal: int | None
    """Taken from the name, or else from the peer URL. None if the member is not one of the StatefulSet's
    pods.
    """
    peer_url: str
    learner: bool
    reachable: bool
    """Whether it responded to the last status request and agreed on the leader, or on having none."""
    unreachable_since: float | None = None
    """When this agent first found it unreachable. None while it is reachable."""
    instance: str | None = None
    """The ID of the disk that it was admitted for. None for the member that bootstrapped the cluster, and if
    the admission was interrupted after the member was added but before its disk was recorded.
    """
    raft_index: int | None = None
    db_size: int | None = None
    db_in_use: int | None = None
    commit_seconds: float | None = None
    """The typical time that its disk takes to make a log entry durable."""
    round_trips: Mapping[str, float] = field(default_factory=lambda: MappingProxyType({}))
    """The round-trip times that its agent measures, in seconds by member name. Some members may be
    missing.
    """
    timings: Timings | None = None
    """The timings that its etcd uses, or None if its agent does not report them."""
    ca_digest: str | None = None
    """The digest of the CA bundle that its etcd was started with."""
    ca_file_digest: str | None = None
    """The digest of the CA bundle that is currently mounted in its pod."""
    restart_due: bool = False
    """Whether its etcd would accept fewer certificates after a restart."""
    alarms: frozenset[str] = frozenset()
    """Its active etcd alarms, such as `NOSPACE`."""

    @property
    def label(self) -> str:
        """The name to use in messages: the member's name, or its peer URL if it has no name yet."""
        return self.name or self.peer_url

    @property
    def rank(self) -> float:
        """The sort key: its ordinal, or infinity if the member is not one of the StatefulSet's pods."""
        return float("inf") if self.ordinal is None else self.ordinal


@dataclass(frozen=True, kw_only=True)
class Joiner:
    """A request from an agent with an empty disk to be admitted as a learner. Its etcd is not running yet."""

    name: str
    peer_url: str
    instance: str
    """The disk's ID. It was written while the disk was empty, so a replacement disk has a different one."""
    mark: str | None = None
    """The mark of the cluster to join (see `cluster_identity`). None if an older agent sent the request, or
    if that cluster has no mark.
    """

    @cached_property
    def ordinal(self) -> int | None:
        """The ordinal in the name, or None if the pod does not belong to the StatefulSet."""
        return ordinal_of(self.name)


@dataclass(frozen=True, kw_only=True)
class SharedState:
    """The state that the agents share through etcd keys, at one revision.

    Unreadable values count as absent.
    """

    epoch: int = 1
    mark: str | None = None
    """The cluster's mark (see `cluster_identity`). None if it has not been written since the bootstrap or
    recovery.
    """
    desired_voters: int | None = None
    """The desired number of voters, or None if it is not set."""
    desired_timings: Timings | None = None
    """The timings that every member should use. None until a leader sets them."""
    timings_generation: int = 0
    """The number of times that `desired_timings` has been set."""
    restarting: str | None = None
    """The name of the one member that is currently allowed to restart."""
    placement_moves: int = 0
    """The number of leadership transfers that any agent made in the last hour to reduce latency."""
    joiners: tuple[Joiner, ...] = ()
    admitted: Mapping[int, str] = field(default_factory=dict)
    """The disk ID that each member was admitted for, by member ID. After a recovery, this includes members of
    the previous cluster.
    """


@dataclass(frozen=True, kw_only=True)
class View(SharedState):
    """The cluster as one agent observes it at one point in time."""

    now: float
    me: int
    """The ID of the local member."""
    leader: int | None
    """The leader in `term` according to the local member, or None if it knows of none."""
    term: int
    members: tuple[Member, ...]
    """On the leader, these come from a linearizable member list."""
    snapshot_age: float | None = None
    """Seconds since the local member's last successful snapshot, or None if there is none."""
    revision: int = 0
    """The revision of the last write that the local member has applied."""
    quota: int | None = None
    """The database size at which etcd raises NOSPACE."""
    join_refusals: tuple[str, ...] = ()
    """One sentence for each join request that does not belong to this cluster. These are excluded from
    `joiners`.
    """
    removed_without_space: tuple[int, ...] = ()
    """The IDs of removed members whose NOSPACE alarm is still raised. Neither removing a member nor
    recovering from its data clears the alarm.
    """

    @property
    def leading(self) -> bool:
        return self.leader == self.me

    @cached_property
    def voters(self) -> tuple[Member, ...]:
        """The voting members, sorted by ordinal."""
        return tuple(sorted((m for m in self.members if not m.learner), key=lambda m: (m.rank, m.id)))

    @cached_property
    def learners(self) -> tuple[Member, ...]:
        """The members that do not vote yet, sorted by ordinal."""
        return tuple(sorted((m for m in self.members if m.learner), key=lambda m: (m.rank, m.id)))

    def member(self, member_id: int | None) -> Member | None:
        return next((m for m in self.members if m.id == member_id), None)


@dataclass(frozen=True, kw_only=True)
class Memory:
    """The state that an agent carries from one decision to the next.

    A new leader starts with an empty memory. All timers then restart, so some actions happen later than
    necessary.
    """

    term: int | None = None
    """The Raft term in which the other fields were recorded."""
    even_since: float | None = None
    """Since when the number of voters has been even with no other member joining."""
    timings_since: float | None = None
    """Since when the measurements have called for timings other than `View.desired_timings`."""
    last_restarted: int | None = None
    """The voter that most recently completed a restart under this leader."""
    only_restart_since: float | None = None
    """Since when the leader has been the only member that is known to need a restart."""
    placement_candidate: int | None = None
    """The member that would give a lower commit latency than the current leader."""
    placement_since: float | None = None
    """Since when that same member has been the better choice."""
    revisions: tuple[tuple[float, int], ...] = ()
    """Samples of (time, `View.revision`) from the last few minutes, oldest first."""
    tried: Mapping[tuple[str, int], float] = field(default_factory=lambda: MappingProxyType({}))
    """The time of the last maintenance attempt, by kind and member ID."""


@dataclass(frozen=True, kw_only=True)
class AddLearner:
    """Add a learner, then record its disk ID under its new member ID."""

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
    """Whether the transfer counts toward `View.placement_moves` for the next hour."""


@dataclass(frozen=True, kw_only=True)
class SetDesiredTimings:
    """Store the timings that every member should use."""

    timings: Timings
    generation: int


@dataclass(frozen=True, kw_only=True)
class AllowRestart:
    """Allow one member to restart its etcd to apply new timings or a new CA."""

    name: str


@dataclass(frozen=True, kw_only=True)
class ClearRestart:
    name: str


@dataclass(frozen=True, kw_only=True)
class TakeSnapshot:
    """Take a snapshot of the local member."""


@dataclass(frozen=True, kw_only=True)
class Compact:
    """Discard the key history before a revision."""

    revision: int


@dataclass(frozen=True, kw_only=True)
class Defragment:
    """Release a member's unused database pages to the file system. The member is unresponsive meanwhile."""

    id: int


@dataclass(frozen=True, kw_only=True)
class DisarmNoSpace:
    """Clear a member's NOSPACE alarm once its database is small enough."""

    id: int


Action = (
    AddLearner
    | Promote
    | Remove
    | MoveLeader
    | SetDesiredTimings
    | AllowRestart
    | ClearRestart
    | TakeSnapshot
    | Compact
    | Defragment
    | DisarmNoSpace
)


@dataclass(frozen=True, kw_only=True)
class Decision:
    """At most one action, the reasons for not doing more, and the memory for the next decision."""

    action: Action | None = None
    reasons: tuple[str, ...] = ()
    """What the cluster is waiting for, as one sentence each for the status report."""
    memory: Memory = field(default_factory=Memory)
    in_progress: bool = False
    """Whether a membership change is in progress, during which no member should be restarted."""
