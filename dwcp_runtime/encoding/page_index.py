"""The page index of one file: maps fingerprints to page numbers, and is saved in a small index file.

An index takes 12 bytes per distinct nonzero page (0.3% of the file). It records the file's version (size,
mtime and inode), so a single `stat` detects a stale index. A checksum detects corruption on load.
"""

from __future__ import annotations

import contextlib
import errno
import os
import struct
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from itertools import pairwise
from pathlib import Path
from typing import TYPE_CHECKING, Final

import numpy as np
import numpy.typing as npt
import xxhash
from blake3 import blake3

from dwcp_runtime.encoding.block_digest import ROOT_BLOCK_BYTES, root, zero_digest
from dwcp_runtime.encoding.encoded import CorruptDataError
from dwcp_runtime.encoding.file_blocks import SourceChangedError, read_blocks
from dwcp_runtime.encoding.pages import PAGE, ZERO_FINGERPRINT, fingerprints

if TYPE_CHECKING:
    from dwcp_runtime.encoding.pages import Fingerprints

NOT_FOUND: Final = -1

PageNumbers = npt.NDArray[np.int64]

SUFFIX: Final = ".pages"

_MAGIC = b"DWCPIDX1"
_HEADER = struct.Struct(">8sQQQ32sQH")
_CHECKSUM = struct.Struct(">Q")

MAX_PAGES: Final = 1 << 32
"""Limit on the number of pages in a file, because page numbers have 32 bits."""

_SORT_BATCH_PAGES: Final = 1 << 18
"""Pages sorted per batch, assuming evenly distributed fingerprints. A batch takes 12 MiB."""


@dataclass(frozen=True, kw_only=True)
class FileVersion:
    """The `stat` fields that reveal whether a file has been modified or replaced."""

    size: int
    mtime_ns: int
    """Modulo 2^64, as stored in an index, because a time before 1970 is negative."""
    inode: int

    @classmethod
    def from_stat(cls, status: os.stat_result) -> FileVersion:
        return cls(size=status.st_size, mtime_ns=status.st_mtime_ns % (1 << 64), inode=status.st_ino)


@dataclass(frozen=True, kw_only=True)
class PageIndex:
    """The nonzero pages of one version of a file."""

    version: FileVersion
    root: bytes
    """The file's root digest, computed over blocks of ROOT_BLOCK_BYTES."""
    hashes: Fingerprints
    """The fingerprints, sorted and unique."""
    page_numbers: npt.NDArray[np.uint32]
    """For each fingerprint, the number of the first page that has it."""

    def without_pages(self) -> PageIndex:
        """Return a copy that keeps the version and root but has no pages, and so takes almost no memory."""
        return replace(self, hashes=self.hashes[:0].copy(), page_numbers=self.page_numbers[:0].copy())

    def find(self, prints: Fingerprints) -> PageNumbers:
        if not self.hashes.size:
            return np.full(len(prints), NOT_FOUND, np.int64)
        positions = np.searchsorted(self.hashes, prints)
        positions[positions == self.hashes.size] = 0
        return np.where(
            self.hashes[positions] == prints, self.page_numbers[positions].astype(np.int64), NOT_FOUND
        )


