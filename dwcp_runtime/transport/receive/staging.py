"""Stage an incoming file: write its blocks, journal them, and publish the file when it is complete.

    ROOT/NAME                          the destination, which only ever gets a complete, verified file
    ROOT/.dwcp/incoming/<id>.part      the data received so far
    ROOT/.dwcp/incoming/<id>.journal   the blocks of that data that are durable
    ROOT/.dwcp/incoming/<id>.done      the journal of the last file published under that name

The `.part` and `.journal` files form the *stage*. Methods that read or write blocks are called from worker
threads.
"""

from __future__ import annotations

import errno
import os
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from blake3 import blake3

from dwcp_runtime.encoding.block_digest import zero_digest
from dwcp_runtime.encoding.file_blocks import next_data_block
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.encoding.pages import PAGE, fingerprints
from dwcp_runtime.transport.file_version import Origin
from dwcp_runtime.transport.receive import journal
from dwcp_runtime.transport.receive.file_system import (
    disk_error,
    punch_hole,
    write_all,
    write_changed_pages,
    write_sparse,
)
from dwcp_runtime.transport.receive.fragmentation import Fragmentation
from dwcp_runtime.transport.receive.journal import Journal, StageIdentity
from dwcp_runtime.transport.receive.point_handler import PointHandler, handler_for
from dwcp_runtime.transport.receive.resume import OpenedStage, StageFiles
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.receive.unpack import BundleTarget
from dwcp_runtime.transport.target_name import RECEIVER_DIR, check_size, components
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import NO_STORE_FLAGS, Open, Put, StoreFlags, Unpack
from dwcp_runtime.transport.wire.runs import Run

INCOMING: Final = f"{RECEIVER_DIR}/incoming"

STAGED_NAME_XATTR: Final = "user.dwcp.name"
"""The extended attribute of a journal that holds the incoming file's name. The header has only its hash."""


@dataclass(frozen=True, kw_only=True)
class BaselineChanges:
    """The runs of blocks in which a VM disk differs from an earlier version."""

    root: bytes
    """The root digest of the earlier version."""
    runs: Sequence[Run]


def stage_path(directory: Path, name: str) -> Path:
    """Return the path of the stage files for a name, without their suffixes."""
    return directory / INCOMING / blake3(os.fsencode(name)).digest(16).hex()


def _identity(request: Open, store_flags: StoreFlags) -> StageIdentity:
    """Return the identity for the journal header.

    No file name ends with "/", so that suffix distinguishes a bundle from a file of the same name. Data from
    a pipe can be resumed only by the same transfer, so its suffix includes the transfer ID.
    """
    suffix = "/" * isinstance(request, Unpack)
    if StoreFlags.UNKNOWN_SIZE in store_flags:
        suffix = f"//{request.transfer.hex()}"
    name_hash = blake3(f"{request.name}{suffix}".encode()).digest()
    return StageIdentity(request.transfer, request.size, request.block_size, name_hash)


def _remove_if_no_space(files: StageFiles, _type: object, error: object, _traceback: object) -> None:
    """Exit callback that frees the space of a stage that filled the disk while it was being opened."""
    if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT):
        files.part.unlink(missing_ok=True)
        files.journal.remove()


class InheritedPages:
    """The pages of a block that the stage inherited from the disk's previous recovery point.

    They are available until the block is overwritten. A small write changes one page, and the others need not
    be sent again.
    """

    def __init__(self, file: int, offset: int) -> None:
        self._file = file
        self._offset = offset

    def known(self, queried: Sequence[int]) -> bytes:
        """Return a bitmap of the pages that match their queried fingerprints, least significant bit first."""
        import numpy as np

        pages = page_buffer(len(queried) * PAGE)
        os.preadv(self._file, [pages], self._offset)
        return np.packbits(fingerprints(pages) == np.asarray(queried, np.uint64), bitorder="little").tobytes()

    def read(self, first: int, into: memoryview) -> bool:
        """Fill `into` with pages, starting at page `first`. Return False if the file is too short."""
        return os.preadv(self._file, [into], self._offset + first * PAGE) == len(into)


