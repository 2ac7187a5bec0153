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
from dwcp_runtime.consensus.api.access_control import AccessControl, Caller
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus_client.status import ClusterStatus, Condition, SnapshotStatus
from dwcp_runtime.process.http_error import HttpError, too_large

MAX_IN_FLIGHT_BYTES: Final = 64 << 20
"""Of all writes that are under way."""

WRITE_OVERHEAD_BYTES: Final = 4096
"""What a write takes beside its body."""

STATUS_CACHE_SECONDS: Final = 0.1
"""How old the status may be by which a request is let in."""


class RequestRejectedError(Exception):
    """The agent refuses a request. The message says why, `allowed` what it would do instead."""

    def __init__(self, reason: str, *, allowed: str) -> None:
        super().__init__(reason)
        self.allowed = allowed


class ApiBackend(Protocol):
    """The agent, as its API sees it."""

    @property
    def etcd(self) -> EtcdClient:
        """The own member. It may be down, or not started yet."""

    def status(self) -> ClusterStatus:
        """What the agent knows now. It asks nobody for it, so it answers at once."""

    async def set_desired_voters(self, voters: int) -> None:
        """Store in the group how many voters it is to have; the leader's agent acts on it later. Raises
        RefusedError for an even number or one out of range, and EtcdError if it can't be stored."""

    async def snapshot(self) -> SnapshotStatus:
        """Take a snapshot and verify it. Calls at the same time get the same snapshot. Raises RefusedError,
        and OSError if it can't be written."""


class RequestContext:
    """Of one API. `body_seconds`: how long the body of a request may take to arrive."""

    def __init__(self, agent: ApiBackend, access: AccessControl, *, body_timeout: float) -> None:
        self.agent = agent
        self._access = access
        self._body_timeout = body_timeout
        self._in_flight_bytes = 0
        self._checked_at = float("-inf")
        self._blocking_condition: Condition | None = None

    def caller(self, request: web.Request) -> Caller:
        certificate = request.transport and request.transport.get_extra_info("peercert")
        return self._access.caller(certificate or None)

    async def read_body(self, request: web.Request, max_bytes: int) -> bytes:
        """Raises HttpError if it is larger, or does not arrive."""
        length = request.content_length
        if length is not None and length > max_bytes:
            raise too_large(max_bytes)
        try:
            if request.content.is_eof():
                # All of it has arrived, as with most writes.
                body = await request.read()
            else:
                async with asyncio.timeout(self._body_timeout):
                    body = await request.read()
        except TimeoutError:
            raise HttpError(
                HTTPStatus.REQUEST_TIMEOUT,
                "timed out reading the request body",
                allowed=f"send the complete body within {self._body_timeout:g} s",
            ) from None
        if len(body) > max_bytes:
            raise too_large(max_bytes)
        return body

    @contextmanager
    def reserve_memory(self, request: web.Request, max_bytes: int) -> Iterator[None]:
        """For as long as a write is under way whose body has at most so many bytes. Raises HttpError if there
        is no memory for it."""
        size = WRITE_OVERHEAD_BYTES + (request.content_length or max_bytes)
        if self._in_flight_bytes + size > MAX_IN_FLIGHT_BYTES:
            raise responses.unavailable(
                f"not written: too many writes are in progress ({self._in_flight_bytes} bytes)",
                "retry with fewer concurrent writes",
                outcome=responses.NOT_DONE,
            )
        self._in_flight_bytes += size
        try:
            yield
        finally:
            self._in_flight_bytes -= size

    def blocking_condition(self) -> Condition | None:
        """Why no keys can be read and written here now, or None."""
        now = time.monotonic()
        if now - self._checked_at >= STATUS_CACHE_SECONDS:
            self._blocking_condition, self._checked_at = health.blocking_condition(self.agent.status()), now
        return self._blocking_condition

    @contextmanager
    def etcd_request(self, *, writes: bool = False) -> Iterator[None]:
        """Around what the group is asked for. Raises HttpError instead of EtcdError, and if nothing can be
        served now. `writes`: whether it may have an effect that nobody knows of."""
        if (condition := self.blocking_condition()) is not None:
            raise responses.not_attempted(condition)
        try:
            yield
        except EtcdError as error:
            raise responses.from_etcd_error(error, self.blocking_condition(), writes=writes) from None
