"""Present a raw disk of a recovery point as a thin qcow2 image that is never stored. No I/O.

This module computes the image's layout and all of its metadata. The caller reads the data from the raw disk.
The layout depends only on the disk's block digests. It ignores the holes that the file system reports,
because they can change without a write, and range requests would then return parts of two different images.

    header | refcount table | refcount blocks | L1 table | L2 tables that have data | data

Format specification: https://www.qemu.org/docs/master/interop/qcow2.html
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import numpy as np
import numpy.typing as npt

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES, Bytes, zero_digest
from dwcp_runtime.vms.recovery_points.record import Disk

CLUSTER: Final = 1 << 16
"""QEMU's default cluster size in bytes."""

_ENTRIES_PER_CLUSTER: Final = CLUSTER // 8
"""Entries in one cluster of an L1 table, an L2 table or the refcount table."""

_REFCOUNTS_PER_CLUSTER: Final = CLUSTER // 2
_SECTOR: Final = 512
_MAX_BLOCK_SIZE: Final = 1 << 23
_COPIED_FLAG: Final = 1 << 63

type _Numbers = npt.NDArray[np.int64]

_HEADER: Final = struct.Struct(">4sIQIIQIIQQIIQQQQII")


@dataclass(frozen=True)
class RawExtent:
    """A byte range of the raw disk."""

    offset: int
    length: int


