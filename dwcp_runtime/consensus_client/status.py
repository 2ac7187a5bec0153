"""`/status`: what one agent says about its member and its group, and its form as JSON.

Whoever asks for it reads it here: the other members, the operator and the API. Keys that only a later agent
knows are left out, and those that an earlier one lacks have their defaults. Times are seconds unless a name
says otherwise.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from enum import StrEnum
from typing import Any, Final

import msgspec

_TIMESTAMP_FORMAT: Final = "%Y-%m-%dT%H:%M:%SZ"


class EtcdId(int):
    """Of a member or a cluster. In JSON it is hexadecimal text, as etcd's own tools write it: numbers lose
    digits above 2^53."""


class Timestamp(int):
    """Seconds since 1970, UTC; in JSON RFC 3339."""


class Phase(StrEnum):
    """What an agent is doing. Only in `running` does its member take part in the group."""

    STARTING = "starting"
    WAITING = "waiting"
    JOINING = "joining"
    RUNNING = "running"
    RETIRED = "retired"
    STOPPING = "stopping"

    @classmethod
    def _missing_(cls, value: object) -> Phase:
        """A later agent may say another word. Its member takes no part, as one that waits."""
        return cls.WAITING


class Role(StrEnum):
    """What the own member is in Raft."""

    LEADER = "leader"
    FOLLOWER = "follower"
    LEARNER = "learner"
    NONE = "none"

    @classmethod
    def _missing_(cls, value: object) -> Role:
        """What a later agent may say."""
        return cls.NONE


class ConditionStatus(StrEnum):
    """The status of a condition, as Kubernetes spells it."""

    TRUE = "True"
    FALSE = "False"
    UNKNOWN = "Unknown"


@dataclass(frozen=True)
class Condition:
    type: str
    """What the condition is about, a CamelCase word."""
    status: ConditionStatus
    reason: str
    """A CamelCase word, too."""
    message: str
    runbook: str = ""
    """A page of docs/runbooks; empty where there is nothing to do."""


@dataclass(frozen=True, kw_only=True)
class MemberStatus:
    """One entry of the member list."""

    name: str
    """Empty for a member that was added and never started."""
    id: EtcdId
    learner: bool
    reachable: bool
    lag: int | None = None
    """Log entries that it is behind the leader; None when it doesn't answer."""


@dataclass(frozen=True, kw_only=True)
class Quorum:
    """How many voters there are, and whether they are enough."""

    size: int
    """Voters that are needed: a majority."""
    voters: int
    healthy: int
    """Voters that are reachable."""
    held: bool
    """Whether a leader is known and answers the member, and a majority is reachable."""


@dataclass(frozen=True, kw_only=True)
class LogEndStatus:
    """The last entry that is in the member's log on its disk."""

    term: int
    index: int
    revision: int | None = None
    """Of the store in its database, which may be behind the log. None: it can't be read."""
    whole: bool = True
    """Whether log and database are all that the member has ever had."""


@dataclass(frozen=True, kw_only=True)
class TimingStatus:
    """With which Raft timings an etcd runs, or is to run."""

    heartbeat_ms: int
    election_ms: int


@dataclass(frozen=True, kw_only=True)
class SnapshotStatus:
    """A verified snapshot."""

    name: str
    taken_at: Timestamp
    revision: int
    size_bytes: int
    sha256: str
    """Of the file, hexadecimal."""


@dataclass(frozen=True, kw_only=True)
class ClusterStatus:
    """What an agent knows of itself and its group now. None: not known yet, or there is none."""

    name: str
    phase: Phase
    role: Role = Role.NONE
    member_id: EtcdId | None = None
    cluster_id: EtcdId | None = None
    epoch: int | None = None
    mark: str | None = None
    """The group's, from its founding on: two groups never have the same one. None: an agent without marks
    says it, or its group has none yet."""
    leader: str | None = None
    term: int | None = None
    raft_index: int | None = None
    """The last entry that the member knows to be committed."""
    log_end: LogEndStatus | None = None
    """The last entry of its log, which may be a later one. It is read while no leader is known."""
    leader_changes: int = 0
    """Since the agent started."""
    members: tuple[MemberStatus, ...] = ()
    quorum: Quorum | None = None
    wanted_voters: int | None = None
    """None: nobody has said how many."""
    timings_running: TimingStatus | None = None
    timings_wanted: TimingStatus | None = None
    round_trips: Mapping[str, float] = field(default_factory=dict)
    """Seconds to each other member, by name."""
    db_size: int | None = None
    """Bytes of the database."""
    db_in_use: int | None = None
    """Those of them that are not free."""
    db_limit: int | None = None
    """The size at which every write is refused."""
    last_snapshot: SnapshotStatus | None = None
    etcd_version: str | None = None
    ca_digest: str | None = None
    """SHA-256 of the authorities that etcd was started with."""
    ca_file_digest: str | None = None
    """The same of those that lie in its mount now."""
    restart_due: bool = False
    """Whether etcd would let in fewer certificates after a restart: those that say that they are members'."""
    commit_seconds: float | None = None
    """How long the member's disk takes to make a log entry durable."""
    certificate_end: Timestamp | None = None
    """When the member's certificate or its authority ends."""
    memory_kills: int | None = None
    """Processes of the member that the kernel has ended for lack of memory since its container started."""
    conditions: tuple[Condition, ...] = ()
    """Those that no other field says; `health.conditions` adds the others."""
    waiting_for: tuple[str, ...] = ()
    """Why the agent does nothing now, a sentence each."""

    @property
    def voters(self) -> tuple[MemberStatus, ...]:
        return tuple(member for member in self.members if not member.learner)

    @property
    def has_quorum(self) -> bool:
        """Whether the member is in a quorum, as far as it sees."""
        return self.quorum is not None and self.quorum.held

    @property
    def is_leader(self) -> bool:
        """Whether it leads a group with a quorum: then it knows best how the group is."""
        return self.role is Role.LEADER and self.has_quorum


def as_json(part: ClusterStatus | Condition | SnapshotStatus) -> dict[str, Any]:
    """A status or a part of it as plain values, in the order of the fields."""
    plain: dict[str, Any] = msgspec.to_builtins(part, enc_hook=_encode_hook)
    return plain


def read_status(document: bytes) -> ClusterStatus:
    """What an agent said of itself. Raises ValueError, which says what is wrong where."""
    try:
        return msgspec.json.decode(document, type=ClusterStatus, dec_hook=_decode_hook)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(f"invalid member status: {error}") from None


def _encode_hook(value: Any) -> str:
    return (
        f"{value:x}"
        if isinstance(value, EtcdId)
        else datetime.fromtimestamp(value, UTC).strftime(_TIMESTAMP_FORMAT)
    )


def _decode_hook(kind: type, text: Any) -> EtcdId | Timestamp:
    if kind is EtcdId:
        return EtcdId(text, 16)
    return Timestamp(datetime.strptime(text, _TIMESTAMP_FORMAT).replace(tzinfo=UTC).timestamp())
