"""Delete and replace files in a receiver's directory. All such changes go through this module.

`removal` decides what may be deleted.
"""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Container, Iterator
from typing import Final

from dwcp_runtime.transport import removal
from dwcp_runtime.transport.path_confinement import PathRefusedError, Place
from dwcp_runtime.transport.receive.bundle_paths import BundlePaths
from dwcp_runtime.transport.receive.file_system import mount_id
from dwcp_runtime.transport.receive.replace_guard import RENAME_LOCK

_DIRECTORY_FLAGS: Final = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


def remove_single(paths: BundlePaths, parts: Place, existing: os.stat_result) -> None:
    """Remove one file or one empty directory."""
    remove = os.rmdir if stat.S_ISDIR(existing.st_mode) else os.unlink
    parent = paths.parent(parts)
    with RENAME_LOCK:
        remove(parts[-1], dir_fd=parent)


def rename_into_place(
    source: str | os.PathLike[str], name: str, dir_fd: int, *, source_dir_fd: int | None = None
) -> None:
    """Rename `source`, a path or a name in `source_dir_fd`, to `name` in `dir_fd`.

    This replaces an existing file, symlink or device, but never a directory; see rename(2).
    """
    with RENAME_LOCK:
        os.rename(source, name, src_dir_fd=source_dir_fd, dst_dir_fd=dir_fd)


def remove(
    paths: BundlePaths, parts: Place, existing: os.stat_result, *, expected_digest: str | None = None
) -> int:
    """Remove a file or a directory tree. Return the number of files and directories removed.

    Raises:
        PathRefusedError: The digest of the directory's listing differs from `expected_digest`.
        OSError: Removal failed. A mount point in the tree is detected before anything is removed.
    """
    parent, name = paths.parent(parts), parts[-1]
    if not stat.S_ISDIR(existing.st_mode):
        os.unlink(name, dir_fd=parent)
        return 1
    names = frozenset(_walk(parent, name, mount_id(parent)))
    if expected_digest is not None and removal.digest(names) != expected_digest:
        raise PathRefusedError("its contents changed after it was listed; nothing in it was removed")
    _remove_listed(parent, name, "", names)
    return len(names) + 1


def list_names(paths: BundlePaths, parts: Place) -> list[str]:
    """Return the sorted names in a directory."""
    dir_fd = os.open(parts[-1], _DIRECTORY_FLAGS, dir_fd=paths.parent(parts))
    try:
        return sorted(entry.name for entry in _scan(dir_fd))
    finally:
        os.close(dir_fd)


def _walk(parent_fd: int, name: str, mount: int, prefix: str = "") -> Iterator[str]:
    """Yield the relative paths of everything in a directory tree. Raise `OSError` at a mount point."""
    dir_fd = os.open(name, _DIRECTORY_FLAGS, dir_fd=parent_fd)
    try:
        if mount_id(dir_fd) != mount:
            raise OSError(errno.EBUSY, f"a file system is mounted at {prefix or name}")
        for entry in _scan(dir_fd):
            yield prefix + entry.name
            if entry.is_dir(follow_symlinks=False):  # os.DirEntry
                yield from _walk(dir_fd, entry.name, mount, f"{prefix}{entry.name}/")
    finally:
        os.close(dir_fd)


def _remove_listed(parent_fd: int, name: str, prefix: str, names: Container[str]) -> None:
    """Remove a tree's entries that are in `names`.

    A newer entry and its parents stay, which raises `OSError`.
    """
    dir_fd = os.open(name, _DIRECTORY_FLAGS, dir_fd=parent_fd)
    try:
        for entry in _scan(dir_fd):
            if prefix + entry.name not in names:
                continue
            if entry.is_dir(follow_symlinks=False):  # os.DirEntry
                _remove_listed(dir_fd, entry.name, f"{prefix}{entry.name}/", names)
            else:
                os.unlink(entry.name, dir_fd=dir_fd)
    finally:
        os.close(dir_fd)
    os.rmdir(name, dir_fd=parent_fd)


def _scan(dir_fd: int) -> list[os.DirEntry[str]]:
    with os.scandir(dir_fd) as entries:
        return list(entries)
