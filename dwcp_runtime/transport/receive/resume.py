"""What earlier runs left: a stage begins with it as far as it is true, and what nobody goes on with ends."""

from __future__ import annotations

import fcntl
import os
import shutil
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.block_digest import digest, zero_digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.encoding.file_blocks import next_block
from dwcp_runtime.process.synced_file import sync_folder
from dwcp_runtime.transport.receive import journal
from dwcp_runtime.transport.receive.block_map import PORTION_BLOCKS, BlockMap
from dwcp_runtime.transport.receive.journal import Journal, StageIdentity
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.runs import portions

KEEP_SECONDS: Final = 7 * 24 * 3600.0
"""Seconds that a stage waits for its sender: the longest `--patience` of `dwcp send`. The note of a published
file is kept for as long, for a sender that has not heard of it."""

_STAGE_SUFFIXES: Final = ("part", "journal")
"""The files of a stage. A `done` is the note of what was published."""


@dataclass(frozen=True, kw_only=True)
class StageFiles:
    identity: StageIdentity
    part: Path
    journal: Journal
    is_unended: bool
    """Whether it grows as its blocks come."""
    is_synced: bool
    """Whether it survives a crash of the machine. A bundle need not: its files are synced before the sender
    hears that they are there, and what is left of a stage counts only where it is as its journal says."""
    has_all_stored: bool
    """Whether zeros take room on the disk, too."""
    on_progress: Callable[[int], None]
    """Told how many blocks were verified so far; what it raises ends the opening."""
    unchanged_root: bytes | None = None
    """The root of an earlier version of the file, if the sender reports that no block has changed since."""

    def new_map(self) -> BlockMap:
        return BlockMap(size=self.identity.size, block_size=self.identity.block_size)

    def begin_journal(self) -> None:
        """It becomes durable together with the first record."""
        self.journal.cut(0)
        self.journal.append(journal.header(self.identity))


@dataclass(frozen=True, kw_only=True)
class OpenedStage:
    file: int
    block_map: BlockMap
    fresh: bool = False
    """Whether the file was empty, and has zeros wherever no block was stored."""
    inherits: bool = False
    """Whether it began as an older version of the same disk."""
    published: bool = False
    """Whether it is the file itself, which has its name."""


