"""Keep the receiver's page inventory up to date in the background.

Disk images arrive through transfers, but users also copy them into the directory, and running VMs modify
them.
"""

from __future__ import annotations

import asyncio
import stat
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.inventory import Inventory
from dwcp_runtime.encoding.page_index import FileVersion
from dwcp_runtime.transport.path_confinement import listed_name
from dwcp_runtime.transport.target_name import INVENTORY_DIR, RECOVERY_POINTS_DIR

MIN_SCAN_INTERVAL_SECONDS: Final = 5.0
"""The minimum time between two scans of the directory."""

_SCAN_INTERVAL_FACTOR: Final = 200.0
"""The interval is also at least this multiple of the scan's duration, so that a directory with very many
files costs at most 0.5% of one CPU.
"""

_THROTTLE_FACTOR: Final = 3.0
"""While transfers are running, indexing pauses for this multiple of the time that it spends reading."""

_MAX_PAUSE_SECONDS: Final = 0.5
"""The limit for a single pause, because closing the receiver has to wait for it."""

CATCH_UP_TIMEOUT_SECONDS: Final = 2.0
"""How long a new transfer waits for the indexing of images that it could refer to."""

_MAX_CATCH_UP_BYTES: Final = 1 << 30
"""A transfer does not wait for images with a larger allocated size."""

_MAX_SIZE_RATIO: Final = 4
"""A transfer does not wait for images that are this many times larger or smaller than its file, since they
are unlikely to be versions of it.
"""

_MIN_IMAGE_BYTES: Final = 1 << 16
"""Smaller files are indexed only if a transfer delivered them or could refer to them. Each index is a file
that must be synced, and would save no more than this many bytes.
"""

_COOLDOWN_FACTOR: Final = 50.0
"""An image is not indexed again for this multiple of the time that indexing took. An image that changes
constantly thus keeps the disk busy at most 2% of the time.
"""


