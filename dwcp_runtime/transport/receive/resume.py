"""Open a stage, resuming with the verified blocks of an earlier attempt, and remove abandoned stages."""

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
from dwcp_runtime.encoding.file_blocks import next_data_block
from dwcp_runtime.process.synced_file import sync_directory
from dwcp_runtime.transport.receive import journal
from dwcp_runtime.transport.receive.access import exposes, set_mode
from dwcp_runtime.transport.receive.block_map import BATCH_BLOCKS, BlockMap
from dwcp_runtime.transport.receive.journal import Journal, StageIdentity
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.runs import split_run

STAGE_RETENTION_SECONDS: Final = 7 * 24 * 3600.0
"""How long a stage is kept for its sender: the maximum `--patience` of `dwcp send`. The `.done` journal of a
published file is kept just as long, for a sender that missed FINISHED.
"""

PRIVATE_MODE: Final = 0o600

_STAGE_SUFFIXES: Final = ("part", "journal")
"""The files of a stage. A `.done` file is not one of them: it is the journal of a published file."""


@dataclass(frozen=True, kw_only=True)
class StageFiles:
    """The files of a stage, and the options for opening it."""

    identity: StageIdentity
    part: Path
    journal: Journal
    has_unknown_size: bool
    """Whether the partial file grows as blocks arrive."""
    is_synced: bool
    """Whether the stage must survive a host crash. A bundle need not: its files are synced before they are
    confirmed to the sender, and leftover blocks are used only if they match the journal.
    """
    is_preallocated: bool
    """Whether zeros also occupy disk space."""
    on_progress: Callable[[int], None]
    """Called with the number of blocks verified so far. An exception from it aborts the opening."""
    unchanged_root: bytes | None = None
    """The root of an earlier version of the file, if the sender reports that no block has changed since."""
    part_mode: int = PRIVATE_MODE
    """The permissions with which the partial file is created."""

    def new_map(self) -> BlockMap:
        return BlockMap(size=self.identity.size, block_size=self.identity.block_size)

    def reset_journal(self) -> None:
        """Start an empty journal. Its header becomes durable together with the first record."""
        self.journal.truncate(0)
        self.journal.append(journal.encode_header(self.identity))


@dataclass(frozen=True, kw_only=True)
class OpenedStage:
    """The descriptor of the file that receives the blocks, and the blocks that it already has."""

    file: int
    block_map: BlockMap
    fresh: bool = False
    """Whether the file started empty, and so has zeros wherever no block was stored."""
    inherits: bool = False
    """Whether the file started as an earlier version of the same VM disk."""
    published: bool = False
    """Whether the file is the destination itself, which was already published."""


@contextmanager
def open_descriptor(path: Path, flags: int, mode: int = PRIVATE_MODE) -> Iterator[int]:
    """Open a file, and close it only if the `with` block raises. Otherwise the caller must close it."""
    file = os.open(path, flags | os.O_NOFOLLOW | os.O_CLOEXEC, mode)
    try:
        yield file
    except BaseException:
        os.close(file)
        raise


def open_published(path: Path, done: Path, stage: StageFiles) -> OpenedStage | None:
    """Open the destination if the `done` journal shows that this transfer published it, and it is unchanged.

    This serves a sender that lost the connection before FINISHED and reconnects. Return None in any other
    case.
    """
    with suppress(OSError):
        data = done.read_bytes()
        if journal.read_header(data) != stage.identity:
            return None
        with open_descriptor(path, os.O_RDONLY) as file:
            block_map, status = stage.new_map(), os.fstat(file)
            has_holes = status.st_blocks * 512 < status.st_size
            if status.st_size == stage.identity.size and not (has_holes and stage.is_preallocated):
                _replay_journal(block_map, file, data, stage)
                if not block_map.missing:
                    return OpenedStage(file=file, block_map=block_map, published=True)
        os.close(file)
    return None


def open_part(stage: StageFiles) -> OpenedStage:
    """Open the partial file. Keep its content if the transfer can resume from it, and otherwise empty it."""
    resumed = _can_resume(stage.journal.read(), stage.identity)
    with suppress(FileNotFoundError):
        # An attempt that was interrupted while publishing may have applied the sender's permission bits,
        # which may not allow writing.
        mode = set_mode(str(stage.part), stage.part_mode)
        if mode != stage.part_mode and (not resumed or exposes(mode, stage.part_mode)):
            # The file system refuses chmod, so only a new file can get the right mode.
            stage.part.unlink()
    flags = os.O_RDWR | os.O_CREAT | (0 if resumed else os.O_TRUNC)
    with open_descriptor(stage.part, flags, stage.part_mode) as file:
        if not stage.has_unknown_size:
            os.ftruncate(file, stage.identity.size)
        if stage.is_synced and not resumed:
            # Sync the stage directory, the receiver's internal directory and the served directory. Do so
            # before writing the header, so that a stage with a header can always be found after a host crash.
            for directory in stage.part.parents[:3]:
                sync_directory(directory)
        return OpenedStage(file=file, block_map=_load_block_map(file, stage), fresh=not resumed)


