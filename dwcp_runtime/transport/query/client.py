"""The side that asks."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.connection.frame_connection import FrameConnection, dial_and_greet
from dwcp_runtime.transport.removal import Tree
from dwcp_runtime.transport.send.retry import Retry
from dwcp_runtime.transport.wire.capabilities import Capability, Offer
from dwcp_runtime.transport.wire.connection_role import Lane
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode, LacksError
from dwcp_runtime.transport.wire.frames import Ask, Told

_QUESTION_BYTES: Final = 48 * 1024
"""Bytes of the names in one question."""

_DIGEST_BYTES: Final = 20
"""That of a tree, quoted."""


@dataclass(kw_only=True)
class Answer:
    entries: list[list[Any]] = field(default_factory=list)
    arriving: list[list[Any]] = field(default_factory=list)
    removed: int = 0
    refused: list[tuple[str, str]] = field(default_factory=list)


@dataclass(frozen=True, kw_only=True)
class Asker:
    """Asks a receiver that messages call `peer`. Lost connections are made again for `patience` seconds."""

    dial: Dial
    peer: str
    patience: float = 60.0

    async def ask(self, kind: str, names: Sequence[str], **more: bool) -> Answer:
        """Ask to `list` or to `remove` names. DwcpError."""
        answer = Answer()
        for some in _portions(names):
            await self._ask({kind: some, **more}, answer)
        return answer

    async def remove(self, trees: Iterable[Tree]) -> Answer:
        """Have exactly these removed, and nothing that has come to them meanwhile. DwcpError."""
        answer = Answer()
        digests = dict(trees)
        for some in _portions(list(digests), beside=_DIGEST_BYTES):
            await self._ask({"remove": some, "deep": True, "only": [digests[name] for name in some]}, answer)
        return answer

    async def _ask(self, question: dict[str, Any], answer: Answer) -> None:
        connection = await self._connect()
        try:
            await connection.send(Ask(words=json.dumps(question)))
            await _receive(connection, self.peer, answer)
        finally:
            connection.channel.close()

    async def _connect(self) -> FrameConnection:
        loop = asyncio.get_running_loop()
        retry = Retry(self.patience, loop.time())
        while True:
            try:
                channel, agreement = await dial_and_greet(self.dial, Offer())
                break
            except DwcpError as error:
                await asyncio.sleep(retry.after(error, loop.time()))
        if Capability.ASK not in agreement.capabilities:
            channel.close()
            raise LacksError(
                ErrorCode.VERSION,
                f"{self.peer} runs an older version that cannot list its files; upgrade NovaCron there",
            )
        return FrameConnection(channel, agreement, Lane.REQUEST_FROM_SENDER)


async def _receive(connection: FrameConnection, peer: str, answer: Answer) -> None:
    while (frame := await connection.next_frame()) is not None:
        if not isinstance(frame, Told):
            continue
        try:
            told = json.loads(frame.words)
            answer.entries += told.get("entries", ())
            answer.arriving += told.get("arriving", ())
            answer.removed += told.get("removed", 0)
            answer.refused += [(name, reason) for name, reason in told.get("refused", ())]
            if told.get("end"):
                return
        except (ValueError, TypeError, AttributeError) as error:
            raise DwcpError(ErrorCode.MALFORMED, f"{peer} sent an invalid response") from error
    raise DwcpError(ErrorCode.CLOSED, f"{peer} disconnected before responding")


def _portions(names: Sequence[str], *, beside: int = 0) -> list[list[str]]:
    """As many names as fit a question, each with so many bytes `beside` it."""
    portions: list[list[str]] = [[]]
    size = 0
    for name in names:
        # A byte that is no UTF-8 takes six.
        size += 6 * len(name) + 3 + beside
        if size > _QUESTION_BYTES and portions[-1]:
            portions.append([])
            size = 6 * len(name) + 3 + beside
        portions[-1].append(name)
    return portions
