"""Find the end of etcd's write-ahead log, and mark all its entries as committed. No I/O.

The format is defined in etcd's server/storage/wal. Each frame is a protobuf record with an 8-byte
little-endian length, whose top byte gives the padding. etcd only appends, so a segment that is being written
looks like one left by a crash: its last records may be incomplete, which their checksums reveal.

Every checksum is verified, because a crash can damage any unsynced data, and the amount of that is unbounded:
`Save` in server/storage/wal/wal.go syncs only after it has written all pending entries.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any, Final

from google.protobuf.message import DecodeError
from google_crc32c import extend

from dwcp_runtime.consensus.etcd.errors import CorruptFileError
from dwcp_runtime.consensus.etcd.formats.protobuf import BYTES, UINT64, message_classes

METADATA: Final = 1
"""The record type that identifies the log's owner. Each segment starts with one."""

ENTRY: Final = 2
"""The record type of a Raft log entry."""

STATE: Final = 3
"""The record type of Raft's hard state: the term, the vote and the commit index."""

CHECKSUM: Final = 4
"""The record type that carries the checksum over from the previous segment."""

SNAPSHOT: Final = 5
"""The record type of a snapshot, which replaces all earlier entries."""

_NEW_LOG: Final = (CHECKSUM, METADATA, SNAPSHOT)
"""The records that `Create` in server/storage/wal/wal.go writes. The snapshot has index 0."""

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
    """The last valid entry of a log."""

    term: int = 0
    index: int = 0
    committed: int = 0
    """The highest index that the member knew to be committed."""

    @property
    def complete(self) -> bool:
        """Whether the log has every entry that was known to be committed.

        This holds after a plain crash, because an entry is synced before the member counts it as committed.
        Only an entry that arrived together with its commit notice can be missing.
        """
        return self.index >= self.committed


@dataclass(frozen=True, kw_only=True)
class LogOwner:
    cluster_id: int
    member_id: int


@dataclass(frozen=True, kw_only=True)
class Record:
    kind: int
    """`METADATA`, `ENTRY`, `STATE`, `SNAPSHOT`, or a type that is ignored."""
    crc: int
    """The checksum of this record's data and the data of all earlier records."""
    data: bytes
    end: int


def segment_owner(segment: bytes) -> LogOwner | None:
    """Return the owner of a segment, or None if it is not recorded. The segment's first bytes are enough."""
    metadata = next(
        (_decode(_Metadata, each.data) for each in records(segment) if each.kind == METADATA), None
    )
    if metadata is None or not metadata.cluster_id or not metadata.member_id:
        return None
    return LogOwner(cluster_id=metadata.cluster_id, member_id=metadata.member_id)


def is_unused(segment: bytes) -> bool:
    """Return whether a segment holds only the records with which etcd creates a log.

    etcd preallocates a segment with zeros, so any other byte after those records was written later. A damaged
    log therefore never counts as unused.
    """
    header = list(islice(valid_records(segment), len(_NEW_LOG)))
    return (
        tuple(record.kind for record in header) == _NEW_LOG
        and _decode(_Snapshot, header[-1].data).index == 0
        and segment.count(0, header[-1].end) == len(segment) - header[-1].end
    )


def find_end(segments: Iterable[bytes]) -> LogEnd:
    """Return the end of a log, given its last segments, oldest first.

    The log ends at the first frame that is truncated, missing or has a wrong checksum. Later segments do not
    count, because their checksums continue from the missing data.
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
        # Records after a corrupt one may still show up to which index entries were committed.
        states = (_decode(_State, each.data) for each in records(segment) if each.kind == STATE)
        committed = max((committed, *(state.commit for state in states)))
    return LogEnd(term=term, index=index, committed=committed)


def valid_records(segment: bytes, previous_crc: int | None = None) -> Iterator[Record]:
    """Yield the records of a segment up to the first wrong checksum.

    `previous_crc` is the last checksum of the previous segment. Without it, the first record is not verified.
    """
    for record in records(segment):
        if previous_crc is not None and extend(previous_crc, record.data) != record.crc:
            return
        previous_crc = record.crc
        yield record


def records(segment: bytes) -> Iterator[Record]:
    """Yield the record of each complete frame, without verifying checksums."""
    for start, end, padding in _frames(segment):
        message = _decode(_Record, segment[start:end])
        yield Record(kind=message.type, crc=message.crc, data=message.data, end=end + padding)


def _frames(segment: bytes) -> Iterator[tuple[int, int, int]]:
    """Yield the start, end and padding of each record."""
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
    """Decode a message, or return an empty one if it is corrupt. Its checksum is then wrong as well."""
    try:
        return kind.FromString(message)
    except DecodeError:
        return kind()


def mark_all_committed(segments: Sequence[bytes]) -> bytes:
    """Return new content for the last of `segments` (oldest first) that marks all entries as committed.

    The segment is truncated after its last valid record, and a new hard state record is appended.

    A write is acknowledged once a majority has it in their logs, but a log marks it as committed only in a
    later record. `--force-new-cluster` drops every unmarked entry, which would lose the last acknowledged
    writes. The new record preserves them. It also preserves writes that were never acknowledged, as any
    election can.

    Raises:
        CorruptFileError: The last segment has no records, or no hard state.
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
