"""Confine paths to the directory that a receiver serves.

A path is always checked by where it points after all symlinks are resolved, never by how it is spelled.
"""

from __future__ import annotations

import os
import unicodedata
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from dwcp_runtime.process import path_checks
from dwcp_runtime.transport.target_name import RECEIVER_DIR, RECOVERY_POINTS_DIR

Place = tuple[str, ...]
"""Path components relative to the served directory. Empty for the directory itself."""

RESERVED_NAMES: Final = frozenset({RECEIVER_DIR, RECOVERY_POINTS_DIR})
"""The top-level names that are reserved for the receiver."""

BACKUP_CONTROL_FILES: Final = (".kopiaignore", "CACHEDIR.TAG")
"""Velero's Kopia uploader obeys these files. In the top directory, either one can exclude all VMs."""

_UPPERCASE_RECEIVER_DIR: Final = RECEIVER_DIR.upper()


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
        raise PathRefusedError("a symlink in the path points to the receiver's internal files")
    return place


def check_open(root: Path, file: int, path: str) -> None:
    """Raise PathRefusedError if the open `file` is outside `root` or reserved.

    A symlink may have been placed in `path` between the first check and opening the file.
    """
    actual_path = os.readlink(f"/proc/self/fd/{file}")  # noqa: PTH115 - Path is too slow for each small file
    if actual_path != path:
        resolve_within(root, [actual_path])


def check_keeps_backup(root: Path, place: Place) -> None:
    """Raise PathRefusedError if a new file at this resolved path could exclude VMs from the backup."""
    if (
        len(place) == 1
        and place[0] in BACKUP_CONTROL_FILES
        and path_checks.is_dir(root / RECOVERY_POINTS_DIR)
    ):
        raise PathRefusedError(
            f"{place[0]} in the top directory could exclude the receiver's VM recovery points from its "
            "backup; send the file to a subdirectory"
        )


def is_reserved(root: Path, place: Place) -> bool:
    """Return whether a resolved path is one of the receiver's reserved directories, or is inside one."""
    if not place:
        return False
    if place[0] in RESERVED_NAMES:
        return True
    reserved = {identity for name in RESERVED_NAMES if (identity := _identity(f"{root}/{name}"))}
    current = str(root)
    for part in place:
        current = f"{current}/{part}"
        identity = _identity(current)
        if identity is None:
            break
        # A file system may accept several spellings of a directory's name, and a mount can expose it at
        # another path.
        if identity in reserved:
            return True
    # A reserved directory that does not exist yet would be created under the other spelling.
    return _casefolded(place[0]) in RESERVED_NAMES and _is_case_insensitive(root)


def _identity(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)  # noqa: PTH116 - runs per directory, and Path is slower than the call
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _casefolded(name: str) -> str:
    """Normalize a name as a case-insensitive file system does; see utf8_strncasecmp in Linux."""
    if name.isascii():
        return name.lower()
    visible = (each for each in unicodedata.normalize("NFKD", name) if unicodedata.category(each) != "Cf")
    return "".join(visible).casefold()


def _is_case_insensitive(root: Path) -> bool:
    identity = _identity(f"{root}/{RECEIVER_DIR}")
    return identity is not None and identity == _identity(f"{root}/{_UPPERCASE_RECEIVER_DIR}")
