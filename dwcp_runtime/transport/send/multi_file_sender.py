"""Sending folders and many files: the receiver says what it lacks, small files travel in bundles, and each
large one as a transfer of its own."""

from __future__ import annotations

import asyncio
import os
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import Any, Final, TypeVar

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.transport.bundle import LARGE_BYTES, Content, Entry, unsayable
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.lifetime import Lifetime
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query.client import Asker
from dwcp_runtime.transport.removal import Plan, Tree, is_below
from dwcp_runtime.transport.send.batch_prefetcher import LookAhead
from dwcp_runtime.transport.send.bundle_sender import BundleSender, Item
from dwcp_runtime.transport.send.changes import Change
from dwcp_runtime.transport.send.combined_progress import JointProgress
from dwcp_runtime.transport.send.comparison import Comparison
from dwcp_runtime.transport.send.file_content import AHEAD, content_digest, content_of, read_ahead
from dwcp_runtime.transport.send.filters import Filters
from dwcp_runtime.transport.send.listing import Folder, Found, Left, Listing, Portion, Source, names_alike
from dwcp_runtime.transport.send.mirror import Mirror
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode, LacksError, NoBundlesError
from dwcp_runtime.transport.wire.frames import Outcome
from dwcp_runtime.transport.wire.limits import MAX_BUNDLED

T = TypeVar("T")

BUNDLE_BYTES: Final = 32 << 20
"""Bytes of files in one bundle, which lies in memory; the last file may go beyond."""

LARGE_AT_A_TIME: Final = 4
"""Large files that are sent at a time: each spends a few round trips on its beginning and end."""

_ONE_FILE: Final = frozenset(
    {ErrorCode.SOURCE_CHANGED, ErrorCode.BAD_NAME, ErrorCode.LIMIT, ErrorCode.IO, ErrorCode.ROOT_MISMATCH}
)
"""Errors that concern a single file: the others go on."""

_OLDER: Final = "the receiver runs an older version that accepts only regular files"


