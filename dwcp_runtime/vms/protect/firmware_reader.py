"""Reads what a machine keeps in small files of its host, while it may write to them."""

from __future__ import annotations

import os
import stat
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

from dwcp_runtime.vms.protect.point_in_time import Kept
from dwcp_runtime.vms.recovery_points.record import MOST_STATE_BYTES

TRIES: Final = 20
PAUSE_SECONDS: Final = 0.05


class UnreadableError(Exception):
    """The message says why."""


def steady(read: Callable[[], bytes]) -> bytes:
    """What two readings in turn agree on: then nothing was written in between. UnreadableError."""
    last = read()
    for _ in range(TRIES):
        if (found := read()) == last:
            return found
        last = found
        time.sleep(PAUSE_SECONDS)
    raise UnreadableError("the data kept changing while it was being read")


def file(path: Path) -> bytes:
    """A plain one. Whoever may write to its folder could have put a link there. UnreadableError."""
    try:
        opened = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
        with os.fdopen(opened, "rb") as content:
            found = os.fstat(opened)
            if not stat.S_ISREG(found.st_mode) or found.st_size > MOST_STATE_BYTES:
                raise UnreadableError(
                    f"{path} is not a regular file, or is larger than {MOST_STATE_BYTES >> 20} MiB"
                )
            return content.read(MOST_STATE_BYTES)
    except OSError as error:
        raise UnreadableError(f"{path}: {error.strerror}") from None


def kept(files: Iterable[tuple[str, str, Callable[[], bytes]]], missing: Iterable[str] = ()) -> Kept:
    """`files` have a name each, the same in words, and what reads them once. Whatever can't be read is
    missing: the disks are worth a copy without it."""
    contents, left = {}, list(missing)
    for name, words, read in files:
        try:
            contents[name] = steady(read)
        except UnreadableError as error:
            left.append(f"{words}: {error}")
    return Kept(contents=contents, missing=tuple(left))
