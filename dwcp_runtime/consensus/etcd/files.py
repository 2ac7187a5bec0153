"""What etcd's own files say, read past etcd: its write-ahead log and its database. It may run, or answer
nobody."""

from __future__ import annotations

import mmap
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from dwcp_runtime.consensus.etcd.errors import CorruptFileError
from dwcp_runtime.consensus.etcd.formats import bolt, write_ahead_log
from dwcp_runtime.consensus.etcd.formats.database import DatabaseSummary, summarize_database
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import LogEnd, LogOwner

_MAX_SEGMENTS: Final = 3
"""How many files are read, from the last one back: the last entry is in the last file or just before it."""

_HEAD_BYTES: Final = 4096
"""So many bytes of a file are enough to know whose log it is."""

MAX_READ_ATTEMPTS: Final = 5
"""How often a database is read that changes meanwhile. An etcd without a quorum changes it no more."""

_CHUNK_BYTES: Final = 1 << 20


def log_owner(etcd_dir: Path) -> LogOwner | None:
    """Whose log lies in etcd's data folder. None: there is none, or it can't be read."""
    try:
        for segment in reversed(last_segments(etcd_dir)):
            with segment.open("rb") as file:
                if owner := write_ahead_log.segment_owner(file.read(_HEAD_BYTES)):
                    return owner
    except OSError:
        pass
    return None


def has_log(etcd_dir: Path) -> bool:
    """Whether a log was begun in etcd's data folder."""
    return any((etcd_dir / "member" / "wal").glob("*.wal"))


def last_segments(etcd_dir: Path) -> list[Path]:
    """The last files of the log in etcd's data folder, oldest first."""
    return sorted((etcd_dir / "member" / "wal").glob("*.wal"))[-_MAX_SEGMENTS:]


def log_end(etcd_dir: Path) -> LogEnd:
    """The end of the log in etcd's data folder. Raises OSError."""
    contents: list[bytes] = []
    end = LogEnd()
    for segment in reversed(last_segments(etcd_dir)):
        contents.insert(0, segment.read_bytes())
        end = write_ahead_log.find_end(contents)
        if end.index:
            break
    return end


def database_path(etcd_dir: Path) -> Path:
    """Of the database in etcd's data folder."""
    return etcd_dir / "member" / "snap" / "db"


def known_members(etcd_dir: Path) -> frozenset[int]:
    """Ids of the members in the database of etcd's data folder, former ones included. Empty if there is none,
    or it can't be read."""
    try:
        with _map_database(etcd_dir) as content:
            buckets = (bolt.items(content, bucket) for bucket in (b"members", b"members_removed"))
            return frozenset(int(name, 16) for entries in buckets for name in entries)
    except (OSError, ValueError):
        return frozenset()


def inspect_database(etcd_dir: Path) -> DatabaseSummary | None:
    """What the database in etcd's data folder holds, once each of its pages was looked at. None: there is
    none, or it is damaged."""
    try:
        _check_readable(etcd_dir)
        for _ in range(MAX_READ_ATTEMPTS):
            # Opened anew each time: the file may have grown.
            with _map_database(etcd_dir) as content:
                before = bolt.last_transaction(content)
                try:
                    summary = summarize_database(content)
                except CorruptFileError:
                    summary = None
                if bolt.last_transaction(content) == before:
                    return summary
    except (OSError, ValueError):
        pass
    return None


def _check_readable(etcd_dir: Path) -> None:
    """A bad sector is an OSError here. In a mapped file it would end the process by a signal."""
    with database_path(etcd_dir).open("rb", buffering=0) as file:
        while file.read(_CHUNK_BYTES):
            pass


@contextmanager
def _map_database(etcd_dir: Path) -> Iterator[mmap.mmap]:
    with (
        database_path(etcd_dir).open("rb") as file,
        mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content,
    ):
        yield content
