"""Adapts a VM's disk to a transfer, so that only the blocks written since the previous sync are read.

The other blocks are represented by their cached digests. `DigestCache` stores two things between syncs: the
digests of all blocks as of the previous view, and the ID of the checkpoint since which the hypervisor has
tracked writes.
"""

from __future__ import annotations

import json
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from queue import SimpleQueue
from typing import Final

from blake3 import blake3

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES, zero_digest
from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.encoding.pages import PAGE, merge_ranges
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.transport.send.block_source import BlockSource
from dwcp_runtime.transport.send.request import DiskDelta
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import DEFAULT_BLOCK, MAX_ENTRIES
from dwcp_runtime.transport.wire.runs import Run, merge_runs
from dwcp_runtime.vms.protect.nbd import ALLOCATION, DIRTY, ZERO, Extent, NbdError
from dwcp_runtime.vms.protect.point_in_time import DiskReader, DiskView

FORMAT: Final = 2
"""The format version of the digest file. Its digests are run-length encoded: see `DigestTable.pack`."""

type Range = tuple[int, int]
"""The start and end offsets of a byte range."""

MAX_QUERY_GAP_BYTES: Final = 64 << 20
"""Dirty ranges at most this far apart share one block status query, which is cheaper than two."""


@dataclass(frozen=True, kw_only=True)
class KnownBlocks:
    """The digests of a disk's blocks as of the previous view. A block without a digest has `UNKNOWN`."""

    size: int
    block_size: int
    digests: DigestTable

    def invalidate(self, dirty: Iterable[Range]) -> KnownBlocks:
        """Return a copy in which every block that overlaps one of the ranges is unknown."""
        digests = self.digests.copy()
        for start, end in dirty:
            first, last = start // self.block_size, -(-end // self.block_size)
            digests.fill(first, last - first, UNKNOWN)
        return replace(self, digests=digests)

    def unknown_runs(self) -> list[Run]:
        return self.digests.runs_with(UNKNOWN)


