"""The digests of all blocks of a file, in memory that grows with its data and not with its holes."""

from __future__ import annotations

import re
import struct
import threading
from collections.abc import Collection, Iterable, Iterator
from functools import lru_cache, partial
from itertools import groupby
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES, Bytes, root_of_parts

UNKNOWN: Final = bytes(DIGEST_BYTES)
"""Stands for the digest of a block whose content is not known."""

CHUNK_BLOCKS: Final = 256
"""Digests that are stored together. Setting one digest copies its chunk, so a chunk is only 4 KiB."""

_CHUNK_BYTES: Final = CHUNK_BLOCKS * DIGEST_BYTES

_PART_CHUNKS: Final = 16
"""Chunks that are hashed or written in one call: BLAKE3 needs 16 KiB or more for its full speed."""

_PACKED_HEADER: Final = struct.Struct(">I?")
"""A number of consecutive equal chunks, and whether a single digest follows instead of a whole chunk."""


@lru_cache(maxsize=16)
def _uniform(digest: bytes) -> bytes:
    return digest * CHUNK_BLOCKS


@lru_cache(maxsize=16)
def _run_pattern(digest: bytes) -> re.Pattern[bytes]:
    """Matches a run of `digest` as group 1, or a run of other digests, so that matches stay aligned."""
    literal = re.escape(digest)
    return re.compile(b"((?:%b)+)|(?:(?!%b).{%d})+" % (literal, literal, DIGEST_BYTES), re.DOTALL)


def _is_uniform(chunk: bytes) -> bool:
    first = chunk[:DIGEST_BYTES]
    return chunk.endswith(first) and chunk == _uniform(first)


def _interned(chunk: bytes) -> bytes:
    return _uniform(chunk[:DIGEST_BYTES]) if _is_uniform(chunk) else chunk


