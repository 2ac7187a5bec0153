"""Sending bundles: small files together, or questions about files, as one file in memory."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from blake3 import blake3

from dwcp_runtime.transport import bundle
from dwcp_runtime.transport.bundle import NO_HEAD, Content, Entry, Head
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.send.changes import Change, Changes
from dwcp_runtime.transport.send.combined_progress import JointProgress
from dwcp_runtime.transport.send.listing import LINKS, Found, Left, Listing
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import NONE, Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode, LacksError
from dwcp_runtime.transport.wire.frames import NO_WISHES, Outcome, Wish

Item = tuple[Found, bytes]
"""What a bundle gets, and the content."""

Said = list[tuple[int, Outcome, bytes]]
"""What a receiver said of entries, by their places."""


class BundleSender:
    """Sends what is in a `listing`. What is refused is in `left`, if it `lists` them what the receiver
    changes in `changes`."""

    def __init__(
        self,
        request: SendRequest,
        listing: Listing,
        *,
        dry: bool,
        lists: bool,
        dial: Dial,
        joint: JointProgress,
    ) -> None:
        self.left: dict[Left, None] = {}
        self.changes = Changes()
        self.knows_trees = True
        """Whether the receiver does, as far as is known."""
        self.knows_links = True
        self.touched: set[bytes] = set()
        """Folders in which something has changed, which has changed their time."""
        self._request = request
        self._listing = listing
        self._dry = dry
        self._lists = lists
        self._dial = dial
        self._joint = joint

    async def run(self, request: SendRequest, *, carries: bool) -> Sender:
        """Send one file, whose bytes count as those of the user's files if it `carries` them."""
        sender = Sender(request, dial=self._dial)
        with self._joint.watch(sender, carries=carries):
            await sender.run()
        return sender

    async def ask(self, files: Sequence[Found], more: Head = NO_HEAD, *, known: int = 0) -> Said:
        """Send entries without contents. `more` goes to a receiver that knows trees. Of the first, `known`,
        no changes count."""
        return await self.send([(each, b"") for each in files], more=more, known=known)

    async def send(
        self, items: Sequence[Item], *, carries: bool = False, more: Head = NO_HEAD, known: int = 0
    ) -> Said:
        """Send one bundle. What the receiver said of the entries."""
        if self.knows_trees:
            if self._listing.archive:
                more |= Head.EXTENDED
            if self._dry:
                more |= Head.DRY
            try:
                return await self._send_as(items, more, needs=Capability.TREES, carries=carries, known=known)
            except LacksError:
                if self._dry or self._request.needs:
                    raise
            self.knows_trees = False
            if Head.DRY in more:
                return []
        plain = [(found.sent_as(found.entry.plain()), content) for found, content in items]
        return await self._send_as(plain, NO_HEAD, needs=NONE, carries=carries)

    async def link(self, files: Sequence[Found]) -> list[int]:
        """Have the receiver give files that it has other names. The places of those that have to be sent all
        the same."""
        if self.knows_trees and self.knows_links:
            items = [
                (each.sent_as(each.entry._replace(content=Content.LINKED, link=each.linked)), b"")
                for each in files
            ]
            try:
                said = await self._send_as(items, Head.EXTENDED, needs=Capability.LINKS, carries=False)
                return [index for index, outcome, _ in said if outcome is Outcome.LACKING]
            except LacksError:
                self.knows_links = False
        self._listing.left_behind[LINKS] += len(files)
        return list(range(len(files)))

    async def _send_as(
        self, items: Sequence[Item], head: Head, *, needs: Capability, carries: bool, known: int = 0
    ) -> Said:
        if self._listing.archive:
            head |= Head.ARCHIVE
        if Wish.PREALLOCATE in self._request.wishes:
            head |= Head.PREALLOCATE
        entries = [(found.entry, content) for found, content in items]
        # A stage has the name of its bundle: the next try finds it, and other bundles have others.
        mark = blake3(b"\0".join([entry.name for entry, _ in entries])).hexdigest(length=4)
        with _file_of(entries, head) as path:
            request = replace(
                self._request.with_streams_for(path.stat().st_size),
                path=path,
                within=None,
                name=f"{self._request.name} ({mark})",
                is_bundle=True,
                needs=needs | self._request.needs,
                wishes=NO_WISHES,
            )
            sender = await self.run(request, carries=carries)
        if sender.error is not None:
            raise sender.error
        said: Said = []
        for index, outcome, detail in sender.outcomes:
            if index >= len(items):
                raise DwcpError(
                    ErrorCode.MALFORMED, "the receiver reported results for files that were not sent"
                )
            found = items[index][0]
            if outcome is Outcome.CHANGED and index >= known:
                self.note(found.entry.name, Change.ATTRIBUTES if detail == b"attributes" else Change.NEW)
                if detail == b"instead":
                    self.changes.removed.add(found.entry.name)
            if outcome is Outcome.REFUSED:
                text = detail.decode("utf-8", "replace")
                self.leave(found.path, "".join(c if c.isprintable() else "?" for c in text))
            said.append((index, outcome, detail))
        return said

    def note(self, name: bytes, change: Change) -> None:
        if self._lists:
            self.changes.note(name, change)
        if change is not Change.ATTRIBUTES:
            self.touched.add(name.rpartition(b"/")[0])

    def leave(self, path: str, reason: str) -> None:
        self.left[Left(path=path, reason=reason)] = None


@contextmanager
def _file_of(items: Sequence[tuple[Entry, bytes]], head: Head) -> Iterator[Path]:
    """The path of a bundle of these entries with their contents, as long as the context lasts."""
    descriptor = os.memfd_create("bundle", os.MFD_CLOEXEC)
    with os.fdopen(descriptor, "wb", buffering=1 << 20) as file:
        file.write(bundle.begin(head, entries=len(items)))
        for entry, content in items:
            file.write(bundle.pack(entry, head))
            file.write(content)
        file.flush()
        # Nobody else can write to it. With the time of now a sender would wait until that has passed.
        os.utime(descriptor, (0, 0))
        yield Path(f"/proc/self/fd/{descriptor}")
