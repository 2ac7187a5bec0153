"""Send directories and multiple files.

The receiver reports which files it lacks. Small files are then sent in bundles, and each large file as a
separate transfer. A file is large from 8 MiB.
"""

from __future__ import annotations

import asyncio
import os
import stat
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any, Final

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.transport.bundle import LARGE_BYTES, ContentMode, Entry, substitute_name
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.lifetime import Lifetime
from dwcp_runtime.transport.path_confinement import NamedPaths
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query.client import QueryClient
from dwcp_runtime.transport.removal import RemovalPlan, Tree, empty_source_reason, is_below, member_name
from dwcp_runtime.transport.send.batch_prefetcher import BatchPrefetcher
from dwcp_runtime.transport.send.bundle_sender import BundleItem, BundleSender
from dwcp_runtime.transport.send.changes import Change
from dwcp_runtime.transport.send.combined_progress import CombinedProgress
from dwcp_runtime.transport.send.comparison import Comparison
from dwcp_runtime.transport.send.file_content import (
    READ_AHEAD_FILES,
    content_digest,
    read_ahead,
    read_small_file,
)
from dwcp_runtime.transport.send.filters import Filters
from dwcp_runtime.transport.send.listing import (
    Batch,
    Listing,
    LocalDirectory,
    LocalEntry,
    SkippedEntry,
    SourcePath,
)
from dwcp_runtime.transport.send.mirror import MirrorPlanner
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.spelling import colliding_names, collision_reason
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_BUNDLED

BUNDLE_BYTES: Final = 32 << 20
"""Bytes of file content in one bundle, which is held in memory. The last file may exceed this limit."""

MAX_CONCURRENT_LARGE_FILES: Final = 4
"""Send several large files at once, because each one spends a few round trips on starting and finishing."""

_PER_FILE_ERRORS: Final = frozenset(
    {ErrorCode.SOURCE_CHANGED, ErrorCode.BAD_NAME, ErrorCode.LIMIT, ErrorCode.IO, ErrorCode.ROOT_MISMATCH}
)
"""Errors that affect only one file. The other files are still sent."""