@dataclass(frozen=True, kw_only=True)
class DigestCache:
    """The block digests of a VM's disks, stored between syncs.

    The file consists of one line of JSON, the digests of the disks in the order in which that line lists
    them, and a 16-byte BLAKE3 checksum of both.
    """

    checkpoint_id: str | None = None
    uuid: str | None = None
    """The VM's UUID. None if it has none."""
    known: Mapping[str, KnownBlocks] = field(default_factory=dict)

    def write(self, path: Path) -> None:
        disks = [
            {"name": name, "size": known.size, "block_size": known.block_size}
            for name, known in self.known.items()
        ]
        head = json.dumps(
            {"format": FORMAT, "mark": self.checkpoint_id, "uuid": self.uuid, "disks": disks}
        ).encode()
        text = b"\n".join([head, b"".join(known.digests.pack() for known in self.known.values())])
        write_synced(path, text + blake3(text).digest(DIGEST_BYTES))

    def for_vm(self, uuid: str | None) -> DigestCache:
        """Return this cache, or an empty one if it belongs to a VM with another UUID."""
        return self if self.uuid in (None, uuid) else DigestCache()

    @classmethod
    def read(cls, path: Path) -> DigestCache:
        """Load the cache.

        If the file is missing or invalid, return an empty one, so all blocks are compared.
        """
        try:
            return cls._parse(path.read_bytes())
        except (OSError, ValueError, KeyError, TypeError):
            return cls()

    @classmethod
    def _parse(cls, content: bytes) -> DigestCache:
        text, checksum = content[:-DIGEST_BYTES], content[-DIGEST_BYTES:]
        if blake3(text).digest(DIGEST_BYTES) != checksum:
            raise ValueError
        head, _, body = text.partition(b"\n")
        header = json.loads(head)
        if header["format"] != FORMAT:
            raise ValueError
        known, rest = {}, memoryview(body)
        for disk in header["disks"]:
            count = -(-disk["size"] // disk["block_size"])
            digests, rest = DigestTable.unpack(rest, count)
            known[disk["name"]] = KnownBlocks(
                size=disk["size"], block_size=disk["block_size"], digests=digests
            )
        return cls(checkpoint_id=header["mark"], uuid=header["uuid"], known=known)


class TextSource(BlockSource):
    """A block source for bytes in memory, such as the record of a recovery point."""

    def __init__(self, text: bytes) -> None:
        self._text = text
        self.size = len(text)

    def transfer_id(self, name: str, block_size: int) -> bytes:
        return blake3(f"{block_size} {name} ".encode() + self._text).digest(16)

    def read(self, offset: int, into: memoryview) -> None:
        into[:] = self._text[offset : offset + len(into)]


class DiskSource(BlockSource):
    """A block source for one disk of a view. Raises DwcpError with code `io` if the disk is unreadable."""

    def __init__(self, disk: DiskView, *, view_id: str, known: KnownBlocks | None) -> None:
        """`known` has the digests as of the previous checkpoint, and `view_id` identifies this view."""
        self.name = disk.name
        self.size = disk.connections[0].size
        self._view_id = view_id
        # Each thread takes a connection for its exclusive use while it reads.
        self._idle_connections: SimpleQueue[DiskReader] = SimpleQueue()
        for reader in disk.connections:
            self._idle_connections.put(reader)
        with self._connection() as connection:
            self._map_disk(connection, disk.dirty_context, known)

    @contextmanager
    def _connection(self) -> Iterator[DiskReader]:
        connection = self._idle_connections.get()
        try:
            yield connection
        except NbdError as error:
            raise DwcpError(
                ErrorCode.IO,
                f"the snapshot of disk {self.name} can no longer be read: {error}. The VM may be writing "
                "faster than the scratch file can save the overwritten blocks",
            ) from error
        finally:
            self._idle_connections.put(connection)

    def _map_disk(self, connection: DiskReader, dirty_context: str | None, known: KnownBlocks | None) -> None:
        self.known: KnownBlocks | None = None
        """The digests of the blocks that need not be read."""
        self.since: DiskDelta | None = None
        """How the disk differs from the previous view, if that is known."""
        dirty = to_read = [(0, self.size)]
        if dirty_context and known and known.size == self.size:
            dirty = _ranges_with_flag(connection.status(dirty_context, 0, self.size), DIRTY)
            self.known = known.invalidate(dirty)
            unknown = self.known.unknown_runs()
            # An interrupted sync also leaves blocks without a digest, and they may be holes.
            to_read = [
                (first * known.block_size, min(self.size, (first + count) * known.block_size))
                for first, count in unknown
            ]
            if not known.unknown_runs() and len(unknown) <= MAX_ENTRIES:
                previous_root = known.digests.root(known.size, known.block_size)
                within = DirtyRanges(dirty, size=self.size).within
                self.since = DiskDelta(root=previous_root, changes=unknown, written=within)
        self.dirty_bytes = sum(end - start for start, end in dirty)
        """The number of bytes that may differ from the previous view."""
        self._zeros = merge_ranges(
            zeros
            for start, end in merge_ranges(to_read, gap=MAX_QUERY_GAP_BYTES)
            for zeros in _ranges_with_flag(connection.status(ALLOCATION, start, end - start), ZERO)
        )

    def transfer_id(self, name: str, block_size: int) -> bytes:
        return blake3(f"{self._view_id} {self.size} {block_size} {name}".encode()).digest(16)

    def known_digests(self, block_size: int) -> DigestTable | None:
        return self.known.digests if self.known and self.known.block_size == block_size else None

    def holes(self, block_size: int) -> Iterator[Run]:
        """Return the runs of zero blocks, including those that were zero before and have not been written."""
        digests = self.known_digests(block_size)
        runs = [] if digests is None else digests.runs_with(zero_digest(block_size))
        for start, end in self._zeros:
            first = -(-start // block_size)
            last = -(-end // block_size) if end == self.size else end // block_size
            if last > first:
                runs.append((first, last - first))
        return merge_runs(sorted(runs))

    def stored_bytes(self) -> int:
        block_size = self.known.block_size if self.known else DEFAULT_BLOCK
        return max(0, self.size - sum(count for _, count in self.holes(block_size)) * block_size)

    def is_hole(self, offset: int, length: int) -> bool:
        index = bisect_right(self._zeros, (offset, self.size)) - 1
        return index >= 0 and self._zeros[index][1] >= offset + length

    def read(self, offset: int, into: memoryview) -> None:
        with self._connection() as connection:
            connection.read(offset, into)


def _ranges_with_flag(extents: Iterable[Extent], flag: int) -> list[Range]:
    return [(each.start, each.start + each.length) for each in extents if each.flags & flag]


class DirtyRanges:
    """The sorted, disjoint ranges that were written on a disk of `size` bytes."""

    def __init__(self, ranges: Sequence[Range], *, size: int) -> None:
        self._ranges = ranges
        self._ends = [end for _, end in ranges]
        self._size = size

    def within(self, begin: int, end: int) -> list[Range]:
        """Return the dirty ranges between `begin` and `end`, widened to whole pages."""
        overlapping = self._ranges[bisect_right(self._ends, begin) : bisect_left(self._ranges, (end,))]
        return merge_ranges(
            (max(begin, start // PAGE * PAGE), min(end, -(-stop // PAGE) * PAGE, self._size))
            for start, stop in overlapping
        )
