"""Send bundles: small files, or queries about files, packed into one in-memory file."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Final

from blake3 import blake3

from dwcp_runtime.process.memory_file import create_memory_file
from dwcp_runtime.transport import bundle, spelling
from dwcp_runtime.transport.bundle import NO_FLAGS, BundleFlags, ContentMode, Entry
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.send.changes import Change, ChangeLog
from dwcp_runtime.transport.send.combined_progress import CombinedProgress
from dwcp_runtime.transport.send.connections import ControlConnectionCache
from dwcp_runtime.transport.send.listing import Listing, LocalEntry, SkippedEntry
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.send.sender import Sender
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import NO_STORE_FLAGS, Outcome, StoreFlags
from dwcp_runtime.transport.wire.limits import MAX_BUNDLED

SMALL_BUNDLE_BYTES: Final = 1 << 20
"""A bundle of up to this size is sent on the control connection, because opening a data connection would take
longer than sending the bundle.
"""

_NEEDS: Final = Capability.BUNDLES | Capability.TREES | Capability.LINKS | Capability.REUSE

BundleItem = tuple[LocalEntry, bytes]
"""An entry to put in a bundle, and its content."""

EntryOutcomes = list[tuple[int, Outcome, bytes]]
"""The receiver's results: the index of the entry, its outcome and a detail."""


