"""The JSON messages of etcd's gRPC gateway.

The gateway encodes bytes as base64 and 64-bit integers as strings, and omits zero values. Field names follow
etcd's rpc.proto. Requests are plain mappings, which may contain bytes.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal

import msgspec
from msgspec import Struct, field

Json = Mapping[str, Any]

NO_SPACE: Final = "database space exceeded"
"""Part of etcd's error for a write when the database has reached its quota. etcd checks the quota before it
proposes a write and again when it applies it. If the second check fails, it still writes, but returns this
error.
"""

NO_SPACE_ALARM: Final = "NOSPACE"
"""The alarm that etcd raises at its quota. All puts are rejected while it is active."""

CORRUPT_ALARM: Final = "CORRUPT"
"""The alarm for a database that differs from the other members'. All writes are rejected while it is
active.
"""


class Header(Struct, frozen=True):
    cluster_id: int = 0
    """Changes when the cluster is recovered or bootstrapped again."""
    member_id: int = 0
    """The member that responded."""
    revision: int = 0


class EtcdResponse(Struct, frozen=True, kw_only=True):
    """The fields that every response has."""

    header: Header = Header()

    @property
    def revision(self) -> int:
        """The current revision of the database."""
        return self.header.revision


class KeyValue(Struct, frozen=True, kw_only=True):
    """A key and its value at one revision."""

    key: bytes = b""
    value: bytes = b""
    create_revision: int = 0
    mod_revision: int = 0
    """The revision at which the key was last written."""
    lease: int = 0


class RangeResult(EtcdResponse, frozen=True, kw_only=True):
    kvs: tuple[KeyValue, ...] = ()
    count: int = 0
    """The number of keys in the range, including those beyond the limit."""
    more: bool = False
    """Whether there are keys beyond the limit."""


class Deletion(Struct, frozen=True):
    deleted: int = 0


class OperationResult(Struct, frozen=True, kw_only=True):
    """The result of one operation in a transaction. Only the field for its type is set."""

    response_range: RangeResult = RangeResult()
    response_delete_range: Deletion = Deletion()


class TxnResult(EtcdResponse, frozen=True, kw_only=True):
    succeeded: bool = False
    responses: tuple[OperationResult, ...] = ()

    @property
    def deleted(self) -> int:
        """The number of keys that all operations deleted."""
        return sum(each.response_delete_range.deleted for each in self.responses)


class Event(Struct, frozen=True, kw_only=True):
    """A change to one key. A deletion has only the key and its `mod_revision`."""

    kind: Literal["PUT", "DELETE"] = field(name="type", default="PUT")
    kv: KeyValue


class WatchMessage(EtcdResponse, frozen=True, kw_only=True):
    events: tuple[Event, ...] = ()
    """In revision order. If empty, the message only confirms that all events up to `revision` were sent."""
    fragment: bool = False
    """Whether the message continues in the next one. It can be split between any two events."""
    compact_revision: int = 0
    """The oldest available revision. Set only if an older one was requested."""
    canceled: bool = False
    cancel_reason: str = ""


class MemberEntry(Struct, frozen=True, kw_only=True):
    """An entry in etcd's member list."""

    id: int = field(name="ID", default=0)
    name: str = ""
    """Empty until the member first starts."""
    peer_urls: tuple[str, ...] = field(name="peerURLs", default=())
    client_urls: tuple[str, ...] = field(name="clientURLs", default=())
    learner: bool = field(name="isLearner", default=False)


class MemberList(EtcdResponse, frozen=True, kw_only=True):
    members: tuple[MemberEntry, ...] = ()


class LeaseEntry(EtcdResponse, frozen=True, kw_only=True):
    id: int = field(name="ID", default=0)
    seconds: int = field(name="TTL", default=0)
    """The remaining time until the lease expires."""
    keys: tuple[bytes, ...] = ()

    @property
    def cluster_id(self) -> int:
        return self.header.cluster_id


class EtcdStatus(EtcdResponse, frozen=True, kw_only=True):
    """The status that an etcd member reports about itself."""

    leader: int = 0
    """The leader's member ID, or 0 if no leader is known."""
    term: int = field(name="raftTerm", default=0)
    raft_index: int = field(name="raftIndex", default=0)
    """The index of the last entry that the member knows to be committed."""
    raft_applied: int = field(name="raftAppliedIndex", default=0)
    """The index of the last entry that was applied to its database."""
    db_size: int = field(name="dbSize", default=0)
    """The size of the database, in bytes."""
    db_in_use: int = field(name="dbSizeInUse", default=0)
    """The size of the database without its free pages."""
    db_quota: int = field(name="dbSizeQuota", default=0)
    """The size at which writes are rejected, or 0 if it is not reported, as in etcd 3.5."""
    learner: bool = field(name="isLearner", default=False)
    errors: tuple[str, ...] = ()

    @property
    def member_id(self) -> int:
        return self.header.member_id

    @property
    def cluster_id(self) -> int:
        return self.header.cluster_id


class RaisedAlarm(Struct, frozen=True):
    member: int = field(name="memberID", default=0)
    alarm: str = ""


class KeepAliveResponse(Struct, frozen=True):
    result: LeaseEntry


class AddedMember(Struct, frozen=True):
    member: MemberEntry


class Alarms(Struct, frozen=True):
    alarms: tuple[RaisedAlarm, ...] = ()


class SnapshotChunk(Struct, frozen=True):
    blob: bytes = b""


class ErrorResponse(Struct, frozen=True):
    """The body of an error response."""

    message: str = ""
    code: int = 0
    grpc_code: int = 0
    """Replaces `code` in streaming responses."""


def decode[ResponseT](document: bytes, kind: type[ResponseT]) -> ResponseT:
    """Decode a response. Raises ValueError with the problem and its location if it is invalid."""
    try:
        return msgspec.json.decode(document, type=kind, strict=False)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(str(error)) from None


def put_op(key: bytes, value: bytes, *, lease: int = 0) -> Json:
    """Return a transaction operation that writes a key."""
    return {"request_put": {"key": key, "value": value, "lease": lease}}


def delete_op(key: bytes, end: bytes = b"") -> Json:
    """Return a transaction operation that deletes a key, or the range from `key` to `end` (exclusive)."""
    return {"request_delete_range": {"key": key, "range_end": end}}


def compare_revision(key: bytes, revision: int) -> Json:
    """Return a comparison that holds if the key was last written at `revision`. 0 means that it is absent."""
    return {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": revision}


def compare_value(key: bytes, value: bytes) -> Json:
    """Return a comparison that holds if the key exists and has this value."""
    return {"key": key, "target": "VALUE", "result": "EQUAL", "value": value}


def prefix_end(prefix: bytes) -> bytes:
    """Return the exclusive end of the range of all keys that start with `prefix`."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else b"\0"
