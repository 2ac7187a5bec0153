"""The blocks of a stage: which are stored and which durable, what they contain, who writes them now.
Memory only: 2 bytes a block, and 16 more for a block that is not a hole.

Worker threads call it at once; its numbers change under one lock.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Final

from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.transport.buffer_pool import BUFFERS
from dwcp_runtime.transport.receive.journal import Record
from dwcp_runtime.transport.wire.runs import Run, merged, portions, sifted

PORTION_BLOCKS: Final = 4096
"""Blocks of a run that are looked at together. The copies that this takes are small beside the map."""

_MAX_BYTES_PER_BLOCK: Final = 18


class BlockMap:
    """What is known of the blocks of one file, of which the last may be short."""

    def __init__(self, *, size: int, block_size: int) -> None:
        self.size = size
        self.block_size = block_size
        self.blocks = -(-size // block_size)
        self.ends: int | None = None
        """Bytes of a file whose last block was filled up."""
        self.missing = self.blocks
        self.durable_blocks = 0
        self.unsynced = 0
        """Bytes written since the last sync."""
        BUFFERS.expect(self.blocks * _MAX_BYTES_PER_BLOCK)
        self._digests = DigestTable(self.blocks)
        self._stored = bytearray(self.blocks)
        self._durable = bytearray(self.blocks)
        self._records: list[Record] = []
        self._lock = threading.Lock()
        # What threads write now. Two threads that wrote one block at once could leave the bytes of one and
        # the digest of the other.
        self._writing: list[Run] = []
        self._written = threading.Condition(self._lock)

    def length(self, index: int) -> int:
        return min(self.block_size, self.size - index * self.block_size)

    @property
    def durable_bytes(self) -> int:
        short = self.blocks * self.block_size - self.size
        return self.durable_blocks * self.block_size - (short if self._durable.endswith(b"\x01") else 0)

    def durable(self) -> Iterator[tuple[int, bytes]]:
        return self._entries(bytes(self._durable))

    def _entries(self, on_disk: bytes) -> Iterator[tuple[int, bytes]]:
        index = on_disk.find(1)
        while index >= 0:
            yield index, self._digests.get(index)
            index = on_disk.find(1, index + 1)

    def root(self) -> bytes:
        return self._digests.root(self.size if self.ends is None else self.ends, self.block_size)

    def take_up(self, start: int, good: bytes, content: bytes) -> None:
        """An earlier run left those of the blocks from `start` on that have a 1 in `good`."""
        end = start + len(good)
        more = good.count(1) - self._stored.count(1, start, end)
        self.missing -= more
        self.durable_blocks += more
        self._stored[start:end] = self._durable[start:end] = good
        self._digests.fill(start, len(good), content)

    def end(self, size: int) -> None:
        """The file has only `size` bytes, the last block is filled up, and none after it ever came."""
        with self._lock:
            self.ends, self.blocks = size, -(-size // self.block_size)
            self.size = self.blocks * self.block_size
            for known in (self._stored, self._durable):
                del known[self.blocks :]
            self._digests.resize(self.blocks)
            self.missing = self._stored.count(0)

    def take_over(self, digests: DigestTable, *, size: int) -> None:
        """Note that the file begins as another one of `size` bytes, whose blocks have these digests.
        Blocks whose digest is `UNKNOWN` stay missing."""
        same = self.blocks if size == self.size else min(size, self.size) // self.block_size
        self._digests = digests.copy()
        self._digests.resize(same)
        unknown = self._digests.runs_with(UNKNOWN)
        self._digests.resize(self.blocks)
        self._stored[:same] = self._durable[:same] = b"\x01" * same
        self.missing, self.durable_blocks = self.blocks - same, same
        for run in unknown:
            self.await_again(*run)

    def await_again(self, start: int, count: int) -> None:
        """Other content of these blocks will come."""
        with self._lock:
            self.missing += self._stored.count(1, start, start + count)
            self.durable_blocks -= self._durable.count(1, start, start + count)
            self._stored[start : start + count] = self._durable[start : start + count] = bytes(count)

    @property
    def digests(self) -> DigestTable:
        return self._digests

    @contextmanager
    def writing(self, start: int, count: int) -> Iterator[None]:
        """No other thread writes these blocks meanwhile."""
        with self._lock:
            while any(start < at + many and at < start + count for at, many in self._writing):
                self._written.wait()
            self._writing.append((start, count))
        try:
            yield
        finally:
            with self._lock:
                self._writing.remove((start, count))
                self._written.notify_all()

    def has(self, start: int, count: int, content: bytes) -> bool:
        """Whether each block of a run is stored with this digest, and not being written over."""
        if self._stored.find(0, start, start + count) >= 0:
            return False
        return self._digests.all_are(start, count, content)

    def unlike(self, start: int, count: int, content: bytes) -> Iterator[Run]:
        """The parts of a run that are not stored with this digest, looked for while they are taken."""

        def judge(first: int, many: int) -> bool | None:
            if self.has(first, many, content):
                return False
            return True if many == 1 or self._stored.find(1, first, first + many) < 0 else None

        return merged(
            run for portion in portions(start, count, PORTION_BLOCKS) for run in sifted(*portion, judge)
        )

    def next_stored(self, index: int, end: int) -> int:
        """The first block from `index` on that is stored; `end` if none before is."""
        found = self._stored.find(1, index, end)
        return end if found < 0 else found

    def write_over(self, index: int) -> None:
        """Before a block is written: it is missing until all of it was."""
        if self._stored[index]:
            with self._lock:
                self.missing += 1
                self.durable_blocks -= self._durable[index]
                self._stored[index] = self._durable[index] = 0

    def note(self, start: int, count: int, content: bytes, written: int) -> None:
        """Each block of a run is stored now, with this digest; `written` bytes of it went to the file."""
        with self._lock:
            self._records.append(Record(start=start, count=count, digest=content))
            self.unsynced += written
            self.missing -= self._stored.count(0, start, start + count)
            for first, many in portions(start, count, PORTION_BLOCKS) if count > 1 else ((start, 1),):
                self._stored[first : first + many] = b"\x01" * many
            self._digests.fill(start, count, content)

    def take_unsynced(self) -> list[Record]:
        """What was stored since this was last called: to be synced, then given to `mark_durable`."""
        with self._lock:
            batch, self._records, self.unsynced = self._records, [], 0
        return batch

    def mark_durable(self, batch: Iterable[Record]) -> list[Run]:
        """What of a synced batch is still the content that was synced is durable now. The blocks that were
        not before."""
        with self._lock:
            news: list[Run] = []
            for entry in batch:
                if entry.count > 1:
                    news += self._mark_run_durable(entry)
                # Nearly all are single blocks: those cost as little as can be.
                elif not self._durable[entry.start] and self.has(entry.start, 1, entry.digest):
                    self._durable[entry.start] = 1
                    self.durable_blocks += 1
                    news.append((entry.start, 1))
            return list(merged(sorted(news)))

    def _mark_run_durable(self, entry: Record) -> Iterator[Run]:
        def judge(first: int, many: int) -> bool | None:
            if self._durable.find(0, first, first + many) < 0:
                return False
            if self._durable.find(1, first, first + many) < 0 and self.has(first, many, entry.digest):
                return True
            return None if many > 1 else False

        for portion in portions(entry.start, entry.count, PORTION_BLOCKS):
            for first, many in sifted(*portion, judge):
                self._durable[first : first + many] = b"\x01" * many
                self.durable_blocks += many
                yield first, many
