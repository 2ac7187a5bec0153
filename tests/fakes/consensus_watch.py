"""Open a watch on a real etcd without an HTTP server, and parse its lines."""

import asyncio
import json
from contextlib import aclosing

from dwcp_runtime.consensus.api import key_encoding, watch
from dwcp_runtime.consensus.api.feed import FeedPool


def open_watch(client, prefix, revision, feeds=None, **options):
    start, end = key_encoding.prefix_range(prefix)
    defaults = {"trouble": lambda: None, "ending": asyncio.Event()}
    return watch.watch_chunks(
        client, feeds or FeedPool(client), start, end, revision, **{**defaults, **options}
    )


async def read_lines(stream, count, *, changes=False):
    """Return the first `count` lines. With `changes`, skip progress lines."""
    lines, buffer = [], b""
    async with aclosing(stream):
        async for chunk in stream:
            buffer += chunk
            if chunk.endswith(b"\n"):
                line, buffer = json.loads(buffer), b""
                lines += [line] if line.get("events") != [] or not changes else []
            if len(lines) == count:
                break
    return lines
