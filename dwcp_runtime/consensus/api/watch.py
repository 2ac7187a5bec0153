"""Follows keys in etcd for its clients, who get lines in pieces.

A line is one JSON with all changes of one revision. So a client whose watch has ended goes on from the
revision of its last line plus one, and misses nothing.

Memory is bounded: changes are read once for all clients that follow the same keys (see `feed`). While one is
sent a change, it holds only the piece that is under way; if the rest is gone meanwhile, that is read again.
Who takes nothing for a while is disconnected, and may go on later.
"""

from __future__ import annotations

import asyncio
import json
import socket
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing
from typing import Any, Final

from aiohttp import web

from dwcp_runtime.consensus.api import key_encoding, request_parsing
from dwcp_runtime.consensus.api.feed import BusyError, Feed, Feeds
from dwcp_runtime.consensus.api.request_context import Requests
from dwcp_runtime.consensus.api.responses import unavailable
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import CompactedError, EtcdError
from dwcp_runtime.consensus_client.status import Condition
from dwcp_runtime.process.http_error import bad_request

QUIET_SECONDS: Final = 5.0
"""After so long without a change the last revision is sent again. It shows the client that the watch works,
and it shows the agent whether the client is still there."""

WRITE_SECONDS: Final = 10.0
"""How long the client of a watch may take nothing."""

PIECE_BYTES: Final = 1 << 15
"""Of a line that are sent at a time. A slow client needs long for a large line, and would get the same one
again and again if it had to take all of it at once."""

BUFFER_BYTES: Final = 1 << 16
"""Of a watch that the kernel holds for its client. By itself it takes some megabytes for each, in the pod's
memory."""

MOST_WATCHES: Final = 256
"""That may be open at the same time."""


class WatchHandler:
    """Close it: then the watches end, and say where to go on."""

    def __init__(self, requests: Requests, *, write_seconds: float, quiet_seconds: float) -> None:
        self._requests = requests
        self._write_seconds = write_seconds
        self._quiet_seconds = quiet_seconds
        self._feeds = Feeds(requests.agent.etcd)
        self._ending = asyncio.Event()
        self._open = 0

    def close(self) -> None:
        self._ending.set()

    async def watch(self, request: web.Request) -> web.StreamResponse:
        """Streams changes to the keys under `?prefix=`, or to a single `?key=`."""
        query = request_parsing.query(request.raw_path, "prefix", "key", "revision")
        if "prefix" in query and "key" in query:
            raise bad_request("key and prefix cannot be combined", "either key or prefix")
        if "key" in query:
            followed = request_parsing.key(query["key"])
            start = key_encoding.stored(followed)
            end = start + b"\0"
        else:
            followed = key_encoding.decode(query.get("prefix", ""), "prefix")
            start, end = key_encoding.below(followed)
        self._requests.caller(request).check_reads(followed)
        revision = request_parsing.revision(query)
        with self._requests.asking():
            if self._open >= MOST_WATCHES:
                allowed = f"at most {MOST_WATCHES} watches per member; try another member"
                raise unavailable("too many watches are open on this member", allowed, retry_after=5)
        self._open += 1
        try:
            return await self._follow(request, start, end, revision)
        finally:
            self._open -= 1

    async def _follow(
        self, request: web.Request, start: bytes, end: bytes, revision: int
    ) -> web.StreamResponse:
        response = web.StreamResponse(
            headers={"Content-Type": "application/x-ndjson", "Cache-Control": "no-store"}
        )
        changes = pieces(
            self._requests.agent.etcd,
            self._feeds,
            start,
            end,
            revision,
            trouble=self._requests.trouble,
            ending=self._ending,
            quiet_seconds=self._quiet_seconds,
        )
        try:
            if request.transport is not None:
                connection = request.transport.get_extra_info("socket")
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
            await response.prepare(request)
            async with aclosing(changes):
                async for piece in changes:
                    async with asyncio.timeout(self._write_seconds):
                        await response.write(piece)
            await response.write_eof()
        except (ConnectionError, TimeoutError):
            # The client has gone or does not read. Closing its connection makes room for another watch.
            if request.transport is not None:
                request.transport.abort()
        return response


