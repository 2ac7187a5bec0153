"""A safety net under changed block tracking: each sync compares a slice of the "unchanged" blocks.

The slice is read at the source and compared with the digests of the previous sync, so the receiver takes no
part in it. Its size follows the time since the previous sync, which covers every disk once per period at any
replication interval.

Each sync also compares the end of the disk. QEMU marks no block when a disk is shrunk and grown back, but
if that changes any data, it changes the last block that had data.

`.compared-HASH` in the state directory is JSON with the time `at`, and `next_block` for each disk. Without
it, the comparison starts at the first block.

If a block differs, `dwcp protect` logs a warning and compares all blocks, so the new recovery point is
correct. Earlier recovery points are not repaired.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path
from typing import Final

import msgspec

from dwcp_runtime.encoding.block_digest import digest, zero_digest
from dwcp_runtime.encoding.digest_table import UNKNOWN
from dwcp_runtime.encoding.pages import merge_ranges
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.vms.protect.disk_source import KnownBlocks
from dwcp_runtime.vms.protect.nbd import ALLOCATION, DIRTY, ZERO, NbdError
from dwcp_runtime.vms.protect.point_in_time import DiskReader, DiskView

PERIOD_SECONDS: Final = 30 * 24 * 3600
"""Every block is compared once in this time. That reads 0.4 MiB/s for each TiB of data."""

_CATCH_UP_SECONDS: Final = 3600
"""A sync makes up for a delay of this length or two intervals. A longer outage is not made up for, because
the first recovery point after it is urgent."""

_UNKNOWN_INTERVAL_SECONDS: Final = 24 * 3600
"""Assumed for `--once` without `--every`."""

_BATCH_BLOCKS: Final = 64
"""Blocks per call into a thread, which cannot be canceled."""


@dataclass(frozen=True, kw_only=True)
class Position:
    """Where the next slice of each disk begins. It is stored between syncs."""

    at: float | None = None
    """When the previous slice was compared, in seconds since 1970."""
    next_block: Mapping[str, int] = field(default_factory=dict)

    @classmethod
    def read(cls, path: Path) -> Position:
        """Start from the beginning if the file is missing or damaged."""
        try:
            return msgspec.json.decode(path.read_bytes(), type=cls)
        except (OSError, ValueError):
            return cls()

    def write(self, path: Path) -> None:
        write_synced(path, msgspec.json.encode(self))


@dataclass(frozen=True, kw_only=True)
class Mismatch:
    """A block that has changed although the dirty bitmap does not list it."""

    disk: str
    offset: int

    def __str__(self) -> str:
        return (
            f"changed block tracking missed a write to {self.disk} near byte {self.offset}, so earlier "
            "recovery points may contain outdated data. Comparing all blocks of all disks to correct this "
            "recovery point. Unless the disk was shrunk and grown back, check whether another program writes "
            "to the disk images, and check the storage"
        )


def slice_length(blocks: int, *, elapsed: float, interval: int | None) -> int:
    """Return how many of a disk's blocks to compare, `elapsed` seconds after the previous slice."""
    limit = max(_CATCH_UP_SECONDS, 2 * (interval or _UNKNOWN_INTERVAL_SECONDS))
    return min(blocks, max(1, math.ceil(blocks * min(elapsed, limit) / PERIOD_SECONDS)))


def batches(first: int, length: int, *, blocks: int) -> Iterator[range]:
    """Split a slice into short runs of blocks. It wraps around at the end of the disk."""
    while length:
        first %= blocks
        count = min(length, blocks - first, _BATCH_BLOCKS)
        yield range(first, first + count)
        first, length = first + count, length - count


async def compare_slices(
    disks: Iterable[DiskView],
    known: Mapping[str, KnownBlocks],
    position: Position,
    *,
    now: float,
    interval: int | None,
    on_progress: Callable[[int], None] = lambda _: None,
) -> tuple[Position, Mismatch | None]:
    """Compare the next slice and the end of each disk that will not be read in full anyway.

    `on_progress` receives the number of blocks in each completed batch.
    Returns the position for the next sync and the first mismatch. Raises DwcpError if a disk is unreadable.
    """
    elapsed = 0.0 if position.at is None else now - position.at
    next_block = {}
    for disk in disks:
        first = next_block[disk.name] = position.next_block.get(disk.name, 0)
        before, reader = known.get(disk.name), disk.connections[0]
        if disk.dirty_context is None or before is None or before.size != reader.size:
            continue
        blocks = before.digests.count
        length = slice_length(blocks, elapsed=elapsed, interval=interval)
        try:
            last_blocks = await asyncio.to_thread(_last_clean_blocks, reader, disk.dirty_context, before)
            for batch in chain(batches(first, length, blocks=blocks), last_blocks):
                offset = await asyncio.to_thread(_first_difference, reader, disk.dirty_context, before, batch)
                if offset is not None:
                    mismatch = Mismatch(disk=disk.name, offset=offset)
                    return Position(at=now, next_block=position.next_block), mismatch
                on_progress(len(batch))
        except NbdError as error:
            raise DwcpError(ErrorCode.IO, f"cannot read disk {disk.name}: {error}") from error
        next_block[disk.name] = (first + length) % blocks
    return Position(at=now, next_block=next_block), None


def _last_clean_blocks(reader: DiskReader, dirty_context: str, known: KnownBlocks) -> set[range]:
    """Return the last block that the sync will not read, and the last such block that had data.

    They differ if the disk ends with zeros. A block device can have other data there after it has grown back.
    """

    def is_clean(block: int) -> bool:
        start = block * known.block_size
        extents = reader.status(dirty_context, start, min(known.block_size, known.size - start))
        dirty_extents = [each for each in extents if each.flags & DIRTY]
        return not dirty_extents

    last_block_size = known.size % known.block_size or known.block_size
    zeros = {zero_digest(known.block_size), zero_digest(last_block_size)}
    last_blocks = set()
    for skipped in ({UNKNOWN}, {UNKNOWN, *zeros}):
        block = next(filter(is_clean, known.digests.backwards(skipping=skipped)), None)
        if block is not None:
            last_blocks.add(range(block, block + 1))
    return last_blocks


def _first_difference(reader: DiskReader, dirty_context: str, known: KnownBlocks, batch: range) -> int | None:
    begin, end = batch.start * known.block_size, min(known.size, batch.stop * known.block_size)

    def ranges(context: str, flag: int) -> list[tuple[int, int]]:
        extents = reader.status(context, begin, end - begin)
        return merge_ranges((each.start, each.start + each.length) for each in extents if each.flags & flag)

    dirty, zeros = ranges(dirty_context, DIRTY), ranges(ALLOCATION, ZERO)
    buffer = memoryview(bytearray(known.block_size))
    for block in batch:
        start = block * known.block_size
        stop = min(end, start + known.block_size)
        expected = known.digests.get(block)
        if expected == UNKNOWN or any(low < stop and start < high for low, high in dirty):
            continue
        if any(low <= start and stop <= high for low, high in zeros):
            actual = zero_digest(stop - start)
        else:
            reader.read(start, buffer[: stop - start])
            actual = digest(buffer[: stop - start])
        if actual != expected:
            return start
    return None
