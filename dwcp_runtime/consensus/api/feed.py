"""What happens to a range of keys, read from etcd once for all clients that follow it.

A feed keeps the last megabytes. Who is further behind gets a feed from where it is: what it hasn't read yet
lies in the store, and not in memory. A feed reads on when the foremost of its clients has taken nearly all.
"""

from __future__ import annotations

import asyncio
import json
from base64 import b64encode
from bisect import bisect_right
from collections.abc import Iterable
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any, Final

from dwcp_runtime.consensus.api import key_encoding
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.formats.messages import Event

BUFFER_BYTES: Final = 2 << 20
"""Of changes that one feed keeps, beside what its foremost client has yet to take."""

MAX_READ_AHEAD_BYTES: Final = 1 << 20
"""A feed stops reading while its foremost client has so much before it."""

MAX_FEEDS: Final = 8
"""Each is one stream of etcd, which holds some megabytes there, too."""

MAX_NARROW_FEEDS: Final = 5
"""Further ones are of all keys, so that they serve every client."""

_CHANGE_OVERHEAD_BYTES: Final = 500
"""What a small change takes beside its text."""


class TooManyFeedsError(Exception):
    """Clients follow changes at too many places."""


@dataclass(frozen=True, kw_only=True)
class Change:
    """All that happened at one revision."""

    revision: int
    events: tuple[tuple[bytes, bytes], ...]
    """Each with its stored key, and as JSON."""
    end_offset: int
    """How many bytes the feed has read up to its end."""

    def events_in_range(self, start: bytes, end: bytes) -> list[bytes]:
        return [text for key, text in self.events if start <= key < end]


class Feed:
    """Changes from `start` up to `end`, after the revision `base`. It begins with its first client."""

    def __init__(self, etcd: EtcdClient, start: bytes, end: bytes, base: int) -> None:
        self.start, self.end = start, end
        self.base = base
        """What came after it is here, as far as it was read."""
        self.established = False
        """Whether etcd has said so."""
        self.progress_revision = base
        """Up to here etcd has said that nothing is missing."""
        self.progress_count = 0
        """How often it has said so."""
        self.clients = 0
        self.error: Exception | None = None
        """Why it reads no more."""
        self._etcd = etcd
        self._changes: list[Change] = []
        self._bytes_read = 0
        self._bytes_consumed = 0
        self._space_available = asyncio.Event()
        self._updated: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._read_task = asyncio.get_running_loop().create_task(self._run())

    @property
    def updated(self) -> asyncio.Future[None]:
        """Done when something has changed here. Take a new one each time, and don't cancel it."""
        return self._updated

    def next_change(self, revision: int) -> Change | None:
        """The next change. None: it has not come yet."""
        index = bisect_right(self._changes, revision, key=lambda change: change.revision)
        return self._changes[index] if index < len(self._changes) else None

    def mark_consumed(self, revision: int) -> None:
        """A client has all up to `revision`."""
        index = bisect_right(self._changes, revision, key=lambda change: change.revision)
        if index and self._changes[index - 1].end_offset > self._bytes_consumed:
            self._bytes_consumed = self._changes[index - 1].end_offset
            self._space_available.set()

    def close(self) -> None:
        self._read_task.cancel()

    async def _run(self) -> None:
        try:
            stream = self._etcd.watch(self.start, self.end, self.base + 1)
            async with aclosing(stream) as changes:  # type: ignore[type-var]
                async for revision, events in changes:
                    if events:
                        self._append(revision, events)
                    else:
                        # The first one without changes has the store's revision, though older changes may
                        # still follow. Later ones come when all changes up to their revision have been sent.
                        if self.established:
                            self.progress_revision = max(self.progress_revision, revision)
                            self.progress_count += 1
                        self.established = True
                    self._notify()
                    while self._bytes_read - self._bytes_consumed > MAX_READ_AHEAD_BYTES:
                        self._space_available.clear()
                        await self._space_available.wait()
        except Exception as error:
            self.error = error
            self._notify()

    def _append(self, revision: int, events: Iterable[Event]) -> None:
        texts = tuple((event.kv.key, _as_json(event)) for event in events)
        self._bytes_read += _CHANGE_OVERHEAD_BYTES + sum(len(text) for _, text in texts)
        self._changes.append(Change(revision=revision, events=texts, end_offset=self._bytes_read))
        drop_count = 0
        # What the foremost client lacks stays: it would come back for it, and again find it gone.
        droppable = min(self._bytes_consumed, self._bytes_read - BUFFER_BYTES)
        while self._changes[drop_count].end_offset <= droppable:
            drop_count += 1
        if drop_count:
            self.base = self._changes[drop_count - 1].revision
            del self._changes[:drop_count]

    def _notify(self) -> None:
        updated, self._updated = self._updated, asyncio.get_running_loop().create_future()
        updated.set_result(None)


def _as_json(event: Event) -> bytes:
    fields: dict[str, Any] = {
        "type": "delete",
        "key": key_encoding.encode(key_encoding.from_etcd_key(event.kv.key)),
    }
    if event.kind == "PUT":
        value = b64encode(event.kv.value).decode()
        fields |= {"type": "put", "value": value, "created": event.kv.create_revision}
    return json.dumps(fields).encode()


class FeedPool:
    def __init__(self, etcd: EtcdClient) -> None:
        self._etcd = etcd
        self._feeds: list[Feed] = []

    def join(self, start: bytes, end: bytes, revision: int) -> Feed:
        """A feed of at least these keys that has all after `revision`. Leave it. Raises BusyError."""
        candidates = [
            each
            for each in self._feeds
            if each.error is None and each.start <= start and end <= each.end and each.base <= revision
        ]
        feed = next((each for each in candidates if (each.start, each.end) == (start, end)), None)
        if feed is None and len(self._feeds) >= MAX_NARROW_FEEDS:
            feed = max(candidates, key=lambda each: each.base, default=None)
            start, end = key_encoding.prefix_range(b"")
        if feed is None:
            if len(self._feeds) >= MAX_FEEDS:
                raise TooManyFeedsError
            feed = Feed(self._etcd, start, end, revision)
            self._feeds.append(feed)
        feed.clients += 1
        return feed

    def leave(self, feed: Feed) -> None:
        feed.clients -= 1
        if not feed.clients:
            feed.close()
            self._feeds.remove(feed)
