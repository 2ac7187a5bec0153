"""Ask a receiver to list or remove files, and collect its responses."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, dial_and_negotiate
from dwcp_runtime.transport.connection.patience import Patience, ReceiverStalledError
from dwcp_runtime.transport.removal import Tree
from dwcp_runtime.transport.send.retry import Retry
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.connection_role import ConnectionRole
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.frames import Ask, Reply

_MAX_QUERY_BYTES: Final = 48 * 1024
"""Maximum size of the names in one query."""

_DIGEST_BYTES: Final = 20
"""Size of a directory tree's digest as a quoted JSON string."""


@dataclass(kw_only=True)
class QueryResult:
    """The merged responses to a query.

    `arriving` lists partial transfers, and `refused` has a name and a reason for each failure.
    """

    entries: list[list[Any]] = field(default_factory=list)
    arriving: list[list[Any]] = field(default_factory=list)
    removed: int = 0
    refused: list[tuple[str, str]] = field(default_factory=list)


@dataclass(frozen=True, kw_only=True)
class QueryClient:
    """Sends queries to a receiver.

    `peer` is the receiver's name in messages. A receiver that is unreachable, or whose volume hangs, is given
    up after `retry_timeout` seconds.
    """

    dial: Dial
    peer: str
    retry_timeout: float = 60.0

    async def query(self, kind: str, names: Sequence[str], **options: bool) -> QueryResult:
        """List or remove `names`, depending on whether `kind` is `list` or `remove`.

        Raises:
            DwcpError: The receiver is unreachable, rejected the query or sent an invalid response.
        """
        result = QueryResult()
        for batch in _batches(names):
            await self._send_query({kind: batch, **options}, result)
        return result

    async def remove(self, trees: Iterable[Tree]) -> QueryResult:
        """Remove exactly these trees, and nothing that was added to them after they were listed.

        Raises:
            DwcpError: The receiver is unreachable, rejected the query or sent an invalid response.
        """
        result = QueryResult()
        digests = dict(trees)
        for batch in _batches(list(digests), extra_bytes=_DIGEST_BYTES):
            only = [digests[name] for name in batch]
            await self._send_query({"remove": batch, "deep": True, "only": only}, result)
        return result

    async def _send_query(self, query: dict[str, Any], result: QueryResult) -> None:
        connection = await self._connect()
        try:
            # Without `spellings`, a 3.7.0 receiver may refuse to remove a respelled entry.
            await connection.send(Ask(body=json.dumps({**query, "spellings": True})))
            await _receive(connection, self.peer, Patience(self.retry_timeout, self.peer), result)
        except ReceiverStalledError as error:
            if "remove" not in query:
                raise
            message = f"{error.message}. The receiver may still remove the files when its volume responds"
            raise DwcpError(error.code, message) from error
        finally:
            connection.channel.close()

    async def _connect(self) -> FrameConnection:
        loop = asyncio.get_running_loop()
        retry = Retry(self.retry_timeout, loop.time())
        while True:
            try:
                channel, agreement = await dial_and_negotiate(self.dial, Offer())
                break
            except DwcpError as error:
                await asyncio.sleep(retry.next_delay(error, loop.time()))
        return FrameConnection(channel, agreement, ConnectionRole.REQUEST_FROM_SENDER)


async def _receive(connection: FrameConnection, peer: str, patience: Patience, result: QueryResult) -> None:
    while (frame := await patience.next_frame(connection)) is not None:
        if not isinstance(frame, Reply):
            continue
        try:
            response = json.loads(frame.body)
            result.entries += response.get("entries", ())
            result.arriving += response.get("arriving", ())
            result.removed += response.get("removed", 0)
            result.refused += [(name, reason) for name, reason in response.get("refused", ())]
            if response.get("end"):
                return
        except (ValueError, TypeError, AttributeError) as error:
            raise DwcpError(ErrorCode.MALFORMED, f"{peer} sent an invalid response") from error
    raise DwcpError(ErrorCode.CLOSED, f"{peer} disconnected before responding")


def _batches(names: Sequence[str], *, extra_bytes: int = 0) -> list[list[str]]:
    """Split `names` into batches that each fit in one query, allowing `extra_bytes` per name."""
    batches: list[list[str]] = [[]]
    size = 0
    for name in names:
        # A byte that is not valid UTF-8 takes six bytes in JSON.
        size += 6 * len(name) + 3 + extra_bytes
        if size > _MAX_QUERY_BYTES and batches[-1]:
            batches.append([])
            size = 6 * len(name) + 3 + extra_bytes
        batches[-1].append(name)
    return batches
