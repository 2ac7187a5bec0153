"""Page-aligned buffers for reading and receiving file content."""

from __future__ import annotations

import mmap
import threading


def page_buffer(size: int) -> memoryview:
    """Return a writable, zero-filled, page-aligned buffer of `size` bytes.

    The data of a `bytearray` starts 16 bytes after a page boundary. Copying into it from a page-aligned
    source, as every read of a cached file does, suffers from 4K aliasing: a load stalls because the low 12
    bits of its address match a pending store.
    """
    return memoryview(mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS))


class ThreadBuffer(threading.local):
    """A reusable per-thread buffer. Allocating memory for each block would cost more than using it."""

    def __init__(self) -> None:
        self._buffer = memoryview(b"")

    def view(self, length: int) -> memoryview:
        if len(self._buffer) < length:
            self._buffer = page_buffer(length)
        return self._buffer[:length]
