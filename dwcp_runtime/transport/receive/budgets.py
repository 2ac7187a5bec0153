"""What all transfers of a receiver may take together: of memory for their buffers, and of the disk."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

from dwcp_runtime.transport.target_name import no_space_advice
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


class MemoryBudget:
    """Bytes of buffers. `total` is asked at every grant, so that it may change.

    A transfer that begins gets one buffer, or is refused. It may have more as long as enough is left for
    `transfers` others to begin, with one buffer each, but at most half of `total` is kept for them. So the
    transfers that begin first cannot keep the others out.
    """

    def __init__(self, total: Callable[[], int], *, transfers: int) -> None:
        self._total = total
        self._transfers = transfers
        self._allocated = 0

    @property
    def allocated(self) -> int:
        return self._allocated

    def admit(self, size: int) -> BufferQuota | None:
        """The share of a transfer whose buffers have `size` bytes; None when there is not even one."""
        if self._allocated + size > self._total():
            return None
        self._allocated += size
        return BufferQuota(self, size)

    def _grant(self, size: int, count: int) -> int:
        reserved = min(self._transfers * size, self._total() // 2)
        granted = max(0, min(count, (self._total() - reserved - self._allocated) // size))
        self._allocated += granted * size
        return granted

    def _release(self, size: int) -> None:
        self._allocated -= size


class BufferQuota:
    def __init__(self, budget: MemoryBudget, size: int) -> None:
        self._budget = budget
        self._size = size
        self.count = 1

    def grow(self, count: int) -> int:
        """Have up to `count` buffers from now on; how many there are."""
        if count > self.count:
            self.count += self._budget._grant(self._size, count - self.count)
        return self.count

    def close(self) -> None:
        self._budget._release(self.count * self._size)
        self.count = 0


class DiskSpace:
    """The free space of the file system that `folder` lies on, and what running transfers will take of it."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._reservations: dict[bytes, Callable[[], int]] = {}

    def reserve(self, transfer: bytes, name: str, remaining: Callable[[], int]) -> None:
        """`left` tells the bytes that a transfer still needs, until `release`. DwcpError `no-space` if they
        don't fit beside those of the others."""
        needed = remaining()
        reserved = sum(
            other_remaining() for key, other_remaining in self._reservations.items() if key != transfer
        )
        status = os.statvfs(self._directory)
        free = status.f_bavail * status.f_frsize
        if needed > free - reserved:
            others = f", of which other transfers still need {reserved}" if reserved else ""
            raise DwcpError(
                ErrorCode.NO_SPACE,
                f"no space for {name}: it needs {needed} more bytes, but the receiver's disk has {free} "
                f"free{others}. {no_space_advice(name)}. Partial transfers are stored in "
                f"{self._directory}",
            )
        self._reservations[transfer] = remaining

    def release(self, transfer: bytes) -> None:
        self._reservations.pop(transfer, None)