class BundleSender:
    """Sends entries of `listing` in bundles.

    Entries that the receiver refuses are recorded in `skipped`. With `list_changes`, the changes at the
    receiver are recorded in `changes`.
    """

    def __init__(
        self,
        request: SendRequest,
        listing: Listing,
        *,
        dry_run: bool,
        list_changes: bool,
        dial: Dial,
        progress: CombinedProgress,
    ) -> None:
        self.skipped: dict[SkippedEntry, None] = {}
        self.changes = ChangeLog()
        self.touched: set[bytes] = set()
        """Directories whose modification time has changed because a member changed."""
        self.connections = ControlConnectionCache()
        """Holds the control connection between bundles. The caller closes it after the last bundle."""
        self._request = request
        self._listing = listing
        self._dry_run = dry_run
        self._list_changes = list_changes
        self._dial = dial
        self._progress = progress

    async def run(self, request: SendRequest, *, carries_content: bool) -> Sender:
        """Send one file and return its sender.

        With `carries_content`, its bytes count toward the progress of the user's files.
        """
        sender = Sender(request, dial=self._dial)
        with self._progress.watch(sender, carries_content=carries_content):
            await sender.run()
        return sender

    async def query(
        self, files: Sequence[LocalEntry], extra_flags: BundleFlags = NO_FLAGS, *, context_count: int = 0
    ) -> EntryOutcomes:
        """Send entries without their contents, and return the receiver's results.

        Changes to the first `context_count` entries are not recorded.
        """
        return await self.send(
            [(each, b"") for each in files], extra_flags=extra_flags, context_count=context_count
        )

    async def send(
        self,
        items: Sequence[BundleItem],
        *,
        carries_content: bool = False,
        extra_flags: BundleFlags = NO_FLAGS,
        context_count: int = 0,
    ) -> EntryOutcomes:
        """Send one bundle, and return the receiver's results for its entries."""
        if self._listing.archive:
            extra_flags |= BundleFlags.EXTENDED
        if self._dry_run:
            extra_flags |= BundleFlags.DRY_RUN
        entries = [(local.entry, content) for local, content in items]
        outcomes = await self._exchange(entries, extra_flags, carries_content=carries_content)
        for index, outcome, detail in outcomes:
            local = items[index][0]
            if outcome is Outcome.CHANGED and index >= context_count:
                self.record_change(
                    local.entry.name, Change.ATTRIBUTES if detail == b"attributes" else Change.NEW
                )
                if detail == b"instead":
                    self.changes.removed.add(local.entry.name)
            if outcome is Outcome.REFUSED:
                text = detail.decode("utf-8", "replace")
                self.skip(local.path, "".join(c if c.isprintable() else "?" for c in text))
        return outcomes

    async def preview(self, entries: Sequence[Entry]) -> dict[int, tuple[Outcome, bytes]]:
        """Return the outcome and detail by index for entries that differ at the receiver.

        Nothing is changed or recorded.
        """
        outcomes: dict[int, tuple[Outcome, bytes]] = {}
        flags = BundleFlags.DRY_RUN | BundleFlags.REPORT_CHANGES
        for first in range(0, len(entries), MAX_BUNDLED):
            chunk = [(entry, b"") for entry in entries[first : first + MAX_BUNDLED]]
            results = await self._exchange(chunk, flags, carries_content=False)
            outcomes |= {first + index: (outcome, detail) for index, outcome, detail in results}
        return outcomes

    async def look_up(self, names: Sequence[str]) -> dict[str, bytes]:
        """Return the names that exist at the receiver, each with the `spelling.name_digest` of its entry.

        A name gets `spelling.UNIDENTIFIED` or `spelling.REFUSED` instead if the receiver does not identify
        its entry.
        """
        outcomes = await self.preview([spelling.lookup_entry(os.fsencode(name)) for name in names])
        found: dict[str, bytes] = {}
        for index, name in enumerate(names):
            outcome, detail = outcomes.get(index, (None, b""))
            if outcome is Outcome.SAME_SIZE:
                found[name] = detail
            elif outcome is Outcome.REFUSED:
                found[name] = spelling.REFUSED
        return found

    async def link(self, files: Sequence[LocalEntry]) -> list[int]:
        """Have the receiver create hard links to files that it already has.

        Return the indices of the files whose content must be sent anyway.
        """
        items = [
            (each.with_entry(each.entry._replace(content=ContentMode.LINKED, link=each.hard_link_to)), b"")
            for each in files
        ]
        return [index for index, outcome, _ in await self.send(items) if outcome is Outcome.MISSING]

    async def _exchange(
        self, entries: Sequence[tuple[Entry, bytes]], flags: BundleFlags, *, carries_content: bool
    ) -> EntryOutcomes:
        """Send one bundle of entries and their contents, and return the receiver's results."""
        if self._listing.archive:
            flags |= BundleFlags.ARCHIVE
        if StoreFlags.PREALLOCATE in self._request.store_flags:
            flags |= BundleFlags.PREALLOCATE
        # The stage is named after its bundle, so a retry finds it and other bundles use other stages.
        names_digest = blake3(b"\0".join([entry.name for entry, _ in entries])).hexdigest(length=4)
        with _bundle_file(entries, flags) as path:
            size = path.stat().st_size
            # Only data connections are paced.
            is_limited = self._request.rate_limit or self._request.current_rate_limit()
            request = replace(
                self._request.with_streams_for(size),
                path=path,
                boundary=None,
                name=f"{self._request.name} ({names_digest})",
                is_bundle=True,
                needs=_NEEDS | self._request.needs,
                store_flags=NO_STORE_FLAGS,
                connection_cache=self.connections,
                use_control_connection=size <= SMALL_BUNDLE_BYTES and not is_limited,
            )
            sender = await self.run(request, carries_content=carries_content)
        if sender.error is not None:
            raise sender.error
        if any(index >= len(entries) for index, _, _ in sender.outcomes):
            raise DwcpError(ErrorCode.MALFORMED, "the receiver reported results for files that were not sent")
        return sender.outcomes

    def record_change(self, name: bytes, change: Change) -> None:
        if self._list_changes:
            self.changes.record(name, change)
        if change is not Change.ATTRIBUTES:
            self.touched.add(name.rpartition(b"/")[0])

    def skip(self, path: str, reason: str) -> None:
        self.skipped[SkippedEntry(path=path, reason=reason)] = None


@contextmanager
def _bundle_file(items: Sequence[tuple[Entry, bytes]], flags: BundleFlags) -> Iterator[Path]:
    """Write these entries and their contents to an in-memory bundle, and yield its path."""
    descriptor = create_memory_file("bundle")
    with os.fdopen(descriptor, "wb", buffering=1 << 20) as file:
        file.write(bundle.pack_header(flags, entries=len(items)))
        for entry, content in items:
            file.write(bundle.pack(entry, flags))
            file.write(content)
        file.flush()
        # No other process can write to this file. With a current modification time, the sender would wait for
        # the clock to tick.
        os.utime(descriptor, (0, 0))
        yield Path(f"/proc/self/fd/{descriptor}")
