"""Limit the buffer memory and the disk space that all transfers of a receiver use together."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from dwcp_runtime.transport.target_name import no_space_advice
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


class MemoryBudget:
    """Shares buffer memory among transfers. `total` returns the limit in bytes, which may change at any time.

    A new transfer gets one buffer or is refused. It can get more as long as enough remains for `transfers`
    other transfers to start with one buffer each; at most half of `total` is reserved for that. Early
    transfers therefore cannot starve later ones.
    """

    def __init__(self, total: Callable[[], int], *, transfers: int) -> None:
        self._total = total
        self._transfers = transfers
        self._allocated = 0

    @property
    def allocated(self) -> int:
        return self._allocated

    def admit(self, size: int) -> BufferQuota | None:
        """Return the quota for a new transfer with buffers of `size` bytes, or None if no buffer fits."""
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
    """The number of buffers that one transfer may use."""

    def __init__(self, budget: MemoryBudget, size: int) -> None:
        self._budget = budget
        self._size = size
        self.count = 1

    def grow(self, count: int) -> int:
        """Try to raise the quota to `count` buffers, and return the resulting quota."""
        if count > self.count:
            self.count += self._budget._grant(self._size, count - self.count)
        return self.count

    def close(self) -> None:
        self._budget._release(self.count * self._size)
        self.count = 0


class DiskSpace:
    """Tracks the disk space that running transfers still need on the file system of `directory`."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._reservations: dict[bytes, Callable[[], int]] = {}
        self._reserving = threading.Lock()

    def reserve(self, transfer: bytes, name: str, remaining: Callable[[], int]) -> None:
        """Reserve space for a transfer until `release`. `remaining` returns the bytes that it still needs.

        This call blocks for as long as the volume does.

        Raises:
            DwcpError: `no-space` if they do not fit in addition to the other reservations.
        """
        with self._reserving:
            self._require(transfer, name, remaining())
            self._reservations[transfer] = remaining

    def _require(self, transfer: bytes, name: str, needed: int) -> None:
        reserved = 0
        for key, other_remaining in self._reservations.copy().items():
            # That transfer may end and close its file at any time.
            with suppress(OSError):
                reserved += other_remaining() if key != transfer else 0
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

    def release(self, transfer: bytes) -> None:
        self._reservations.pop(transfer, None)
