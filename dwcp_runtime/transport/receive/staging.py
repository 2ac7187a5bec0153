"""Where an incoming file grows until it is whole: a stage, its journal, and the rename that makes it visible.

    ROOT/NAME                          only ever a whole, verified file
    ROOT/.dwcp/incoming/<id>.part      the bytes so far
    ROOT/.dwcp/incoming/<id>.journal   which blocks of it are durable
    ROOT/.dwcp/incoming/<id>.done      the journal of what was last published under that name

Methods that touch blocks are called from worker threads.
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
from dwcp_runtime.encoding.file_blocks import next_block
from dwcp_runtime.encoding.page_buffer import page_buffer
from dwcp_runtime.encoding.pages import PAGE, fingerprints
from dwcp_runtime.transport.file_version import Origin
from dwcp_runtime.transport.receive import journal
from dwcp_runtime.transport.receive.file_system import (
    disk_error,
    punch_hole,
    write_all,
    write_around_zeros,
    write_changed_pages,
)
from dwcp_runtime.transport.receive.fragmentation import Fragmentation
from dwcp_runtime.transport.receive.journal import Journal, StageIdentity
from dwcp_runtime.transport.receive.point_handler import Keeper, keeper_of
from dwcp_runtime.transport.receive.resume import OpenedStage, StageFiles
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.receive.unpack import BundleTarget
from dwcp_runtime.transport.target_name import RECEIVER_FOLDER, check_size, components
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import NO_WISHES, Open, Put, Unpack, Wish
from dwcp_runtime.transport.wire.runs import Run

INCOMING: Final = f"{RECEIVER_FOLDER}/incoming"

STAGED_NAME: Final = "user.dwcp.name"
"""The extended attribute of a journal that has the name of what arrives: else only its hash is known."""


@dataclass(frozen=True, kw_only=True)
class Since:
    """How a disk differs from an older copy of it."""

    root: bytes
    """That of the copy."""
    changes: Sequence[Run]


def stage_of(folder: Path, name: str) -> Path:
    """Where the stage of a name lies: the path of its files without their suffixes."""
    return folder / INCOMING / blake3(os.fsencode(name)).digest(16).hex()


def _identity(wanted: Open, wishes: Wish) -> StageIdentity:
    """No file's name ends with a /, so a file and a bundle of one name have a stage each. What came by a pipe
    is of use to that one only."""
    kind = "/" * isinstance(wanted, Unpack)
    if Wish.UNENDED in wishes:
        kind = f"//{wanted.transfer.hex()}"
    name_hash = blake3(f"{wanted.name}{kind}".encode()).digest()
    return StageIdentity(wanted.transfer, wanted.size, wanted.block_size, name_hash)


def _remove_if_no_space(files: StageFiles, _type: object, error: object, _traceback: object) -> None:
    """Exit callback that frees the space of a stage that filled the disk while it was being opened."""
    if isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT):
        files.part.unlink(missing_ok=True)
        files.journal.remove()


class OwnPages:
    """Pages of a block that the stage has because it began with the last copy of the disk, until the block is
    written. A small write changes one page; the others need not come again."""

    def __init__(self, file: int, offset: int) -> None:
        self._file = file
        self._offset = offset

    def known(self, asked: Sequence[int]) -> bytes:
        """The answer to a question: a bit for each page that is in its place, the lowest of a byte first."""
        import numpy as np

        pages = page_buffer(len(asked) * PAGE)
        os.preadv(self._file, [pages], self._offset)
        return np.packbits(fingerprints(pages) == np.asarray(asked, np.uint64), bitorder="little").tobytes()

    def read(self, first: int, into: memoryview) -> bool:
        """Fill `into` with the pages from number `first` on; False if the file ends before."""
        return os.preadv(self._file, [into], self._offset + first * PAGE) == len(into)


class Staging:
    """One file on its way in. `open` takes up what an earlier run left, if it is of the same transfer."""

    def __init__(
        self, wanted: Open, target: TargetFile, files: StageFiles, opened: OpenedStage, since: Since | None
    ) -> None:
        self.wanted = wanted
        self.block_map = opened.block_map
        self.blocks = opened.block_map.blocks
        self.published = opened.published
        self._unended = files.is_unended
        self._is_synced = files.is_synced
        self.target = target
        self._part = files.part
        self._journal = files.journal
        self._file = opened.file
        self._fresh = opened.fresh
        self._inherits = opened.inherits
        self._fragmentation = Fragmentation(opened.file) if opened.inherits else None
        self.has_baseline = opened.inherits and since is not None and self._goes_on_from(since)
        """Whether only the changes are to come that the sender has named."""
        self._syncing = threading.Lock()
        # The kernel lets one thread at a time write to a file, and others that try keep a processor busy with
        # waiting. Here they sleep.
        self._writing = threading.Lock()
        self._broken: DwcpError | None = None

    @classmethod
    def open(
        cls,
        folder: Path,
        wanted: Open,
        *,
        since: Since | None = None,
        keeper: Keeper | None = None,
        on_progress: Callable[[int], None] = lambda done: None,
        write_devices: bool = False,
        super_user: bool = False,
    ) -> Staging:
        """Begin or take up a stage; blocks. `keeper` has the say of recovery points. `on_progress`
        is told how many blocks were verified so far; what it raises ends the opening. `super_user` is for
        bundles: see `Attributes`.

        DwcpError: `bad-name`, `limit`, `busy` while another receiver holds the stage, `no-space`, `io`.
        """
        parts = components(wanted.name)
        check_size(wanted.name, size=wanted.size, block_size=wanted.block_size)
        wishes = wanted.wishes if isinstance(wanted, Put) else NO_WISHES
        try:
            kept_by = keeper_of(wanted, keeper)
            if kept_by is not None:
                kept_by.make_room(folder, wanted.name)
            base = kept_by.stage(folder, wanted.name) if kept_by else stage_of(folder, wanted.name)
            done = base.with_suffix(".done")
            target: TargetFile
            if isinstance(wanted, Unpack):
                target = BundleTarget(
                    folder,
                    base.with_suffix(".files"),
                    super_user=super_user,
                    on_progress=on_progress,
                )
            elif kept_by is not None:
                target = kept_by.target(folder, wanted.name, done)
            else:
                in_place = Wish.IN_PLACE in wishes
                target = TargetFile(folder, parts, done, write_devices=write_devices, in_place=in_place)
            base.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            if not target.in_place:
                target.check_mount(base.parent)
            with ExitStack() as held:
                journal_path = base.with_suffix(".journal")
                files = StageFiles(
                    identity=_identity(wanted, wishes),
                    part=base.with_suffix(".part"),
                    journal=Journal(journal_path, wanted.name),
                    is_unended=Wish.UNENDED in wishes,
                    is_synced=not isinstance(wanted, Unpack),
                    has_all_stored=Wish.PREALLOCATE in wishes,
                    on_progress=on_progress,
                    unchanged_root=since.root if since and not since.changes else None,
                )
                held.callback(files.journal.close)
                if kept_by is not None:
                    # An ordinary file keeps its partial data, so that it resumes once there is space.
                    held.push(partial(_remove_if_no_space, files))
                with suppress(OSError):
                    os.setxattr(journal_path, STAGED_NAME, wanted.name.encode())
                opened = target.open(files)
                held.callback(os.close, opened.file)
                if not opened.published and not target.in_place:
                    # Now, and not when all has arrived.
                    target.keep_owner(opened.file)
                if files.has_all_stored and wanted.size and not (opened.published or target.is_device):
                    os.posix_fallocate(opened.file, 0, wanted.size)
                staging = cls(wanted, target, files, opened, since)
                held.pop_all()
                return staging
        except OSError as error:
            raise disk_error(error, wanted.name) from error

    def _goes_on_from(self, since: Since) -> bool:
        if self.block_map.missing or self.block_map.root() != since.root:
            return False
        for start, count in since.changes:
            if start + count > self.blocks:
                raise DwcpError(
                    ErrorCode.MALFORMED,
                    f"CHANGES extends to block {start + count}, but the file has {self.blocks} blocks",
                )
            self.block_map.await_again(start, count)
        return True

    @property
    def is_resumable(self) -> bool:
        """False for a stage that began as the previous disk: the next attempt starts from that disk again."""
        return not self._inherits

    def own_pages(self, index: int) -> OwnPages | None:
        """What a block has before its new content comes; None where the stage began with nothing."""
        return OwnPages(self._file, index * self.wanted.block_size) if self._inherits else None

    def store(self, index: int, data: memoryview, content: bytes) -> None:
        """One that is there already is not written again. DwcpError `no-space` or `io`."""
        with self._writing_to(index, 1):
            if not self.block_map.has(index, 1, content):
                self._refuse_if_published()
                self._write(index, data)
                self.block_map.note(index, 1, content, len(data))

    def store_zeros(self, start: int, count: int) -> None:
        """Blocks of zeros: nothing is written where the stage has a hole anyway."""
        last = self.blocks - 1
        with self._writing_to(start, count):
            if start + count > last and self.block_map.length(last) != self.wanted.block_size:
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
                # Any part of the write may be in the file.
                self._fresh = False
                raise disk_error(error, self.wanted.name) from error

    def _store_zeros(self, start: int, count: int) -> None:
        length = self.block_map.length(start)
        content = zero_digest(length)
        for first, many in self.block_map.unlike(start, count, content):
            self._refuse_if_published()
            index = self._next_written(first, first + many)
            if self._inherits and index < first + many and self._deallocate(first, many):
                index = first + many
            while index < first + many:
                self._write(index, memoryview(bytes(length)))
                index = self._next_written(index + 1, first + many)
            self.block_map.note(first, many, content, 0)

    def _deallocate(self, start: int, count: int) -> bool:
        """Turn a run of blocks into a hole. Returns False if the file system cannot."""
        self.block_map.await_again(start, count)
        with self._writing:
            return punch_hole(self._file, start * self.wanted.block_size, count * self.wanted.block_size)

    def _refuse_if_published(self) -> None:
        """Others see the file, so nothing is written into it. The sender comes back and begins a new stage.
        Where the image is known by then, pages that are the same cost no more than references."""
        if self.published:
            self.target.forget()
            raise DwcpError(
                ErrorCode.IO,
                f"this transfer already stored {self.wanted.name} with different content; send it again",
                retryable=True,
            )

    def _write(self, index: int, data: memoryview) -> None:
        in_hole = self._fresh and self.block_map.next_stored(index, index + 1) > index
        self.block_map.write_over(index)
        at = index * self.wanted.block_size
        write = write_around_zeros if in_hole else write_all
        if self._fragmentation is not None and not self._fragmentation.should_rewrite(at, len(data)):
            write = write_changed_pages
        with self._writing:
            write(self._file, data, at)

    def _next_written(self, index: int, end: int) -> int:
        """The first block from `index` on that may hold something else than zeros, else `end`."""
        if self._fresh:
            # Not every file system tells where its holes are, and there are no other ones here.
            return self.block_map.next_stored(index, end)
        return min(end, next_block(self._file, index, self.wanted.size, self.wanted.block_size))

    def end(self, size: int) -> None:
        """A file that was UNENDED has `size` bytes. DwcpError `malformed` for any other."""
        if not self._unended or self.block_map.ends is not None or size > self.wanted.size:
            raise DwcpError(
                ErrorCode.MALFORMED, "ENDS is valid only for a file of unknown size, and only once"
            )
        self.block_map.end(size)

    @property
    def size(self) -> int:
        """Bytes of the file, as far as they are known."""
        if not self._unended:
            return self.wanted.size
        return self.block_map.durable_bytes if self.block_map.ends is None else self.block_map.ends

    def sync(self) -> list[Run]:
        """Bytes before records. The blocks that are durable now and were not before. DwcpError `no-space` or
        `io`."""
        with self._syncing:
            batch = self.block_map.take_unsynced()
            if self._broken is not None:
                # After a failure the kernel forgets which pages it could not write: a success means nothing
                # now.
                raise self._broken
            if not batch:
                return []
            try:
                if self._is_synced:
                    os.fdatasync(self._file)
                self._journal.append(b"".join(map(journal.record, batch)))
                if self._is_synced:
                    self._journal.sync()
            except OSError as error:
                self._broken = disk_error(error, self.wanted.name)
                raise self._broken from error
            return self.block_map.mark_durable(batch)

    def publish(self, expected: bytes) -> Path:
        """Check the root and give the file its name. Whole or not at all, also across a power cut. DwcpError
        `root-mismatch`, `bad-name` if something else has come to lie there, `io`."""
        wanted = self.wanted
        if self.block_map.missing or self.block_map.root() != expected:
            left = (
                "the destination is partially overwritten"
                if self.target.in_place
                else "the destination was not changed"
            )
            raise DwcpError(
                ErrorCode.ROOT_MISMATCH,
                f"{wanted.name}: checksum mismatch between the received and the sent data; {left}",
            )
        if not self.published:
            self.sync()
            try:
                if self.block_map.ends is not None:
                    os.ftruncate(self._file, self.block_map.ends)
                self.target.put(self._part, self._file, wanted.mode, self._journal, self.block_map.digests)
            except OSError as error:
                raise disk_error(error, wanted.name) from error
            self.published = True
        return self.target.path

    def comes_from(self, origin: Origin, peer: str) -> None:
        """Publish it only as its sender wants. DwcpError `precondition` if that can't be as things are."""
        if not self.published and self.target.is_image:
            self.target.guard(origin, peer=peer, size=self.wanted.size, block_size=self.wanted.block_size)

    def still_to_store(self, stored: int) -> int:
        """Bytes of the disk that are still needed for a file of which `stored` bytes are no holes."""
        if self.target.in_place:
            return 0
        # Not by the blocks that have come: those of zeros take no room, and come first.
        there = os.fstat(self._file).st_blocks * 512
        # The bundle lies there until its files do.
        unpacked = stored if isinstance(self.target, BundleTarget) else 0
        # A file system that compresses stores less than the sender's.
        return min(max(0, stored - there), self.block_map.missing * self.wanted.block_size) + unpacked

    def close(self) -> None:
        """Let go of the files; the stage stays for the next run."""
        # That of a device stays: a sender that did not get FINISHED comes back, and finds every block there.
        if self.published and not self.target.is_device:
            # A journal that stays is of no use and does no harm.
            with suppress(OSError):
                self._journal.remove()
        os.close(self._file)
        self._journal.close()

    def discard(self) -> None:
        """Remove the stage: the transfer will not be taken up again. What was published stays."""
        if self.published:
            return
        if not self.target.in_place:
            self._part.unlink(missing_ok=True)
        self._journal.remove()
