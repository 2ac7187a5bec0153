"""Find the entries of a listing that the receiver lacks.

Whole directories are compared first, then individual files.
"""

from __future__ import annotations

import asyncio
import os
import stat
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from dwcp_runtime.transport import directory_digest
from dwcp_runtime.transport.bundle import LARGE_BYTES, NO_FLAGS, NO_TIME, BundleFlags
from dwcp_runtime.transport.directory_digest import MAX_MEMBERS_PER_QUERY
from dwcp_runtime.transport.send.bundle_sender import BundleSender
from dwcp_runtime.transport.send.combined_progress import CombinedProgress
from dwcp_runtime.transport.send.file_content import content_digest
from dwcp_runtime.transport.send.listing import Batch, Listing, LocalDirectory, LocalEntry
from dwcp_runtime.transport.spelling import REFUSED, UNIDENTIFIED, colliding_names
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_BUNDLED

COMPARE_BATCH_BYTES: Final = 1 << 30
"""Compare files in batches of about this size, or one larger file. A batch starts over if the connection is
lost.
"""

MIN_FILES_FOR_DIRECTORY_DIGESTS: Final = 1000
"""Compare whole directories first only if there are at least this many files, because it takes a few round
trips.
"""

MEMBER_QUERIES_PER_BUNDLE: Final = 1024
"""The number of member queries in one bundle. Each takes up to 8 KiB."""


class Collision(NamedTuple):
    """Two local entries whose names refer to the same entry at the receiver."""

    lost: LocalEntry
    kept: LocalEntry