class ManySender:
    """Sends `sources`, paths with their names at the receiver. `request` says how, and what to call all of
    it. `run` may be called once. What didn't get there is in `left`.

    What `filters` leave out isn't sent. If it is `dry`, nothing is: `changes` has what would be.

    With `deletes`, what only the receiver has in the folders that are sent is removed, if there is no more
    of it than so many files and folders.

    Of an `archive`, small files with the size and time of those at the receiver are taken as the same, unless
    `checksum` is set.

    Memory is that of a few portions of the listing and of three bundles, however many files there are. Beside
    that it remembers files with several names, what is to be removed, and if it `lists` changes a few bytes
    of each."""

    def __init__(
        self,
        request: SendRequest,
        sources: Sequence[tuple[str, str]],
        *,
        archive: bool,
        checksum: bool = False,
        filters: Filters | None = None,
        dry: bool = False,
        lists: bool = True,
        deletes: int | None = None,
        dial: Dial,
    ) -> None:
        self._request = request
        self._sources = [Source.typed(*each) for each in sources]
        self._dry = dry
        self._deletes = deletes
        filters = filters or Filters()
        self._listing = Listing(archive=archive, filters=filters, within=request.within)
        self._lifetime = Lifetime()
        self._joint = JointProgress(name=request.name, peer=request.peer)
        self._bundles = BundleSender(
            request, self._listing, dry=dry, lists=lists, dial=dial, joint=self._joint
        )
        self._comparison = Comparison(self._listing, self._bundles, self._joint, checksum=checksum)
        self._asker = Asker(dial=dial, peer=request.peer, patience=request.patience)
        self._mirror = Mirror(self._asker, self._sources, filters, follows=not archive)
        self._disk = asyncio.Lock()
        self._removal = Plan()
        self._barred: set[bytes] = set()
        """Names for which there is no room yet, or never, since something else is there."""
        self._mirrored: dict[str, Found] = {}
        """Folders in which something is to be removed, and those around: their attributes come last."""
        self._sending: asyncio.Task[None] | None = None
        """The last bundle: the next one is read meanwhile."""
        self._alike: list[Found] = []
        """Files whose names some file systems take for those of others."""
        self._one_by_one = False
        """Whether the receiver doesn't know bundles."""

    @property
    def error(self) -> DwcpError | None:
        """Why it failed."""
        return self._lifetime.error

    @property
    def files(self) -> int:
        return self._listing.files

    @property
    def unchanged(self) -> int:
        return self._comparison.unchanged

    @property
    def unchanged_by_time(self) -> int:
        """Those of them whose content nobody has compared: size and time are the same."""
        return self._comparison.unchanged_by_time

    @property
    def changes(self) -> Iterable[tuple[str, Change]]:
        """What the receiver gets, by its name there."""
        return self._bundles.changes

    @property
    def left_behind(self) -> dict[str, int]:
        """What an archive doesn't carry, by kind, and of how many files."""
        return dict(sorted(self._listing.left_behind.items()))

    @property
    def left(self) -> list[Left]:
        return [*self._listing.left, *self._bundles.left]

    async def run(self) -> Progress:
        """To the end. The outcome is in the progress and in `left`; raises CancelledError only."""
        await self._lifetime.run(self._run())
        return self.progress()

    async def _run(self) -> None:
        try:
            await self._send_all(self._sources)
            if self._deletes is not None:
                await self._remove(self._removal.limited(self._deletes))
            await self._sent()
        finally:
            if self._sending is not None:
                self._sending.cancel()
                await asyncio.gather(self._sending, return_exceptions=True)
        if self._listing.is_empty and self.left:
            raise DwcpError(ErrorCode.IO, "nothing could be sent")
        if not self._dry:
            for each in await self._comparison.displaced(self._alike):
                self._bundles.leave(
                    each.path,
                    "the name collides with another file at the receiver, which ignores case or accents",
                )

    async def _send_all(self, sources: Iterable[Source]) -> None:
        """While one portion is sent, the receiver compares the next one, and others are looked for here."""
        portions = self._listing.portions(sources)
        ahead = LookAhead(lambda: self._on_disk(next, portions, None))
        comparing = asyncio.ensure_future(self._compared(ahead))
        try:
            while (portion := await comparing) is not None:
                comparing = asyncio.ensure_future(self._compared(ahead))
                await self._send_portion(portion)
        finally:
            comparing.cancel()
            await asyncio.gather(comparing, ahead.close(), return_exceptions=True)

    async def _compared(self, ahead: LookAhead) -> Portion | None:
        """What is to be sent next. Each step takes round trips, so where little has changed, several portions
        are asked about at once, and what is left of them goes together."""
        portion = await ahead.next()
        if portion is None:
            return None
        joined, others = Portion(), list[Folder]()
        while portion is not None:
            self._joint.size = self._listing.size
            if not self._one_by_one:
                try:
                    others += await self._comparison.folders(portion)
                except NoBundlesError:
                    self._one_by_one = True
            joined.join(portion)
            portion = None if joined.is_full else await ahead.next(all_found=True)
        await self._comparison.members(others)
        return joined

    async def _on_disk(self, work: Callable[..., T], *given: Any) -> T:
        """Look for files or read them in a thread, one at a time: two would hand Python's lock to and fro at
        each file, which takes longer than to wait."""
        async with self._disk:
            return await asyncio.to_thread(work, *given)

    async def _send_portion(self, portion: Portion) -> None:
        if not self._one_by_one:
            try:
                await self._send_changes(portion)
            except NoBundlesError:
                self._one_by_one = True
        if self._one_by_one:
            await self._send_one_by_one(portion)
        elif self._listing.archive and not self._bundles.knows_trees:
            self._listing.leave_extended(portion)
        for folder in portion.folders:
            # Those that they are in stay known.
            folder.members = []

    async def _send_changes(self, portion: Portion) -> None:
        found = self._listing.expand(portion)
        if self._deletes is not None:
            await self._plan_removal(portion)
        if self._barred:
            found = [each for each in found if not is_below(each.entry.name, self._barred)]
        lacking = await self._comparison.lacking(found)
        self._alike += _alike([each for each in found if each.entry.is_file])
        if linked := [] if self._dry else [each for each in lacking if each[0].linked]:
            await self._send_contents([each for each in lacking if not each[0].linked])
            lacking = await self._link(linked)
        await self._send_contents(lacking, portion.ended)

    async def _send_contents(
        self, lacking: Sequence[tuple[Found, bytes]], ended: Sequence[Folder] = ()
    ) -> None:
        """Send files, each with the digest that the receiver told, and give folders that have `ended` their
        attributes."""
        large = [each for each, _ in lacking if each.entry.size >= LARGE_BYTES]
        if self._dry:
            for place in await self._comparison.others(large):
                self._bundles.note(large[place].entry.name, Change.CONTENT)
        last = [] if self._dry else await self._send_each(large)
        small = deque([(each, known) for each, known in lacking if each.entry.size < LARGE_BYTES])
        items = await self._next_bundle(small)
        while small:
            # Files are read while others are sent.
            await self._send_soon(items)
            items = await self._next_bundle(small)
        last += [each for folder in ended if (each := self._to_correct(folder))]
        await self._send_soon([*items, *((each, b"") for each in last)])

    async def _link(self, files: Sequence[tuple[Found, bytes]]) -> list[tuple[Found, bytes]]:
        """Have files made that are others under another name. Those whose content has to be sent."""
        await self._sent()
        lacking: list[tuple[Found, bytes]] = []
        for first in range(0, len(files), MAX_BUNDLED):
            some = files[first : first + MAX_BUNDLED]
            places = await self._bundles.link([each for each, _ in some])
            lacking += [some[place] for place in places]
            for place in set(range(len(some))).difference(places):
                found, known = some[place]
                self._joint.note_sent(found.entry.size)
                if not known or content_digest(found.path, found.entry.size, follow=False) != known.hex():
                    self._bundles.note(found.entry.name, Change.CONTENT)
        return lacking

    def _to_correct(self, folder: Folder) -> Found | None:
        """What gives a folder its attributes again. None where nothing has changed them."""
        found = folder.found
        if found is None or not self._listing.archive or folder.name in self._mirrored:
            return None
        is_touched = found.entry.name in self._bundles.touched or not self._bundles.knows_trees
        self._bundles.touched.discard(found.entry.name)
        return found if is_touched or found.entry.mode & 0o700 != 0o700 else None

    async def _send_soon(self, items: Sequence[Item]) -> None:
        """Begin to send bundles, each once the one before is there."""
        for first in range(0, len(items), MAX_BUNDLED):
            await self._sent()
            self._sending = asyncio.ensure_future(self._send_bundle(items[first : first + MAX_BUNDLED]))

    async def _sent(self) -> None:
        if self._sending is not None:
            await self._sending

    async def _plan_removal(self, portion: Portion) -> None:
        """Note what is to be removed in these folders, and what has to wait for that."""
        found = await self._mirror.plan(portion.folders)
        self._removal.add(found)
        self._barred |= {
            os.fsencode(name) for name in (*found.refused, *(each.name for each in found.before))
        }
        inside = {each.name.rpartition("/")[0] for each in (*found.before, *found.after)}
        for folder in portion.folders:
            if folder.name in inside and folder.found:
                around = [*folder.found.around(), folder.found]
                self._mirrored |= {os.fsdecode(each.entry.name): each for each in around}

    async def _remove(self, removal: Plan) -> None:
        """Remove what only the receiver has, and send what something there was in the way of."""
        if removal.reason:
            self._bundles.leave("--delete", removal.reason)
        self._bundles.changes.removed |= {os.fsencode(each) for each in removal.names}
        refused = removal.refused | dict(await self._remove_trees(removal.before))
        for name, reason in refused.items():
            self._bundles.leave(name, reason)
        self._barred = {os.fsencode(name) for name in refused}
        waiting = [
            inner
            for tree in removal.before
            if tree.name not in refused
            for source in self._sources
            if (inner := source.inner(tree.name)) is not None and os.path.lexists(inner.path)
        ]
        files, size = self._listing.files, self._listing.size
        if self._dry:
            for portion in self._listing.portions(waiting):
                for each in self._listing.expand(portion):
                    change = Change.CONTENT if each.entry.is_file else Change.NEW
                    self._bundles.note(each.entry.name, change)
        else:
            await self._send_all(waiting)
        # They were counted before.
        self._listing.files, self._listing.size = files, size
        self._joint.size = size
        await self._sent()
        for name, reason in await self._remove_trees(removal.after):
            self._bundles.leave(name, reason)
        if self._listing.archive:
            await self._send_soon([(each, b"") for each in self._mirrored.values()])

    async def _remove_trees(self, trees: Sequence[Tree]) -> list[tuple[str, str]]:
        """What wasn't removed, and why."""
        if self._dry or not trees:
            return []
        refused = (await self._asker.remove(trees)).refused
        names = {name for name, _ in refused}
        tops = {os.fsencode(tree.name) for tree in trees if tree.name in names}
        changes = self._bundles.changes
        changes.removed = {name for name in changes.removed if not is_below(name, tops)}
        return refused

    async def _next_bundle(self, small: deque[tuple[Found, bytes]]) -> list[Item]:
        """The files of the next bundle, taken from `small`, where each has the digest that the receiver told.
        Those whose content it has go without that, for their attributes."""
        items, same = await self._on_disk(self._read_bundle, small)
        self._comparison.note_unchanged(same)
        for found, _ in items:
            if found.entry.content is Content.HERE:
                self._bundles.note(found.entry.name, Change.CONTENT)
        return items

    def _read_bundle(self, small: deque[tuple[Found, bytes]]) -> tuple[list[Item], list[int]]:
        """The same, with the sizes of the files that the receiver has."""
        items: list[Item] = []
        same: list[int] = []
        size, ahead, follow = 0, 0, not self._listing.archive
        while small and size < BUNDLE_BYTES and len(items) < MAX_BUNDLED:
            if not ahead:
                read_ahead((each.path for each, _ in islice(small, AHEAD)), follow=follow)
            ahead = (ahead + 1) % AHEAD
            found, known = small.popleft()
            try:
                status, content = content_of(found.path, follow=follow, within=self._request.within)
            except OSError as error:
                self._bundles.leave(found.path, (error.strerror or str(error)).lower())
                continue
            is_there, length = bool(known) and digest(memoryview(content)) == known, len(content)
            if is_there:
                same.append(length)
                if not self._listing.archive:
                    continue
                content = b""
            kind = Content.THERE if is_there else Content.HERE
            entry = (
                found.entry.with_status(status, kind)
                if self._listing.archive
                else found.entry._replace(size=length, content=kind)
            )
            items.append((found.sent_as(entry), content))
            size += len(content)
        return items, same

    async def _send_bundle(self, items: Sequence[Item]) -> None:
        if self._dry:
            return
        for index, outcome, _ in await self._bundles.send(items, carries=True):
            if outcome is not Outcome.REFUSED:
                self._bundles.leave(
                    items[index][0].path,
                    "the file was modified at the receiver during the transfer; send it again",
                )
        self._joint.note_sent(sum(len(content) for _, content in items))

    async def _send_each(self, files: Sequence[Found]) -> list[Found]:
        """Send files as transfers of their own. Those with which something is still to be done there."""
        if self._request.rate_limit or self._request.rate_now():
            await self._sent()
        # What the user limits is limited for all of them together.
        low, high = self._request.streams
        at_a_time = (
            1
            if self._request.rate_limit or self._request.rate_now()
            else max(1, min(LARGE_AT_A_TIME, len(files), high))
        )
        request = replace(self._request, streams=(max(1, low // at_a_time), high // at_a_time))
        turns = asyncio.Semaphore(at_a_time)
        async with asyncio.TaskGroup() as group:
            sending = [group.create_task(self._send_large(found, request, turns)) for found in files]
        entries = [task.result() for task in sending]
        return [found.sent_as(entry) for found, entry in zip(files, entries, strict=True) if entry]

    async def _send_large(self, found: Found, request: SendRequest, turns: asyncio.Semaphore) -> Entry | None:
        """Send one of them. What is still to be done with it, as an entry of a bundle."""
        entry = found.entry
        name = os.fsdecode(entry.name)
        is_sayable = name.isprintable()
        if not is_sayable:
            name = unsayable(entry.name).decode()
        async with turns:
            sender = await self._bundles.run(replace(request, path=Path(found.path), name=name), carries=True)
        if (error := sender.error) is not None:
            if error.code in _ONE_FILE:
                self._bundles.leave(found.path, error.told)
                return None
            raise error
        self._joint.note_sent(entry.size)
        if sender.progress().wire or not entry.size:
            self._bundles.note(entry.name, Change.CONTENT)
        else:
            self._comparison.unchanged += 1
        if self._listing.archive and sender.status is not None:
            # It may have changed since it was listed.
            entry = entry.with_status(sender.status, entry.content)
        if not is_sayable:
            return entry._replace(content=Content.THERE, link=os.fsencode(name))
        return entry._replace(content=Content.THERE) if self._listing.archive else None

    async def _send_one_by_one(self, portion: Portion) -> None:
        """To a receiver that doesn't know bundles."""
        if self._listing.archive:
            self._bundles.leave("--archive", f"{_OLDER}, without their timestamps and owners")
        if self._dry or self._deletes is not None:
            raise LacksError(
                ErrorCode.VERSION,
                f"{_OLDER} and supports neither --dry-run nor --delete; upgrade NovaCron there",
            )
        everything = self._listing.expand(portion)
        for found in everything:
            is_full = found.entry.is_folder and found.folder and found.folder.members
            if not found.entry.is_file and not is_full:
                self._bundles.leave(found.path, _OLDER)
        for found in await self._send_each([each for each in everything if each.entry.is_file]):
            if found.entry.link:
                self._bundles.leave(
                    found.path, f"{_OLDER}; the file was stored there as {os.fsdecode(found.entry.link)}"
                )

    def progress(self) -> Progress:
        found = self._joint.now(self._lifetime.elapsed)
        return replace(found, **self._lifetime.fields()) if self._lifetime.ended else found


def _alike(files: Sequence[Found]) -> list[Found]:
    """Those whose names some file systems may take for those of others."""
    places = {place for group in names_alike(each.entry.name for each in files) for place in group}
    return [
        each
        for place, each in enumerate(files)
        if place in places or (each.folder is not None and each.folder.is_alike)
    ]
