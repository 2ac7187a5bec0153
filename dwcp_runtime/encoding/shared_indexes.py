"""Indexes of the baselines in use: one for each version of a file, however many transfers use it.

One index is made or loaded at a time: that takes memory by the size of an image. What a process may take is
counted with one of them (`charts_py.contract.processes.agent_memory`).
"""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from dwcp_runtime.encoding.page_index import MAX_PAGES, FileVersion, PageIndex

IndexKey = tuple[int, FileVersion]
"""Which file it is: its device, and its version there."""

LOCK_TIMEOUT_SECONDS: Final = 10.0
"""How long a baseline waits for the index of another file, to have one with pages."""

_LOCK: Final = threading.Lock()
_POLL_INTERVAL_SECONDS: Final = 0.1


@contextmanager
def indexing_lock(on_progress: Callable[[int], None] = lambda done: None) -> Iterator[None]:
    """Only one thread has it. Who waits calls `on_progress` with 0; what that raises ends the waiting."""
    while not _LOCK.acquire(timeout=_POLL_INTERVAL_SECONDS):
        on_progress(0)
    try:
        yield
    finally:
        _LOCK.release()


class _LockTimeoutError(Exception):
    """Another index takes longer than that."""


class SharedIndexes:
    """Together they hold at most `most` pages, 12 bytes of memory each; may be changed at any time. A file
    that has more gets an index without pages: then the receiver still knows it by its root, and pages are
    found in it where they were. Safe to use from several threads at once."""

    def __init__(self, *, max_pages: int = MAX_PAGES) -> None:
        self.max_pages = max_pages
        self._lock = threading.Lock()
        self._indexes: dict[IndexKey, PageIndex] = {}
        self._users: Counter[IndexKey] = Counter()

    def acquire(
        self,
        key: IndexKey,
        build: Callable[[int], PageIndex],
        *,
        on_progress: Callable[[int], None],
        load: Callable[[], PageIndex | None] = lambda: None,
    ) -> PageIndex:
        """The index of a file, to be given back as often as it was taken. If nobody has it, and `kept`
        doesn't find it on the disk, `make` is called with the most pages that it may have, when no other
        index is made. That may take hours: after `LOCK_TIMEOUT_SECONDS` this one is made beside it, without
        pages."""
        if (index := self._acquire_existing(key)) is not None:
            return index
        if (index := load()) is not None:
            return self._share(key, index)
        deadline = time.monotonic() + LOCK_TIMEOUT_SECONDS

        def check_deadline(done: int) -> None:
            on_progress(done)
            if time.monotonic() > deadline:
                raise _LockTimeoutError

        try:
            with indexing_lock(check_deadline):
                if (index := self._acquire_existing(key)) is not None:
                    return index
                return self._share(key, build(self._free_pages()))
        except _LockTimeoutError:
            return self._share(key, build(0))

    def _free_pages(self) -> int:
        # Another thread may give one back meanwhile.
        return max(0, self.max_pages - sum(len(index.hashes) for index in list(self._indexes.values())))

    def _acquire_existing(self, key: IndexKey) -> PageIndex | None:
        with self._lock:
            if key not in self._indexes:
                return None
            self._users[key] += 1
            return self._indexes[key]

    def _share(self, key: IndexKey, index: PageIndex) -> PageIndex:
        with self._lock:
            if key not in self._indexes:
                # Others may have come while this one was made.
                fits = len(index.hashes) <= self._free_pages()
                self._indexes[key] = index if fits else index.without_pages()
            self._users[key] += 1
            return self._indexes[key]

    def release(self, key: IndexKey) -> None:
        with self._lock:
            self._users[key] -= 1
            if not self._users[key]:
                del self._users[key], self._indexes[key]


SHARED: Final = SharedIndexes()
"""The indexes of this process. An agent sets `most`, so that it keeps to its memory."""
