"""Logic that all handlers share: identify the caller, read the body, and check that etcd can serve."""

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
from dwcp_runtime.consensus.decisions import mesh_identity
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus.etcd.errors import EtcdError
from dwcp_runtime.consensus.status import health
from dwcp_runtime.consensus_client.status import ClusterStatus, Condition, SnapshotStatus
from dwcp_runtime.process.http_error import HttpError, too_large

MAX_IN_FLIGHT_BYTES: Final = 64 << 20
"""The memory limit for all writes in progress."""

WRITE_OVERHEAD_BYTES: Final = 4096
"""Memory that a write uses in addition to its body."""

STATUS_CACHE_SECONDS: Final = 0.1
"""The maximum age of the status that decides whether a request is accepted."""


class RequestRejectedError(Exception):
    """The agent rejected a request. The message gives the reason, and `allowed` what it would accept."""

    def __init__(self, reason: str, *, allowed: str) -> None:
        super().__init__(reason)
        self.allowed = allowed


class ApiBackend(Protocol):
    """The part of the agent that the HTTP API uses."""

    @property
    def etcd(self) -> EtcdClient:
        """The client of the local etcd member, which may be down or not yet started."""

    def status(self) -> ClusterStatus:
        """Return the agent's last known status immediately, without querying any member."""

    async def set_desired_voters(self, voters: int) -> None:
        """Store the desired number of voters in the cluster. The leader's agent acts on it later.

        Raises:
            RequestRejectedError: The number is even or out of range.
            EtcdError: The number cannot be stored.
        """

    async def snapshot(self) -> SnapshotStatus:
        """Take and verify a snapshot. Concurrent calls return the same snapshot.

        Raises:
            RequestRejectedError: The agent refuses to take a snapshot.
            OSError: The snapshot cannot be written.
        """


class RequestContext:
    """State that the handlers of one API share. `body_timeout` is in seconds."""

    def __init__(self, agent: ApiBackend, access: AccessControl, *, body_timeout: float) -> None:
        self.agent = agent
        self._access = access
        self._body_timeout = body_timeout
        self._in_flight_bytes = 0
        self._checked_at = float("-inf")
        self._blocking_condition: Condition | None = None
        self._term: int | None = None

    def caller(self, request: web.Request) -> Caller:
        """Return the sender of a request. Raises HttpError if it needs an identity and has none."""
        certificate = request.transport and request.transport.get_extra_info("peercert")
        if certificate:
            return self._access.certificate_caller(certificate)
        return self._access.plain_caller(request.remote, request.headers.getall(mesh_identity.HEADER, ()))

    async def read_body(self, request: web.Request, max_bytes: int) -> bytes:
        """Read the request body. Raises HttpError if it exceeds `max_bytes` or does not arrive in time."""
        _check_declared_length(request, max_bytes)
        try:
            if request.content.is_eof():
                # The whole body has already arrived, as it has for most writes, so no timeout is needed.
                body = await request.read()
            else:
                async with asyncio.timeout(self._body_timeout):
                    body = await request.read()
        except web.HTTPRequestEntityTooLarge:
            raise too_large(max_bytes) from None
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
        """Reserve memory for a write with a body of up to `max_bytes`.

        Raises HttpError if the body is larger, or if no memory is left.
        """
        _check_declared_length(request, max_bytes)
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
        """Return the condition that prevents this member from serving keys, or None."""
        self._refresh_status()
        return self._blocking_condition

    def term(self) -> int | None:
        """Return the member's Raft term, if it is known."""
        self._refresh_status()
        return self._term

    def _refresh_status(self) -> None:
        now = time.monotonic()
        if now - self._checked_at >= STATUS_CACHE_SECONDS:
            status = self.agent.status()
            self._blocking_condition = health.blocking_condition(status)
            self._term = status.term
            self._checked_at = now

    @contextmanager
    def etcd_request(self, *, writes: bool = False) -> Iterator[None]:
        """Wrap calls to etcd, and convert EtcdError to HttpError.

        Raises HttpError on entry if this member cannot serve requests. Set `writes` if a call can take effect
        without being confirmed.
        """
        if (condition := self.blocking_condition()) is not None:
            raise responses.not_attempted(condition)
        try:
            yield
        except EtcdError as error:
            raise responses.from_etcd_error(error, self.blocking_condition(), writes=writes) from None


def _check_declared_length(request: web.Request, max_bytes: int) -> None:
    if (request.content_length or 0) > max_bytes:
        raise too_large(max_bytes)
