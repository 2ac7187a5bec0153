"""What a transfer reads of a machine's disk: the blocks that were written to since the last view, and of the
others only what is known of them.

A protection remembers that between two copies: the digests of all blocks as of its last view, and the mark
under which the hypervisor lists what was written since.
"""

from __future__ import annotations

import json
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path
from queue import SimpleQueue
from typing import Final, TypeAlias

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
"""Of the state file. Its digests are run-length encoded: see `DigestTable.pack`."""

_DENSE_FORMAT: Final = 1
"""Earlier releases wrote 16 bytes for every block."""

Range: TypeAlias = tuple[int, int]
"""Bytes from a start to an end."""

MAX_QUERY_GAP_BYTES: Final = 64 << 20
"""Between two writes: a question about more than both costs less than another one."""


@dataclass(frozen=True, kw_only=True)
class KnownBlocks:
    """The digests of a disk's blocks as of the last view; `UNKNOWN` for one that is not known."""

    size: int
    block_size: int
    digests: DigestTable

    def invalidate(self, dirty: Iterable[Range]) -> KnownBlocks:
        """What is still known after these bytes were written to."""
        digests = self.digests.copy()
        for start, end in dirty:
            first, last = start // self.block_size, -(-end // self.block_size)
            digests.fill(first, last - first, UNKNOWN)
        return replace(self, digests=digests)

    def unknown_runs(self) -> list[Run]:
        return self.digests.runs_with(UNKNOWN)


@dataclass(frozen=True, kw_only=True)
class DigestCache:
    """A first line of JSON, the digests of the disks in its order, and 16 bytes of BLAKE3 over all that."""

    checkpoint_id: str | None = None
    uuid: str | None = None
    """Of the machine that was viewed; None: it had none, or a released version has written this."""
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
        """What of it is of use for the machine with this UUID: nothing where it is of another one."""
        return self if self.uuid in (None, uuid) else DigestCache()

    @classmethod
    def read(cls, path: Path) -> DigestCache:
        """An empty one where there is none that can be used: then all is compared, and nothing is lost."""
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
        if header["format"] not in (FORMAT, _DENSE_FORMAT):
            raise ValueError
        known, rest = {}, memoryview(body)
        for disk in header["disks"]:
            count = -(-disk["size"] // disk["block_size"])
            if header["format"] == _DENSE_FORMAT:
                digests, rest = (
                    DigestTable.from_digests(rest[: count * DIGEST_BYTES]),
                    rest[count * DIGEST_BYTES :],
                )
            else:
                digests, rest = DigestTable.unpack(rest, count)
            known[disk["name"]] = KnownBlocks(
                size=disk["size"], block_size=disk["block_size"], digests=digests
            )
        return cls(checkpoint_id=header["mark"], uuid=header.get("uuid"), known=known)


class TextSource(BlockSource):
    def __init__(self, text: bytes) -> None:
        self._text = text
        self.size = len(text)

    def transfer_id(self, name: str, block_size: int) -> bytes:
        return blake3(f"{block_size} {name} ".encode() + self._text).digest(16)

    def read(self, offset: int, into: memoryview) -> None:
        into[:] = self._text[offset : offset + len(into)]


class DiskSource(BlockSource):
    """DwcpError `io` if the disk can't be read."""

    def __init__(self, disk: DiskView, *, view_id: str, known: KnownBlocks | None) -> None:
        """`known` is as of the mark that the view was asked for, `moment` stands for the view."""
        self.name = disk.name
        self.size = disk.connections[0].size
        self._view_id = view_id
        # Each thread has a connection of its own for as long as it reads.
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
        """What need not be read."""
        self.since: DiskDelta | None = None
        """How the disk differs from the last view, if it is known."""
        dirty = [(0, self.size)]
        if dirty_context and known and known.size == self.size:
            dirty = _ranges_with_flag(connection.status(dirty_context, 0, self.size), DIRTY)
            self.known = known.invalidate(dirty)
            unknown = self.known.unknown_runs()
            if not known.unknown_runs() and len(unknown) <= MAX_ENTRIES:
                previous_root = known.digests.root(known.size, known.block_size)
                within = DirtyRanges(dirty, size=self.size).within
                self.since = DiskDelta(root=previous_root, changes=unknown, written=within)
        self.dirty_bytes = sum(end - start for start, end in dirty)
        """Bytes that may differ from the last view."""
        self._zeros = merge_ranges(
            zeros
            for start, end in merge_ranges(dirty, gap=MAX_QUERY_GAP_BYTES)
            for zeros in _ranges_with_flag(connection.status(ALLOCATION, start, end - start), ZERO)
        )

    def transfer_id(self, name: str, block_size: int) -> bytes:
        return blake3(f"{self._view_id} {self.size} {block_size} {name}".encode()).digest(16)

    def known_digests(self, block_size: int) -> DigestTable | None:
        return self.known.digests if self.known and self.known.block_size == block_size else None

    def holes(self, block_size: int) -> Iterator[Run]:
        """Also blocks that were zero at the last view and are still so."""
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
    """Ranges in order and apart, of a disk of `size` bytes."""

    def __init__(self, ranges: Sequence[Range], *, size: int) -> None:
        self._ranges = ranges
        self._ends = [end for _, end in ranges]
        self._size = size

    def within(self, begin: int, end: int) -> list[Range]:
        """The parts of the bytes from `begin` to `end` that were written to, in whole pages."""
        overlapping = self._ranges[bisect_right(self._ends, begin) : bisect_left(self._ranges, (end,))]
        return merge_ranges(
            (max(begin, start // PAGE * PAGE), min(end, -(-stop // PAGE) * PAGE, self._size))
            for start, stop in overlapping
        )
