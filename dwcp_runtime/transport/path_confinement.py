"""What names may reach in the folder that a receiver serves: judged is where a name leads once all links are
followed, and never how it is written."""

from __future__ import annotations

import os
import unicodedata
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.target_name import POINTS, RECEIVER_FOLDER

Place = tuple[str, ...]
"""Path components below the folder. None at all for the folder itself."""

OWN: Final = frozenset({RECEIVER_FOLDER, POINTS})
"""What belongs to the receiver in the folder that it serves."""

_ANOTHER_CASE: Final = RECEIVER_FOLDER.upper()


class RefusedError(Exception):
    """Why a name can't be used, or nothing put there or removed, in words for people."""


def lead(folder: Path, parts: Sequence[str]) -> Place:
    """Where a name leads in `folder`, which has no link in its own path. Raises RefusedError."""
    found = os.path.realpath(folder.joinpath(*parts))
    if not Path(found).is_relative_to(folder):
        raise RefusedError("a symlink in the path points outside the receiver's directory")
    place = Path(found).relative_to(folder).parts
    if is_own(folder, place):
        raise RefusedError("a symlink in the path points to the receiver's internal files")
    return place


def check_open(folder: Path, file: int, path: str) -> None:
    """Raise RefusedError if `file`, which was opened by a path in the folder, lies elsewhere: since that
    was judged, somebody may have put a link there."""
    where = os.readlink(f"/proc/self/fd/{file}")  # noqa: PTH115 - a Path would cost more, for each small file
    if where != path:
        lead(folder, [where])


def is_own(folder: Path, place: Place) -> bool:
    """Whether a place without links is one of the receiver's own, or lies in it."""
    if not place:
        return False
    if place[0] in OWN:
        return True
    own = {itself for name in OWN if (itself := _identity(f"{folder}/{name}"))}
    here = str(folder)
    for part in place:
        here = f"{here}/{part}"
        itself = _identity(here)
        if itself is None:
            break
        # A file system may know a folder by several spellings, and a mount shows it at another place.
        if itself in own:
            return True
    # One that isn't there yet would be made under the other spelling.
    return _folded(place[0]) in OWN and _takes_cases_for_one(folder)


def _identity(path: str) -> tuple[int, int] | None:
    try:
        found = os.stat(path)  # noqa: PTH116 - for each folder of a tree, and a Path costs more than that
    except OSError:
        return None
    return found.st_dev, found.st_ino


def _folded(name: str) -> str:
    """As a file system writes it that takes several spellings for one: see utf8_strncasecmp of Linux."""
    if name.isascii():
        return name.lower()
    shown = (each for each in unicodedata.normalize("NFKD", name) if unicodedata.category(each) != "Cf")
    return "".join(shown).casefold()


def _takes_cases_for_one(folder: Path) -> bool:
    itself = _identity(f"{folder}/{RECEIVER_FOLDER}")
    return itself is not None and itself == _identity(f"{folder}/{_ANOTHER_CASE}")
