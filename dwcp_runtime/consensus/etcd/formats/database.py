"""Extract the membership and the last applied write from an etcd database. No I/O.

The buckets are defined in etcd's server/storage/schema.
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
    """Empty for a member that was added but has never started."""
    learner: bool = msgspec.field(name="isLearner", default=False)


@dataclass(frozen=True, kw_only=True)
class DatabaseSummary:
    revision: int
    """The revision of the last write in the database. The log may have later writes."""
    term: int
    index: int
    """The index of the last log entry that was applied to the database. `term` is that entry's term."""
    members: tuple[DatabaseMember, ...]
    """The cluster's members, sorted by name."""


def summarize_database(database: Database) -> DatabaseSummary:
    """Check every page and summarize the database. Raises CorruptFileError if it is corrupt."""
    # A write's key is its revision in eight bytes, followed by its position within that revision.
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
