"""Files read block by block, without what their file systems store nothing for: that is zero."""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from dwcp_runtime.encoding.block_digest import ROOT_BLOCK_BYTES, digest, root, zero_digest
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.encoding.pages import is_zero

if TYPE_CHECKING:
    from dwcp_runtime.encoding.baseline import BaselineFile


class SourceChangedError(OSError):
    """A file was changed while it was read."""


@dataclass(frozen=True, slots=True)
class Block:
    """Its content holds until the next one is read."""

    offset: int
    content: memoryview
    digest: bytes


def read_into(descriptor: int, offset: int, into: memoryview) -> bool:
    """Fill `into` from `offset` of an open file; False when the file ends before."""
    while into:
        count = os.preadv(descriptor, [into], offset)
        if count == 0:
            return False
        into = into[count:]
        offset += count
    return True


def read_ranges(baseline: BaselineFile, ranges: Sequence[tuple[int, int]]) -> bytes | None:
    """One after the other; None when the baseline does not give all of them."""
    content = bytearray(sum(length for _, length in ranges))
    view = memoryview(content)
    for offset, length in ranges:
        if not baseline.read_into(offset, view[:length]):
            return None
        view = view[length:]
    return bytes(content)


def next_data_offset(descriptor: int, position: int, size: int) -> int:
    """The first byte from `position` on that the file stores, `size` if there is none. What can't say where
    its holes are, such as a block device, has none. Where the data ends is not looked for: in a file that
    lies in memory that takes as long as it has pages."""
    try:
        return os.lseek(descriptor, position, os.SEEK_DATA)
    except OSError as error:
        # No data up to the end of the file: lseek(2). Anything else says nothing about holes.
        return size if error.errno == errno.ENXIO else position


def next_data_range(descriptor: int, position: int, size: int) -> tuple[int, int]:
    """The first range (begin, end) from `position` on that is stored; both are `size` if there is none."""
    data = next_data_offset(descriptor, position, size)
    try:
        return data, os.lseek(descriptor, data, os.SEEK_HOLE)
    except OSError:
        return data, size


def next_data_block(descriptor: int, index: int, size: int, block_size: int) -> int:
    """The first block from `index` on of which the file may store something, else the number of blocks."""
    offset = next_data_offset(descriptor, index * block_size, size)
    return offset // block_size if offset < size else -(-size // block_size)


def stored_bytes(descriptor: int, size: int) -> int:
    total = position = 0
    while position < size:
        data, end = next_data_range(descriptor, position, size)
        total += end - data
        position = end
    return total


def holes(descriptor: int, size: int, block_size: int) -> Iterator[tuple[int, int]]:
    """Runs of whole blocks for which the file system stores nothing, looked for while they are taken."""
    blocks = -(-size // block_size)
    position = 0
    while position < size:
        data, end = next_data_range(descriptor, position, size)
        first, last = -(-position // block_size), blocks if data >= size else data // block_size
        if last > first:
            yield first, last - first
        position = end


def read_blocks(
    file: int | Path,
    block_size: int,
    on_progress: Callable[[int], None] = lambda done: None,
    *,
    size: int | None = None,
) -> Iterator[Block]:
    """A file in order, all of it or the first `size` bytes. `on_progress` is told how many bytes lie before
    each block; what it raises ends the reading. OSError, its SourceChangedError if the file becomes shorter
    meanwhile."""
    if isinstance(file, Path):
        descriptor = os.open(file, os.O_RDONLY | os.O_NOFOLLOW | os.O_CLOEXEC)
        try:
            yield from read_blocks(descriptor, block_size, on_progress, size=size)
        finally:
            os.close(descriptor)
        return
    size = os.fstat(file).st_size if size is None else size
    zeros, buffer = memoryview(bytes(block_size)), page_buffer(block_size)
    next_stored_block = next_data_block(file, 0, size, block_size)
    for index in range(-(-size // block_size)):
        offset = index * block_size
        length = min(block_size, size - offset)
        on_progress(offset)
        content = buffer[:length]
        if index >= next_stored_block:
            if not read_into(file, offset, content):
                raise SourceChangedError(errno.EIO, "the file was truncated while it was being read")
            # To see that all is zero takes a twentieth of the time of a digest.
            if not is_zero(content):
                yield Block(offset, content, digest(content))
                continue
            # Only here a hole may begin. To ask before each block costs a round trip over NFS.
            next_stored_block = next_data_block(file, index + 1, size, block_size)
        yield Block(offset, zeros[:length], zero_digest(length))


def file_digests(path: Path, block_size: int) -> bytes:
    """Of all blocks, one after the other. OSError."""
    return b"".join(block.digest for block in read_blocks(path, block_size))


def file_root(file: int, *, on_progress: Callable[[int], None] = lambda done: None) -> bytes | None:
    """By this two machines find out whether they have the same file. None if it became shorter meanwhile."""
    size = os.fstat(file).st_size
    try:
        blocks = read_blocks(file, ROOT_BLOCK_BYTES, on_progress, size=size)
        return root(size, ROOT_BLOCK_BYTES, b"".join(block.digest for block in blocks))
    except SourceChangedError:
        return None
