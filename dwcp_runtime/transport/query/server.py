"""The server side of queries: validates an ASK frame and streams the response.

These are the requests, with their parameters and responses:

- `list` takes the names to list, or none for the whole directory. `deep` recurses, `digests` includes content
  digests, `itself` lists directories instead of their contents, and `arriving` includes partial transfers.
  The response's `entries` are arrays of name, mode, size, Unix time in nanoseconds, user, group, symlink
  target, and digest or null. Its `arriving` are arrays of name or null, size, bytes received, and Unix time
  in seconds.
- `send` takes one directory. `archive`, `checksum`, `dry`, `deletes`, `patterns`, `streams`, `level`, `rate`
  and `patience` correspond to the options of `dwcp send`. The server sends the directory over connections
  that it requests with CALL. The response has `changes`, which are arrays of name and outcome, and the
  summary `report`.
- `remove` takes the names to remove. `deep` removes directories recursively. `only` has, for each name, the
  digest of the directory as the client listed it (see `removal`), or null if it is not a directory. An entry
  that no longer matches is kept. The response's `removed` counts the removed files and directories.
- `renew` requires the RENEWAL capability. It takes the hexadecimal SHA-256 of the client's `tls.crt`, a zero
  byte and its `ca.crt`. The response has the client's newest `tls.crt`, `tls.key` and `ca.crt` in PEM, unless
  it already has them. The server identifies the client by its certificate.

A client sets `spellings` in `list` and `remove`. Without it, a 3.7.0 server refuses to remove respelled
entries.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterator
from itertools import islice
from pathlib import Path
from typing import Any

from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.query import remote_listing
from dwcp_runtime.transport.query.remote_listing import json_chunks
from dwcp_runtime.transport.removal import Tree
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Ask, Reply

SendMany = Callable[[FrameConnection, dict[str, Any], str], Awaitable[None]]
"""Sends the contents of a directory to the named peer, over connections that the peer opens."""


class QueryServer:
    """Responds to queries about `root`. Directory downloads are served only if `send_many` is given."""

    def __init__(self, root: Path, *, send_many: SendMany | None = None) -> None:
        self._root = root.resolve()
        self._send_many = send_many

    async def serve(self, connection: FrameConnection, ask: Ask, peer: str) -> None:
        """Handle one query; see `OnAsk`. Raise DwcpError `malformed` if the query is invalid."""
        query = _parse_query(ask.body)
        if "send" in query and self._send_many is not None:
            await self._send_many(connection, query, peer)
            return
        responses = self._responses(query)
        loop = asyncio.get_running_loop()
        while True:
            reading = loop.run_in_executor(None, lambda: list(islice(responses, 1)))
            if not (chunks := await connection.with_pings(reading)):
                return
            await connection.send(Reply(body=chunks[0]))

    def _responses(self, query: dict[str, Any]) -> Iterator[str]:
        """Yield the JSON responses to a query. Each step runs in a worker thread, one at a time."""
        refusals: remote_listing.Refusals = []
        deep = bool(query.get("deep"))
        if (names := query.get("remove")) is not None:
            only = query.get("only")
            removed = (
                remote_listing.remove(self._root, names, refusals, deep=deep)
                if only is None
                else remote_listing.remove_only(self._root, map(Tree, names, only), refusals)
            )
            yield json.dumps({"removed": removed})
        else:
            entries = remote_listing.list_entries(
                self._root,
                query.get("list", ()),
                refusals,
                deep=deep,
                digests=bool(query.get("digests")),
                itself=bool(query.get("itself")),
            )
            yield from json_chunks("entries", entries)
            if query.get("arriving"):
                yield from json_chunks("arriving", remote_listing.partial_transfers(self._root))
        yield from json_chunks("refused", refusals)
        yield '{"end":true}'


def _parse_query(text: str) -> dict[str, Any]:
    """Parse and validate a query. Raise DwcpError `malformed` if it is invalid."""
    try:
        query = json.loads(text)
        names = query.get("remove", query.get("list", query.get("send")))
        only = query.get("only", names)
        if (
            isinstance(names, list)
            and all(isinstance(name, str) for name in names)
            and len(only) == len(names)
            and all(digest is None or isinstance(digest, str) for digest in only)
        ):
            return dict(query)
    except (ValueError, AttributeError, TypeError):
        pass
    raise DwcpError(
        ErrorCode.MALFORMED, "the ASK request violates the DWCP protocol; upgrade NovaCron on both sides"
    )