class ImageIndexer:
    """Indexes the disk images in a directory, and yields to transfers while `busy` returns True.

    `inventory` is None until the saved indexes are loaded. An inventory that is passed in is not updated.
    """

    def __init__(
        self, directory: Path, *, max_pages: int, busy: Callable[[], bool], inventory: Inventory | None = None
    ) -> None:
        self.inventory = inventory
        self._directory = directory
        self._max_pages = max_pages
        self._busy = busy
        self._received: asyncio.Queue[Path] = asyncio.Queue()
        self._schedule = IndexSchedule()
        self._loaded = threading.Event()
        self._closed = False
        self._awaited: set[Path] = set()
        """The destinations of transfers that are waiting for an index. Indexing is not throttled while there
        are any.
        """
        self._task = asyncio.get_running_loop().create_task(self._run()) if inventory is None else None

    def enqueue_received(self, path: Path) -> None:
        """Index a received image before others, since its next version is likely to be sent soonest."""
        self._received.put_nowait(path)

    def catch_up(self, target: Path, size: int, baseline: bytes | None) -> None:
        """Index the images that a new transfer of `size` bytes could refer to, as far as that is quick.

        These are the existing file at `target` and the image whose root digest is `baseline`. This call
        blocks.
        """
        has_target = _is_worth_waiting_for(target, size)
        if self._task is None or (not has_target and baseline is None):
            return
        self._awaited.add(target)
        try:
            self._index_for_transfer(target if has_target else None, size, baseline)
        finally:
            self._awaited.discard(target)

    def _index_for_transfer(self, target: Path | None, size: int, baseline: bytes | None) -> None:
        deadline = time.monotonic() + CATCH_UP_TIMEOUT_SECONDS
        self._loaded.wait(CATCH_UP_TIMEOUT_SECONDS)
        inventory = self.inventory
        if inventory is None:
            return

        def check_deadline(bytes_read: int) -> None:
            self._raise_if_closed(bytes_read)
            if time.monotonic() > deadline:
                raise InterruptedError(f"indexing timed out after {bytes_read} bytes")

        if target is not None:
            inventory.ensure_indexed(target, on_progress=check_deadline)
        if baseline is None or inventory.find(baseline) is not None:
            return
        for path in inventory.unindexed():
            if time.monotonic() > deadline or inventory.find(baseline) is not None:
                return
            if _is_worth_waiting_for(path, size):
                inventory.ensure_indexed(path, on_progress=check_deadline)

    async def _run(self) -> None:
        """Index one image at a time. A missing index costs bandwidth, but never correctness."""
        loop = asyncio.get_running_loop()
        state_dir = self._directory / INVENTORY_DIR
        points_dir = await loop.run_in_executor(None, listed_name, self._directory, RECOVERY_POINTS_DIR)
        inventory = self.inventory = await loop.run_in_executor(
            None,
            partial(
                Inventory,
                self._directory,
                state_dir,
                max_pages=self._max_pages,
                on_progress=self._raise_if_closed,
                excluded_dir=points_dir,
            ),
        )
        self._loaded.set()
        due: deque[Path] = deque()
        next_scan = loop.time()
        while True:
            if due and self._received.empty():
                path = due.popleft()
            else:
                try:
                    async with asyncio.timeout_at(next_scan):
                        path = await self._received.get()
                except TimeoutError:
                    tidy = partial(inventory.prune, on_progress=self._raise_if_closed)
                    await loop.run_in_executor(None, tidy)
                    # Start timing only now: pruning may have waited for hours, which must not delay the next
                    # scan.
                    begin = loop.time()
                    search = partial(
                        inventory.unindexed, min_size=_MIN_IMAGE_BYTES, on_progress=self._make_throttle()
                    )
                    missing = await loop.run_in_executor(None, search)
                    due.extend(self._schedule.due(missing, begin))
                    next_scan = loop.time() + max(
                        MIN_SCAN_INTERVAL_SECONDS, _SCAN_INTERVAL_FACTOR * (loop.time() - begin)
                    )
                    continue
            await loop.run_in_executor(None, self._index, inventory, path)

    def _index(self, inventory: Inventory, path: Path) -> None:
        with suppress(OSError):
            version = FileVersion.from_stat(path.lstat())
            begin = time.monotonic()
            inventory.ensure_indexed(path, on_progress=self._make_throttle())
            self._schedule.record_indexed(path, version, begin=begin, end=time.monotonic())

    def _raise_if_closed(self, bytes_read: int) -> None:
        """Abort indexing after `close`, so that a large image does not delay the process's exit."""
        if self._closed:
            raise InterruptedError(f"the receiver closed after indexing {bytes_read} bytes of a disk image")

    def _make_throttle(self) -> Callable[[int], None]:
        """Return a per-block callback that leaves the disk and CPU to transfers most of the time."""
        began = time.monotonic()

        def throttle(bytes_read: int) -> None:
            nonlocal began
            self._raise_if_closed(bytes_read)
            if self._busy() and not self._awaited:
                time.sleep(min(_MAX_PAUSE_SECONDS, _THROTTLE_FACTOR * (time.monotonic() - began)))
            began = time.monotonic()

        return throttle

    def close(self) -> None:
        self._closed = True
        if self._task is not None:
            self._task.cancel()


def _is_worth_waiting_for(path: Path, size: int) -> bool:
    """Return whether a transfer of `size` bytes should wait for the file at `path` to be indexed."""
    try:
        status = path.lstat()
    except OSError:
        return False
    similar_size = size // _MAX_SIZE_RATIO <= status.st_size <= size * _MAX_SIZE_RATIO
    # The target of a bundle is a directory.
    return stat.S_ISREG(status.st_mode) and similar_size and status.st_blocks * 512 <= _MAX_CATCH_UP_BYTES


class IndexSchedule:
    """Decides which images to index, and when. Times are in seconds.

    An outdated index still matches most pages of an image, so indexing it again is not urgent.
    """

    def __init__(self) -> None:
        self._previous_scan: Mapping[Path, FileVersion] | None = None
        self._indexed: dict[Path, tuple[FileVersion, float]] = {}
        """The version that was indexed, and the time at which the image's cooldown ends."""

    def due(self, missing: Mapping[Path, FileVersion], now: float) -> list[Path]:
        """Return the images in `missing` to index now.

        After the first scan, skip those that may still be growing.
        """
        before, self._previous_scan = self._previous_scan, missing
        self._indexed = {
            path: (version, until)
            for path, (version, until) in self._indexed.items()
            if until > now or missing.get(path) == version
        }
        return [
            path
            for path, version in missing.items()
            if path not in self._indexed
            and (before is None or (path in before and before[path].size == version.size))
        ]

    def record_indexed(self, path: Path, version: FileVersion, *, begin: float, end: float) -> None:
        """Record an attempt to index an image. Even if it failed, the same version is not tried again."""
        self._indexed[path] = version, end + _COOLDOWN_FACTOR * (end - begin)
