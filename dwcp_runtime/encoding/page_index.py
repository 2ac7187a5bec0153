"""Where each page of one file lies, found by its fingerprint; kept in a small file beside the images.

The index of a file takes 12 bytes for each different page that is not zero (0.3% of the file). It says of
which version of the file it was made (size, modification time, inode), so that an outdated one is noticed by
a single `stat`, and carries a checksum, so that a damaged one is noticed on load.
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
"""Pages of a file whose numbers an index can hold."""

_SORT_BATCH_PAGES: Final = 1 << 18
"""Pages that are sorted at a time, as far as their fingerprints are spread evenly: in 12 MiB."""


@dataclass(frozen=True, kw_only=True)
class FileVersion:
    size: int
    mtime_ns: int
    """Modulo 2^64, as an index stores it: a time before 1970 is below zero."""
    inode: int

    @classmethod
    def from_stat(cls, status: os.stat_result) -> FileVersion:
        return cls(size=status.st_size, mtime_ns=status.st_mtime_ns % (1 << 64), inode=status.st_ino)


@dataclass(frozen=True, kw_only=True)
class PageIndex:
    """The pages of one version of a file, without those of zeros."""

    version: FileVersion
    root: bytes
    """The root of the file in blocks of ROOT_BLOCK_BYTES."""
    hashes: Fingerprints
    """The fingerprints, sorted and different from each other."""
    page_numbers: npt.NDArray[np.uint32]
    """For each fingerprint the number of the first page that has it."""

    def without_pages(self) -> PageIndex:
        """An index that takes no memory, and still has the root."""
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
    """`in_order` are the fingerprints of the full pages; `numbers` says which pages they are, if not all from
    the first one on. Memory: 32 bytes a page, and what sorting takes of a portion."""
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
    """Read an open file once and index it: without pages if more than `most` are not zero, so that memory
    does not follow its size. With `may_change` a file that is written to meanwhile is taken for the version
    before, and has no root that fits. OSError, its SourceChangedError."""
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
    """Under another name first, then renamed, so that a reader sees the whole of it or nothing."""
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
    """The file's name and its index, which may be outdated. DamagedError, OSError."""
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
        # Straight into the arrays: a copy would take as much memory again.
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
