"""What of a listing the receiver lacks: whole folders are compared first, then files, one by one."""

from __future__ import annotations

import asyncio
import os
import stat
from collections.abc import Iterator, Sequence
from typing import Final

from dwcp_runtime.transport import directory_digest
from dwcp_runtime.transport.bundle import LARGE_BYTES, NO_TIME, BundleFlags
from dwcp_runtime.transport.directory_digest import MAX_MEMBERS_PER_QUERY
from dwcp_runtime.transport.send.bundle_sender import BundleSender
from dwcp_runtime.transport.send.combined_progress import CombinedProgress
from dwcp_runtime.transport.send.file_content import content_digest
from dwcp_runtime.transport.send.listing import Batch, Listing, LocalDirectory, LocalEntry, colliding_names
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_BUNDLED

COMPARE_BATCH_BYTES: Final = 1 << 30
"""Bytes of files that are compared at a time, or one file: when a connection is lost, this begins anew."""

MIN_FILES_FOR_DIRECTORY_DIGESTS: Final = 1000
"""Files from which on whole folders are compared first, which takes a few round trips."""

MEMBER_QUERIES_PER_BUNDLE: Final = 1024
"""Entries about the members of folders in one bundle, each of up to 8 KiB."""


class Comparison:
    """Small files with the size and time of those at the receiver are the same, unless `checksum` is set."""

    def __init__(
        self, listing: Listing, bundles: BundleSender, progress: CombinedProgress, *, checksum: bool
    ) -> None:
        self.unchanged = 0
        """Files that the receiver had."""
        self.unchanged_by_time = 0
        """Those of them whose content nobody has compared: size and time are the same."""
        self._listing = listing
        self._bundles = bundles
        self._progress = progress
        self._checksum = checksum

    def record_unchanged(self, sizes: Sequence[int], *, by_time: bool = False) -> None:
        self.unchanged += len(sizes)
        # Of an empty one there is nothing to compare.
        self.unchanged_by_time += len(sizes) - sizes.count(0) if by_time else 0
        self._progress.record_already_present(sum(sizes))

    async def compare_directories(self, batch: Batch) -> list[LocalDirectory]:
        """Find out which folders of an archive are others at the receiver, where that is worth asking. Those
        that are the same forget all but their large files. The result is to be asked about by `members`."""
        listing = self._listing
        if not listing.archive or self._checksum or listing.files < MIN_FILES_FOR_DIRECTORY_DIGESTS:
            return []
        queried = [each for each in batch.directories if not (each.parent and each.parent.is_absent)]
        for first in range(0, len(queried), MAX_BUNDLED):
            chunk = queried[first : first + MAX_BUNDLED]
            outcomes = await self._bundles.query(
                [listing.directory_query(each) for each in chunk], BundleFlags.DRY_RUN
            )
            if not self._bundles.supports_trees:
                return []
            for directory in chunk:
                directory.is_unchanged, directory.changed_members = True, ()
            for index, outcome, remote_digest in outcomes:
                directory = chunk[index]
                directory.is_unchanged, directory.is_absent = False, outcome is not Outcome.SAME_SIZE
                directory.changed_members = (
                    () if not directory.is_absent and remote_digest == directory.digest else None
                )
        for directory in batch.directories:
            # Behind a link of that name there may be the same by chance.
            if directory.parent and directory.parent.is_absent:
                directory.is_unchanged, directory.is_absent, directory.changed_members = False, True, None
        self._record_unchanged_members(batch.directories)
        for directory in batch.directories:
            if directory.is_unchanged:
                directory.members = [each for each in directory.members if each[1].st_size >= LARGE_BYTES]
        return [each for each in queried if each.changed_members is None and not each.is_absent]

    def _record_unchanged_members(self, directories: Sequence[LocalDirectory]) -> None:
        """Count the small files that aren't known as different, in folders of which that is known."""
        sizes = [
            status.st_size
            for directory in directories
            if (changed := directory.changed_members) is not None
            for position, (_, status, _) in enumerate(directory.members)
            if stat.S_ISREG(status.st_mode) and status.st_size < LARGE_BYTES and position not in changed
        ]
        self.record_unchanged(sizes, by_time=True)

    async def compare_members(self, directories: Sequence[LocalDirectory]) -> None:
        """Of folders that the receiver has, too, find out which members are others there."""
        queried: list[tuple[set[int], int]] = []
        queries: list[LocalEntry] = []
        for directory in directories:
            names = [os.fsencode(name) for name, _, _ in directory.members]
            # Of names that are one for some file systems, all are looked at.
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
        """Have folders and links made, and hear which files the receiver lacks, each with the digest of what
        lies there if that has the same size."""
        missing: list[tuple[LocalEntry, bytes]] = []
        # The receiver has just made these folders.
        new = [file for file in files if _is_new(file)]
        queried = [file for file in files if not _is_new(file)] if new else files
        first = 0
        while first < len(queried):
            # With the folders around it: a file has no place where one of them could not be made.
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
        # Folders stay open to their owner until all is in them.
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
        # These have the size and the time of those at the receiver.
        same_size_and_time = [i for i, each in enumerate(entries) if each.entry.is_file and i not in reported]
        compared = [i for i in same_size_and_time if self._checksum or entries[i].entry.size >= LARGE_BYTES]
        assumed_unchanged = [entries[i].entry.size for i in set(same_size_and_time).difference(compared)]
        self.record_unchanged(assumed_unchanged, by_time=True)
        different = await self.find_different_content([entries[i] for i in compared])
        return [(entries[i], remote_digest) for i, remote_digest in missing.items()] + [
            (entries[compared[position]], b"") for position in different
        ]

    async def find_different_content(self, files: Sequence[LocalEntry]) -> list[int]:
        """The places of those files of which the receiver has another content, or none."""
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

    async def _contents_match(self, files: Sequence[LocalEntry]) -> list[bool | None]:
        """Whether the receiver has files with their content; None for what it refuses."""
        queried = [each.with_entry(each.entry._replace(modified=NO_TIME)) for each in files]
        # Both sides read at the same time.
        outcomes, local_digests = await asyncio.gather(
            self._bundles.query(queried), asyncio.to_thread(self._digests, files)
        )
        matches: list[bool | None] = [None] * len(files)
        for index, outcome, remote_digest in outcomes:
            if outcome is not Outcome.REFUSED:
                matches[index] = remote_digest.hex() == local_digests[index]
        return matches

    def _digests(self, files: Sequence[LocalEntry]) -> list[str | None]:
        """None for what can't be read now: sending it says why."""
        within = self._listing.served_root
        return [content_digest(each.path, each.entry.size, served_root=within) for each in files]

    async def find_overwritten(self, files: Sequence[LocalEntry]) -> list[LocalEntry]:
        """Those that another one has taken the place of: some file systems take two names for one."""
        groups = colliding_names([each.entry.name for each in files])
        positions = [position for group in groups for position in group]
        overwritten: list[LocalEntry] = []
        for first in range(0, len(positions), MAX_BUNDLED):
            chunk = positions[first : first + MAX_BUNDLED]
            matches = dict(
                zip(chunk, await self._contents_match([files[position] for position in chunk]), strict=True)
            )
            for group in groups:
                # Where none is known to be there, an older receiver has not looked.
                if any(matches.get(position) for position in group):
                    overwritten += [files[position] for position in group if matches.get(position) is False]
        return overwritten


def _split_by_size(files: Sequence[LocalEntry]) -> Iterator[list[LocalEntry]]:
    """In order, cut after each COMPARED_BYTES."""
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
    """Whether it is a small file in a folder that the receiver hasn't."""
    entry, directory = local.entry, local.directory
    return directory is not None and directory.is_absent and entry.is_file and entry.size < LARGE_BYTES
