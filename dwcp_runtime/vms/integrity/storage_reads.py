"""Read stored files from the storage itself, and tell lost data from a failing volume.

A read error does not prove that data is bad. A detached volume, a network file system that times out and a
file system that has shut down all return EIO, as a bad sector does. Data counts as lost only if reading it
fails twice with a media error, while the volume delivers another file after each failure. Every other error
is raised, and is never recorded as damage.
"""

from __future__ import annotations

import errno
import logging
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from dwcp_runtime.process import logs
from dwcp_runtime.vms.recovery_points.store_layout import SEAL_FILE

MEDIA_ERRORS: Final = (errno.EIO, errno.EBADMSG, errno.EUCLEAN)
"""How a read fails at a bad sector, or where the file system's own checksum does not match."""

_ATTEMPTS: Final = 2

_log = logs.logger("points")


def unless_lost[T](point_dir: Path, read: Callable[[], T]) -> T | None:
    """Return the result of `read`, or None if the storage has lost that data. Raises OSError."""
    for _ in range(_ATTEMPTS):
        try:
            return read()
        except OSError as error:
            if error.errno not in MEDIA_ERRORS:
                raise
            cause = str(error)
        read_uncached(point_dir / SEAL_FILE)
    logs.event(_log, "data-unreadable", level=logging.WARNING, directory=str(point_dir), error=cause)
    return None


def read_uncached(path: Path) -> bytes:
    """Read a small file from the storage. Raises OSError."""
    drop_cache(path)
    return path.read_bytes()


def drop_cache(path: Path) -> None:
    """Make the next read of a file come from the storage and not from the page cache. Raises OSError."""
    with open_uncached(path, 0, 0):
        pass


@contextmanager
def open_uncached(path: Path, offset: int, length: int) -> Iterator[int]:
    """Open a file to read a range from the storage, without read-ahead and without filling the page cache."""
    file = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        os.posix_fadvise(file, 0, 0, os.POSIX_FADV_RANDOM)
        os.posix_fadvise(file, offset, length, os.POSIX_FADV_DONTNEED)
        yield file
        os.posix_fadvise(file, offset, length, os.POSIX_FADV_DONTNEED)
    finally:
        os.close(file)