class ThinDisk:
    """The qcow2 image of a `disk` with these block `digests`. It is safe to share between threads.

    Raises:
        ValueError: The disk has a block size that no transfer uses.
    """

    def __init__(self, disk: Disk, digests: Bytes) -> None:
        if disk.block_size > _MAX_BLOCK_SIZE or disk.block_size.bit_count() != 1:
            raise ValueError(
                f"the recovery point record has an unsupported block size of {disk.block_size} bytes"
            )
        self._disk_size = disk.size
        self._run_starts, self._run_ends = _data_runs(disk, digests)
        lengths = self._run_ends - self._run_starts
        self._data_before_run = np.cumsum(lengths) - lengths
        """For each run, the number of data clusters before it."""
        clusters = -(-disk.size // CLUSTER)
        self._l1_entries = -(-clusters // _ENTRIES_PER_CLUSTER)
        self._l2 = _used_l2_tables(self._run_starts, self._run_ends, self._l1_entries)
        mapping_clusters = -(-self._l1_entries // _ENTRIES_PER_CLUSTER) + len(self._l2)
        data_clusters = int(lengths.sum())
        refcount_blocks = refcount_tables = 1
        while True:
            self._clusters = 1 + refcount_tables + refcount_blocks + mapping_clusters + data_clusters
            needed_blocks = -(-self._clusters // _REFCOUNTS_PER_CLUSTER)
            if (needed_blocks, -(-needed_blocks // _ENTRIES_PER_CLUSTER)) == (
                refcount_blocks,
                refcount_tables,
            ):
                break
            refcount_blocks, refcount_tables = needed_blocks, -(-needed_blocks // _ENTRIES_PER_CLUSTER)
        self._first_refcount_block = 1 + refcount_tables
        self._l1 = self._first_refcount_block + refcount_blocks
        self._first_l2 = self._l1 + mapping_clusters - len(self._l2)
        self._first_data = self._l1 + mapping_clusters
        self.size = self._clusters * CLUSTER

    def parts(self, begin: int, end: int) -> Iterator[bytes | RawExtent]:
        """Yield the image from byte `begin` up to `end`, as literal bytes and as extents of the raw disk."""
        while begin < end:
            cluster, skipped = divmod(begin, CLUSTER)
            if cluster < self._first_data:
                metadata = self._metadata_cluster(cluster)[skipped : skipped + end - begin]
                yield metadata
                begin += len(metadata)
                continue
            number = cluster - self._first_data
            run = int(np.searchsorted(self._data_before_run, number, "right")) - 1
            offset = int(self._run_starts[run] + number - self._data_before_run[run]) * CLUSTER + skipped
            length = min(int(self._run_ends[run]) * CLUSTER - offset, end - begin)
            stored = max(0, min(length, self._disk_size - offset))
            if stored:
                yield RawExtent(offset, stored)
            if stored < length:
                yield bytes(length - stored)
            begin += length

    def _metadata_cluster(self, cluster: int) -> bytes:
        """Return the content of a cluster that precedes the data."""
        if cluster == 0:
            return self._header().ljust(CLUSTER, b"\0")
        if cluster < self._first_refcount_block:
            first = self._first_refcount_block + (cluster - 1) * _ENTRIES_PER_CLUSTER
            return _entries(first, min(_ENTRIES_PER_CLUSTER, self._l1 - first), 0).ljust(CLUSTER, b"\0")
        if cluster < self._l1:
            used = self._clusters - (cluster - self._first_refcount_block) * _REFCOUNTS_PER_CLUSTER
            return (b"\0\1" * min(_REFCOUNTS_PER_CLUSTER, used)).ljust(CLUSTER, b"\0")
        if cluster < self._first_l2:
            return self._l1_cluster((cluster - self._l1) * _ENTRIES_PER_CLUSTER)
        return self._l2_table(int(self._l2[cluster - self._first_l2]) * _ENTRIES_PER_CLUSTER)

    def _header(self) -> bytes:
        return _HEADER.pack(
            *(b"QFI\xfb", 3),
            *(0, 0),  # no backing file
            CLUSTER.bit_length() - 1,
            -(-self._disk_size // _SECTOR) * _SECTOR,
            0,  # not encrypted
            *(self._l1_entries, self._l1 * CLUSTER),
            *(CLUSTER, self._first_refcount_block - 1),
            *(0, 0),  # no snapshots
            *(0, 0, 0),  # no features
            4,  # reference counts of 16 bits
            _HEADER.size,
        )

    def _l1_cluster(self, first: int) -> bytes:
        table = np.zeros(_ENTRIES_PER_CLUSTER, ">u8")
        low, high = np.searchsorted(self._l2, (first, first + _ENTRIES_PER_CLUSTER))
        offsets = (np.arange(low, high, dtype=np.uint64) + np.uint64(self._first_l2)) * np.uint64(CLUSTER)
        table[self._l2[low:high] - first] = offsets | np.uint64(_COPIED_FLAG)
        return table.tobytes()

    def _l2_table(self, first: int) -> bytes:
        """Return the L2 table that maps the disk's clusters from `first` on."""
        table, last = bytearray(CLUSTER), first + _ENTRIES_PER_CLUSTER
        run = int(np.searchsorted(self._run_ends, first, "right"))
        while run < len(self._run_starts) and self._run_starts[run] < last:
            run_begin = int(self._run_starts[run])
            begin, end = max(run_begin, first), min(int(self._run_ends[run]), last)
            image_cluster = self._first_data + int(self._data_before_run[run]) + begin - run_begin
            table[(begin - first) * 8 : (end - first) * 8] = _entries(
                image_cluster, end - begin, _COPIED_FLAG
            )
            run += 1
        return bytes(table)


def _entries(first: int, count: int, flags: int) -> bytes:
    """Return the table entries that point to `count` consecutive clusters."""
    offsets = np.arange(first, first + count, dtype=np.uint64) * np.uint64(CLUSTER)
    return (offsets | np.uint64(flags)).astype(">u8").tobytes()


def _data_runs(disk: Disk, digests: Bytes) -> tuple[_Numbers, _Numbers]:
    """Return the first cluster and the end cluster of each run of clusters that contain data."""
    rows = np.frombuffer(digests, np.uint64).reshape(-1, DIGEST_BYTES // 8)
    empty = np.frombuffer(zero_digest(min(disk.block_size, disk.size)), np.uint64)
    has_data = (rows != empty).any(axis=1)
    last = disk.size - (len(rows) - 1) * disk.block_size
    has_data[-1] = rows[-1].tobytes() != zero_digest(last)
    # Blocks that are smaller than a cluster are merged into one.
    unit = max(disk.block_size, CLUSTER)
    has_data = np.logical_or.reduceat(has_data, np.arange(0, len(rows), unit // disk.block_size))
    edges = np.flatnonzero(np.diff(has_data, prepend=False, append=False))
    return edges[::2] * unit // CLUSTER, -(-np.minimum(edges[1::2] * unit, disk.size) // CLUSTER)


def _used_l2_tables(begins: _Numbers, ends: _Numbers, tables: int) -> _Numbers:
    """Return the indexes of the L2 tables that map any data."""
    changes = np.zeros(tables + 1, np.int64)
    np.add.at(changes, begins // _ENTRIES_PER_CLUSTER, 1)
    np.add.at(changes, (ends - 1) // _ENTRIES_PER_CLUSTER + 1, -1)
    return np.flatnonzero(np.cumsum(changes[:-1]))