class Comparison:
    """Compares local files with the receiver's.

    Small files with the same size and modification time count as unchanged, unless `checksum` is set.
    """

    def __init__(
        self, listing: Listing, bundles: BundleSender, progress: CombinedProgress, *, checksum: bool
    ) -> None:
        self.unchanged = 0
        """The number of files that the receiver already had."""
        self.unchanged_by_time = 0
        """The number of `unchanged` files that matched by size and modification time only, not by content."""
        self._listing = listing
        self._bundles = bundles
        self._progress = progress
        self._checksum = checksum

    def record_unchanged(self, sizes: Sequence[int], *, by_time: bool = False) -> None:
        self.unchanged += len(sizes)
        # An empty file has no content to compare.
        self.unchanged_by_time += len(sizes) - sizes.count(0) if by_time else 0
        self._progress.record_already_present(sum(sizes))

    async def compare_directories(self, batch: Batch) -> list[LocalDirectory]:
        """In archive mode, find out which directories differ at the receiver.

        This is done only if there are enough files to make it worthwhile.

        Unchanged directories drop all members except large files. Return the directories to pass to
        `compare_members`.
        """
        listing = self._listing
        if not listing.archive or self._checksum or listing.files < MIN_FILES_FOR_DIRECTORY_DIGESTS:
            return []
        # The members of a directory that may collide are checked individually, as another may overwrite them.
        queried = [
            each
            for each in batch.directories
            if not (each.may_collide or (each.parent and each.parent.is_absent))
        ]
        for first in range(0, len(queried), MAX_BUNDLED):
            chunk = queried[first : first + MAX_BUNDLED]
            outcomes = await self._bundles.query(
                [listing.directory_query(each) for each in chunk], BundleFlags.DRY_RUN
            )
            for directory in chunk:
                directory.is_unchanged, directory.changed_members = True, ()
            for index, outcome, remote_digest in outcomes:
                directory = chunk[index]
                directory.is_unchanged, directory.is_absent = False, outcome is not Outcome.SAME_SIZE
                directory.changed_members = (
                    () if not directory.is_absent and remote_digest == directory.digest else None
                )
        for directory in batch.directories:
            # If the parent is a symlink at the receiver, its target may contain an identical directory by
            # chance.
            if directory.parent and directory.parent.is_absent:
                directory.is_unchanged, directory.is_absent, directory.changed_members = False, True, None
        self._record_unchanged_members(batch.directories)
        for directory in batch.directories:
            if directory.is_unchanged:
                directory.members = [each for each in directory.members if each[1].st_size >= LARGE_BYTES]
        return [each for each in queried if each.changed_members is None and not each.is_absent]

    def _record_unchanged_members(self, directories: Sequence[LocalDirectory]) -> None:
        """Count the unchanged small files in those directories whose changed members are known."""
        sizes = [
            status.st_size
            for directory in directories
            if (changed := directory.changed_members) is not None
            for position, (_, status, _) in enumerate(directory.members)
            if stat.S_ISREG(status.st_mode) and status.st_size < LARGE_BYTES and position not in changed
        ]
        self.record_unchanged(sizes, by_time=True)

    async def compare_members(self, directories: Sequence[LocalDirectory]) -> None:
        """Find out which members differ in directories that exist on both sides."""
        queried: list[tuple[set[int], int]] = []
        queries: list[LocalEntry] = []
        for directory in directories:
            names = [os.fsencode(name) for name, _, _ in directory.members]
            # If some names could collide on a case-insensitive file system, check every member individually.
            entries = [] if colliding_names(names) else self._listing.member_queries(directory)
            different: set[int] = set()
            if entries:
                directory.changed_members = different
            for number, entry in enumerate(entries):
                queried.append((different, number * MAX_MEMBERS_PER_QUERY))
                queries.append(LocalEntry(path=directory.path, entry=entry))
        for start in range(0, len(queries), MEMBER_QUERIES_PER_BUNDLE):
            for index, _, bitmap in await self._bundles.query(
                queries[start : start + MEMBER_QUERIES_PER_BUNDLE], BundleFlags.DRY_RUN
            ):
                different, first = queried[start + index]
                different.update(first + position for position in directory_digest.bitmap_positions(bitmap))
        self._record_unchanged_members(directories)

    async def find_missing(self, files: Sequence[LocalEntry]) -> list[tuple[LocalEntry, bytes]]:
        """Have the receiver create directories and links, and return the files that it lacks.

        Each file comes with the digest of the receiver's version, if that has the same size.
        """
        missing: list[tuple[LocalEntry, bytes]] = []
        # These files are in directories that the receiver is only now creating.
        new = [file for file in files if _is_new(file)]
        queried = [file for file in files if not _is_new(file)] if new else files
        first = 0
        while first < len(queried):
            # Include the ancestors, because a file cannot be stored if one of them could not be created.
            ancestors = queried[first].ancestors()
            chunk = queried[first : first + MAX_BUNDLED - len(ancestors)]
            missing += await self._find_missing_in_bundle(ancestors, chunk)
            first += len(chunk)
        missing += [(file, b"") for file in new if file.directory and file.directory.is_created]
        if unsure := [file for file in new if not (file.directory and file.directory.is_created)]:
            for file in unsure:
                if file.directory:
                    file.directory.is_absent = False
            missing += await self.find_missing(unsure)
        return missing

    async def _find_missing_in_bundle(
        self, ancestors: Sequence[LocalEntry], files: Sequence[LocalEntry]
    ) -> list[tuple[LocalEntry, bytes]]:
        entries = [*ancestors, *files]
        # Directories stay fully accessible to their owner until all their members have arrived.
        queried = [
            each.with_entry(each.entry._replace(mode=each.entry.mode | 0o700))
            if each.entry.is_directory
            else each
            for each in entries
        ]
        outcomes = await self._bundles.query(
            queried, BundleFlags.REPORT_CHANGES, context_count=len(ancestors)
        )
        reported: set[int] = set()
        missing: dict[int, bytes] = {}
        for index, outcome, detail in outcomes:
            if outcome is not Outcome.CHANGED:
                reported.add(index)
            if outcome in (Outcome.MISSING, Outcome.SAME_SIZE):
                missing[index] = detail
            elif outcome is Outcome.CHANGED and detail != b"attributes":
                directory = entries[index].directory
                if directory is not None and entries[index].entry.is_directory:
                    directory.is_created = True
        # These files have the same size and modification time at the receiver.
        same_size_and_time = [i for i, each in enumerate(entries) if each.entry.is_file and i not in reported]
        compared = [i for i in same_size_and_time if self._checksum or entries[i].entry.size >= LARGE_BYTES]
        assumed_unchanged = [entries[i].entry.size for i in set(same_size_and_time).difference(compared)]
        self.record_unchanged(assumed_unchanged, by_time=True)
        different = await self.find_different_content([entries[i] for i in compared])
        return [(entries[i], remote_digest) for i, remote_digest in missing.items()] + [
            (entries[compared[position]], b"") for position in different
        ]

    async def find_different_content(self, files: Sequence[LocalEntry]) -> list[int]:
        """Return the indices of the files that are missing or have different content at the receiver."""
        different: list[int] = []
        first = 0
        for chunk in _split_by_size(files):
            for position, matches in enumerate(await self._contents_match(chunk), first):
                if matches:
                    self.record_unchanged([files[position].entry.size])
                elif matches is False:
                    different.append(position)
            first += len(chunk)
        return different

    async def find_present(self, files: Sequence[LocalEntry]) -> list[LocalEntry]:
        """Return the files whose content the receiver has.

        Unlike `find_different_content`, this reads only the files that have the same size on both sides.
        """
        present: list[LocalEntry] = []
        for chunk in _split_by_size(files):
            queried = [each.with_entry(each.entry._replace(modified=NO_TIME)) for each in chunk]
            for index, outcome, remote_digest in await self._bundles.query(queried, BundleFlags.DRY_RUN):
                if outcome is Outcome.SAME_SIZE:
                    (local_digest,) = await asyncio.to_thread(self._digests, [chunk[index]])
                    if local_digest == remote_digest.hex():
                        present.append(chunk[index])
        self.record_unchanged([each.entry.size for each in present])
        return present

    async def _contents_match(
        self, files: Sequence[LocalEntry], flags: BundleFlags = NO_FLAGS
    ) -> list[bool | None]:
        """Return for each file whether the receiver has the same content, or None if it refused the file."""
        queried = [each.with_entry(each.entry._replace(modified=NO_TIME)) for each in files]
        # Both sides read their files concurrently.
        outcomes, local_digests = await asyncio.gather(
            self._bundles.query(queried, flags), asyncio.to_thread(self._digests, files)
        )
        matches: list[bool | None] = [None] * len(files)
        for index, outcome, remote_digest in outcomes:
            if outcome is not Outcome.REFUSED:
                matches[index] = remote_digest.hex() == local_digests[index]
        return matches

    def _digests(self, files: Sequence[LocalEntry]) -> list[str | None]:
        """Return each file's digest, or None if it is unreadable.

        The error is reported when the file is sent.
        """
        within = self._listing.boundary
        return [content_digest(each.path, each.entry.size, boundary=within) for each in files]

    async def find_collisions(self, entries: Sequence[LocalEntry]) -> list[Collision]:
        """Return the sent entries that share their entry at the receiver with another one."""
        # An entry is listed twice if it was sent again after a removal.
        unique = list({each.entry.name: each for each in entries}.values())
        groups = [
            [unique[index] for index in group]
            for group in colliding_names(each.entry.name for each in unique)
        ]
        members = [each for group in groups for each in group]
        found = await self._bundles.look_up([os.fsdecode(each.entry.name) for each in members])
        intact = await self._find_intact(members)
        collisions: list[Collision] = []
        for group in groups:
            kept = next((each for each in group if intact.get(each.entry.name)), None)
            # Identical files and merged directories are intact, so only a lookup shows that they collide.
            owners: dict[tuple[bytes, bytes], LocalEntry] = {}
            for each in sorted(group, key=lambda each: not intact.get(each.entry.name)):
                stored = found.get(os.fsdecode(each.entry.name), UNIDENTIFIED)
                owner = owners.setdefault((each.entry.name.rpartition(b"/")[0], stored), each)
                if stored not in (UNIDENTIFIED, REFUSED) and owner is not each:
                    collisions.append(Collision(each, owner))
                elif kept is not None and intact.get(each.entry.name) is False:
                    collisions.append(Collision(each, kept))
        return collisions

    async def _find_intact(self, entries: Sequence[LocalEntry]) -> dict[bytes, bool | None]:
        """Return for each name whether the receiver has the entry as it was sent, or None if unknown."""
        others = [each.entry for each in entries if not each.entry.is_file]
        intact: dict[bytes, bool | None] = {}
        outcomes = await self._bundles.preview(others)
        for index, entry in enumerate(others):
            intact[entry.name] = outcomes.get(index) in (None, (Outcome.CHANGED, b"attributes"))
        files = [each for each in entries if each.entry.is_file]
        for first in range(0, len(files), MAX_BUNDLED):
            chunk = files[first : first + MAX_BUNDLED]
            names = [each.entry.name for each in chunk]
            # Use a dry run, so that the comparison does not replace an entry that has taken a file's place.
            intact |= zip(names, await self._contents_match(chunk, BundleFlags.DRY_RUN), strict=True)
        return intact


def _split_by_size(files: Sequence[LocalEntry]) -> Iterator[list[LocalEntry]]:
    """Split `files` in order, ending each batch once it reaches COMPARE_BATCH_BYTES."""
    batch: list[LocalEntry] = []
    size = 0
    for file in files:
        batch.append(file)
        size += file.entry.size
        if size >= COMPARE_BATCH_BYTES:
            yield batch
            batch, size = [], 0
    if batch:
        yield batch


def _is_new(local: LocalEntry) -> bool:
    """Return whether this is a small file in a directory that the receiver does not have."""
    entry, directory = local.entry, local.directory
    return directory is not None and directory.is_absent and entry.is_file and entry.size < LARGE_BYTES
