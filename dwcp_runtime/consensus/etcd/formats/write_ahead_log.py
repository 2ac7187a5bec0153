"""Where an etcd's write-ahead log ends, and how to mark all of it as committed. Pure.

The format is etcd's (server/storage/wal): frames of an 8-byte little-endian length, whose top byte says how
much padding there is, around protocol buffers. etcd only appends to a file. So a file that is being written
is read like one that a crash has left: its last records may be incomplete, and their checksums show it. Every
checksum is compared: a crash may leave any part of what was not synced yet, and that has no bound. Save in
server/storage/wal/wal.go syncs only after it has written all entries that have come in meanwhile.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from google.protobuf.message import DecodeError
from google_crc32c import extend

from dwcp_runtime.consensus.etcd.errors import CorruptFileError
from dwcp_runtime.consensus.etcd.formats.protobuf import BYTES, UINT64, message_classes

METADATA: Final = 1
"""The record's type for whose log it is. Each segment begins with one."""

ENTRY: Final = 2
"""That for an entry of Raft's log."""

STATE: Final = 3
"""That for Raft's hard state: term, vote, and the last entry that is known to be committed."""

SNAPSHOT: Final = 5
"""That for a snapshot, which stands for all entries before it."""

_PADDED: Final = 0x80

_Record, _Metadata, _Entry, _State, _Snapshot = message_classes(
    "wal",
    {
        "Record": {"type": (1, UINT64), "crc": (2, UINT64), "data": (3, BYTES)},
        "Metadata": {"member_id": (1, UINT64), "cluster_id": (2, UINT64)},
        "Entry": {"term": (2, UINT64), "index": (3, UINT64)},
        "State": {"term": (1, UINT64), "vote": (2, UINT64), "commit": (3, UINT64)},
        "Snapshot": {"index": (1, UINT64), "term": (2, UINT64)},
    },
)


@dataclass(frozen=True, kw_only=True)
class LogEnd:
    """The last sound entry of a log."""

    term: int = 0
    index: int = 0
    committed: int = 0
    """The index up to which the member knew that entries are committed."""

    @property
    def complete(self) -> bool:
        """Whether every entry is there that was known to be committed. After a mere crash that is so: an
        entry is synced before the member counts it as committed. Only one that arrived together with the news
        of its commit may be missing."""
        return self.index >= self.committed


@dataclass(frozen=True, kw_only=True)
class LogOwner:
    cluster_id: int
    member_id: int


@dataclass(frozen=True, kw_only=True)
class Record:
    kind: int
    """`METADATA`, `ENTRY`, `STATE`, `SNAPSHOT`, or one that doesn't matter here."""
    crc: int
    """Of its data and that of all records before it."""
    data: bytes
    end: int


def segment_owner(segment: bytes) -> LogOwner | None:
    """Whose log a segment is of. Its first bytes are enough. None if they don't say it."""
    metadata = next(
        (_decode(_Metadata, each.data) for each in records(segment) if each.kind == METADATA), None
    )
    if metadata is None or not metadata.cluster_id or not metadata.member_id:
        return None
    return LogOwner(cluster_id=metadata.cluster_id, member_id=metadata.member_id)


def find_end(segments: Iterable[bytes]) -> LogEnd:
    """The end of the log whose last segments are given, oldest first. It ends where a frame is cut short or
    missing, or has a wrong checksum. No later segment counts then: its checksums go on from what is missing.
    """
    term = index = committed = 0
    previous_crc: int | None = None
    for segment in segments:
        for record in valid_records(segment, previous_crc):
            if record.kind == ENTRY:
                entry = _decode(_Entry, record.data)
                term, index = entry.term, entry.index
            elif record.kind == SNAPSHOT and (snapshot := _decode(_Snapshot, record.data)).index > index:
                term, index = snapshot.term, snapshot.index
            previous_crc = record.crc
        # Records after a damaged one may still say up to where entries were committed.
        states = (_decode(_State, each.data) for each in records(segment) if each.kind == STATE)
        committed = max((committed, *(state.commit for state in states)))
    return LogEnd(term=term, index=index, committed=committed)


def valid_records(segment: bytes, previous_crc: int | None = None) -> Iterator[Record]:
    """The records of a segment before the first one with a wrong checksum. `before` is the checksum of the
    last record of the segment before; without it that of the first record isn't checked."""
    for record in records(segment):
        if previous_crc is not None and extend(previous_crc, record.data) != record.crc:
            return
        previous_crc = record.crc
        yield record


def records(segment: bytes) -> Iterator[Record]:
    """The records of a segment, as far as there are complete frames."""
    for start, end, padding in _frames(segment):
        message = _decode(_Record, segment[start:end])
        yield Record(kind=message.type, crc=message.crc, data=message.data, end=end + padding)


def _frames(segment: bytes) -> Iterator[tuple[int, int, int]]:
    """Where each record begins and ends, and its padding."""
    offset = 0
    while offset + 8 <= len(segment):
        (header,) = struct.unpack_from("<Q", segment, offset)
        flags, length = header >> 56, header & ((1 << 56) - 1)
        padding = flags & 7 if flags & _PADDED else 0
        end = offset + 8 + length
        if length == 0 or end > len(segment):
            return
        yield offset + 8, end, padding
        offset = end + padding


def _decode(kind: Any, message: bytes) -> Any:
    """An empty one where a crash has left something else: its checksum is wrong, too."""
    try:
        return kind.FromString(message)
    except DecodeError:
        return kind()


def mark_all_committed(segments: Sequence[bytes]) -> bytes:
    """New content for the last of a log's `segments` (oldest first): it is cut after its last sound record,
    and a record is added which says that all entries are committed. Raises DamagedError.

    A write is acknowledged when a majority has it in their logs. A log says that an entry is committed only
    in a later record, and `--force-new-cluster` drops every entry that is not marked so. That would lose the
    last acknowledged writes. With the added record they are kept. So are writes that were never acknowledged;
    any other election may keep such writes, too.
    """
    valid = list(valid_records(segments[-1])) if segments else []
    if not valid:
        raise CorruptFileError("its last segment contains no records")
    states = [_decode(_State, each.data) for each in valid if each.kind == STATE]
    if not states:
        raise CorruptFileError("its last segment does not record the Raft term")
    state = states[-1]
    state.commit = find_end(segments).index
    data, end = state.SerializeToString(), valid[-1]
    added: bytes = _Record(type=STATE, crc=extend(end.crc, data), data=data).SerializeToString()
    padding = -len(added) % 8
    header = len(added) | ((_PADDED | padding) << 56 if padding else 0)
    frame = struct.pack("<Q", header) + added + b"\0" * padding
    return segments[-1][: end.end].ljust(end.end, b"\0") + frame
