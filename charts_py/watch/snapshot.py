"""Detect changes by comparing the metadata of files.

Polling needs no dependency, and unlike file events it sees the targets of symbolic links, paths that do not
exist yet, and changes on network file systems and in directories that a container or WSL mounts.
"""

from __future__ import annotations

import os
import re
import stat
import zlib
from collections.abc import Collection
from pathlib import Path
from typing import Final, Literal, NamedTuple


class Watch(NamedTuple):
    """An absolute path to watch. It need not exist."""

    depth: Literal["file", "names", "tree"]
    """For a directory: whether only its existence matters, the names in it, or every file below it."""
    path: str


class FileState(NamedTuple):
    """What a save changes. A directory has only a mode, because its times change with every ignored file."""

    mode: int
    inode: int = 0
    size: int = -1
    modified_ns: int = 0
    changed_ns: int = 0
    """The inode's change time, which also advances if a program restores the modification time."""
    checksum: int | None = None
    """Set only on file systems whose times have no fractions of a second."""


Snapshot = dict[str, FileState]
"""By absolute path."""

DirectoryId = tuple[int, int]
"""A device and an inode."""

_IGNORED_FILE: Final = re.compile(r"\..*\.(sw[a-p]|swx|kate-swp)|\.#.*|\.DS_Store")
"""Editors rewrite these hidden files while the user types."""
_IGNORED_DIRECTORY: Final = re.compile(r"\..*|__pycache__|node_modules")
_TEMPORARY_FILE: Final = re.compile(
    r".*(~|\.(tmp|bak|crswap)|\.tmp\..*|___jb_(tmp|old)___)|#.*#|4913|sed\w{6}|\.goutputstream-.*"
)
_LISTED: Final = FileState(mode=0)


def is_temporary(path: str) -> bool:
    """Return whether the name is one that editors give to backups and to files that they are saving."""
    return _TEMPORARY_FILE.fullmatch(path.rpartition("/")[2]) is not None


def enclosing_directories(directory: Path) -> frozenset[DirectoryId]:
    """Return the IDs of `directory` and of all its parents."""
    statuses = [path.stat() for path in (directory, *directory.parents)]
    return frozenset((status.st_dev, status.st_ino) for status in statuses)


def scan(watch: Watch, excluded: Collection[DirectoryId] = ()) -> Snapshot:
    """Return the state of the watched files. This follows symbolic links, but not into `excluded`."""
    snapshot: Snapshot = {}
    status = _status(watch.path)
    if status is None:
        return snapshot
    snapshot[watch.path] = _state(watch.path, status)
    if stat.S_ISDIR(status.st_mode) and watch.depth == "tree":
        _add_tree(snapshot, watch.path, status, frozenset(excluded))
    elif stat.S_ISDIR(status.st_mode) and watch.depth == "names":
        for name in _names(watch.path):
            if not _IGNORED_DIRECTORY.fullmatch(name):
                snapshot[f"{watch.path}/{name}"] = _LISTED
    return snapshot


def differences(before: Snapshot, after: Snapshot) -> set[str]:
    """Return the paths that were created, changed or deleted."""
    if before == after:
        return set()
    return {path for path, _ in before.items() ^ after.items()}


def checksum(path: str) -> int | None:
    """Return the checksum of a regular file's content, or None if there is no such file to read."""
    file = Path(path)
    try:
        return zlib.crc32(file.read_bytes()) if file.is_file() else None
    except OSError:
        return None


def _add_tree(
    snapshot: Snapshot, directory: str, status: os.stat_result, excluded: frozenset[DirectoryId]
) -> None:
    identity = status.st_dev, status.st_ino
    if identity in excluded:
        return
    for name in _names(directory):
        path = f"{directory}/{name}"
        entry = _status(path)
        if entry is None:
            continue
        if not stat.S_ISDIR(entry.st_mode):
            if name[0] != "." or not _IGNORED_FILE.fullmatch(name):
                snapshot[path] = _state(path, entry)
        elif not _IGNORED_DIRECTORY.fullmatch(name):
            snapshot[path] = _state(path, entry)
            _add_tree(snapshot, path, entry, excluded | {identity})


def _names(directory: str) -> list[str]:
    try:
        return os.listdir(directory)  # noqa: PTH208 - pathlib would double the time of a scan
    except OSError:
        return []


def _status(path: str) -> os.stat_result | None:
    """Return the status of a link's target, of a broken link itself, or None if the path does not exist."""
    try:
        return os.stat(path)  # noqa: PTH116 - pathlib would double the time of a scan
    except OSError, ValueError:
        try:
            return os.lstat(path)
        except OSError, ValueError:
            return None


def _state(path: str, status: os.stat_result) -> FileState:
    if stat.S_ISDIR(status.st_mode):
        return FileState(status.st_mode)
    has_coarse_times = status.st_ctime_ns % 1_000_000_000 == 0
    return FileState(
        status.st_mode,
        status.st_ino,
        status.st_size,
        status.st_mtime_ns,
        status.st_ctime_ns,
        checksum(path) if has_coarse_times else None,
    )
