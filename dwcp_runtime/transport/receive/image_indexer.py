"""Keeps a receiver's inventory true while it runs: images come by transfers, but are also copied into the
folder and written to by the VMs that use them."""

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
from dwcp_runtime.transport.target_name import INVENTORY_DIR, RECOVERY_POINTS_DIR

MIN_SCAN_INTERVAL_SECONDS: Final = 5.0
"""Fewest seconds from one look at the folder to the next."""

_SCAN_INTERVAL_FACTOR: Final = 200.0
"""And so many times as long as a look takes: a folder of very many files costs no more than 0.5% of a
processor."""

_THROTTLE_FACTOR: Final = 3.0
"""While transfers run, reading pauses for so many times as long as it reads."""

_MAX_PAUSE_SECONDS: Final = 0.5
"""But no longer than that at a time: a receiver that is closed waits for it."""

CATCH_UP_TIMEOUT_SECONDS: Final = 2.0
"""How long a transfer waits at its begin for images that it may refer to."""

_MAX_CATCH_UP_BYTES: Final = 1 << 30
"""Images that store more are not tried in that time."""

_MAX_SIZE_RATIO: Final = 4
"""Nor those that are so many times larger or smaller than the file that is sent: it is no version of them."""

_MIN_IMAGE_BYTES: Final = 1 << 16
"""Smaller files that no transfer has brought are not read until one may refer to them: each index is a file
that is synced, and saves no more than this."""

_COOLDOWN_FACTOR: Final = 50.0
"""After an image was read it rests for so many times as long: one that is written to all the time keeps the
disk busy for no more than 2% of it."""


class ImageIndexer:
    """`inventory` is None until the indexes of an earlier run are loaded; one that is given stays as it is.
    While `busy` says that transfers run, they go first."""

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
        """Targets whose transfers wait for what is read now: nobody is to give way to them."""
        self._task = asyncio.get_running_loop().create_task(self._run()) if inventory is None else None

    def enqueue_received(self, path: Path) -> None:
        """A transfer has brought this image: its next version is what comes soonest."""
        self._received.put_nowait(path)

    def catch_up(self, target: Path, size: int, baseline: bytes | None) -> None:
        """Before a file of `size` bytes comes for `target`: know what is there, and the image whose root is
        `baseline`, as far as that is quick. Blocks."""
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
        """One image at a time: one that is not known yet costs bytes, never correctness."""
        loop = asyncio.get_running_loop()
        state_dir = self._directory / INVENTORY_DIR
        inventory = self.inventory = await loop.run_in_executor(
            None,
            partial(
                Inventory,
                self._directory,
                state_dir,
                max_pages=self._max_pages,
                on_progress=self._raise_if_closed,
                excluded_dir=RECOVERY_POINTS_DIR,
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
                    # That may have waited for hours, which must not put off the next look.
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
        """Else the process would wait for a large image."""
        if self._closed:
            raise InterruptedError(f"the receiver closed after indexing {bytes_read} bytes of a disk image")

    def _make_throttle(self) -> Callable[[int], None]:
        """Called before each block that is read: leaves disk and processor to transfers for most
        of the time."""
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
    """Whether a file is there that is worth the wait for one of `size` bytes."""
    try:
        status = path.lstat()
    except OSError:
        return False
    similar_size = size // _MAX_SIZE_RATIO <= status.st_size <= size * _MAX_SIZE_RATIO
    # Where a bundle goes there is a folder.
    return stat.S_ISREG(status.st_mode) and similar_size and status.st_blocks * 512 <= _MAX_CATCH_UP_BYTES


class IndexSchedule:
    """Which images are read to know their pages, and when. One that is known as it was before still gives
    most of its pages, so there is no hurry to read it again. Times are in seconds."""

    def __init__(self) -> None:
        self._previous_scan: Mapping[Path, FileVersion] | None = None
        self._indexed: dict[Path, tuple[FileVersion, float]] = {}
        """The version that was read, and until when the image rests."""

    def due(self, missing: Mapping[Path, FileVersion], now: float) -> list[Path]:
        """What of `missing` is to be read now. At the first look all is; later not what is still being
        copied."""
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
        """An image was read, or could not be: then the same version is not tried again."""
        self._indexed[path] = version, end + _COOLDOWN_FACTOR * (end - begin)