def from_fingerprints(
    version: FileVersion,
    in_order: Fingerprints,
    root_digest: bytes,
    *,
    numbers: npt.NDArray[np.uint32] | None = None,
) -> PageIndex:
    """Build an index from `in_order`, the fingerprints of a file's full pages.

    `numbers` gives their page numbers, which default to 0, 1, 2 and so on. This takes 32 bytes of memory per
    page, plus the memory to sort one batch.
    """
    batches = max(1, -(-len(in_order) // _SORT_BATCH_PAGES))
    edges = [(number << 64) // batches for number in range(batches + 1)]
    hashes, page_numbers = [], []
    for low, high in pairwise(edges):
        inside = (in_order >= np.uint64(low)) & (in_order <= np.uint64(high - 1))
        inside &= in_order != ZERO_FINGERPRINT
        positions = np.flatnonzero(inside).astype(np.uint32)
        unique, first = np.unique(in_order[positions], return_index=True)
        hashes.append(unique)
        page_numbers.append(positions[first] if numbers is None else numbers[positions[first]])
    return PageIndex(
        version=version,
        root=root_digest,
        hashes=np.concatenate(hashes),
        page_numbers=np.concatenate(page_numbers),
    )


def build(
    descriptor: int,
    *,
    max_pages: int = MAX_PAGES,
    on_progress: Callable[[int], None] = lambda done: None,
    may_change: bool = False,
) -> PageIndex:
    """Read an open file once and return its index.

    If the file has more than `max_pages` nonzero pages, the index has no pages, which keeps memory use
    bounded. With `may_change`, a file that is modified during the read is recorded under its earlier version,
    and its root is not meaningful.

    Raises:
        OSError: The file cannot be read or is too large.
        SourceChangedError: The file was truncated, or it was modified and `may_change` is false.
    """
    version = FileVersion.from_stat(os.fstat(descriptor))
    if version.size // PAGE >= MAX_PAGES:
        raise OSError(
            errno.EFBIG,
            f"the file is too large to index ({version.size} bytes); the limit is {MAX_PAGES * PAGE - 1}",
        )
    prints: list[Fingerprints] = []
    numbers: list[npt.NDArray[np.uint32]] = []
    page_count = 0
    digests = bytearray()
    for block in read_blocks(descriptor, ROOT_BLOCK_BYTES, on_progress, size=version.size):
        digests += block.digest
        if block.digest == zero_digest(len(block.content)):
            continue
        first, count = block.offset // PAGE, len(block.content) // PAGE
        page_count += count
        if page_count > max_pages:
            prints, numbers = [], []
        else:
            prints.append(fingerprints(block.content))
            numbers.append(np.arange(first, first + count, dtype=np.uint32))
    if not may_change and FileVersion.from_stat(os.fstat(descriptor)) != version:
        raise SourceChangedError(errno.EIO, "the file was modified while it was being read")
    in_order = np.concatenate([np.empty(0, np.uint64), *prints])
    page_numbers = np.concatenate([np.empty(0, np.uint32), *numbers])
    del prints, numbers
    return from_fingerprints(
        version, in_order, root(version.size, ROOT_BLOCK_BYTES, digests), numbers=page_numbers
    )


def index_file_path(state_dir: Path, path: Path) -> Path:
    return state_dir / (blake3(os.fsencode(path)).hexdigest(16) + SUFFIX)


def save(index: PageIndex, name: str, path: Path) -> None:
    """Write an index file atomically, by renaming a temporary file."""
    label = name.encode("utf-8", "surrogateescape")
    version = index.version
    pieces = [
        _HEADER.pack(
            _MAGIC, version.size, version.mtime_ns, version.inode, index.root, len(index.hashes), len(label)
        ),
        label,
        index.hashes.astype("<u8").tobytes(),
        index.page_numbers.astype("<u4").tobytes(),
    ]
    staged = path.with_name(f"{path.name}.{os.getpid()}.new")
    try:
        with staged.open("wb") as file:
            file.writelines([*pieces, _CHECKSUM.pack(_checksum(pieces))])
            file.flush()
            os.fsync(file.fileno())
        staged.replace(path)
    except OSError:
        with contextlib.suppress(OSError):
            staged.unlink(missing_ok=True)
        raise


def load(path: Path) -> tuple[str, PageIndex]:
    """Load an index file. Return the name of the indexed file and its index, which may be stale.

    Raises:
        CorruptDataError: The index file is truncated, has an unknown format or fails its checksum.
        OSError: The index file cannot be read.
    """
    with path.open("rb") as file:
        length = os.fstat(file.fileno()).st_size
        if length < _HEADER.size + _CHECKSUM.size:
            raise CorruptDataError(f"{path}: the index is truncated ({length} bytes)")
        header = file.read(_HEADER.size)
        magic, size, mtime_ns, inode, root_digest, count, label_length = _HEADER.unpack(header)
        if magic != _MAGIC:
            raise CorruptDataError(f"{path}: unknown index format")
        if length != _HEADER.size + label_length + 12 * count + _CHECKSUM.size:
            raise CorruptDataError(
                f"{path}: a size of {length} bytes does not match an index of {count} pages"
            )
        label = file.read(label_length)
        # Read directly into the arrays, because a copy would double the memory use.
        hashes, page_numbers = np.fromfile(file, "<u8", count), np.fromfile(file, "<u4", count)
        checksum = file.read()
    if checksum != _CHECKSUM.pack(_checksum([header, label, hashes.data, page_numbers.data])):
        raise CorruptDataError(f"{path}: the checksum does not match")
    index = PageIndex(
        version=FileVersion(size=size, mtime_ns=mtime_ns, inode=inode),
        root=root_digest,
        hashes=hashes.astype(np.uint64, copy=False),
        page_numbers=page_numbers.astype(np.uint32, copy=False),
    )
    return label.decode("utf-8", "surrogateescape"), index


def _checksum(pieces: Iterable[bytes | memoryview]) -> int:
    hasher = xxhash.xxh3_64()
    for piece in pieces:
        hasher.update(piece)
    return hasher.intdigest()
