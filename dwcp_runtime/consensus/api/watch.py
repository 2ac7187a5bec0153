"""Stream changes to etcd keys to HTTP clients as newline-delimited JSON.

Each line holds all changes of one revision. A client whose watch has ended resumes at the revision of its
last line plus one, and misses nothing.

Memory is bounded. Changes are read once for all clients that watch the same keys (see `feed`). Lines are sent
in chunks, and a watch holds only its current chunk. If the feed drops the rest of the line in the meantime,
it is read again. A client that reads nothing for a while is disconnected, and can resume later.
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
"""The last revision is sent again after this long without a change. This shows the client that the watch
works, and shows the agent whether the client is still connected.
"""

WRITE_TIMEOUT_SECONDS: Final = 10.0
"""How long a client may read nothing before it is disconnected."""

CHUNK_BYTES: Final = 1 << 15
"""How much of a line is written at a time. If a slow client had to read a large line within one timeout, it
would fail and receive the same line again and again.
"""

SEND_BUFFER_BYTES: Final = 1 << 16
"""The socket send buffer of a watch. By default the kernel would use several megabytes of the pod's memory
for each.
"""

MAX_WATCHES: Final = 256
"""The limit for concurrent watches."""


class WatchHandler:
    """Handles the watch route. Closing it ends all watches, each with its resume revision."""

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
            # The client has disconnected or is not reading. Closing its connection frees the watch slot.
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
    """Yield the lines of a watch in chunks. The last line says why the watch ended.

    No reference to a feed's buffered changes is held while a chunk is being sent.

    Args:
        etcd: The local member.
        feeds: The shared etcd streams.
        start: The start of the etcd key range.
        end: The end of the range, exclusive.
        revision: The first revision to send, or 0 to start now.
        trouble: Returns the condition that must end the watch, if any. It is called after each quiet period,
            because a member that has lost its cluster sees no changes.
        ending: Set when the agent shuts down.
        quiet_seconds: The heartbeat interval.
    """
    try:
        # etcd's confirmation of a watch does not say where it starts: it carries a slightly later revision,
        # and earlier changes may still follow. The start revision is therefore always explicit. No API key
        # equals the prefix itself, so this quorum read returns only the revision.
        current = (await etcd.range(key_encoding.PREFIX)).revision
    except EtcdError as error:
        yield _resume_line(str(error), "broken", revision - 1 if revision else None)
        return
    last = revision - 1 if revision else current
    if last > current:
        # etcd would wait for that revision, and the client would miss every change before it.
        yield _compacted_line(f"revision {revision} does not exist; the cluster is at revision {current}")
        return
    shutdown: asyncio.Future[Any] = asyncio.ensure_future(ending.wait())
    feed: Feed | None = None
    established, progress_count = False, 0
    sent = 0
    """Bytes already sent of the line that follows revision `last`."""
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
        # After a partial line, the client would read this as the rest of that line.
        yield end_line


def _next_chunk(
    feed: Feed, start: bytes, end: bytes, last: int, sent: int
) -> tuple[bytes, int | None] | None:
    """Return the next chunk of the line after revision `last`, or None if there is no such line yet.

    The chunk is paired with the line's revision if it completes the line. It is empty if the revision changed
    only other keys.
    """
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
    """Return a line that confirms that all changes up to `revision` have been sent."""
    return _line({"revision": revision, "events": []})


def _change_line_parts(revision: int, events: Sequence[bytes]) -> list[bytes]:
    """Return the line for a revision in parts, which may be large. `events` are already JSON."""
    parts = [b'{"revision": %d, "events": [' % revision]
    for event in events:
        parts += [event, b", "]
    parts[-1] = b"]}\n"
    return parts


def _compacted_line(error: str) -> bytes:
    """Return the last line of a watch that cannot be resumed on any member."""
    allowed = "list the keys, then watch from the listing's revision plus one"
    return _line({"error": error, "allowed": allowed, "reason": "compacted"})


def _slice_parts(parts: Sequence[bytes], offset: int, max_bytes: int) -> tuple[bytes, bool]:
    """Return up to `max_bytes` of the joined parts from `offset`, and whether that reaches their end."""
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
    """Return the last line of a watch that can be resumed after revision `last`, on any member."""
    allowed = "restart the watch on this or another member"
    if last is None:
        return _line({"error": error, "allowed": allowed, "reason": reason})
    fields = {"error": error, "allowed": f"{allowed}, with revision={last + 1}", "reason": reason}
    return _line({**fields, "resume": last + 1})


def _line(fields: dict[str, Any]) -> bytes:
    return json.dumps(fields).encode() + b"\n"
