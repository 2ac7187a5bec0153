"""Send a request to one member after another until one returns a definitive response.

All requests go to the same member until one of them fails. The pool then abandons its connections and probes
for a member that responds, starting with the one whose last failure is oldest. A silent member therefore
costs one timeout, and receives no further write whose outcome would be unknown.

A single URL may name a Service, for which kube-proxy chooses a pod for each connection. The old connections
then still lead to the pod that failed, and so may a new one. After a timeout, each concurrent request
therefore gets a probed connection of its own.
"""

from __future__ import annotations

import asyncio
import random
import ssl
import time
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from typing import Final

import aiohttp
from yarl import URL

from charts_py.contract.access import http_paths
from dwcp_runtime.consensus_client.errors import ConsensusError, NotDoneError, UnknownOutcomeError
from dwcp_runtime.consensus_client.hedging import first_result
from dwcp_runtime.consensus_client.wire import Outcome, Response, classify, to_error
from dwcp_runtime.process.http_client import without_write_retry

CONNECT_TIMEOUT_SECONDS: Final = 2.0

RESPONSE_TIMEOUT_SECONDS: Final = 10.0
"""The timeout at one member. It is longer than the timeout of a mesh proxy, which ejects a silent member only
if the proxy gives up before the client does.
"""

READ_STALL_SECONDS: Final = 6.0
"""How long a member may send nothing in response to a read or a renewal. It waits at most 5 s for etcd."""

PROBE_DELAY_SECONDS: Final = 1.0
"""How long a probe may go unanswered before the next member is probed as well."""

SINGLE_URL_PROBES: Final = 4
"""How many connections are probed if there is only one URL. Each may lead to a different pod."""

SILENT_POD_SECONDS: Final = 60.0
"""How long a Service may keep choosing a silent pod, until Kubernetes notices that it is not ready."""

WATCH_IDLE_TIMEOUT_SECONDS: Final = 15.0
"""How long a watch may receive nothing. A member sends a line every 5 s."""

MIN_BACKOFF_SECONDS: Final = 0.05
MAX_BACKOFF_SECONDS: Final = 1.0
"""The longest delay between two rounds through all members."""

TlsContextFactory = Callable[[], ssl.SSLContext | None]
HeadersCallback = Callable[[Mapping[str, str]], None]


@dataclass(eq=False, kw_only=True)
class _Connections:
    """The connections to one URL. They are abandoned together."""

    member: int
    """The index of the URL."""
    session: aiohttp.ClientSession
    users: int = 0
    """The number of requests and watches in progress. Abandoning the connections lets them finish."""


@dataclass(frozen=True, kw_only=True)
class _Attempt:
    """The result of sending a request once."""

    outcome: Outcome
    reason: str
    response: Response | None = None