class Staging:
    """The stage of one incoming file. Create it with `open`, which resumes an earlier attempt if possible."""

    def __init__(
        self,
        request: Open,
        target: TargetFile,
        files: StageFiles,
        opened: OpenedStage,
        changes: BaselineChanges | None,
    ) -> None:
        self.request = request
        self.block_map = opened.block_map
        self.blocks = opened.block_map.blocks
        self.published = opened.published
        self.has_unknown_size = files.has_unknown_size
        self._is_synced = files.is_synced
        self.target = target
        self._part = files.part
        self._journal = files.journal
        self._file = opened.file
        self._fresh = opened.fresh
        self._inherits = opened.inherits
        self._fragmentation = Fragmentation(opened.file) if opened.inherits else None
        self.has_baseline = opened.inherits and changes is not None and self._apply_changes(changes)
        """Whether the stage matches the sender's baseline, so that only the blocks in CHANGES will arrive."""
        self._sync_lock = threading.Lock()
        # The kernel allows one writer per file at a time, and other writers spin while they wait. On this
        # lock they sleep instead.
        self._write_lock = threading.Lock()
        self._sync_error: DwcpError | None = None

    @classmethod
    def open(
        cls,
        directory: Path,
        request: Open,
        *,
        changes: BaselineChanges | None = None,
        point_handler: PointHandler | None = None,
        on_progress: Callable[[int], None] = lambda done: None,
        write_devices: bool = False,
        super_user: bool = False,
    ) -> Staging:
        """Create or resume a stage. This call blocks.

        Args:
            point_handler: Takes over if the file is part of a recovery point.
            on_progress: Called with the number of blocks verified so far. An exception from it aborts the
                call.
            super_user: Applies to bundles; see `Attributes`.

        Raises:
            DwcpError: `bad-name`, `limit`, `no-space`, `io`, or `busy` if another receiver has the stage
                locked.
        """
        parts = components(request.name)
        check_size(request.name, size=request.size, block_size=request.block_size)
        store_flags = request.store_flags if isinstance(request, Put) else NO_STORE_FLAGS
        try:
            handler = handler_for(request, point_handler)
            if handler is not None:
                handler.apply_retention(directory, request.name)
            base = handler.stage(directory, request.name) if handler else stage_path(directory, request.name)
            done = base.with_suffix(".done")
            target: TargetFile
            if isinstance(request, Unpack):
                target = BundleTarget(
                    directory,
                    base.with_suffix(".files"),
                    super_user=super_user,
                    on_progress=on_progress,
                )
            elif handler is not None:
                target = handler.target(directory, request.name, done)
            else:
                in_place = StoreFlags.IN_PLACE in store_flags
                target = TargetFile(directory, parts, done, write_devices=write_devices, in_place=in_place)
            base.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            if not target.in_place:
                target.check_mount(base.parent)
            with ExitStack() as cleanup:
                journal_path = base.with_suffix(".journal")
                stage_journal = Journal(journal_path, request.name)
                cleanup.callback(stage_journal.close)
                files = StageFiles(
                    identity=_identity(request, store_flags),
                    part=base.with_suffix(".part"),
                    journal=stage_journal,
                    has_unknown_size=StoreFlags.UNKNOWN_SIZE in store_flags,
                    is_synced=not isinstance(request, Unpack),
                    is_preallocated=StoreFlags.PREALLOCATE in store_flags and handler is None,
                    on_progress=on_progress,
                    unchanged_root=changes.root if changes and not changes.runs else None,
                    part_mode=target.part_mode(request.mode, journal_path),
                )
                if handler is not None:
                    # An ordinary file keeps its partial data, so that it resumes once there is space.
                    cleanup.push(partial(_remove_if_no_space, files))
                with suppress(OSError):
                    os.setxattr(journal_path, STAGED_NAME_XATTR, request.name.encode())
                opened = target.open(files)
                cleanup.callback(os.close, opened.file)
                if not opened.published and not target.in_place:
                    # Fail now rather than after the whole file has arrived.
                    target.check_access(opened.file, request.mode)
                if files.is_preallocated and request.size and not (opened.published or target.is_device):
                    os.posix_fallocate(opened.file, 0, request.size)
                staging = cls(request, target, files, opened, changes)
                cleanup.pop_all()
                return staging
        except OSError as error:
            raise disk_error(error, request.name) from error

    def _apply_changes(self, changes: BaselineChanges) -> bool:
        """Mark the changed blocks as missing and return True, if the stage matches the sender's baseline."""
        if self.block_map.missing or self.block_map.root() != changes.root:
            return False
        for start, count in changes.runs:
            if start + count > self.blocks:
                raise DwcpError(
                    ErrorCode.MALFORMED,
                    f"CHANGES extends to block {start + count}, but the file has {self.blocks} blocks",
                )
            self.block_map.mark_missing(start, count)
        return True

    @property
    def is_resumable(self) -> bool:
        """False for a stage that began as the previous disk: the next attempt starts from that disk again."""
        return not self._inherits

    def inherited_pages(self, index: int) -> InheritedPages | None:
        """Return a block's pages before it is overwritten, or None if the stage inherited nothing."""
        return InheritedPages(self._file, index * self.request.block_size) if self._inherits else None

    def store(self, index: int, data: memoryview, block_digest: bytes) -> None:
        """Write a block, unless it is already stored with this digest.

        Raises:
            DwcpError: `no-space` or `io`.
        """
        with self._writing_to(index, 1):
            if not self.block_map.has(index, 1, block_digest):
                self._refuse_if_published()
                self._write(index, data)
                self.block_map.mark_stored(index, 1, block_digest, len(data))

    def store_zeros(self, start: int, count: int) -> None:
        """Store a run of zero blocks. Nothing is written where the stage already has a hole."""
        last = self.blocks - 1
        with self._writing_to(start, count):
            if start + count > last and self.block_map.length(last) != self.request.block_size:
                self._store_zeros(last, 1)
                count -= 1
            if count:
                self._store_zeros(start, count)

    @contextmanager
    def _writing_to(self, start: int, count: int) -> Iterator[None]:
        with self.block_map.writing(start, count):
            try:
                yield
            except OSError as error:
                # Any part of the failed write may have reached the file.
                self._fresh = False
                raise disk_error(error, self.request.name) from error

    def _store_zeros(self, start: int, count: int) -> None:
        length = self.block_map.length(start)
        block_digest = zero_digest(length)
        for first, run_length in self.block_map.differing_runs(start, count, block_digest):
            self._refuse_if_published()
            index = self._next_data_block(first, first + run_length)
            if self._inherits and index < first + run_length and self._deallocate(first, run_length):
                index = first + run_length
            while index < first + run_length:
                self._write(index, memoryview(bytes(length)))
                index = self._next_data_block(index + 1, first + run_length)
            self.block_map.mark_stored(first, run_length, block_digest, 0)

    def _deallocate(self, start: int, count: int) -> bool:
        """Turn a run of blocks into a hole. Return False if the file system does not support that."""
        self.block_map.mark_missing(start, count)
        with self._write_lock:
            return punch_hole(self._file, start * self.request.block_size, count * self.request.block_size)

    def _refuse_if_published(self) -> None:
        """Raise a retryable error instead of modifying a published file, which others can already see.

        The sender reconnects and starts a new stage. If the image is indexed by then, unchanged pages are
        sent as references.
        """
        if self.published:
            self.target.forget_published()
            raise DwcpError(
                ErrorCode.IO,
                f"this transfer already stored {self.request.name} with different content; send it again",
                retryable=True,
            )

    def _write(self, index: int, data: memoryview) -> None:
        with self.target.charge(len(data)):
            in_hole = self._fresh and self.block_map.next_stored(index, index + 1) > index
            self.block_map.begin_overwrite(index)
            offset = index * self.request.block_size
            write = write_sparse if in_hole else write_all
            if self._fragmentation is not None and not self._fragmentation.should_rewrite(offset, len(data)):
                write = write_changed_pages
            with self._write_lock:
                write(self._file, data, offset)

    def _next_data_block(self, index: int, end: int) -> int:
        """Return the first block from `index` that may contain nonzero data, or `end` if there is none."""
        if self._fresh:
            # Not every file system reports holes, but in a fresh stage every block that was not stored is
            # one.
            return self.block_map.next_stored(index, end)
        return min(end, next_data_block(self._file, index, self.request.size, self.request.block_size))

    def set_final_size(self, size: int) -> None:
        """Set the actual size of a file that was opened with `UNKNOWN_SIZE`.

        Raise `malformed` for any other file.
        """
        if not self.has_unknown_size or self.block_map.final_size is not None or size > self.request.size:
            raise DwcpError(
                ErrorCode.MALFORMED, "ENDS is valid only for a file of unknown size, and only once"
            )
        self.block_map.set_final_size(size)

    @property
    def size(self) -> int:
        """The file's size or, while that is unknown, the number of durable bytes."""
        if not self.has_unknown_size:
            return self.request.size
        return (
            self.block_map.durable_bytes if self.block_map.final_size is None else self.block_map.final_size
        )

    def sync(self) -> list[Run]:
        """Sync the data and then the journal. Return the runs of blocks that became durable.

        Raises:
            DwcpError: `no-space` or `io`.
        """
        with self._sync_lock:
            batch = self.block_map.take_unsynced()
            if self._sync_error is not None:
                # After a failed sync, the kernel forgets which pages it could not write, so a later success
                # would mean nothing.
                raise self._sync_error
            if not batch:
                return []
            try:
                if self._is_synced:
                    os.fdatasync(self._file)
                self._journal.append(b"".join(map(journal.encode_record, batch)))
                if self._is_synced:
                    self._journal.sync()
            except OSError as error:
                self._sync_error = disk_error(error, self.request.name)
                raise self._sync_error from error
            return self.block_map.mark_durable(batch)

    def publish(self, expected: bytes) -> Path:
        """Verify the root digest and move the file to its destination.

        This is atomic, even across a power failure.

        Raises:
            DwcpError: `root-mismatch`, `io`, or `bad-name` if something that cannot be replaced has appeared
                there.
        """
        request = self.request
        if self.block_map.missing or self.block_map.root() != expected:
            consequence = (
                "the destination is partially overwritten"
                if self.target.in_place
                else "the destination was not changed"
            )
            raise DwcpError(
                ErrorCode.ROOT_MISMATCH,
                f"{request.name}: checksum mismatch between the received and the sent data; {consequence}",
            )
        if not self.published:
            self.sync()
            try:
                if self.block_map.final_size is not None:
                    os.ftruncate(self._file, self.block_map.final_size)
                self.target.publish(
                    self._part, self._file, request.mode, self._journal, self.block_map.digests
                )
            except OSError as error:
                raise disk_error(error, request.name) from error
            self.published = True
        return self.target.path

    def set_origin(self, origin: Origin, peer: str) -> None:
        """Guard the destination with the sender's replacement condition.

        Raise `precondition` if it already fails.
        """
        if not self.published and self.target.is_image:
            self.target.set_guard(
                origin, peer=peer, size=self.request.size, block_size=self.request.block_size
            )

    def remaining_space_needed(self, stored: int) -> int:
        """Return the disk space still needed for a file with `stored` allocated bytes at the sender."""
        if self.target.in_place:
            return 0
        # Do not count received blocks: zero blocks need no space, and they arrive first.
        allocated = os.fstat(self._file).st_blocks * 512
        # A bundle stays on disk until all its files have been unpacked.
        unpacked = stored if isinstance(self.target, BundleTarget) else 0
        # A file system that compresses may allocate less than the sender's does.
        return min(max(0, stored - allocated), self.block_map.missing * self.request.block_size) + unpacked

    def close(self) -> None:
        """Close the files. An unpublished stage is kept for the next attempt."""
        # Keep a device's journal, so that a sender that missed FINISHED can reconnect and find all blocks.
        if self.published and not self.target.is_device:
            # A leftover journal is harmless.
            with suppress(OSError):
                self._journal.remove()
        os.close(self._file)
        self._journal.close()

    def discard(self) -> None:
        """Delete the stage, so that the transfer cannot resume. A published file is kept."""
        if self.published:
            return
        if not self.target.in_place:
            self._part.unlink(missing_ok=True)
        self._journal.remove()
