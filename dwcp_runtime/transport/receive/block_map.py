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
from dwcp_runtime.transport.buffer_pool import GARBAGE_TRACKER
from dwcp_runtime.transport.receive.journal import Record
from dwcp_runtime.transport.wire.runs import Run, filter_run, merge_runs, split_run

BATCH_BLOCKS: Final = 4096
"""Blocks of a run that are looked at together. The copies that this takes are small beside the map."""

_MAX_BYTES_PER_BLOCK: Final = 18


class BlockMap:
    """What is known of the blocks of one file, of which the last may be short."""

    def __init__(self, *, size: int, block_size: int) -> None:
        self.size = size
        self.block_size = block_size
        self.blocks = -(-size // block_size)
        self.final_size: int | None = None
        """Bytes of a file whose last block was filled up."""
        self.missing = self.blocks
        self.durable_blocks = 0
        self.unsynced_bytes = 0
        """Bytes written since the last sync."""
        GARBAGE_TRACKER.expect(self.blocks * _MAX_BYTES_PER_BLOCK)
        self._digests = DigestTable(self.blocks)
        self._stored = bytearray(self.blocks)
        self._durable = bytearray(self.blocks)
        self._records: list[Record] = []
        self._lock = threading.Lock()
        # What threads write now. Two threads that wrote one block at once could leave the bytes of one and
        # the digest of the other.
        self._runs_being_written: list[Run] = []
        self._write_finished = threading.Condition(self._lock)

    def length(self, index: int) -> int:
        return min(self.block_size, self.size - index * self.block_size)

    @property
    def durable_bytes(self) -> int:
        padding = self.blocks * self.block_size - self.size
        return self.durable_blocks * self.block_size - (padding if self._durable.endswith(b"\x01") else 0)

    def durable(self) -> Iterator[tuple[int, bytes]]:
        return self._entries(bytes(self._durable))

    def _entries(self, durable_flags: bytes) -> Iterator[tuple[int, bytes]]:
        index = durable_flags.find(1)
        while index >= 0:
            yield index, self._digests.get(index)
            index = durable_flags.find(1, index + 1)

    def root(self) -> bytes:
        return self._digests.root(self.size if self.final_size is None else self.final_size, self.block_size)

    def restore(self, start: int, valid: bytes, digest: bytes) -> None:
        """An earlier run left those of the blocks from `start` on that have a 1 in `good`."""
        end = start + len(valid)
        added = valid.count(1) - self._stored.count(1, start, end)
        self.missing -= added
        self.durable_blocks += added
        self._stored[start:end] = self._durable[start:end] = valid
        self._digests.fill(start, len(valid), digest)

    def set_final_size(self, size: int) -> None:
        """The file has only `size` bytes, the last block is filled up, and none after it ever came."""
        with self._lock:
            self.final_size, self.blocks = size, -(-size // self.block_size)
            self.size = self.blocks * self.block_size
            for flags in (self._stored, self._durable):
                del flags[self.blocks :]
            self._digests.resize(self.blocks)
            self.missing = self._stored.count(0)

    def inherit(self, digests: DigestTable, *, size: int) -> None:
        """Note that the file begins as another one of `size` bytes, whose blocks have these digests.
        Blocks whose digest is `UNKNOWN` stay missing."""
        inherited = self.blocks if size == self.size else min(size, self.size) // self.block_size
        self._digests = digests.copy()
        self._digests.resize(inherited)
        unknown = self._digests.runs_with(UNKNOWN)
        self._digests.resize(self.blocks)
        self._stored[:inherited] = self._durable[:inherited] = b"\x01" * inherited
        self.missing, self.durable_blocks = self.blocks - inherited, inherited
        for run in unknown:
            self.mark_missing(*run)

    def mark_missing(self, start: int, count: int) -> None:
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
            while any(
                start < other_start + other_count and other_start < start + count
                for other_start, other_count in self._runs_being_written
            ):
                self._write_finished.wait()
            self._runs_being_written.append((start, count))
        try:
            yield
        finally:
            with self._lock:
                self._runs_being_written.remove((start, count))
                self._write_finished.notify_all()

    def has(self, start: int, count: int, digest: bytes) -> bool:
        """Whether each block of a run is stored with this digest, and not being written over."""
        if self._stored.find(0, start, start + count) >= 0:
            return False
        return self._digests.all_are(start, count, digest)

    def differing_runs(self, start: int, count: int, digest: bytes) -> Iterator[Run]:
        """The parts of a run that are not stored with this digest, looked for while they are taken."""

        def differs(first: int, length: int) -> bool | None:
            if self.has(first, length, digest):
                return False
            return True if length == 1 or self._stored.find(1, first, first + length) < 0 else None

        return merge_runs(
            run for batch in split_run(start, count, BATCH_BLOCKS) for run in filter_run(*batch, differs)
        )

    def next_stored(self, index: int, end: int) -> int:
        """The first block from `index` on that is stored; `end` if none before is."""
        stored_index = self._stored.find(1, index, end)
        return end if stored_index < 0 else stored_index

    def begin_overwrite(self, index: int) -> None:
        """Before a block is written: it is missing until all of it was."""
        if self._stored[index]:
            with self._lock:
                self.missing += 1
                self.durable_blocks -= self._durable[index]
                self._stored[index] = self._durable[index] = 0

    def mark_stored(self, start: int, count: int, digest: bytes, written: int) -> None:
        """Each block of a run is stored now, with this digest; `written` bytes of it went to the file."""
        with self._lock:
            self._records.append(Record(start=start, count=count, digest=digest))
            self.unsynced_bytes += written
            self.missing -= self._stored.count(0, start, start + count)
            for first, length in split_run(start, count, BATCH_BLOCKS) if count > 1 else ((start, 1),):
                self._stored[first : first + length] = b"\x01" * length
            self._digests.fill(start, count, digest)

    def take_unsynced(self) -> list[Record]:
        """What was stored since this was last called: to be synced, then given to `mark_durable`."""
        with self._lock:
            records, self._records, self.unsynced_bytes = self._records, [], 0
        return records

    def mark_durable(self, records: Iterable[Record]) -> list[Run]:
        """What of a synced batch is still the content that was synced is durable now. The blocks that were
        not before."""
        with self._lock:
            newly_durable: list[Run] = []
            for record in records:
                if record.count > 1:
                    newly_durable += self._mark_run_durable(record)
                # Nearly all are single blocks: those cost as little as can be.
                elif not self._durable[record.start] and self.has(record.start, 1, record.digest):
                    self._durable[record.start] = 1
                    self.durable_blocks += 1
                    newly_durable.append((record.start, 1))
            return list(merge_runs(sorted(newly_durable)))

    def _mark_run_durable(self, record: Record) -> Iterator[Run]:
        def becomes_durable(first: int, length: int) -> bool | None:
            if self._durable.find(0, first, first + length) < 0:
                return False
            if self._durable.find(1, first, first + length) < 0 and self.has(first, length, record.digest):
                return True
            return None if length > 1 else False

        for batch in split_run(record.start, record.count, BATCH_BLOCKS):
            for first, length in filter_run(*batch, becomes_durable):
                self._durable[first : first + length] = b"\x01" * length
                self.durable_blocks += length
                yield first, length
