"""What etcd's database says of its group and of its last write. Pure.

The buckets are those of etcd's server/storage/schema.
"""

from __future__ import annotations

from dataclasses import dataclass

import msgspec

from dwcp_runtime.consensus.etcd.errors import CorruptFileError
from dwcp_runtime.consensus.etcd.formats import bolt
from dwcp_runtime.consensus.etcd.formats.bolt import Database


class DatabaseMember(msgspec.Struct, frozen=True, kw_only=True):
    id: int
    name: str = ""
    """Empty for one that was added and has never started."""
    learner: bool = msgspec.field(name="isLearner", default=False)


@dataclass(frozen=True, kw_only=True)
class DatabaseSummary:
    revision: int
    """Of its last write. The log may have more."""
    term: int
    index: int
    """Up to which entry of the log it holds everything, and of which term that is."""
    members: tuple[DatabaseMember, ...]
    """Of the group, in the order of their names."""


def summarize_database(database: Database) -> DatabaseSummary:
    """Looks at every page. Raises DamagedError for a damaged database."""
    # The key of a write is its revision, eight bytes, and its place within that revision.
    last = bolt.last_key(database, b"key") or b""
    meta = bolt.items(database, b"meta")
    members = map(_parse_member, bolt.items(database, b"members").values())
    return DatabaseSummary(
        revision=int.from_bytes(last[:8], "big"),
        term=int.from_bytes(meta.get(b"term", b""), "big"),
        index=int.from_bytes(meta.get(b"consistent_index", b""), "big"),
        members=tuple(sorted(members, key=lambda member: (member.name, member.id))),
    )


def _parse_member(value: bytes) -> DatabaseMember:
    try:
        return msgspec.json.decode(value, type=DatabaseMember)
    except ValueError as error:
        raise CorruptFileError(f"the database contains an invalid member record: {error!r}") from error
