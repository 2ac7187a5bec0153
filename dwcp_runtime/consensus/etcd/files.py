"""What etcd's own files say, read past etcd: its write-ahead log and its database. It may run, or answer
nobody."""

from __future__ import annotations

import mmap
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from dwcp_runtime.consensus.etcd.errors import DamagedError
from dwcp_runtime.consensus.etcd.formats import bolt, write_ahead_log
from dwcp_runtime.consensus.etcd.formats.database import Store, store_of
from dwcp_runtime.consensus.etcd.formats.write_ahead_log import LogEnd, LogOwner

_SEGMENTS: Final = 3
"""How many files are read, from the last one back: the last entry is in the last file or just before it."""

_HEAD_BYTES: Final = 4096
"""So many bytes of a file are enough to know whose log it is."""

ATTEMPTS: Final = 5
"""How often a database is read that changes meanwhile. An etcd without a quorum changes it no more."""

_PIECE_BYTES: Final = 1 << 20


def owner(etcd: Path) -> LogOwner | None:
    """Whose log lies in etcd's data folder. None: there is none, or it can't be read."""
    try:
        for segment in reversed(last_segments(etcd)):
            with segment.open("rb") as file:
                if found := write_ahead_log.owner_of(file.read(_HEAD_BYTES)):
                    return found
    except OSError:
        pass
    return None


def has_log(etcd: Path) -> bool:
    """Whether a log was begun in etcd's data folder."""
    return any((etcd / "member" / "wal").glob("*.wal"))


def last_segments(etcd: Path) -> list[Path]:
    """The last files of the log in etcd's data folder, oldest first."""
    return sorted((etcd / "member" / "wal").glob("*.wal"))[-_SEGMENTS:]


def log_end(etcd: Path) -> LogEnd:
    """The end of the log in etcd's data folder. Raises OSError."""
    contents: list[bytes] = []
    found = LogEnd()
    for segment in reversed(last_segments(etcd)):
        contents.insert(0, segment.read_bytes())
        found = write_ahead_log.end_of(contents)
        if found.index:
            break
    return found


def database(etcd: Path) -> Path:
    """Of the database in etcd's data folder."""
    return etcd / "member" / "snap" / "db"


def known_members(etcd: Path) -> frozenset[int]:
    """Ids of the members in the database of etcd's data folder, former ones included. Empty if there is none,
    or it can't be read."""
    try:
        with _database(etcd) as content:
            names = (bolt.items(content, bucket) for bucket in (b"members", b"members_removed"))
            return frozenset(int(name, 16) for found in names for name in found)
    except (OSError, ValueError):
        return frozenset()


def store(etcd: Path) -> Store | None:
    """What the database in etcd's data folder holds, once each of its pages was looked at. None: there is
    none, or it is damaged."""
    try:
        _read_once(etcd)
        for _ in range(ATTEMPTS):
            # Opened anew each time: the file may have grown.
            with _database(etcd) as content:
                before = bolt.version(content)
                try:
                    found = store_of(content)
                except DamagedError:
                    found = None
                if bolt.version(content) == before:
                    return found
    except (OSError, ValueError):
        pass
    return None


def _read_once(etcd: Path) -> None:
    """A bad sector is an OSError here. In a mapped file it would end the process by a signal."""
    with database(etcd).open("rb", buffering=0) as file:
        while file.read(_PIECE_BYTES):
            pass


@contextmanager
def _database(etcd: Path) -> Iterator[mmap.mmap]:
    with (
        database(etcd).open("rb") as file,
        mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content,
    ):
        yield content