@contextmanager
def opened(path: Path, flags: int) -> Iterator[int]:
    """A descriptor that is closed if the block fails, and else by whoever gets it."""
    file = os.open(path, flags | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
    try:
        yield file
    except BaseException:
        os.close(file)
        raise


def open_published(path: Path, done: Path, stage: StageFiles) -> OpenedStage | None:
    """If this very transfer was published last, as `done` says, and the file is unchanged: a sender that lost
    the connection before FINISHED comes back to ask."""
    with suppress(OSError):
        data = done.read_bytes()
        if journal.read_header(data) != stage.identity:
            return None
        with opened(path, os.O_RDONLY) as file:
            block_map, found = stage.new_map(), os.fstat(file)
            has_holes = found.st_blocks * 512 < found.st_size
            if found.st_size == stage.identity.size and not (has_holes and stage.has_all_stored):
                _take_up(block_map, file, data, stage)
                if not block_map.missing:
                    return OpenedStage(file=file, block_map=block_map, published=True)
        os.close(file)
    return None


def open_part(stage: StageFiles) -> OpenedStage:
    """The bytes so far, if they are of this name and no larger file; else an empty file. OSError."""
    resumed = _is_continued(stage.journal.read(), stage.identity)
    with suppress(FileNotFoundError):
        # A run that ended while it published may have left the permission bits of the sender's file, and
        # those may forbid writing.
        stage.part.chmod(0o600)
    with opened(stage.part, os.O_RDWR | os.O_CREAT | (0 if resumed else os.O_TRUNC)) as file:
        if not stage.is_unended:
            os.ftruncate(file, stage.identity.size)
        if stage.is_synced and not resumed:
            # The folder of stages, the receiver's own around it, and the one that is served. Before the
            # header: a stage with a header is one that can be found after a crash of the machine.
            for where in stage.part.parents[:3]:
                sync_folder(where)
        return OpenedStage(file=file, block_map=_map(file, stage), fresh=not resumed)


def open_in_place(path: Path, stage: StageFiles) -> OpenedStage:
    with opened(path, os.O_RDWR) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            reason = "another transfer is overwriting the same file under a different name"
            raise DwcpError(ErrorCode.BUSY, reason, retryable=True) from None
        before, step = os.fstat(file).st_size, stage.identity.block_size
        digests = bytearray()
        for position in range(0, before, step):
            digests += digest(os.pread(file, min(step, before - position), position))
            stage.on_progress(position // step)
        block_map = stage.new_map()
        block_map.take_over(DigestTable.of(digests), size=before)
        os.ftruncate(file, stage.identity.size)
        # The next try reads it again: nothing else tells how far this one came.
        stage.begin_journal()
        return OpenedStage(file=file, block_map=block_map)


def open_device(device: Path, stage: StageFiles) -> OpenedStage:
    """DwcpError `no-space` if the file is larger, OSError if something uses the device, such as a mount."""
    # Without O_CREAT, O_EXCL asks for a block device that nothing else in the kernel holds: open(2).
    with opened(device, os.O_RDWR | os.O_EXCL) as file:
        capacity = os.lseek(file, 0, os.SEEK_END)
        if capacity < stage.identity.size:
            raise DwcpError(
                ErrorCode.NO_SPACE,
                f"{device} has {capacity} bytes, but the file needs {stage.identity.size}; nothing was "
                "written",
            )
        return OpenedStage(file=file, block_map=_map(file, stage))


def _map(file: int, stage: StageFiles) -> BlockMap:
    """What is known of the blocks in `file`. A journal of another name or of a larger file begins anew."""
    data, block_map = stage.journal.read(), stage.new_map()
    if _is_continued(data, stage.identity):
        stage.journal.begin(journal.header(stage.identity))
        stage.journal.cut(_take_up(block_map, file, data, stage))
    else:
        stage.begin_journal()
    return block_map


def _is_continued(data: bytes, identity: StageIdentity) -> bool:
    """Also by another transfer: its file may be the same, copied or touched meanwhile, or a version that has
    grown. The sender counts only blocks that its file has."""
    found = journal.read_header(data)
    return (
        found is not None
        and found.size <= identity.size
        and (found.block_size, found.name_hash) == (identity.block_size, identity.name_hash)
    )


def _take_up(block_map: BlockMap, file: int, data: bytes, stage: StageFiles) -> int:
    """Believe a record only if the bytes on disk are what it says. How long the journal is good."""
    good = journal.HEADER_SIZE
    done = 0
    for entry in journal.read_records(data, blocks=block_map.blocks):
        good += journal.RECORD_SIZE
        for start, count in portions(entry.start, entry.count, PORTION_BLOCKS):
            _verify(block_map, file, start, count, entry.digest)
            done += count
            stage.on_progress(done)
    return good


def _verify(block_map: BlockMap, file: int, start: int, count: int, expected: bytes) -> None:
    index, end = start, start + count
    length = block_map.length(start)
    zeros = expected == zero_digest(length) and length == block_map.length(end - 1)
    while index < end:
        # Nobody reads through a hole to see that it is one.
        filled = min(end, next_block(file, index, block_map.size, block_map.block_size)) if zeros else index
        good = b"\x01" * (filled - index)
        if filled < end:
            content = os.pread(file, block_map.length(filled), filled * block_map.block_size)
            good += bytes([digest(content) == expected])
        block_map.take_up(index, good, expected)
        index += len(good)


def remove_stale(incoming: Path, now: float) -> int:
    """What nobody has written to for `KEEP_SECONDS` before `now`, and no receiver holds. How many.
    OSError."""
    stages: dict[str, float] = defaultdict(float)
    removed = 0
    with os.scandir(incoming) as found:
        for entry in found:
            name, _, kind = entry.name.rpartition(".")
            with suppress(FileNotFoundError):
                written = entry.stat(follow_symlinks=False).st_mtime
                if kind in _STAGE_SUFFIXES:
                    stages[name] = max(stages[name], written)
                elif now - written > KEEP_SECONDS:
                    if entry.is_dir(follow_symlinks=False):
                        # Files of a bundle, where the receiver ended while it unpacked.
                        shutil.rmtree(entry.path)
                    else:
                        (incoming / entry.name).unlink()
                    removed += 1
    for name, written in stages.items():
        if now - written > KEEP_SECONDS:
            with suppress(DwcpError):
                remove_stage(incoming / name)
                removed += 1
    return removed


def remove_stage(stage: Path) -> None:
    """DwcpError `busy` where a receiver has it. OSError."""
    with closing(Journal(stage.with_suffix(".journal"), stage.name)):
        for kind in _STAGE_SUFFIXES:
            stage.with_suffix(f".{kind}").unlink(missing_ok=True)