class MultiFileSender:
    """Sends `sources`, which are pairs of a local path and a name at the receiver. Call `run` only once.

    Entries that could not be transferred are listed in `skipped`. Unless the request has a boundary, only the
    sources and their contents are read.

    Memory use is a few listing batches and three bundles, regardless of the number of files. In addition, the
    sender remembers files with several hard links, the entries to remove and, with `list_changes`, a few
    bytes per change.

    Args:
        request: The transfer options, and the name of the transfer as a whole.
        archive: Preserve attributes, and treat small files with the same size and modification time as
            unchanged.
        checksum: Compare small files by content, even in archive mode.
        filters: Patterns for the entries to exclude.
        dry_run: Send nothing, and record in `changes` what would be sent.
        list_changes: Record the changes at the receiver in `changes`.
        max_deletes: If set, remove entries that only the receiver has in the sent directories, provided that
            there are no more than this many.
    """

    def __init__(
        self,
        request: SendRequest,
        sources: Sequence[tuple[str, str]],
        *,
        archive: bool,
        checksum: bool = False,
        filters: Filters | None = None,
        dry_run: bool = False,
        list_changes: bool = True,
        max_deletes: int | None = None,
        dial: Dial,
    ) -> None:
        boundary = request.boundary or NamedPaths(path for path, _ in sources)
        request = self._request = replace(request, boundary=boundary)
        self._sources = [SourcePath.from_argument(*each) for each in sources]
        self._dry_run = dry_run
        self._max_deletes = max_deletes
        filters = filters or Filters()
        self._listing = Listing(archive=archive, filters=filters, boundary=boundary)
        self._lifetime = Lifetime()
        self._progress = CombinedProgress(name=request.name, peer=request.peer)
        self._bundles = BundleSender(
            request,
            self._listing,
            dry_run=dry_run,
            list_changes=list_changes,
            dial=dial,
            progress=self._progress,
        )
        self._comparison = Comparison(self._listing, self._bundles, self._progress, checksum=checksum)
        self._query_client = QueryClient(dial=dial, peer=request.peer, retry_timeout=request.retry_timeout)
        self._mirror = MirrorPlanner(
            self._query_client,
            self._bundles,
            self._sources,
            filters,
            follows_symlinks=not archive,
            is_download=request.is_download,
        )
        self._disk_lock = asyncio.Lock()
        self._removal = RemovalPlan()
        self._blocked: set[bytes] = set()
        """Names that cannot be sent yet, or at all, because another entry is in the way at the receiver."""
        self._mirrored: dict[str, LocalEntry] = {}
        """Directories from which entries will be removed, and their ancestors. Their attributes are set
        last.
        """
        self._sending: asyncio.Task[None] | None = None
        """The task that sends the latest bundle. The next bundle is read in the meantime."""
        self._colliding: list[LocalEntry] = []
        """Entries whose names could collide with others on some file systems."""
        names = [os.fsencode(each.name) for each in self._sources]
        self._colliding_names = {names[index] for group in colliding_names(names) for index in group}
        """Names that belong in `_colliding`. A directory's own entry may come in a later batch."""
        self._deleted: list[int] = []
        """The sizes of the listed files that were deleted before they could be read."""

    @property
    def error(self) -> DwcpError | None:
        """The error with which the transfer failed, if any."""
        return self._lifetime.error

    @property
    def files(self) -> int:
        return self._listing.files - len(self._deleted)

    @property
    def unchanged(self) -> int:
        return self._comparison.unchanged

    @property
    def unchanged_by_time(self) -> int:
        """The number of `unchanged` files that matched by size and modification time only, not by content."""
        return self._comparison.unchanged_by_time

    @property
    def changes(self) -> Iterable[tuple[str, Change]]:
        """The changes at the receiver, by their names at the receiver."""
        return self._bundles.changes

    @property
    def skipped(self) -> list[SkippedEntry]:
        return [*self._listing.skipped, *self._bundles.skipped]

    async def run(self) -> Progress:
        """Send everything and return the final progress; see also `skipped`.

        Only CancelledError is raised.
        """
        await self._lifetime.run(self._run())
        return self.progress()

    async def _run(self) -> None:
        try:
            await self._synchronize()
            await self._bundles.connections.close()
        finally:
            self._bundles.connections.abort()

    async def _synchronize(self) -> None:
        try:
            await self._send_all(self._sources)
            if self._max_deletes is not None:
                await self._remove(self._spare_mirrors_of_empty_sources().limited(self._max_deletes))
            await self._wait_for_bundle()
        finally:
            if self._sending is not None:
                self._sending.cancel()
                await asyncio.gather(self._sending, return_exceptions=True)
        self._progress.size = self._listing.size - sum(self._deleted)
        if self._listing.is_empty and self.skipped:
            raise DwcpError(ErrorCode.IO, "nothing could be sent")
        if not self._dry_run:
            for lost, kept in await self._comparison.find_collisions(self._colliding):
                self._bundles.skip(lost.path, collision_reason(kept.path))

    async def _send_all(self, sources: Iterable[SourcePath]) -> None:
        """Run the pipeline.

        While one batch is sent, the receiver compares the next one, and further batches are listed.
        """
        batches = self._listing.batches(sources)
        prefetcher = BatchPrefetcher(lambda: self._run_disk_work(next, batches, None))
        comparing = asyncio.ensure_future(self._next_compared_batch(prefetcher))
        try:
            while (batch := await comparing) is not None:
                comparing = asyncio.ensure_future(self._next_compared_batch(prefetcher))
                await self._send_batch(batch)
        finally:
            comparing.cancel()
            await asyncio.gather(comparing, prefetcher.close(), return_exceptions=True)

    async def _next_compared_batch(self, prefetcher: BatchPrefetcher) -> Batch | None:
        """Return the next batch to send, after comparing its directories with the receiver's.

        Each step takes round trips. If little has changed, several batches are therefore queried at once, and
        their remaining entries are merged into one batch.
        """
        batch = await prefetcher.next()
        if batch is None:
            return None
        joined, changed = Batch(), list[LocalDirectory]()
        while batch is not None:
            self._progress.size = self._listing.size
            changed += await self._comparison.compare_directories(batch)
            joined.merge(batch)
            batch = None if joined.is_full else await prefetcher.next(merge_ready=True)
        await self._comparison.compare_members(changed)
        return joined

    async def _run_disk_work[T](self, work: Callable[..., T], *args: Any) -> T:
        """List or read files in a worker thread, one call at a time.

        Two threads would contend for the GIL at every file, which is slower than waiting.
        """
        async with self._disk_lock:
            return await asyncio.to_thread(work, *args)

    async def _send_batch(self, batch: Batch) -> None:
        await self._send_changes(batch)
        for directory in batch.directories:
            # Free the members. The directory itself is still referenced as a parent.
            directory.members = []

    async def _send_changes(self, batch: Batch) -> None:
        entries = self._listing.expand(batch)
        if self._max_deletes is not None:
            await self._plan_removal(batch)
        if self._blocked:
            entries = [each for each in entries if not is_below(each.entry.name, self._blocked)]
        missing = await self._comparison.find_missing(entries)
        self._remember_colliding(batch, entries)
        if linked := [] if self._dry_run else [each for each in missing if each[0].hard_link_to]:
            await self._send_contents([each for each in missing if not each[0].hard_link_to])
            missing = await self._link(linked)
        await self._send_contents(missing, batch.completed)

    def _remember_colliding(self, batch: Batch, entries: Sequence[LocalEntry]) -> None:
        """Remember the entries whose names could collide with others on some file systems."""
        names = [each.entry.name for each in entries]
        subdirectories = {
            os.fsencode(member_name(directory.name, name))
            for directory in batch.directories
            for name, status, _ in directory.members
            if stat.S_ISDIR(status.st_mode)
        }
        names += subdirectories.difference(names)
        self._colliding_names.update(names[index] for group in colliding_names(names) for index in group)
        self._colliding += [
            each
            for each in entries
            if each.entry.name in self._colliding_names or (each.directory and each.directory.may_collide)
        ]

    async def _send_contents(
        self, missing: Sequence[tuple[LocalEntry, bytes]], completed: Sequence[LocalDirectory] = ()
    ) -> None:
        """Send files, and set the attributes of `completed` directories.

        Each file is given with the digest that the receiver reported.
        """
        large = [each for each, _ in missing if each.entry.size >= LARGE_BYTES]
        if self._dry_run:
            for index in await self._comparison.find_different_content(large):
                self._bundles.record_change(large[index].entry.name, Change.CONTENT)
        last = [] if self._dry_run else await self._send_large_files(large)
        small = deque(
            [(each, remote_digest) for each, remote_digest in missing if each.entry.size < LARGE_BYTES]
        )
        items = await self._next_bundle(small)
        while small:
            # Read the next bundle while the previous one is being sent.
            await self._start_bundles(items)
            items = await self._next_bundle(small)
        last += [each for directory in completed if (each := self._entry_to_restore(directory))]
        await self._start_bundles([*items, *((each, b"") for each in last)])

    async def _link(self, files: Sequence[tuple[LocalEntry, bytes]]) -> list[tuple[LocalEntry, bytes]]:
        """Have the receiver create hard links, and return the files whose content must be sent instead."""
        await self._wait_for_bundle()
        missing: list[tuple[LocalEntry, bytes]] = []
        for first in range(0, len(files), MAX_BUNDLED):
            chunk = files[first : first + MAX_BUNDLED]
            indices = await self._bundles.link([each for each, _ in chunk])
            missing += [chunk[index] for index in indices]
            for index in set(range(len(chunk))).difference(indices):
                local, remote_digest = chunk[index]
                self._progress.record_sent(local.entry.size)
                if (
                    not remote_digest
                    or content_digest(local.path, local.entry.size, follow=False) != remote_digest.hex()
                ):
                    self._bundles.record_change(local.entry.name, Change.CONTENT)
        return missing

    def _entry_to_restore(self, directory: LocalDirectory) -> LocalEntry | None:
        """Return the entry that restores a directory's attributes, or None if nothing has changed them."""
        local = directory.local_entry
        if local is None or not self._listing.archive or directory.name in self._mirrored:
            return None
        if is_below(local.entry.name, self._blocked):
            return None
        is_touched = local.entry.name in self._bundles.touched
        self._bundles.touched.discard(local.entry.name)
        return local if is_touched or local.entry.mode & 0o700 != 0o700 else None

    async def _start_bundles(self, items: Sequence[BundleItem]) -> None:
        """Start sending `items` in bundles, each after the previous bundle has arrived."""
        for first in range(0, len(items), MAX_BUNDLED):
            await self._wait_for_bundle()
            self._sending = asyncio.ensure_future(self._send_bundle(items[first : first + MAX_BUNDLED]))

    async def _wait_for_bundle(self) -> None:
        if self._sending is not None:
            await self._sending

    async def _plan_removal(self, batch: Batch) -> None:
        """Record what to remove from the batch's directories, and which entries must wait for that."""
        plan = await self._mirror.plan(batch.directories)
        self._removal.add(plan)
        self._blocked |= {os.fsencode(name) for name in (*plan.refused, *(each.name for each in plan.before))}
        inside = {each.name.rpartition("/")[0] for each in (*plan.before, *plan.after)}
        for directory in batch.directories:
            if directory.name in inside and directory.local_entry:
                ancestors = [*directory.local_entry.ancestors(), directory.local_entry]
                self._mirrored |= {os.fsdecode(each.entry.name): each for each in ancestors}

    def _spare_mirrors_of_empty_sources(self) -> RemovalPlan:
        """Return the removal plan without what an empty source would remove, and report those sources."""
        plan = self._removal
        for source in self._listing.empty_sources:
            if len((rest := plan.outside(source.name)).names) < len(plan.names):
                self._bundles.skip(source.path, empty_source_reason(is_download=self._request.is_download))
                plan = rest
        return plan

    def _skip_unless_deleted(self, local: LocalEntry, reason: str) -> None:
        """Report a file that could not be read, unless it was deleted after it was listed."""
        if self._listing.was_deleted(local.path):
            self._deleted.append(local.entry.size)
        else:
            self._bundles.skip(local.path, reason)

    async def _remove(self, removal: RemovalPlan) -> None:
        """Remove the entries that only the receiver has, and send the entries that they were blocking."""
        if removal.reason:
            self._bundles.skip("--delete", removal.reason)
        self._bundles.changes.removed |= {os.fsencode(each) for each in removal.names}
        refused = removal.refused | dict(await self._remove_trees(removal.before))
        for name, reason in refused.items():
            self._bundles.skip(name, reason)
        self._blocked = {os.fsencode(name) for name in refused}
        waiting = [
            descendant
            for tree in removal.before
            if tree.name not in refused
            for source in self._sources
            if (descendant := source.descendant(tree.name)) is not None and os.path.lexists(descendant.path)
        ]
        files, size = self._listing.files, self._listing.size
        if self._dry_run:
            for batch in self._listing.batches(waiting):
                for each in self._listing.expand(batch):
                    change = Change.CONTENT if each.entry.is_file else Change.NEW
                    self._bundles.record_change(each.entry.name, change)
        else:
            await self._send_all(waiting)
        # These files were already counted.
        self._listing.files, self._listing.size = files, size
        self._progress.size = size
        await self._wait_for_bundle()
        for name, reason in await self._remove_trees(removal.after):
            self._bundles.skip(name, reason)
        if self._listing.archive:
            await self._start_bundles([(each, b"") for each in self._mirrored.values()])

    async def _remove_trees(self, trees: Sequence[Tree]) -> list[tuple[str, str]]:
        """Remove trees at the receiver, and return the names that were not removed, each with the reason."""
        if self._dry_run or not trees:
            return []
        refused = (await self._query_client.remove(trees)).refused
        names = {name for name, _ in refused}
        roots = {os.fsencode(tree.name) for tree in trees if tree.name in names}
        changes = self._bundles.changes
        changes.removed = {name for name in changes.removed if not is_below(name, roots)}
        return refused

    async def _next_bundle(self, small: deque[tuple[LocalEntry, bytes]]) -> list[BundleItem]:
        """Take the files for the next bundle from `small`, which pairs each file with the receiver's digest.

        In archive mode, a file whose content the receiver already has is included without content, to set its
        attributes.
        """
        items, unchanged_sizes = await self._run_disk_work(self._read_bundle, small)
        self._comparison.record_unchanged(unchanged_sizes)
        for local, _ in items:
            if local.entry.content is ContentMode.INLINE:
                self._bundles.record_change(local.entry.name, Change.CONTENT)
        return items

    def _read_bundle(self, small: deque[tuple[LocalEntry, bytes]]) -> tuple[list[BundleItem], list[int]]:
        """Do the disk work of `_next_bundle`.

        Also return the sizes of the files that the receiver already has.
        """
        items: list[BundleItem] = []
        unchanged_sizes: list[int] = []
        size, ahead, follow = 0, 0, not self._listing.archive
        while small and size < BUNDLE_BYTES and len(items) < MAX_BUNDLED:
            if not ahead:
                read_ahead((each.path for each, _ in islice(small, READ_AHEAD_FILES)), follow=follow)
            ahead = (ahead + 1) % READ_AHEAD_FILES
            local, remote_digest = small.popleft()
            try:
                status, content = read_small_file(local.path, follow=follow, boundary=self._request.boundary)
            except OSError as error:
                self._skip_unless_deleted(local, (error.strerror or str(error)).lower())
                continue
            is_present, length = (
                bool(remote_digest) and digest(memoryview(content)) == remote_digest,
                len(content),
            )
            if is_present:
                unchanged_sizes.append(length)
                if not self._listing.archive:
                    continue
                content = b""
            kind = ContentMode.PRESENT if is_present else ContentMode.INLINE
            entry = (
                local.entry.with_status(status, kind)
                if self._listing.archive
                else local.entry._replace(size=length, content=kind)
            )
            items.append((local.with_entry(entry), content))
            size += len(content)
        return items, unchanged_sizes

    async def _send_bundle(self, items: Sequence[BundleItem]) -> None:
        if self._dry_run:
            return
        for index, outcome, _ in await self._bundles.send(items, carries_content=True):
            if outcome is not Outcome.REFUSED:
                self._bundles.skip(
                    items[index][0].path,
                    "the file was modified at the receiver during the transfer; send it again",
                )
        self._progress.record_sent(sum(len(content) for _, content in items))

    async def _send_large_files(self, files: Sequence[LocalEntry]) -> list[LocalEntry]:
        """Send the files that the receiver lacks, and return those that still need an entry in a bundle."""
        # A download keeps no index of its directory, so a separate transfer would carry the whole file again.
        present = await self._comparison.find_present(files) if self._request.is_download else []
        names = {each.entry.name for each in present}
        entries = await self._send_separately([each for each in files if each.entry.name not in names])
        if self._listing.archive:
            entries += [each.with_entry(each.entry._replace(content=ContentMode.PRESENT)) for each in present]
        return entries

    async def _send_separately(self, files: Sequence[LocalEntry]) -> list[LocalEntry]:
        """Send each file as a separate transfer, and return those that still need an entry in a bundle."""
        if self._request.rate_limit or self._request.current_rate_limit():
            await self._wait_for_bundle()
        # A rate limit applies to all files together, so send them one at a time.
        low, high = self._request.streams
        concurrency = (
            1
            if self._request.rate_limit or self._request.current_rate_limit()
            else max(1, min(MAX_CONCURRENT_LARGE_FILES, len(files), high))
        )
        request = replace(self._request, streams=(max(1, low // concurrency), high // concurrency))
        slots = asyncio.Semaphore(concurrency)
        async with asyncio.TaskGroup() as group:
            sending = [group.create_task(self._send_large(local, request, slots)) for local in files]
        entries = [task.result() for task in sending]
        return [local.with_entry(entry) for local, entry in zip(files, entries, strict=True) if entry]

    async def _send_large(
        self, local: LocalEntry, request: SendRequest, slots: asyncio.Semaphore
    ) -> Entry | None:
        """Send one file separately.

        Return the bundle entry that sets its attributes or its real name, if one is needed.
        """
        entry = local.entry
        name = os.fsdecode(entry.name)
        is_printable = name.isprintable()
        if not is_printable:
            name = substitute_name(entry.name).decode()
        async with slots:
            sender = await self._bundles.run(
                replace(request, path=Path(local.path), name=name), carries_content=True
            )
        if (error := sender.error) is not None:
            if error.code in _PER_FILE_ERRORS:
                await asyncio.to_thread(self._skip_unless_deleted, local, error.display_message)
                return None
            raise error
        self._progress.record_sent(entry.size)
        if sender.progress().wire or not entry.size:
            self._bundles.record_change(entry.name, Change.CONTENT)
        else:
            self._comparison.unchanged += 1
        if self._listing.archive and sender.status is not None:
            # The file may have changed since it was listed.
            entry = entry.with_status(sender.status, entry.content)
        if not is_printable:
            return entry._replace(content=ContentMode.PRESENT, link=os.fsencode(name))
        return entry._replace(content=ContentMode.PRESENT) if self._listing.archive else None

    def progress(self) -> Progress:
        combined = self._progress.snapshot(self._lifetime.elapsed)
        return replace(combined, **self._lifetime.progress_fields()) if self._lifetime.ended else combined
