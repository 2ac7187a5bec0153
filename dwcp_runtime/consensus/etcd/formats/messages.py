"""etcd's JSON as its gRPC gateway writes it: bytes are base64, 64-bit numbers strings, zeros left out.

Field names are those of etcd's rpc.proto. Requests are plain values, in which bytes may stand.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, Literal, TypeVar

import msgspec
from msgspec import Struct, field

Json = Mapping[str, Any]
ResponseT = TypeVar("ResponseT")

NO_SPACE: Final = "database space exceeded"
"""In etcd's answer to a write when its database has reached the quota. It looks at the quota before it
proposes a write and again when it applies it, and then writes it all the same and answers with this."""

NO_SPACE_ALARM: Final = "NOSPACE"
"""The alarm that is raised from then on. While it is, every put is refused."""

CORRUPT_ALARM: Final = "CORRUPT"
"""The alarm for a store that differs from the others'. While it is raised, every write is refused."""


class Header(Struct, frozen=True):
    cluster_id: int = 0
    """One that was made anew has another."""
    member_id: int = 0
    """Who answers."""
    revision: int = 0


class EtcdResponse(Struct, frozen=True, kw_only=True):
    """What every answer has."""

    header: Header = Header()

    @property
    def revision(self) -> int:
        """Of the store."""
        return self.header.revision


class KeyValue(Struct, frozen=True, kw_only=True):
    """One key as it is at a revision."""

    key: bytes = b""
    value: bytes = b""
    create_revision: int = 0
    mod_revision: int = 0
    """At which it was last written."""
    lease: int = 0


class RangeResult(EtcdResponse, frozen=True, kw_only=True):
    kvs: tuple[KeyValue, ...] = ()
    count: int = 0
    """Keys in the range, also those beyond the limit."""
    more: bool = False
    """Whether there are keys beyond the limit."""


class Deletion(Struct, frozen=True):
    deleted: int = 0


class OperationResult(Struct, frozen=True, kw_only=True):
    """What one operation of a transaction did: the field of its kind is there."""

    response_range: RangeResult = RangeResult()
    response_delete_range: Deletion = Deletion()


class TxnResult(EtcdResponse, frozen=True, kw_only=True):
    succeeded: bool = False
    responses: tuple[OperationResult, ...] = ()

    @property
    def deleted(self) -> int:
        """How many keys, by all operations together."""
        return sum(each.response_delete_range.deleted for each in self.responses)


class Event(Struct, frozen=True, kw_only=True):
    """A change of one key. A deletion carries the key and its `mod_revision` alone."""

    kind: Literal["PUT", "DELETE"] = field(name="type", default="PUT")
    kv: KeyValue


class WatchMessage(EtcdResponse, frozen=True, kw_only=True):
    events: tuple[Event, ...] = ()
    """In the order of their revisions. None: etcd only says that it has sent all events up to `revision`."""
    fragment: bool = False
    """Whether the message was cut here, between any two events, and its next part follows."""
    compact_revision: int = 0
    """The oldest that is kept, where an older one was asked for."""
    canceled: bool = False
    cancel_reason: str = ""


class MemberEntry(Struct, frozen=True, kw_only=True):
    """A line of etcd's member list."""

    id: int = field(name="ID", default=0)
    name: str = ""
    """Empty until the member has started once."""
    peer_urls: tuple[str, ...] = field(name="peerURLs", default=())
    client_urls: tuple[str, ...] = field(name="clientURLs", default=())
    learner: bool = field(name="isLearner", default=False)


class MemberList(EtcdResponse, frozen=True, kw_only=True):
    members: tuple[MemberEntry, ...] = ()


class LeaseEntry(EtcdResponse, frozen=True, kw_only=True):
    id: int = field(name="ID", default=0)
    seconds: int = field(name="TTL", default=0)
    """Until it ends by itself, from then on."""
    keys: tuple[bytes, ...] = ()

    @property
    def cluster_id(self) -> int:
        """The group's id."""
        return self.header.cluster_id


class EtcdStatus(EtcdResponse, frozen=True, kw_only=True):
    """What a member's etcd says of itself."""

    leader: int = 0
    """The leader's member id; 0: it knows none."""
    term: int = field(name="raftTerm", default=0)
    raft_index: int = field(name="raftIndex", default=0)
    """The last entry that it knows to be committed."""
    raft_applied: int = field(name="raftAppliedIndex", default=0)
    """The last entry that is in its database."""
    db_size: int = field(name="dbSize", default=0)
    """Bytes of the database."""
    db_in_use: int = field(name="dbSizeInUse", default=0)
    """Those of them that are not free."""
    db_quota: int = field(name="dbSizeQuota", default=0)
    """The size at which it takes no more writes; 0 where etcd doesn't say, as 3.5 doesn't."""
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
    """Why etcd did not do something."""

    message: str = ""
    code: int = 0
    grpc_code: int = 0
    """The same, where the gateway streams."""


def decode(document: bytes, kind: type[ResponseT]) -> ResponseT:
    """Raises ValueError, which says what is wrong where."""
    try:
        return msgspec.json.decode(document, type=kind, strict=False)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(str(error)) from None


def put_op(key: bytes, value: bytes, *, lease: int = 0) -> Json:
    """An operation that writes."""
    return {"request_put": {"key": key, "value": value, "lease": lease}}


def delete_op(key: bytes, end: bytes = b"") -> Json:
    """An operation that deletes a key, or all from `key` up to `end`, which is left out."""
    return {"request_delete_range": {"key": key, "range_end": end}}


def compare_revision(key: bytes, revision: int) -> Json:
    """A comparison: the key was last written at `revision`; 0: it isn't there."""
    return {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": revision}


def compare_value(key: bytes, value: bytes) -> Json:
    """A comparison: the key is there and holds `value`."""
    return {"key": key, "target": "VALUE", "result": "EQUAL", "value": value}


def prefix_end(prefix: bytes) -> bytes:
    """The end of the range of all keys that begin with `prefix`."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else b"\0"
