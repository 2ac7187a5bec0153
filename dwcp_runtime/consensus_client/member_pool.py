"""Send a request to one member after another until one returns a definitive response."""

from __future__ import annotations

import asyncio
import random
import ssl
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Final

import aiohttp
from yarl import URL

from dwcp_runtime.consensus_client.errors import NotDoneError, UnknownOutcomeError
from dwcp_runtime.consensus_client.wire import Outcome, Response, classify, to_error
from dwcp_runtime.process.http_client import without_write_retry

CONNECT_TIMEOUT_SECONDS: Final = 2.0

RESPONSE_TIMEOUT_SECONDS: Final = 10.0
"""The timeout at one member. A member waits at most 7 s for a write before it reports an unknown outcome."""

WATCH_IDLE_TIMEOUT_SECONDS: Final = 15.0
"""How long a watch may receive nothing. A member sends a line every 5 s."""

MIN_BACKOFF_SECONDS: Final = 0.05
MAX_BACKOFF_SECONDS: Final = 1.0
"""The longest delay between two rounds through all members."""

TlsContextFactory = Callable[[], ssl.SSLContext | None]
HeadersCallback = Callable[[Mapping[str, str]], None]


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
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = None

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
        while (remaining := deadline - loop.time()) > 0:
            outcome, response, reason = await self._attempt(
                method, target, body, min(remaining, member_timeout)
            )
            if outcome is Outcome.DEFINITIVE and response is not None:
                if response.status < 300 or response.status == 404:
                    return response
                if unknown_reason is not None:
                    # This rejection says nothing about the earlier attempt, which may even have caused it.
                    raise UnknownOutcomeError(f"{unknown_reason}; the retry was rejected by {reason}")
                raise to_error(response, target)
            if outcome is Outcome.UNKNOWN and method != "GET":
                if not repeatable:
                    raise UnknownOutcomeError(reason)
                unknown_reason = reason
            self.next_member()
            attempts += 1
            if attempts % len(self._urls) == 0:
                backoff = MIN_BACKOFF_SECONDS * 2 ** min(10, attempts // len(self._urls))
                await asyncio.sleep(min(backoff, MAX_BACKOFF_SECONDS, max(0.0, deadline - loop.time())))
        if unknown_reason is not None:
            raise UnknownOutcomeError(unknown_reason)
        raise NotDoneError(f"no member completed the request within {timeout:.3g} s; last error: {reason}")

    @asynccontextmanager
    async def stream(self, target: str) -> AsyncIterator[aiohttp.ClientResponse]:
        """Open a streaming response.

        After an aiohttp error or OSError, call it again to try the next member.
        """
        timeouts = aiohttp.ClientTimeout(
            total=None, connect=CONNECT_TIMEOUT_SECONDS, sock_read=WATCH_IDLE_TIMEOUT_SECONDS
        )
        try:
            async with self._send("GET", target, b"", timeouts) as response:
                yield response
        finally:
            self.next_member()

    def next_member(self) -> None:
        self._current = (self._current + 1) % len(self._urls)

    async def _attempt(
        self, method: str, target: str, body: bytes, timeout: float
    ) -> tuple[Outcome, Response | None, str]:
        timeouts = aiohttp.ClientTimeout(total=timeout, connect=CONNECT_TIMEOUT_SECONDS)
        url = self._urls[self._current]
        try:
            async with self._send(method, target, body, timeouts) as response:
                result = Response(
                    status=response.status, headers=response.headers, body=await response.read()
                )
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
            return Outcome.NOT_DONE, None, f"{url} cannot be reached: {error}"
        except (aiohttp.ClientError, OSError) as error:
            # With TLS 1.3, a rejected certificate shows up in place of the response. The request was not
            # read.
            tls_rejected = isinstance(getattr(error, "os_error", error), ssl.SSLError)
            outcome = Outcome.NOT_DONE if tls_rejected else Outcome.UNKNOWN
            return outcome, None, f"{url} did not respond: {str(error) or type(error).__name__}"
        if result.is_from_member():
            self._on_headers(result.headers)
        outcome, reason = classify(result, writes=method != "GET")
        return outcome, result, f"{url}: {reason}"

    def _send(
        self, method: str, target: str, body: bytes, timeouts: aiohttp.ClientTimeout
    ) -> aiohttp.client._RequestContextManager:
        if self._session is None:
            self._session = aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(limit=0), cookie_jar=aiohttp.DummyCookieJar(), trust_env=False
            )
        context = self._contexts()
        return self._session.request(
            method,
            # Send the URL unchanged. Decoding and encoding it again could turn it into another key.
            URL(self._urls[self._current] + target, encoded=True),
            data=body or None,
            timeout=timeouts,
            ssl=True if context is None else context,
            allow_redirects=False,
            middlewares=(without_write_retry,),
        )
