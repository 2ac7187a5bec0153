"""What names may reach in the folder that a receiver serves: judged is where a name leads once all links are
followed, and never how it is written."""

from __future__ import annotations

import os
import unicodedata
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.target_name import RECEIVER_DIR, RECOVERY_POINTS_DIR

Place = tuple[str, ...]
"""Path components below the folder. None at all for the folder itself."""

RESERVED_NAMES: Final = frozenset({RECEIVER_DIR, RECOVERY_POINTS_DIR})
"""What belongs to the receiver in the folder that it serves."""

_UPPERCASE_RECEIVER_DIR: Final = RECEIVER_DIR.upper()


class PathRefusedError(Exception):
    """Why a name can't be used, or nothing put there or removed, in words for people."""


def resolve_within(root: Path, parts: Sequence[str]) -> Place:
    """Where a name leads in `folder`, which has no link in its own path. Raises RefusedError."""
    real_path = os.path.realpath(root.joinpath(*parts))
    if not Path(real_path).is_relative_to(root):
        raise PathRefusedError("a symlink in the path points outside the receiver's directory")
    place = Path(real_path).relative_to(root).parts
    if is_reserved(root, place):
        raise PathRefusedError("a symlink in the path points to the receiver's internal files")
    return place


def check_open(root: Path, file: int, path: str) -> None:
    """Raise RefusedError if `file`, which was opened by a path in the folder, lies elsewhere: since that
    was judged, somebody may have put a link there."""
    actual_path = os.readlink(f"/proc/self/fd/{file}")  # noqa: PTH115 - Path is too slow for each small file
    if actual_path != path:
        resolve_within(root, [actual_path])


def is_reserved(root: Path, place: Place) -> bool:
    """Whether a place without links is one of the receiver's own, or lies in it."""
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
        # A file system may know a folder by several spellings, and a mount shows it at another place.
        if identity in reserved:
            return True
    # One that isn't there yet would be made under the other spelling.
    return _casefolded(place[0]) in RESERVED_NAMES and _is_case_insensitive(root)


def _identity(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)  # noqa: PTH116 - runs per directory, and Path is slower than the call
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _casefolded(name: str) -> str:
    """As a file system writes it that takes several spellings for one: see utf8_strncasecmp of Linux."""
    if name.isascii():
        return name.lower()
    visible = (each for each in unicodedata.normalize("NFKD", name) if unicodedata.category(each) != "Cf")
    return "".join(visible).casefold()


def _is_case_insensitive(root: Path) -> bool:
    identity = _identity(f"{root}/{RECEIVER_DIR}")
    return identity is not None and identity == _identity(f"{root}/{_UPPERCASE_RECEIVER_DIR}")