class MemberPool:
    """Sends requests with failover between members. Use it from one event loop, and close it.

    `timeout` is the total time for a request, in seconds. `on_headers` receives the headers of each response.
    """

    def __init__(
        self,
        urls: Sequence[str],
        contexts: TlsContextFactory,
        timeout: float,
        on_headers: HeadersCallback = lambda _: None,
    ) -> None:
        self._urls = [url.rstrip("/") for url in urls]
        self._contexts = contexts
        self._timeout = timeout
        self._on_headers = on_headers
        # Start at a random member, to spread the clients across the cluster.
        self._current = random.randrange(len(self._urls))
        """The member that is used until the first failure."""
        self._has_failed = False
        self._timed_out_at = float("-inf")
        self._usable: list[_Connections] = []
        """The connections that new requests may use."""
        self._open_connections: set[_Connections] = set()
        self._failure_order = [(self._current + step) % len(self._urls) for step in range(len(self._urls))]
        """All members. The one that failed most recently is last."""
        self._probing = asyncio.Lock()

    async def close(self) -> None:
        closing, self._open_connections, self._usable = self._open_connections, set(), []
        for connections in closing:
            await connections.session.close()

    async def request(
        self,
        method: str,
        target: str,
        body: bytes = b"",
        *,
        repeatable: bool = True,
        timeout: float | None = None,
        member_timeout: float = RESPONSE_TIMEOUT_SECONDS,
    ) -> Response:
        """Return a successful response, or the 404 response for a missing key.

        Args:
            method: The HTTP method.
            target: The encoded path and query.
            body: The request body.
            repeatable: Whether a write may be retried after an unknown outcome, as it cannot apply twice.
            timeout: The total time limit, in seconds.
            member_timeout: The time limit at each member, in seconds.

        Raises:
            UnknownOutcomeError: A write may or may not have taken effect.
            ConsensusError: The request failed in another way.
        """
        loop = asyncio.get_running_loop()
        timeout = self._timeout if timeout is None else timeout
        deadline = loop.time() + timeout
        unknown_reason: str | None = None
        attempts, reason = 0, ""
        while loop.time() < deadline:
            attempt = await self._attempt(method, target, body, deadline, member_timeout)
            response, reason = attempt.response, attempt.reason or reason
            if attempt.outcome is Outcome.DEFINITIVE and response is not None:
                if response.status < 300 or response.status == 404:
                    return response
                if unknown_reason is not None:
                    # This rejection says nothing about the earlier attempt, which may even have caused it.
                    raise UnknownOutcomeError(f"{unknown_reason}; the retry was rejected by {reason}")
                raise to_error(response, target)
            if attempt.outcome is Outcome.UNKNOWN and method != "GET":
                if not repeatable:
                    raise UnknownOutcomeError(reason)
                unknown_reason = reason
            attempts += 1
            if attempts % len(self._urls) == 0:
                backoff = MIN_BACKOFF_SECONDS * 2 ** min(10, attempts // len(self._urls))
                await asyncio.sleep(min(backoff, MAX_BACKOFF_SECONDS, max(0.0, deadline - loop.time())))
        if unknown_reason is not None:
            raise UnknownOutcomeError(unknown_reason)
        reason = reason or f"no response from {', '.join(self._urls)}"
        raise NotDoneError(f"no member completed the request within {timeout:.3g} s; last error: {reason}")

    @asynccontextmanager
    async def stream(self, target: str) -> AsyncIterator[aiohttp.ClientResponse]:
        """Open a streaming response.

        An error in the block counts as a failure of the member, unless it is a `ConsensusError`, which every
        member would cause. Call this again to try another member.

        Raises:
            NotDoneError: No member responds.
        """
        timeouts = aiohttp.ClientTimeout(
            total=None, connect=CONNECT_TIMEOUT_SECONDS, sock_read=WATCH_IDLE_TIMEOUT_SECONDS
        )
        async with self._using(await self._choose()) as connections:
            try:
                async with self._send(connections, "GET", target, b"", timeouts) as response:
                    yield response
            except Exception as error:
                if not isinstance(error, ConsensusError):
                    self._record_failure(connections)
                raise

    async def _attempt(
        self, method: str, target: str, body: bytes, deadline: float, member_timeout: float
    ) -> _Attempt:
        """Send the request to the current member, or to another one if the current member has failed."""
        try:
            async with asyncio.timeout_at(deadline):
                connections = await self._choose()
        except (NotDoneError, TimeoutError) as error:
            return _Attempt(outcome=Outcome.NOT_DONE, reason=str(error))
        async with self._using(connections):
            timeout = min(deadline - asyncio.get_running_loop().time(), member_timeout)
            if timeout <= 0:
                # For aiohttp, this would mean no timeout.
                return _Attempt(outcome=Outcome.NOT_DONE, reason="")
            attempt = await self._exchange(connections, method, target, body, timeout)
            if attempt.outcome is not Outcome.DEFINITIVE:
                self._record_failure(connections)
            return attempt

    def _record_failure(self, connections: _Connections) -> None:
        self._failure_order.remove(connections.member)
        self._failure_order.append(connections.member)
        # Concurrent requests fail one after another. The later ones must not abandon the replacement.
        if connections in self._usable:
            self._usable, self._has_failed = [], True

    async def _choose(self) -> _Connections:
        """Return the connections for a new request. Raises NotDoneError if no member responds."""
        if not self._usable and not self._has_failed:
            self._usable.append(self._open(self._current))
        while (connections := self._available()) is None:
            async with self._probing:
                if self._available() is None:
                    members = self._failure_order * (SINGLE_URL_PROBES if len(self._urls) == 1 else 1)
                    probes = [partial(self._probe, member) for member in members]
                    await first_result(probes, delay=PROBE_DELAY_SECONDS, tolerated=(NotDoneError,))
        return connections

    def _available(self) -> _Connections | None:
        # A second request on the same session would open a connection that no probe has tried.
        exclusive = len(self._urls) == 1 and time.monotonic() - self._timed_out_at < SILENT_POD_SECONDS
        return next((each for each in self._usable if not (exclusive and each.users)), None)

    async def _probe(self, member: int) -> None:
        """Add a usable connection to `member`, or raise NotDoneError if it does not respond."""
        async with self._using(self._open(member)) as connections:
            status = http_paths.CONSENSUS_STATUS
            attempt = await self._exchange(connections, "GET", status, b"", READ_STALL_SECONDS)
            # Any response will do. If it is an error, the real request reports it better.
            if attempt.response is None:
                self._record_failure(connections)
                raise NotDoneError(attempt.reason)
            self._usable.append(connections)

    def _open(self, member: int) -> _Connections:
        session = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(limit=0), cookie_jar=aiohttp.DummyCookieJar(), trust_env=False
        )
        connections = _Connections(member=member, session=session)
        self._open_connections.add(connections)
        return connections

    @asynccontextmanager
    async def _using(self, connections: _Connections) -> AsyncIterator[_Connections]:
        """Keep the connections open during the block. Then close all that are abandoned and unused."""
        connections.users += 1
        try:
            yield connections
        finally:
            connections.users -= 1
            for each in self._open_connections.difference(self._usable):
                if not each.users:
                    await each.session.close()
                    self._open_connections.discard(each)

    async def _exchange(
        self, connections: _Connections, method: str, target: str, body: bytes, timeout: float
    ) -> _Attempt:
        timeouts = aiohttp.ClientTimeout(
            total=timeout,
            connect=CONNECT_TIMEOUT_SECONDS,
            sock_read=READ_STALL_SECONDS if method == "GET" else None,
        )
        url = self._urls[connections.member]
        try:
            async with self._send(connections, method, target, body, timeouts) as response:
                result = Response(
                    status=response.status, headers=response.headers, body=await response.read()
                )
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
            return _Attempt(outcome=Outcome.NOT_DONE, reason=f"{url} cannot be reached: {error}")
        except (aiohttp.ClientError, OSError) as error:
            if isinstance(error, TimeoutError):
                self._timed_out_at = time.monotonic()
            # With TLS 1.3, a rejected certificate shows up in place of the response. The request was not
            # read.
            tls_rejected = isinstance(getattr(error, "os_error", error), ssl.SSLError)
            return _Attempt(
                outcome=Outcome.NOT_DONE if tls_rejected else Outcome.UNKNOWN,
                reason=f"{url} did not respond: {str(error) or type(error).__name__}",
            )
        if result.is_from_member():
            self._on_headers(result.headers)
        outcome, reason = classify(result, writes=method != "GET")
        return _Attempt(outcome=outcome, reason=f"{url}: {reason}", response=result)

    def _send(
        self,
        connections: _Connections,
        method: str,
        target: str,
        body: bytes,
        timeouts: aiohttp.ClientTimeout,
    ) -> aiohttp.client._RequestContextManager:
        context = self._contexts()
        return connections.session.request(
            method,
            # Send the URL unchanged. Decoding and encoding it again could turn it into another key.
            URL(self._urls[connections.member] + target, encoded=True),
            data=body or None,
            timeout=timeouts,
            ssl=True if context is None else context,
            allow_redirects=False,
            middlewares=(without_write_retry,),
        )
