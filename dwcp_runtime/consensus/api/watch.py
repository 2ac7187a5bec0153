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
from dwcp_runtime.consensus.api.feed import Feed, FeedPool, TooManyFeedsError
from dwcp_runtime.consensus.api.request_context import RequestContext
from dwcp_runtime.consensus.api.responses import unavailable
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import CompactedError, EtcdError
from dwcp_runtime.consensus_client.status import Condition
from dwcp_runtime.process.http_error import bad_request

HEARTBEAT_INTERVAL_SECONDS: Final = 5.0
"""After so long without a change the last revision is sent again. It shows the client that the watch works,
and it shows the agent whether the client is still there."""

WRITE_TIMEOUT_SECONDS: Final = 10.0
"""How long the client of a watch may take nothing."""

CHUNK_BYTES: Final = 1 << 15
"""Of a line that are sent at a time. A slow client needs long for a large line, and would get the same one
again and again if it had to take all of it at once."""

SEND_BUFFER_BYTES: Final = 1 << 16
"""Of a watch that the kernel holds for its client. By itself it takes some megabytes for each, in the pod's
memory."""

MAX_WATCHES: Final = 256
"""That may be open at the same time."""


class WatchHandler:
    """Close it: then the watches end, and say where to go on."""

    def __init__(self, context: RequestContext, *, write_seconds: float, quiet_seconds: float) -> None:
        self._context = context
        self._write_timeout = write_seconds
        self._heartbeat_interval = quiet_seconds
        self._feeds = FeedPool(context.agent.etcd)
        self._shutdown = asyncio.Event()
        self._open_watches = 0

    def close(self) -> None:
        self._shutdown.set()

    async def watch(self, request: web.Request) -> web.StreamResponse:
        """Streams changes to the keys under `?prefix=`, or to a single `?key=`."""
        query = request_parsing.parse_query(request.raw_path, "prefix", "key", "revision")
        if "prefix" in query and "key" in query:
            raise bad_request("key and prefix cannot be combined", "either key or prefix")
        if "key" in query:
            watched = request_parsing.parse_key(query["key"])
            start = key_encoding.to_etcd_key(watched)
            end = start + b"\0"
        else:
            watched = key_encoding.decode(query.get("prefix", ""), "prefix")
            start, end = key_encoding.prefix_range(watched)
        self._context.caller(request).require_read(watched)
        revision = request_parsing.query_revision(query)
        with self._context.etcd_request():
            if self._open_watches >= MAX_WATCHES:
                allowed = f"at most {MAX_WATCHES} watches per member; try another member"
                raise unavailable("too many watches are open on this member", allowed, retry_after=5)
        self._open_watches += 1
        try:
            return await self._stream(request, start, end, revision)
        finally:
            self._open_watches -= 1

    async def _stream(
        self, request: web.Request, start: bytes, end: bytes, revision: int
    ) -> web.StreamResponse:
        response = web.StreamResponse(
            headers={"Content-Type": "application/x-ndjson", "Cache-Control": "no-store"}
        )
        changes = watch_chunks(
            self._context.agent.etcd,
            self._feeds,
            start,
            end,
            revision,
            trouble=self._context.blocking_condition,
            ending=self._shutdown,
            quiet_seconds=self._heartbeat_interval,
        )
        try:
            if request.transport is not None:
                connection = request.transport.get_extra_info("socket")
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, SEND_BUFFER_BYTES)
            await response.prepare(request)
            async with aclosing(changes):
                async for chunk in changes:
                    async with asyncio.timeout(self._write_timeout):
                        await response.write(chunk)
            await response.write_eof()
        except (ConnectionError, TimeoutError):
            # The client has gone or does not read. Closing its connection makes room for another watch.
            if request.transport is not None:
                request.transport.abort()
        return response


