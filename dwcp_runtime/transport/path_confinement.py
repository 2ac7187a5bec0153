"""Confine paths to the directory that a receiver serves, or to the paths that a user has named.

A path is always checked by where it points after all symlinks are resolved, never by how it is spelled.
`reserved_name` decides which spellings of a reserved name are reserved too.
"""

from __future__ import annotations

import os
import tempfile
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Protocol

from charts_py.contract import path_checks
from dwcp_runtime.transport.spelling import similarity_key
from dwcp_runtime.transport.target_name import RECEIVER_DIR, RECOVERY_POINTS_DIR

Place = tuple[str, ...]
"""Path components relative to the served directory. Empty for the directory itself."""

RESERVED_NAMES: Final = frozenset({RECEIVER_DIR, RECOVERY_POINTS_DIR})
"""The top-level names that are reserved for the receiver."""

BACKUP_CONTROL_FILES: Final = (".kopiaignore", "CACHEDIR.TAG")
"""Velero's Kopia uploader obeys these files. In the top directory, either one can exclude all VMs."""

SYMLINK_LOOP: Final = "the symlink points to one of its parent directories"

_RESERVED_BY_KEY: Final = {similarity_key(name): name for name in (*RESERVED_NAMES, *BACKUP_CONTROL_FILES)}


class PathRefusedError(Exception):
    """A path cannot be used, written or removed. The message gives the reason and is shown to the user."""


def resolve_within(root: Path, parts: Sequence[str]) -> Place:
    """Resolve a path in `root`, which must itself be free of symlinks.

    Raises:
        PathRefusedError: The path points outside `root` or to the receiver's internal files.
    """
    real_path = os.path.realpath(root.joinpath(*parts))
    if not Path(real_path).is_relative_to(root):
        raise PathRefusedError("a symlink in the path points outside the receiver's directory")
    place = Path(real_path).relative_to(root).parts
    if is_reserved(root, place):
        raise PathRefusedError(reserved_reason(root, parts, place))
    return place


def reserved_reason(root: Path, requested: Sequence[str], place: Place) -> str:
    """Return the reason for refusing the path `requested`, which resolves to the reserved `place`."""
    if (
        requested
        and requested[0] == place[0]
        and (name := reserved_name(root, place[0])) not in (None, place[0])
    ):
        return f"the receiver's file system treats {place[0]} as {name}, which is reserved; use another name"
    return "a symlink in the path points to the receiver's internal files"


class Boundary(Protocol):
    """The files that a sender may read."""

    def check(self, real_path: str) -> None:
        """Raise PathRefusedError if `real_path`, which is free of symlinks, is outside the boundary."""


@dataclass(frozen=True)
class ServedDirectory:
    """The boundary of a download: the files in `root`, except for the receiver's internal files."""

    root: Path
    named: Path | None = None
    """In a directory download, the real path of that directory. Nothing outside it is read."""

    def check(self, real_path: str) -> None:
        # The top directory contains the internal files.
        if not resolve_within(self.root, [real_path]):
            raise PathRefusedError(SYMLINK_LOOP)
        if self.named is not None and not Path(real_path).is_relative_to(self.named):
            raise PathRefusedError(
                "the symlink points outside the directory; download it by its own name, skip it with "
                "--exclude, or get the link itself with --archive"
            )


class NamedPaths:
    """The boundary of `dwcp send`: the paths on its command line, wherever they point, and their contents."""

    def __init__(self, paths: Iterable[str]) -> None:
        self._real_paths = {os.path.realpath(path).rstrip("/") for path in paths}

    def check(self, real_path: str) -> None:
        while real_path not in self._real_paths:
            if not real_path:
                raise PathRefusedError(
                    "the symlink points outside the directory; add its target as a PATH, skip it with "
                    "--exclude, or send the link itself with --archive"
                )
            real_path = real_path.rpartition("/")[0]


def check_open(boundary: Boundary, file: int, path: str) -> None:
    """Raise PathRefusedError if the open `file` is outside `boundary`.

    A symlink may have been placed in `path` between the first check and opening the file.
    """
    actual_path = os.readlink(f"/proc/self/fd/{file}")  # noqa: PTH115 - Path is too slow for each small file
    if actual_path != path:
        boundary.check(actual_path)


