"""The one way by which something in a receiver's folder goes, or another thing gets its name. What may go is
decided in `removal`."""

from __future__ import annotations

import errno
import os
import stat
from collections.abc import Container, Iterator
from typing import Final

from dwcp_runtime.transport import removal
from dwcp_runtime.transport.path_confinement import Place, RefusedError
from dwcp_runtime.transport.receive.bundle_paths import Places
from dwcp_runtime.transport.receive.file_system import mount_id
from dwcp_runtime.transport.receive.replace_guard import PLACING

_FOLDER: Final = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


def give_way(places: Places, place: Place, there: os.stat_result) -> None:
    """Remove a single thing: a folder only if it is empty. OSError."""
    remove = os.rmdir if stat.S_ISDIR(there.st_mode) else os.unlink
    parent = places.parent(place)
    with PLACING:
        remove(place[-1], dir_fd=parent)


def give_name(new: str | os.PathLike[str], name: str, folder: int, *, of: int | None = None) -> None:
    """Let `new`, a path or a name in the open folder `of`, have a name in an open folder. A file, link or
    device that has it goes, a folder never does: rename(2). OSError."""
    with PLACING:
        os.rename(new, name, src_dir_fd=of, dst_dir_fd=folder)


def remove(places: Places, place: Place, there: os.stat_result, *, only: str | None = None) -> int:
    """Remove what is there with all in it. How many files and folders. With `only` a folder goes if that is
    the digest of what is in it. RefusedError, OSError; where something is mounted in it, before anything is
    removed."""
    parent, name = places.parent(place), place[-1]
    if not stat.S_ISDIR(there.st_mode):
        os.unlink(name, dir_fd=parent)
        return 1
    names = frozenset(_names(parent, name, mount_id(parent)))
    if only is not None and removal.digest(names) != only:
        raise RefusedError("its contents changed after it was listed; nothing in it was removed")
    _remove(parent, name, "", names)
    return len(names) + 1


def inside(places: Places, place: Place) -> list[str]:
    """The names in a folder. OSError."""
    folder = os.open(place[-1], _FOLDER, dir_fd=places.parent(place))
    try:
        return sorted(each.name for each in _listed(folder))
    finally:
        os.close(folder)


def _names(outer: int, name: str, mount: int, before: str = "") -> Iterator[str]:
    """What is in a folder and in those below, relative to the first."""
    folder = os.open(name, _FOLDER, dir_fd=outer)
    try:
        if mount_id(folder) != mount:
            raise OSError(errno.EBUSY, f"a file system is mounted at {before or name}")
        for each in _listed(folder):
            yield before + each.name
            if each.is_dir(follow_symlinks=False):
                yield from _names(folder, each.name, mount, f"{before}{each.name}/")
    finally:
        os.close(folder)


def _remove(outer: int, name: str, before: str, names: Container[str]) -> None:
    """What has come since `names` were read stays, and so do the folders around it: OSError."""
    folder = os.open(name, _FOLDER, dir_fd=outer)
    try:
        for each in _listed(folder):
            if before + each.name not in names:
                continue
            if each.is_dir(follow_symlinks=False):
                _remove(folder, each.name, f"{before}{each.name}/", names)
            else:
                os.unlink(each.name, dir_fd=folder)
    finally:
        os.close(folder)
    os.rmdir(name, dir_fd=outer)


def _listed(folder: int) -> list[os.DirEntry[str]]:
    with os.scandir(folder) as found:
        return list(found)
