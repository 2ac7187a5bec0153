"""Set disk space aside, so that a full replica store can still write its own records, such as a failover.

The reserve is a few allocated files. Unlike a limit on what hosts may write, it also holds if another program
fills the volume. No recovery point is accepted while the reserve is incomplete.

The files have no content. The next sync allocates missing or sparse ones again.
"""

from __future__ import annotations

import errno
import logging
import os
import shutil
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.process import logs
from dwcp_runtime.transport.target_name import RECEIVER_DIR
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR

RESERVE_DIR: Final = f"{RECEIVER_DIR}/reserve"

_FILE_BYTES: Final = 1 << 20
_MIN_FILES: Final = 4
_VMS_PER_FILE: Final = 64
"""A failover writes two files of one block each. This leaves as much again for the file system's metadata."""

_NO_SPACE: Final = (errno.ENOSPC, errno.EDQUOT)

_log = logs.logger("points")

_lock: Final = threading.Lock()
"""Keeps `replenish` from taking back the space that was just released for a record."""


def replenish(store_dir: Path) -> None:
    """Allocate the missing part of the reserve. Raises OSError if it does not fit."""
    # A very small volume gets a smaller reserve.
    size = min(_FILE_BYTES, shutil.disk_usage(store_dir).total // 256) or _FILE_BYTES
    vm_count = len(list((store_dir / POINTS_DIR).glob("*")))
    with _lock:
        (store_dir / RESERVE_DIR).mkdir(mode=0o700, parents=True, exist_ok=True)
        for number in range(_MIN_FILES + vm_count // _VMS_PER_FILE):
            _allocate(store_dir / RESERVE_DIR / str(number), size)


def _allocate(path: Path, size: int) -> None:
    with path.open("ab") as file:
        # A restore from backup turns the file into a hole.
        if os.fstat(file.fileno()).st_blocks * 512 < size:
            try:
                os.posix_fallocate(file.fileno(), 0, size)
            except OSError as error:
                # A file system that cannot allocate in advance works without a reserve.
                if error.errno in _NO_SPACE:
                    raise


def write_record[T](store_dir: Path, write: Callable[[], T]) -> T:
    """Call `write`, and repeat it with space from the reserve while the volume is full. Raises OSError."""
    try:
        return write()
    except OSError as error:
        if error.errno not in _NO_SPACE:
            raise
    with _lock:
        for path in sorted((store_dir / RESERVE_DIR).glob("*")):
            with suppress(FileNotFoundError):
                # XFS frees the blocks of a deleted file in the background, but those of a truncated one now.
                os.truncate(path, 0)
                path.unlink()
            logs.event(_log, "reserve-used", level=logging.WARNING, folder=str(store_dir))
            try:
                return write()
            except OSError as error:
                if error.errno not in _NO_SPACE:
                    raise
        return write()
