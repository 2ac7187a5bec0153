"""What the handlers share: who asks, what a body holds, and whether the group can be asked now."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import Final, Protocol

from aiohttp import web

from dwcp_runtime.consensus.api import responses
from dwcp_runtime.consensus.api.access_control import Caller, Guard
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus_client.status import Condition, GroupStatus, SnapshotStatus
from dwcp_runtime.process.http_error import HttpError, too_large

MOST_BYTES: Final = 64 << 20
"""Of all writes that are under way."""

WRITE_BYTES: Final = 4096
"""What a write takes beside its body."""

STATUS_AGE_SECONDS: Final = 0.1
"""How old the status may be by which a request is let in."""


class RefusedError(Exception):
    """The agent refuses a request. The message says why, `allowed` what it would do instead."""

    def __init__(self, reason: str, *, allowed: str) -> None:
        super().__init__(reason)
        self.allowed = allowed


class ServedAgent(Protocol):
    """The agent, as its API sees it."""

    @property
    def etcd(self) -> EtcdClient:
        """The own member. It may be down, or not started yet."""

    def status(self) -> GroupStatus:
        """What the agent knows now. It asks nobody for it, so it answers at once."""

    async def want_voters(self, voters: int) -> None:
        """Store in the group how many voters it is to have; the leader's agent acts on it later. Raises
        RefusedError for an even number or one out of range, and EtcdError if it can't be stored."""

    async def snapshot(self) -> SnapshotStatus:
        """Take a snapshot and verify it. Calls at the same time get the same snapshot. Raises RefusedError,
        and OSError if it can't be written."""


class Requests:
    """Of one API. `body_seconds`: how long the body of a request may take to arrive."""

    def __init__(self, agent: ServedAgent, guard: Guard, *, body_seconds: float) -> None:
        self.agent = agent
        self._guard = guard
        self._body_seconds = body_seconds
        self._bytes = 0
        self._trouble_at = float("-inf")
        self._trouble: Condition | None = None

    def caller(self, request: web.Request) -> Caller:
        certificate = request.transport and request.transport.get_extra_info("peercert")
        return self._guard.caller(certificate or None)

    async def body(self, request: web.Request, most: int) -> bytes:
        """Raises HttpError if it is larger, or does not arrive."""
        length = request.content_length
        if length is not None and length > most:
            raise too_large(most)
        try:
            if request.content.is_eof():
                # All of it has arrived, as with most writes.
                body = await request.read()
            else:
                async with asyncio.timeout(self._body_seconds):
                    body = await request.read()
        except TimeoutError:
            raise HttpError(
                HTTPStatus.REQUEST_TIMEOUT,
                "timed out reading the request body",
                allowed=f"send the complete body within {self._body_seconds:g} s",
            ) from None
        if len(body) > most:
            raise too_large(most)
        return body

    @contextmanager
    def writing(self, request: web.Request, most: int) -> Iterator[None]:
        """For as long as a write is under way whose body has at most so many bytes. Raises HttpError if there
        is no memory for it."""
        size = WRITE_BYTES + (request.content_length or most)
        if self._bytes + size > MOST_BYTES:
            raise responses.unavailable(
                f"not written: too many writes are in progress ({self._bytes} bytes)",
                "retry with fewer concurrent writes",
                outcome=responses.NOT_DONE,
            )
        self._bytes += size
        try:
            yield
        finally:
            self._bytes -= size

    def trouble(self) -> Condition | None:
        """Why no keys can be read and written here now, or None."""
        now = time.monotonic()
        if now - self._trouble_at >= STATUS_AGE_SECONDS:
            self._trouble, self._trouble_at = health.not_serving(self.agent.status()), now
        return self._trouble

    @contextmanager
    def asking(self, *, writes: bool = False) -> Iterator[None]:
        """Around what the group is asked for. Raises HttpError instead of EtcdError, and if nothing can be
        served now. `writes`: whether it may have an effect that nobody knows of."""
        if (condition := self.trouble()) is not None:
            raise responses.not_tried(condition)
        try:
            yield
        except EtcdError as error:
            raise responses.failed(error, self.trouble(), writes=writes) from None
