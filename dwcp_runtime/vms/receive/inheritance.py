"""Build the files of a recovery point from those of the previous one, writing as little as possible."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from pathlib import Path

from dwcp_runtime.encoding.block_digest import digest, zero_digest
from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.encoding.file_blocks import next_data_offset, read_into
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.process import logs
from dwcp_runtime.transport.receive.file_system import (
    punch_hole,
    write_all,
    write_changed_pages,
    write_sparse,
)
from dwcp_runtime.transport.wire.runs import Run
from dwcp_runtime.vms.integrity.storage_reads import MEDIA_ERRORS
from dwcp_runtime.vms.recovery_points.capacity import require_space
from dwcp_runtime.vms.recovery_points.reflink import clone_file, unshare_by_block
from dwcp_runtime.vms.recovery_points.store_layout import PreviousDisk

_log = logs.logger("points")


def inherit(
    previous: PreviousDisk,
    source: int,
    file: int,
    copying: Callable[[int], AbstractContextManager[None]],
    *,
    verify: bool = False,
) -> DigestTable:
    """Give the empty `file` the content of `previous`, which is open as `source`.

    Clones the disk if the file system can. Otherwise copies each block that matches its digest.

    Args:
        copying: Returns the context in which a numbered block is copied. An exception from it stops the copy.
        verify: Also check the blocks of a clone, because `previous` may be damaged.

    Returns:
        The digests of the blocks in `file`, with `UNKNOWN` for the blocks that have to be sent again.

    Raises:
        OSError: `file` cannot be written.
    """
    zero_runs = previous.digests.runs_with(zero_digest(previous.block_size))
    is_clone = clone_file(source, file)
    if is_clone:
        unshare_by_block(file)
        _deallocate(file, zero_runs, previous)
        if not verify:
            return previous.digests
    data_blocks = previous.digests.count - sum(count for _, count in zero_runs)
    # The smaller estimate: blocks may be mostly holes, and earlier releases allocated blocks of zeros.
    require_space(file, min(os.fstat(source).st_blocks * 512, data_blocks * previous.block_size))
    digests, buffer, damaged = previous.digests.copy(), page_buffer(previous.block_size), 0
    for index in _blocks_outside(zero_runs, digests.count):
        offset = index * previous.block_size
        content = buffer[: min(previous.block_size, previous.size - offset)]
        with copying(index):
            is_readable = _read(file if is_clone else source, offset, content)
            is_intact = is_readable and digest(content) == digests.get(index)
            if is_intact and not is_clone:
                write_sparse(file, content, offset)
        if not is_intact:
            digests.fill(index, 1, UNKNOWN)
            damaged += 1
            if is_clone:
                # Otherwise, the transfer would read the bad sectors again to look for pages that it can keep.
                punch_hole(file, offset, len(content))
    if damaged:
        logs.event(
            _log,
            "damage-not-inherited",
            level=logging.WARNING,
            disk=str(previous.path),
            blocks=damaged,
        )
    return digests


def _deallocate(file: int, zero_runs: Sequence[Run], previous: PreviousDisk) -> None:
    """Free the zeros that earlier releases wrote for trimmed blocks, which every clone would keep."""
    for start, count in zero_runs:
        offset, length = start * previous.block_size, count * previous.block_size
        if next_data_offset(file, offset, previous.size) < offset + length:
            punch_hole(file, offset, length)


def _blocks_outside(runs: Sequence[Run], blocks: int) -> Iterator[int]:
    position = 0
    for start, count in [*runs, (blocks, 0)]:
        yield from range(position, start)
        position = start + count


def _read(source: int, offset: int, into: memoryview) -> bool:
    """Returns False if the file is truncated or has an unreadable sector there."""
    try:
        return read_into(source, offset, into)
    except OSError as error:
        if error.errno not in MEDIA_ERRORS:
            raise
        return False


def write_digests(path: Path, digests: DigestTable, *, similar: Path | None) -> None:
    """Write and flush a new digest file. With reflinks, it shares the pages that are equal in `similar`.

    Raises OSError.
    """
    path.unlink(missing_ok=True)
    with path.open("x+b", buffering=0) as opened:
        file, is_clone, offset = opened.fileno(), False, 0
        if similar is not None:
            # Retention may have removed it.
            with suppress(FileNotFoundError), similar.open("rb") as source:
                is_clone = clone_file(source.fileno(), file)
        if is_clone:
            unshare_by_block(file)
        for part in digests.parts():
            if not is_clone:
                write_all(file, part, offset)
            elif os.pread(file, len(part), offset) != part:
                write_changed_pages(file, memoryview(part), offset)
            offset += len(part)
        os.ftruncate(file, offset)
        os.fsync(file)