async def watch_chunks(
    etcd: EtcdClient,
    feeds: FeedPool,
    start: bytes,
    end: bytes,
    revision: int,
    *,
    trouble: Callable[[], Condition | None],
    ending: asyncio.Event,
    quiet_seconds: float = HEARTBEAT_INTERVAL_SECONDS,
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
        current = (await etcd.range(key_encoding.PREFIX)).revision
    except EtcdError as error:
        yield _resume_line(str(error), "broken", revision - 1 if revision else None)
        return
    last = revision - 1 if revision else current
    if last > current:
        # etcd would wait until the store comes there, and the client would miss everything before.
        yield _compacted_line(f"revision {revision} does not exist; the cluster is at revision {current}")
        return
    shutdown: asyncio.Future[Any] = asyncio.ensure_future(ending.wait())
    feed: Feed | None = None
    established, progress_count = False, 0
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
                progress_count = feed.progress_count
            feed.mark_consumed(last)
            if not established and feed.established:
                established = True
                yield _progress_line(last)
            elif ending.is_set() and not sent:
                end_line = _resume_line("the agent is shutting down", "ending", last)
            elif established and (next_chunk := _next_chunk(feed, start, end, last, sent)) is not None:
                chunk, completed_revision = next_chunk
                del next_chunk
                if chunk:
                    yield chunk
                sent = sent + len(chunk) if completed_revision is None else 0
                last = last if completed_revision is None else completed_revision
            elif feed.error is not None:
                end_line = _feed_error_line(feed.error, last)
            elif feed.progress_count != progress_count and not sent:
                progress_count, last = feed.progress_count, max(last, feed.progress_revision)
                yield _progress_line(last)
            else:
                updated = feed.updated
                await asyncio.wait(
                    {updated, shutdown}, timeout=quiet_seconds, return_when=asyncio.FIRST_COMPLETED
                )
                if updated.done() or shutdown.done():
                    continue
                if (condition := trouble()) is not None:
                    end_line = _resume_line(condition.message, condition.type, last)
                elif not sent:
                    yield _progress_line(last)
    except TooManyFeedsError:
        reason = "too many watches are catching up from different revisions"
        end_line = _resume_line(reason, "busy", last)
    finally:
        shutdown.cancel()
        if feed is not None:
            feeds.leave(feed)
    if not sent:
        # Else it would seem to be the rest of a line that was begun.
        yield end_line


def _next_chunk(
    feed: Feed, start: bytes, end: bytes, last: int, sent: int
) -> tuple[bytes, int | None] | None:
    """The next one of the line behind `last`, and the line's revision if that ends it. None: there is no line
    yet. Empty for a revision that changed other keys only."""
    change = feed.next_change(last)
    if change is None:
        return None
    events = change.events_in_range(start, end)
    if not events:
        return b"", change.revision
    chunk, complete = _slice_parts(_change_line_parts(change.revision, events), sent, CHUNK_BYTES)
    return chunk, change.revision if complete else None


def _feed_error_line(error: Exception, last: int) -> bytes:
    if isinstance(error, CompactedError):
        since = f"; the oldest available revision is {error.oldest}" if error.oldest else ""
        return _compacted_line(f"revision {last + 1} has been compacted{since}")
    if isinstance(error, EtcdError):
        return _resume_line(str(error), "broken", last)
    raise error


def _progress_line(revision: int) -> bytes:
    """Says that all changes up to `revision` have been sent."""
    return _line({"revision": revision, "events": []})


def _change_line_parts(revision: int, events: Sequence[bytes]) -> list[bytes]:
    """The line of a revision, in parts that may be large. `events`: each as `change` gives it."""
    parts = [b'{"revision": %d, "events": [' % revision]
    for event in events:
        parts += [event, b", "]
    parts[-1] = b"]}\n"
    return parts


def _compacted_line(error: str) -> bytes:
    """The last line of a watch that can't go on anywhere."""
    allowed = "list the keys, then watch from the listing's revision plus one"
    return _line({"error": error, "allowed": allowed, "reason": "compacted"})


def _slice_parts(parts: Sequence[bytes], offset: int, max_bytes: int) -> tuple[bytes, bool]:
    """At most `most` bytes of the parts' text from `begin` on, and whether that is all of the rest."""
    slices: list[bytes] = []
    for part in parts:
        if offset >= len(part):
            offset -= len(part)
            continue
        if not max_bytes:
            return b"".join(slices), False
        slices.append(part[offset : offset + max_bytes])
        max_bytes -= len(slices[-1])
        if offset + len(slices[-1]) < len(part):
            return b"".join(slices), False
        offset = 0
    return b"".join(slices), True


def _resume_line(error: str, reason: str, last: int | None) -> bytes:
    """The last line of a watch that ends here and may go on elsewhere, behind the revision `last`."""
    allowed = "restart the watch on this or another member"
    if last is None:
        return _line({"error": error, "allowed": allowed, "reason": reason})
    fields = {"error": error, "allowed": f"{allowed}, with revision={last + 1}", "reason": reason}
    return _line({**fields, "resume": last + 1})


def _line(fields: dict[str, Any]) -> bytes:
    return json.dumps(fields).encode() + b"\n"
