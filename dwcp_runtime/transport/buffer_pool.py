"""A fixed number of block buffers: who has none waits, and so memory is bounded however slow disk and network
are."""

from __future__ import annotations

import asyncio
import gc
from collections import deque
from typing import Final

from charts_py.contract.processes.agent_memory import UNCOLLECTED_BYTES
from dwcp_runtime.encoding.page_buffer import page_buffer


class GarbageTracker:
    """Counts the bytes that may have been left to Python's garbage collector, and calls it when they are
    needed.

    A connection that ends leaves an error, whose traceback and the tasks that waited for it refer to each
    other and to the buffers in between. The collector looks for such circles by the number of objects, not by
    their bytes: an agent could hold gigabytes of blocks in them before its turn comes."""

    def __init__(self) -> None:
        self._uncollected_bytes = 0

    def add(self, size: int) -> None:
        self._uncollected_bytes += size

    def expect(self, size: int) -> None:
        """Call before allocating up to `size` bytes that only the collector will free, such as the per-block
        state of a transfer. A large transfer then first frees the state of the finished ones."""
        self.add(size)
        self.collect_if_needed()

    def collect_if_needed(self) -> None:
        """Collects only when much was left: it takes 20 ms and more, which is too long for each
        small file."""
        if self._uncollected_bytes > UNCOLLECTED_BYTES:
            gc.collect()
            self._uncollected_bytes = 0


GARBAGE_TRACKER: Final = GarbageTracker()
"""Those of all transfers: the collector is one for the whole process."""


class BufferPool:
    """`count` buffers of `size` bytes, made when first needed, for whoever came first. One event loop uses
    it."""

    def __init__(self, *, count: int, size: int) -> None:
        GARBAGE_TRACKER.collect_if_needed()
        self.size = size
        self._unallocated = count
        self._allocated = 0
        self._free: list[memoryview] = []
        self._waiting: deque[asyncio.Future[memoryview]] = deque()

    @property
    def max_bytes(self) -> int:
        return (self._unallocated + self._allocated) * self.size

    def grow(self, count: int) -> None:
        """Allow at least `count` buffers from now on; the pool never shrinks."""
        for _ in range(count - self._allocated - self._unallocated):
            self._unallocated += 1
            if self._waiting:
                self.release(self._allocate())

    def _allocate(self) -> memoryview:
        self._unallocated -= 1
        self._allocated += 1
        return page_buffer(self.size)

    async def acquire(self) -> memoryview:
        """A buffer of `size` bytes with arbitrary content."""
        if self._free:
            return self._free.pop()
        if self._unallocated:
            return self._allocate()
        waiter: asyncio.Future[memoryview] = asyncio.get_running_loop().create_future()
        self._waiting.append(waiter)
        try:
            return await waiter
        except asyncio.CancelledError:
            if waiter.done() and not waiter.cancelled():
                self.release(waiter.result())
            raise

    def release(self, buffer: memoryview) -> None:
        """Give a buffer back. The caller must hold no view of it any more."""
        while self._waiting:
            waiter = self._waiting.popleft()
            if not waiter.done():
                waiter.set_result(buffer)
                return
        self._free.append(buffer)

    def close(self) -> None:
        """The transfer is over, and with it the use of its buffers. Repeatable."""
        self._free.clear()
        GARBAGE_TRACKER.add(self._allocated * self.size)
        self._allocated = 0
