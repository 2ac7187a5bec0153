"""Limit the fragmentation that page-sized writes cause in a chain of cloned files.

Each such write adds up to two extents, and every later clone pays for every extent. Rewriting a whole block
costs more once, but merges its extents.
"""

from __future__ import annotations

import fcntl
import os
import struct
from typing import Final

EXTENT_BUDGET: Final = 1 << 16
"""On XFS, a clone takes about 20 microseconds and writes 70 bytes per extent: 1.3 s and 4.6 MB for these."""

FS_IOC_FIEMAP: Final = 0xC020660B
_FIEMAP: Final = struct.Struct("=QQIIII")
"""Start, length, flags, extents found, capacity for extents, and padding. With a capacity of 0, the kernel
only counts: see Documentation/filesystems/fiemap.rst in Linux."""


def is_too_fragmented(block_extents: int, *, block_bytes: int, file_bytes: int) -> bool:
    """Return whether a block has at least twice its share of the budget in a file that stores `file_bytes`.

    Blocks that are rewritten at that point have about their share on average.
    """
    return block_extents > 1 and block_extents * file_bytes >= 2 * EXTENT_BUDGET * block_bytes


def count_extents(file: int, offset: int, length: int) -> int:
    """Return the number of extents in a range of a file, or 0 if the file system does not report them."""
    try:
        extents: int = _FIEMAP.unpack(
            fcntl.ioctl(file, FS_IOC_FIEMAP, _FIEMAP.pack(offset, length, 0, 0, 0, 0))
        )[3]
    except OSError:
        return 0
    return extents


class Fragmentation:
    """Decides which changed blocks of an open file to rewrite in full. Within the budget, it chooses none."""

    def __init__(self, file: int) -> None:
        status = os.fstat(file)
        self._file = file
        self._stored_bytes = status.st_blocks * 512
        self._is_over_budget = count_extents(file, 0, status.st_size) > EXTENT_BUDGET

    def should_rewrite(self, offset: int, length: int) -> bool:
        return self._is_over_budget and is_too_fragmented(
            count_extents(self._file, offset, length), block_bytes=length, file_bytes=self._stored_bytes
        )
