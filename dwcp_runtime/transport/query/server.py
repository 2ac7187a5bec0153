"""The side that is asked."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Iterator
from itertools import islice
from pathlib import Path
from typing import Any

from dwcp_runtime.transport.connection.frame_connection import FrameConnection
from dwcp_runtime.transport.query import remote_listing
from dwcp_runtime.transport.query.remote_listing import packed
from dwcp_runtime.transport.removal import Tree
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Ask, Told

SendMany = Callable[[FrameConnection, dict[str, Any], str], Awaitable[None]]
"""Sends what is in a folder to the peer of that name, by connections that it opens."""


class AskServer:
    """Answers questions about `folder`. Without `send_many` no folder is sent."""

    def __init__(self, folder: Path, *, send_many: SendMany | None = None) -> None:
        self._folder = folder.resolve()
        self._send_many = send_many

    async def serve(self, connection: FrameConnection, ask: Ask, peer: str) -> None:
        """See `OnAsk`. DwcpError `malformed` for no question."""
        question = _question(ask.words)
        if "send" in question and self._send_many is not None:
            await self._send_many(connection, question, peer)
            return
        answers = self._answers(question)
        loop = asyncio.get_running_loop()
        while True:
            reading = loop.run_in_executor(None, lambda: list(islice(answers, 1)))
            if not (some := await connection.with_pings(reading)):
                return
            await connection.send(Told(words=some[0]))

    def _answers(self, question: dict[str, Any]) -> Iterator[str]:
        """Runs in threads, one after another."""
        refusals: remote_listing.Refusals = []
        deep = bool(question.get("deep"))
        if (names := question.get("remove")) is not None:
            only = question.get("only")
            removed = (
                remote_listing.remove(self._folder, names, refusals, deep=deep)
                if only is None
                else remote_listing.remove_only(self._folder, map(Tree, names, only), refusals)
            )
            yield json.dumps({"removed": removed})
        else:
            found = remote_listing.entries(
                self._folder,
                question.get("list", ()),
                refusals,
                deep=deep,
                digests=bool(question.get("digests")),
                itself=bool(question.get("itself")),
            )
            yield from packed("entries", found)
            if question.get("arriving"):
                yield from packed("arriving", remote_listing.arriving(self._folder))
        yield from packed("refused", refusals)
        yield '{"end":true}'


def _question(words: str) -> dict[str, Any]:
    """DwcpError `malformed`."""
    try:
        found = json.loads(words)
        names = found.get("remove", found.get("list", found.get("send")))
        only = found.get("only", names)
        if (
            isinstance(names, list)
            and all(isinstance(name, str) for name in names)
            and len(only) == len(names)
            and all(digest is None or isinstance(digest, str) for digest in only)
        ):
            return dict(found)
    except (ValueError, AttributeError, TypeError):
        pass
    raise DwcpError(
        ErrorCode.MALFORMED, "the ASK request violates the DWCP protocol; upgrade NovaCron on both sides"
    )