async def pieces(
    etcd: EtcdClient,
    feeds: Feeds,
    start: bytes,
    end: bytes,
    revision: int,
    *,
    trouble: Callable[[], Condition | None],
    ending: asyncio.Event,
    quiet_seconds: float = QUIET_SECONDS,
) -> AsyncGenerator[bytes]:
    """Lines for a range of etcd from `revision` on; 0: from now on. The last one says why the watch ends. No
    part of a feed is held while a piece is sent.

    `trouble` is called whenever there was no change for a while: a member that has lost its group sees no
    changes, and its watch must end. `ending` is set when the agent ends.
    """
    try:
        # etcd's answer that a watch stands doesn't say where the watch begins: it names the revision of a
        # moment later, and changes up to that one may still follow. So the watch is told where to begin.
        # No key of the API lies at the prefix itself: this reads the revision alone, as a quorum knows it.
        reached = (await etcd.range(key_encoding.PREFIX)).revision
    except EtcdError as error:
        yield _cut(str(error), "broken", revision - 1 if revision else None)
        return
    last = revision - 1 if revision else reached
    if last > reached:
        # etcd would wait until the store comes there, and the client would miss everything before.
        yield _place_lost(f"revision {revision} does not exist; the cluster is at revision {reached}")
        return
    agent_ends: asyncio.Future[Any] = asyncio.ensure_future(ending.wait())
    feed: Feed | None = None
    stands, marks = False, 0
    sent = 0
    """Of the line behind `last`."""
    end_line = b""
    try:
        while not end_line:
            if feed is None or feed.base > last:
                if feed is not None:
                    feeds.leave(feed)
                    feed = None
                feed = feeds.join(start, end, last)
                marks = feed.marks
            feed.taken(last)
            if not stands and feed.stands:
                stands = True
                yield _progress(last)
            elif ending.is_set() and not sent:
                end_line = _cut("the agent is shutting down", "ending", last)
            elif stands and (found := _next_piece(feed, start, end, last, sent)) is not None:
                piece, whole = found
                del found
                if piece:
                    yield piece
                sent = sent + len(piece) if whole is None else 0
                last = last if whole is None else whole
            elif feed.error is not None:
                end_line = _why_ended(feed.error, last)
            elif feed.marks != marks and not sent:
                marks, last = feed.marks, max(last, feed.told)
                yield _progress(last)
            else:
                news = feed.news
                await asyncio.wait(
                    {news, agent_ends}, timeout=quiet_seconds, return_when=asyncio.FIRST_COMPLETED
                )
                if news.done() or agent_ends.done():
                    continue
                if (condition := trouble()) is not None:
                    end_line = _cut(condition.message, condition.type, last)
                elif not sent:
                    yield _progress(last)
    except BusyError:
        why = "too many watches are catching up from different revisions"
        end_line = _cut(why, "busy", last)
    finally:
        agent_ends.cancel()
        if feed is not None:
            feeds.leave(feed)
    if not sent:
        # Else it would seem to be the rest of a line that was begun.
        yield end_line


def _next_piece(
    feed: Feed, start: bytes, end: bytes, last: int, sent: int
) -> tuple[bytes, int | None] | None:
    """The next one of the line behind `last`, and the line's revision if that ends it. None: there is no line
    yet. Empty for a revision that changed other keys only."""
    change = feed.after(last)
    if change is None:
        return None
    events = change.within(start, end)
    if not events:
        return b"", change.revision
    piece, ends = _piece(_changed(change.revision, events), sent, PIECE_BYTES)
    return piece, change.revision if ends else None


def _why_ended(error: Exception, last: int) -> bytes:
    if isinstance(error, CompactedError):
        since = f"; the oldest available revision is {error.oldest}" if error.oldest else ""
        return _place_lost(f"revision {last + 1} has been compacted{since}")
    if isinstance(error, EtcdError):
        return _cut(str(error), "broken", last)
    raise error


def _progress(revision: int) -> bytes:
    """Says that all changes up to `revision` have been sent."""
    return _line({"revision": revision, "events": []})


def _changed(revision: int, events: Sequence[bytes]) -> list[bytes]:
    """The line of a revision, in parts that may be large. `events`: each as `change` gives it."""
    parts = [b'{"revision": %d, "events": [' % revision]
    for event in events:
        parts += [event, b", "]
    parts[-1] = b"]}\n"
    return parts


def _place_lost(error: str) -> bytes:
    """The last line of a watch that can't go on anywhere."""
    allowed = "list the keys, then watch from the listing's revision plus one"
    return _line({"error": error, "allowed": allowed, "reason": "compacted"})


def _piece(parts: Sequence[bytes], begin: int, most: int) -> tuple[bytes, bool]:
    """At most `most` bytes of the parts' text from `begin` on, and whether that is all of the rest."""
    found: list[bytes] = []
    for part in parts:
        if begin >= len(part):
            begin -= len(part)
            continue
        if not most:
            return b"".join(found), False
        found.append(part[begin : begin + most])
        most -= len(found[-1])
        if begin + len(found[-1]) < len(part):
            return b"".join(found), False
        begin = 0
    return b"".join(found), True


def _cut(error: str, reason: str, last: int | None) -> bytes:
    """The last line of a watch that ends here and may go on elsewhere, behind the revision `last`."""
    allowed = "restart the watch on this or another member"
    if last is None:
        return _line({"error": error, "allowed": allowed, "reason": reason})
    fields = {"error": error, "allowed": f"{allowed}, with revision={last + 1}", "reason": reason}
    return _line({**fields, "resume": last + 1})


def _line(fields: dict[str, Any]) -> bytes:
    return json.dumps(fields).encode() + b"\n"