def check_keeps_backup(root: Path, place: Place) -> None:
    """Raise PathRefusedError if a new file at this resolved path could exclude VMs from the backup."""
    if (
        len(place) == 1
        and _spelled_name(root, place[0], BACKUP_CONTROL_FILES) is not None
        and path_checks.is_dir(root / RECOVERY_POINTS_DIR)
    ):
        raise PathRefusedError(
            f"{place[0]} in the top directory could exclude the receiver's VM recovery points from its "
            "backup; send the file to a subdirectory"
        )


def reserved_name(root: Path, name: str) -> str | None:
    """Return the reserved name that `name` spells in the top directory, or None. Blocks.

    The file system decides, so `Recovery-Points` is reserved on exFAT and an ordinary name on ext4.
    """
    return _spelled_name(root, name, RESERVED_NAMES)


def listed_name(root: Path, reserved: str) -> str:
    """Return the spelling under which the top directory lists a reserved name."""
    try:
        names = os.listdir(root)  # noqa: PTH208 - Path is slow for many names
    except OSError:
        return reserved
    return next((name for name in names if reserved_name(root, name) == reserved), reserved)


def is_reserved(root: Path, place: Place) -> bool:
    """Return whether a resolved path is one of the receiver's reserved directories, or is inside one."""
    if not place:
        return False
    if reserved_name(root, place[0]) is not None:
        return True
    reserved = {identity for name in RESERVED_NAMES if (identity := _identity(f"{root}/{name}"))}
    current = str(root)
    for part in place:
        current = f"{current}/{part}"
        identity = _identity(current)
        if identity is None:
            break
        # A mount, a symlink or a short name such as RECOVE~1 can expose the directory at another path.
        if identity in reserved:
            return True
    return any(_is_in_link_target(root, place, name) for name in RESERVED_NAMES)


def _is_in_link_target(root: Path, place: Place, name: str) -> bool:
    """Return whether the top-level `name` is a symlink, and `place` is in any spelling of its target."""
    if not os.path.islink(f"{root}/{name}"):  # noqa: PTH114 - runs per directory, and Path is slower
        return False
    real_path = Path(os.path.realpath(root / name))
    target = real_path.relative_to(root).parts if real_path.is_relative_to(root) else ()
    return 0 < len(target) <= len(place) and all(
        _is_same_name(root.joinpath(*target[:depth]), place[depth], part) for depth, part in enumerate(target)
    )


def _spelled_name(root: Path, name: str, among: Collection[str]) -> str | None:
    similar = _RESERVED_BY_KEY.get(similarity_key(name))
    return (
        similar if similar is not None and similar in among and _is_same_name(root, name, similar) else None
    )


def _identity(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)  # noqa: PTH116 - runs per directory, and Path is slower than the call
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _is_same_name(directory: Path, name: str, other: str) -> bool:
    """Return whether two names refer to one entry of `directory`, or would once it is created.

    Inode numbers cannot show this, because FUSE and SMB mounts can assign one to each spelling.
    """
    if name == other:
        return True
    if similarity_key(name) != similarity_key(other):
        return False
    # Check `other` twice, because the receiver may be creating it right now.
    other_existed = os.path.lexists(directory / other)
    name_exists = os.path.lexists(directory / name)
    other_exists = os.path.lexists(directory / other)
    if other_existed == other_exists != name_exists:
        return False
    try:
        if name_exists and other_exists:
            return not {name, other}.issubset(os.listdir(directory))  # noqa: PTH208 - only names are needed
        scratch = directory / RECEIVER_DIR if path_checks.is_dir(directory / RECEIVER_DIR) else directory
        with tempfile.TemporaryDirectory(dir=scratch, ignore_cleanup_errors=True) as empty:
            Path(empty, other).mkdir()
            return os.path.lexists(Path(empty, name))
    except OSError:
        # The file system gave no answer, so protect the reserved name.
        return True