def open_in_place(path: Path, stage: StageFiles) -> OpenedStage:
    """Lock the existing file for overwriting, and hash its blocks so that only changed ones are sent."""
    with open_descriptor(path, os.O_RDWR) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            reason = "another transfer is overwriting the same file under a different name"
            raise DwcpError(ErrorCode.BUSY, reason, retryable=True) from None
        old_size, block_size = os.fstat(file).st_size, stage.identity.block_size
        digests = bytearray()
        for position in range(0, old_size, block_size):
            digests += digest(os.pread(file, min(block_size, old_size - position), position))
            stage.on_progress(position // block_size)
        block_map = stage.new_map()
        block_map.inherit(DigestTable.from_digests(digests), size=old_size)
        os.ftruncate(file, stage.identity.size)
        # The next attempt hashes the file again, because nothing else shows how far this one got.
        stage.reset_journal()
        return OpenedStage(file=file, block_map=block_map)


def open_device(device: Path, stage: StageFiles) -> OpenedStage:
    """Open a block device as the destination.

    Raises:
        DwcpError: `no-space` if the file is larger than the device.
        OSError: The device is in use, for example because it is mounted.
    """
    # Without O_CREAT, O_EXCL fails if the kernel is using the block device; see open(2).
    with open_descriptor(device, os.O_RDWR | os.O_EXCL) as file:
        capacity = os.lseek(file, 0, os.SEEK_END)
        if capacity < stage.identity.size:
            raise DwcpError(
                ErrorCode.NO_SPACE,
                f"{device} has {capacity} bytes, but the file needs {stage.identity.size}; nothing was "
                "written",
            )
        return OpenedStage(file=file, block_map=_load_block_map(file, stage))


def _load_block_map(file: int, stage: StageFiles) -> BlockMap:
    """Return the verified blocks of `file`. Reset the journal if the transfer cannot resume from it."""
    data, block_map = stage.journal.read(), stage.new_map()
    if _can_resume(data, stage.identity):
        stage.journal.write_header(journal.encode_header(stage.identity))
        stage.journal.truncate(_replay_journal(block_map, file, data, stage))
    else:
        stage.reset_journal()
    return block_map


def _can_resume(data: bytes, identity: StageIdentity) -> bool:
    """Return whether the journal has the same name and block size, and a file that is no larger.

    The transfer ID may differ: the source may be the same file after a copy or a `touch`, or a version that
    has grown. The sender skips only blocks that match its own file.
    """
    previous = journal.read_header(data)
    return (
        previous is not None
        and previous.size <= identity.size
        and (previous.block_size, previous.name_hash) == (identity.block_size, identity.name_hash)
    )


def _replay_journal(block_map: BlockMap, file: int, data: bytes, stage: StageFiles) -> int:
    """Restore the journaled blocks whose data on disk matches. Return the journal's valid length."""
    valid_length = journal.HEADER_SIZE
    verified = 0
    for record in journal.read_records(data, blocks=block_map.blocks):
        valid_length += journal.RECORD_SIZE
        for start, count in split_run(record.start, record.count, BATCH_BLOCKS):
            _verify_run(block_map, file, start, count, record.digest)
            verified += count
            stage.on_progress(verified)
    return valid_length


def _verify_run(block_map: BlockMap, file: int, start: int, count: int, expected: bytes) -> None:
    index, end = start, start + count
    length = block_map.length(start)
    is_zero_run = expected == zero_digest(length) and length == block_map.length(end - 1)
    while index < end:
        # Skip holes, which are zeros without having to be read.
        next_data = (
            min(end, next_data_block(file, index, block_map.size, block_map.block_size))
            if is_zero_run
            else index
        )
        valid = b"\x01" * (next_data - index)
        if next_data < end:
            content = os.pread(file, block_map.length(next_data), next_data * block_map.block_size)
            valid += bytes([digest(content) == expected])
        block_map.restore(index, valid, expected)
        index += len(valid)


def remove_stale(incoming: Path, now: float) -> int:
    """Remove unlocked stages and leftovers that are older than `STAGE_RETENTION_SECONDS`.

    Return their number.
    """
    stages: dict[str, float] = defaultdict(float)
    removed = 0
    with os.scandir(incoming) as entries:
        for entry in entries:
            name, _, suffix = entry.name.rpartition(".")
            with suppress(FileNotFoundError):
                modified = entry.stat(follow_symlinks=False).st_mtime
                if suffix in _STAGE_SUFFIXES:
                    stages[name] = max(stages[name], modified)
                elif now - modified > STAGE_RETENTION_SECONDS:
                    if entry.is_dir(follow_symlinks=False):  # os.DirEntry
                        # The files of a bundle, left by a receiver that stopped while unpacking.
                        shutil.rmtree(entry.path)
                    else:
                        (incoming / entry.name).unlink()
                    removed += 1
    for name, modified in stages.items():
        if now - modified > STAGE_RETENTION_SECONDS:
            with suppress(DwcpError):
                remove_stage(incoming / name)
                removed += 1
    return removed


def remove_stage(stage: Path) -> None:
    """Delete the files of a stage.

    Raises:
        DwcpError: `busy` if a receiver has the stage locked.
        OSError: The files cannot be deleted.
    """
    with closing(Journal(stage.with_suffix(".journal"), stage.name)):
        for suffix in _STAGE_SUFFIXES:
            stage.with_suffix(f".{suffix}").unlink(missing_ok=True)