def _chunk_count(blocks: int) -> int:
    return -(-blocks // CHUNK_BLOCKS)


def _spans(start: int, count: int) -> Iterator[tuple[int, int, int]]:
    """Split a run of blocks into the number of each chunk and the run's byte range in that chunk."""
    end = start + count
    while start < end:
        number, first = divmod(start, CHUNK_BLOCKS)
        blocks = min(end - start, CHUNK_BLOCKS - first)
        yield number, first * DIGEST_BYTES, (first + blocks) * DIGEST_BYTES
        start += blocks


class DigestTable:
    """The digests of `count` blocks, all `UNKNOWN` at first. Threads may share a table.

    Chunks are immutable. Copies of a table share them, and all chunks that repeat one digest are one object,
    so 1 TiB of holes in blocks of 1 MiB takes 32 KiB instead of 16 MiB.
    """

    def __init__(self, count: int = 0) -> None:
        self.count = count
        # The last chunk is padded with UNKNOWN.
        self._chunks = [_uniform(UNKNOWN)] * _chunk_count(count)
        self._lock = threading.Lock()

    @classmethod
    def from_digests(cls, digests: Bytes) -> DigestTable:
        """Build a table from concatenated digests. Raises ValueError if the last one is incomplete."""
        starts = range(0, len(digests), _CHUNK_BYTES)
        return cls._from_chunks(bytes(digests[at : at + _CHUNK_BYTES]) for at in starts)

    @classmethod
    def read(cls, path: Path) -> DigestTable:
        """Like `from_digests`, for the content of a file. Raises OSError or ValueError."""
        with path.open("rb", buffering=_PART_CHUNKS * _CHUNK_BYTES) as file:
            return cls._from_chunks(iter(partial(file.read, _CHUNK_BYTES), b""))

    @classmethod
    def _from_chunks(cls, chunks: Iterable[bytes]) -> DigestTable:
        table = cls()
        for chunk in chunks:
            if len(chunk) % DIGEST_BYTES:
                raise ValueError("the last block digest is incomplete")
            table.count += len(chunk) // DIGEST_BYTES
            table._chunks.append(_interned(chunk.ljust(_CHUNK_BYTES, b"\0")))
        return table

    def get(self, index: int) -> bytes:
        at = index % CHUNK_BLOCKS * DIGEST_BYTES
        return self._chunks[index // CHUNK_BLOCKS][at : at + DIGEST_BYTES]

    def fill(self, start: int, count: int, digest: bytes) -> None:
        """Set the digest of each block in a run. Raises IndexError if the run is outside the table."""
        if start < 0 or start + count > self.count:
            raise IndexError(f"blocks {start} to {start + count} are outside a table of {self.count}")
        with self._lock:
            for number, begin, end in _spans(start, count):
                if end - begin == _CHUNK_BYTES:
                    self._chunks[number] = _uniform(digest)
                else:
                    chunk, middle = self._chunks[number], digest * ((end - begin) // DIGEST_BYTES)
                    self._chunks[number] = _interned(b"".join((chunk[:begin], middle, chunk[end:])))

    def all_are(self, start: int, count: int, digest: bytes) -> bool:
        """Whether each block in a run has `digest`."""
        return all(
            self._chunks[number][begin:end] == digest * ((end - begin) // DIGEST_BYTES)
            for number, begin, end in _spans(start, count)
        )

    def runs_with(self, digest: bytes) -> list[tuple[int, int]]:
        """The maximal runs of blocks that have `digest`, in order, each as its first block and its length."""
        runs: list[tuple[int, int]] = []
        for start, end in self._ranges_with(digest):
            first = runs.pop()[0] if runs and sum(runs[-1]) == start else start
            runs.append((first, end - first))
        return runs

    def _ranges_with(self, digest: bytes) -> Iterator[tuple[int, int]]:
        uniform, end = _uniform(digest), 0
        for chunk, repeats in self._groups():
            start, end = end, min(self.count, end + repeats * CHUNK_BLOCKS)
            if chunk == uniform:
                yield start, end
            elif digest in chunk:
                spans = [match.span() for match in _run_pattern(digest).finditer(chunk) if match.lastindex]
                for base in range(start, end, CHUNK_BLOCKS):
                    for begin, stop in spans:
                        # The last chunk's padding can match too.
                        if (first := base + begin // DIGEST_BYTES) < end:
                            yield first, min(end, base + stop // DIGEST_BYTES)

    def backwards(self, *, skipping: Collection[bytes]) -> Iterator[int]:
        """Yield the blocks whose digest is not in `skipping`, from the last block to the first."""
        skipped_chunks = [_uniform(digest) for digest in skipping]
        for number in reversed(range(len(self._chunks))):
            if self._chunks[number] not in skipped_chunks:
                blocks = range(number * CHUNK_BLOCKS, min(self.count, (number + 1) * CHUNK_BLOCKS))
                yield from (block for block in reversed(blocks) if self.get(block) not in skipping)

    def _groups(self) -> Iterator[tuple[bytes, int]]:
        return ((chunk, len(list(equal))) for chunk, equal in groupby(self._chunks))

    def resize(self, count: int) -> None:
        """Drop the digests from block `count` on, or append `UNKNOWN` ones."""
        self.fill(min(count, self.count), max(0, self.count - count), UNKNOWN)
        with self._lock:
            del self._chunks[_chunk_count(count) :]
            self._chunks += [_uniform(UNKNOWN)] * (_chunk_count(count) - len(self._chunks))
            self.count = count

    def copy(self) -> DigestTable:
        table = DigestTable()
        with self._lock:
            table.count, table._chunks = self.count, self._chunks.copy()
        return table

    def parts(self) -> Iterator[bytes]:
        """The concatenated digests, a few pages at a time."""
        for first in range(0, len(self._chunks), _PART_CHUNKS):
            remaining = self.count * DIGEST_BYTES - first * _CHUNK_BYTES
            yield b"".join(self._chunks[first : first + _PART_CHUNKS])[:remaining]

    def root(self, size: int, block_size: int) -> bytes:
        """See `block_digest.root`."""
        return root_of_parts(size, block_size, self.parts())

    def pack(self) -> bytes:
        """Serialize the table with run-length encoding."""
        packed = []
        for chunk, repeats in self._groups():
            is_uniform = _is_uniform(chunk)
            packed += [
                _PACKED_HEADER.pack(repeats, is_uniform),
                chunk[:DIGEST_BYTES] if is_uniform else chunk,
            ]
        return b"".join(packed)

    @classmethod
    def unpack(cls, packed: memoryview, count: int) -> tuple[DigestTable, memoryview]:
        """Parse a table of `count` blocks that `pack` wrote. Returns it and the bytes that follow it.

        Raises ValueError if `packed` does not begin with such a table.
        """
        table = cls()
        while (missing := _chunk_count(count) - len(table._chunks)) > 0:
            if len(packed) < _PACKED_HEADER.size:
                raise ValueError("the block digests are truncated")
            repeats, is_uniform = _PACKED_HEADER.unpack_from(packed)
            end = _PACKED_HEADER.size + (DIGEST_BYTES if is_uniform else _CHUNK_BYTES)
            if repeats > missing or len(packed) < end:
                raise ValueError(f"the block digests are not those of {count} blocks")
            content, packed = bytes(packed[_PACKED_HEADER.size : end]), packed[end:]
            table._chunks += [_uniform(content) if is_uniform else content] * repeats
        table.count = count
        return table, packed

    def __bytes__(self) -> bytes:
        return b"".join(self.parts())

    def __eq__(self, other: object) -> bool:
        return isinstance(other, DigestTable) and (self.count, self._chunks) == (other.count, other._chunks)

    __hash__ = None  # type: ignore[assignment]  # it is mutable
