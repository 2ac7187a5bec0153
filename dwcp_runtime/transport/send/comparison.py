"""What of a listing the receiver lacks: whole folders are compared first, then files, one by one."""

from __future__ import annotations

import asyncio
import os
import stat
from collections.abc import Iterator, Sequence
from typing import Final

from dwcp_runtime.transport import directory_digest
from dwcp_runtime.transport.bundle import LARGE_BYTES, NO_TIME, Head
from dwcp_runtime.transport.directory_digest import MOST_MEMBERS
from dwcp_runtime.transport.send.bundle_sender import BundleSender
from dwcp_runtime.transport.send.combined_progress import JointProgress
from dwcp_runtime.transport.send.file_content import content_digest
from dwcp_runtime.transport.send.listing import Folder, Found, Listing, Portion, names_alike
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_BUNDLED

COMPARED_BYTES: Final = 1 << 30
"""Bytes of files that are compared at a time, or one file: when a connection is lost, this begins anew."""

WORTH_COMPARING: Final = 1000
"""Files from which on whole folders are compared first, which takes a few round trips."""

MEMBERS_ASKED: Final = 1024
"""Entries about the members of folders in one bundle, each of up to 8 KiB."""


class Comparison:
    """Small files with the size and time of those at the receiver are the same, unless `checksum` is set."""

    def __init__(
        self, listing: Listing, bundles: BundleSender, joint: JointProgress, *, checksum: bool
    ) -> None:
        self.unchanged = 0
        """Files that the receiver had."""
        self.unchanged_by_time = 0
        """Those of them whose content nobody has compared: size and time are the same."""
        self._listing = listing
        self._bundles = bundles
        self._joint = joint
        self._checksum = checksum

    def note_unchanged(self, sizes: Sequence[int], *, by_time: bool = False) -> None:
        self.unchanged += len(sizes)
        # Of an empty one there is nothing to compare.
        self.unchanged_by_time += len(sizes) - sizes.count(0) if by_time else 0
        self._joint.note_had(sum(sizes))

    async def folders(self, portion: Portion) -> list[Folder]:
        """Find out which folders of an archive are others at the receiver, where that is worth asking. Those
        that are the same forget all but their large files. The result is to be asked about by `members`."""
        listing = self._listing
        if not listing.archive or self._checksum or listing.files < WORTH_COMPARING:
            return []
        asked = [each for each in portion.folders if not (each.outer and each.outer.is_absent)]
        for first in range(0, len(asked), MAX_BUNDLED):
            some = asked[first : first + MAX_BUNDLED]
            outcomes = await self._bundles.ask([listing.compared(each) for each in some], Head.DRY)
            if not self._bundles.knows_trees:
                return []
            for folder in some:
                folder.is_same, folder.different = True, ()
            for index, outcome, theirs in outcomes:
                folder = some[index]
                folder.is_same, folder.is_absent = False, outcome is not Outcome.SAME_SIZE
                folder.different = () if not folder.is_absent and theirs == folder.digest else None
        for folder in portion.folders:
            # Behind a link of that name there may be the same by chance.
            if folder.outer and folder.outer.is_absent:
                folder.is_same, folder.is_absent, folder.different = False, True, None
        self._note_the_same(portion.folders)
        for folder in portion.folders:
            if folder.is_same:
                folder.members = [each for each in folder.members if each[1].st_size >= LARGE_BYTES]
        return [each for each in asked if each.different is None and not each.is_absent]

    def _note_the_same(self, folders: Sequence[Folder]) -> None:
        """Count the small files that aren't known as different, in folders of which that is known."""
        sizes = [
            status.st_size
            for folder in folders
            if (others := folder.different) is not None
            for position, (_, status, _) in enumerate(folder.members)
            if stat.S_ISREG(status.st_mode) and status.st_size < LARGE_BYTES and position not in others
        ]
        self.note_unchanged(sizes, by_time=True)

    async def members(self, folders: Sequence[Folder]) -> None:
        """Of folders that the receiver has, too, find out which members are others there."""
        asked: list[tuple[set[int], int]] = []
        found: list[Found] = []
        for folder in folders:
            names = [os.fsencode(name) for name, _, _ in folder.members]
            # Of names that are one for some file systems, all are looked at.
            entries = [] if names_alike(names) else self._listing.compared_by_member(folder)
            different: set[int] = set()
            if entries:
                folder.different = different
            for number, entry in enumerate(entries):
                asked.append((different, number * MOST_MEMBERS))
                found.append(Found(path=folder.path, entry=entry))
        for start in range(0, len(found), MEMBERS_ASKED):
            for index, _, lacking in await self._bundles.ask(found[start : start + MEMBERS_ASKED], Head.DRY):
                different, first = asked[start + index]
                different.update(first + position for position in directory_digest.places(lacking))
        self._note_the_same(folders)

    async def lacking(self, files: Sequence[Found]) -> list[tuple[Found, bytes]]:
        """Have folders and links made, and hear which files the receiver lacks, each with the digest of what
        lies there if that has the same size."""
        lacking: list[tuple[Found, bytes]] = []
        # The receiver has just made these folders.
        new = [each for each in files if _is_new(each)]
        asked = [each for each in files if not _is_new(each)] if new else files
        first = 0
        while first < len(asked):
            # With the folders around it: a file has no place where one of them could not be made.
            around = asked[first].around()
            some = asked[first : first + MAX_BUNDLED - len(around)]
            lacking += await self._lacking(around, some)
            first += len(some)
        lacking += [(each, b"") for each in new if each.folder and each.folder.is_made]
        if unsure := [each for each in new if not (each.folder and each.folder.is_made)]:
            for each in unsure:
                if each.folder:
                    each.folder.is_absent = False
            lacking += await self.lacking(unsure)
        return lacking

    async def _lacking(self, around: Sequence[Found], files: Sequence[Found]) -> list[tuple[Found, bytes]]:
        found = [*around, *files]
        # Folders stay open to their owner until all is in them.
        asked = [
            each.sent_as(each.entry._replace(mode=each.entry.mode | 0o700)) if each.entry.is_folder else each
            for each in found
        ]
        outcomes = await self._bundles.ask(asked, Head.TELLS, known=len(around))
        told: set[int] = set()
        lacking: dict[int, bytes] = {}
        for index, outcome, detail in outcomes:
            if outcome is not Outcome.CHANGED:
                told.add(index)
            if outcome in (Outcome.LACKING, Outcome.SAME_SIZE):
                lacking[index] = detail
            elif outcome is Outcome.CHANGED and detail != b"attributes":
                folder = found[index].folder
                if folder is not None and found[index].entry.is_folder:
                    folder.is_made = True
        # These have the size and the time of those at the receiver.
        alike = [i for i, each in enumerate(found) if each.entry.is_file and i not in told]
        compared = [i for i in alike if self._checksum or found[i].entry.size >= LARGE_BYTES]
        believed = [found[i].entry.size for i in set(alike).difference(compared)]
        self.note_unchanged(believed, by_time=True)
        others = await self.others([found[i] for i in compared])
        return [(found[i], known) for i, known in lacking.items()] + [
            (found[compared[at]], b"") for at in others
        ]

    async def others(self, files: Sequence[Found]) -> list[int]:
        """The places of those files of which the receiver has another content, or none."""
        others: list[int] = []
        first = 0
        for some in _portions(files):
            for place, is_there in enumerate(await self._are_there(some), first):
                if is_there:
                    self.note_unchanged([files[place].entry.size])
                elif is_there is False:
                    others.append(place)
            first += len(some)
        return others

    async def _are_there(self, files: Sequence[Found]) -> list[bool | None]:
        """Whether the receiver has files with their content; None for what it refuses."""
        asked = [each.sent_as(each.entry._replace(modified=NO_TIME)) for each in files]
        # Both sides read at the same time.
        outcomes, own = await asyncio.gather(
            self._bundles.ask(asked), asyncio.to_thread(self._digests, files)
        )
        found: list[bool | None] = [None] * len(files)
        for at, outcome, known in outcomes:
            if outcome is not Outcome.REFUSED:
                found[at] = known.hex() == own[at]
        return found

    def _digests(self, files: Sequence[Found]) -> list[str | None]:
        """None for what can't be read now: sending it says why."""
        within = self._listing.within
        return [content_digest(each.path, each.entry.size, within=within) for each in files]

    async def displaced(self, files: Sequence[Found]) -> list[Found]:
        """Those that another one has taken the place of: some file systems take two names for one."""
        groups = names_alike([each.entry.name for each in files])
        places = [place for group in groups for place in group]
        displaced: list[Found] = []
        for first in range(0, len(places), MAX_BUNDLED):
            some = places[first : first + MAX_BUNDLED]
            there = dict(zip(some, await self._are_there([files[place] for place in some]), strict=True))
            for group in groups:
                # Where none is known to be there, an older receiver has not looked.
                if any(there.get(place) for place in group):
                    displaced += [files[place] for place in group if there.get(place) is False]
        return displaced


def _portions(files: Sequence[Found]) -> Iterator[list[Found]]:
    """In order, cut after each COMPARED_BYTES."""
    portion: list[Found] = []
    size = 0
    for each in files:
        portion.append(each)
        size += each.entry.size
        if size >= COMPARED_BYTES:
            yield portion
            portion, size = [], 0
    if portion:
        yield portion


def _is_new(found: Found) -> bool:
    """Whether it is a small file in a folder that the receiver hasn't."""
    entry, folder = found.entry, found.folder
    return folder is not None and folder.is_absent and entry.is_file and entry.size < LARGE_BYTES
