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
from dwcp_runtime.encoding.page_index import Version
from dwcp_runtime.transport.target_name import INVENTORY, POINTS

LOOK_SECONDS: Final = 5.0
"""Fewest seconds from one look at the folder to the next."""

_LOOK_FACTOR: Final = 200.0
"""And so many times as long as a look takes: a folder of very many files costs no more than 0.5% of a
processor."""

_WAY_FACTOR: Final = 3.0
"""While transfers run, reading pauses for so many times as long as it reads."""

_PAUSE_SECONDS: Final = 0.5
"""But no longer than that at a time: a receiver that is closed waits for it."""

QUICK_SECONDS: Final = 2.0
"""How long a transfer waits at its begin for images that it may refer to."""

_QUICK_BYTES: Final = 1 << 30
"""Images that store more are not tried in that time."""

_LIKELY_FACTOR: Final = 4
"""Nor those that are so many times larger or smaller than the file that is sent: it is no version of them."""

_LEAST_BYTES: Final = 1 << 16
"""Smaller files that no transfer has brought are not read until one may refer to them: each index is a file
that is synced, and saves no more than this."""

_REST_FACTOR: Final = 50.0
"""After an image was read it rests for so many times as long: one that is written to all the time keeps the
disk busy for no more than 2% of it."""


class KnownImages:
    """`inventory` is None until the indexes of an earlier run are loaded; one that is given stays as it is.
    While `busy` says that transfers run, they go first."""

    def __init__(
        self, folder: Path, *, max_pages: int, busy: Callable[[], bool], inventory: Inventory | None = None
    ) -> None:
        self.inventory = inventory
        self._folder = folder
        self._max_pages = max_pages
        self._busy = busy
        self._arrived: asyncio.Queue[Path] = asyncio.Queue()
        self._turns = ReadingTurns()
        self._loaded = threading.Event()
        self._closed = False
        self._awaited: set[Path] = set()
        """Targets whose transfers wait for what is read now: nobody is to give way to them."""
        self._running = asyncio.get_running_loop().create_task(self._run()) if inventory is None else None

    def arrived(self, path: Path) -> None:
        """A transfer has brought this image: its next version is what comes soonest."""
        self._arrived.put_nowait(path)

    def catch_up(self, target: Path, size: int, baseline: bytes | None) -> None:
        """Before a file of `size` bytes comes for `target`: know what is there, and the image whose root is
        `baseline`, as far as that is quick. Blocks."""
        has_target = _is_quick(target, size)
        if self._running is None or (not has_target and baseline is None):
            return
        self._awaited.add(target)
        try:
            self._know(target if has_target else None, size, baseline)
        finally:
            self._awaited.discard(target)

    def _know(self, target: Path | None, size: int, baseline: bytes | None) -> None:
        end = time.monotonic() + QUICK_SECONDS
        self._loaded.wait(QUICK_SECONDS)
        inventory = self.inventory
        if inventory is None:
            return

        def in_time(read: int) -> None:
            self._raise_if_closed(read)
            if time.monotonic() > end:
                raise InterruptedError(f"indexing timed out after {read} bytes")

        if target is not None:
            inventory.learn(target, on_progress=in_time)
        if baseline is None or inventory.find(baseline) is not None:
            return
        for path in inventory.missing():
            if time.monotonic() > end or inventory.find(baseline) is not None:
                return
            if _is_quick(path, size):
                inventory.learn(path, on_progress=in_time)

    async def _run(self) -> None:
        """One image at a time: one that is not known yet costs bytes, never correctness."""
        loop = asyncio.get_running_loop()
        state = self._folder / INVENTORY
        inventory = self.inventory = await loop.run_in_executor(
            None,
            partial(
                Inventory,
                self._folder,
                state,
                max_pages=self._max_pages,
                on_progress=self._raise_if_closed,
                apart=POINTS,
            ),
        )
        self._loaded.set()
        due: deque[Path] = deque()
        next_look = loop.time()
        while True:
            if due and self._arrived.empty():
                path = due.popleft()
            else:
                try:
                    async with asyncio.timeout_at(next_look):
                        path = await self._arrived.get()
                except TimeoutError:
                    tidy = partial(inventory.tidy, on_progress=self._raise_if_closed)
                    await loop.run_in_executor(None, tidy)
                    # That may have waited for hours, which must not put off the next look.
                    begin = loop.time()
                    search = partial(inventory.missing, least=_LEAST_BYTES, on_progress=self._giving_way())
                    missing = await loop.run_in_executor(None, search)
                    due.extend(self._turns.due(missing, begin))
                    next_look = loop.time() + max(LOOK_SECONDS, _LOOK_FACTOR * (loop.time() - begin))
                    continue
            await loop.run_in_executor(None, self._learn, inventory, path)

    def _learn(self, inventory: Inventory, path: Path) -> None:
        with suppress(OSError):
            version = Version.of(path.lstat())
            begin = time.monotonic()
            inventory.learn(path, on_progress=self._giving_way())
            self._turns.was_read(path, version, begin=begin, end=time.monotonic())

    def _raise_if_closed(self, read: int) -> None:
        """Else the process would wait for a large image."""
        if self._closed:
            raise InterruptedError(f"the receiver closed after indexing {read} bytes of a disk image")

    def _giving_way(self) -> Callable[[int], None]:
        """Called before each block that is read: leaves disk and processor to transfers for most
        of the time."""
        began = time.monotonic()

        def give_way(read: int) -> None:
            nonlocal began
            self._raise_if_closed(read)
            if self._busy() and not self._awaited:
                time.sleep(min(_PAUSE_SECONDS, _WAY_FACTOR * (time.monotonic() - began)))
            began = time.monotonic()

        return give_way

    def close(self) -> None:
        self._closed = True
        if self._running is not None:
            self._running.cancel()


def _is_quick(path: Path, size: int) -> bool:
    """Whether a file is there that is worth the wait for one of `size` bytes."""
    try:
        status = path.lstat()
    except OSError:
        return False
    likely = size // _LIKELY_FACTOR <= status.st_size <= size * _LIKELY_FACTOR
    # Where a bundle goes there is a folder.
    return stat.S_ISREG(status.st_mode) and likely and status.st_blocks * 512 <= _QUICK_BYTES


class ReadingTurns:
    """Which images are read to know their pages, and when. One that is known as it was before still gives
    most of its pages, so there is no hurry to read it again. Times are in seconds."""

    def __init__(self) -> None:
        self._seen: Mapping[Path, Version] | None = None
        self._read: dict[Path, tuple[Version, float]] = {}
        """The version that was read, and until when the image rests."""

    def due(self, missing: Mapping[Path, Version], now: float) -> list[Path]:
        """What of `missing` is to be read now. At the first look all is; later not what is still being
        copied."""
        before, self._seen = self._seen, missing
        self._read = {
            path: (version, until)
            for path, (version, until) in self._read.items()
            if until > now or missing.get(path) == version
        }
        return [
            path
            for path, version in missing.items()
            if path not in self._read
            and (before is None or (path in before and before[path].size == version.size))
        ]

    def was_read(self, path: Path, version: Version, *, begin: float, end: float) -> None:
        """An image was read, or could not be: then the same version is not tried again."""
        self._read[path] = version, end + _REST_FACTOR * (end - begin)
