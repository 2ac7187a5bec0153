"""Asks the members of a group, one after another, until one of them answers for the group."""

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
from dwcp_runtime.consensus_client.wire import Answer, Kind, failure, kind_of

DIAL_SECONDS: Final = 2.0
"""How long a member may take to accept a connection."""

ANSWER_SECONDS: Final = 10.0
"""How long it may take to answer. A write waits 7 s at most before its member says that it doesn't know."""

SILENT_SECONDS: Final = 15.0
"""How long a watch may be silent. A member sends a line every 5 s."""

LEAST_PAUSE_SECONDS: Final = 0.05
MOST_PAUSE_SECONDS: Final = 1.0
"""Between two rounds through all members."""

Contexts = Callable[[], ssl.SSLContext | None]
Heard = Callable[[Mapping[str, str]], None]


class Members:
    """Belongs to one event loop. Close it. `seconds`: how long a request may take in all. `heard` is told the
    headers of each answer."""

    def __init__(
        self, urls: Sequence[str], contexts: Contexts, seconds: float, heard: Heard = lambda _: None
    ) -> None:
        self._urls = [url.rstrip("/") for url in urls]
        self._contexts = contexts
        self._seconds = seconds
        self._heard = heard
        # So that the clients of a group don't all ask the same member.
        self._place = random.randrange(len(self._urls))
        self._session: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        if self._session is not None:
            await self._session.close()
            self._session = None

    async def ask(
        self,
        method: str,
        target: str,
        body: bytes = b"",
        *,
        again: bool = True,
        seconds: float | None = None,
        each_seconds: float = ANSWER_SECONDS,
    ) -> Answer:
        """The group's answer, where it did that, or has no such key. `again`: whether it can't take effect
        twice. `seconds`: how long it may take in all; `each_seconds`: at each member. Raises ConsensusError,
        and for a POST UnknownOutcomeError."""
        loop = asyncio.get_running_loop()
        seconds = self._seconds if seconds is None else seconds
        end = loop.time() + seconds
        maybe: str | None = None
        asked, why = 0, ""
        while (left := end - loop.time()) > 0:
            kind, answer, why = await self._once(method, target, body, min(left, each_seconds))
            if kind is Kind.TOLD and answer is not None:
                if maybe is not None and answer.status == 412:
                    # Perhaps because the first try took effect.
                    raise UnknownOutcomeError(maybe)
                # Also a redirection: no member sends one.
                if answer.status >= 300 and answer.status != 404:
                    raise failure(answer, target)
                return answer
            if kind is Kind.UNKNOWN and method == "POST":
                if not again:
                    raise UnknownOutcomeError(why)
                maybe = why
            self.turn()
            asked += 1
            if asked % len(self._urls) == 0:
                pause = LEAST_PAUSE_SECONDS * 2 ** min(10, asked // len(self._urls))
                await asyncio.sleep(min(pause, MOST_PAUSE_SECONDS, max(0.0, end - loop.time())))
        if maybe is not None:
            raise UnknownOutcomeError(maybe)
        raise NotDoneError(f"no member completed the request within {seconds:.3g} s; last error: {why}")

    @asynccontextmanager
    async def stream(self, target: str) -> AsyncIterator[aiohttp.ClientResponse]:
        """What a member sends without an end. Raises aiohttp's errors and OSError: then ask the next one."""
        limits = aiohttp.ClientTimeout(total=None, connect=DIAL_SECONDS, sock_read=SILENT_SECONDS)
        try:
            async with self._request("GET", target, b"", limits) as answer:
                yield answer
        finally:
            self.turn()

    def turn(self) -> None:
        self._place = (self._place + 1) % len(self._urls)

    async def _once(
        self, method: str, target: str, body: bytes, seconds: float
    ) -> tuple[Kind, Answer | None, str]:
        limits = aiohttp.ClientTimeout(total=seconds, connect=DIAL_SECONDS)
        url = self._urls[self._place]
        try:
            async with self._request(method, target, body, limits) as response:
                answer = Answer(status=response.status, headers=response.headers, body=await response.read())
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
            return Kind.NOT_DONE, None, f"{url} cannot be reached: {error}"
        except (aiohttp.ClientError, OSError) as error:
            # With TLS 1.3 a member refuses a certificate by its first answer. It has read no request then.
            refused = isinstance(getattr(error, "os_error", error), ssl.SSLError)
            kind = Kind.NOT_DONE if refused else Kind.UNKNOWN
            return kind, None, f"{url} did not respond: {str(error) or type(error).__name__}"
        self._heard(answer.headers)
        kind, why = kind_of(answer)
        return kind, answer, f"{url}: {why}"

    def _request(
        self, method: str, target: str, body: bytes, limits: aiohttp.ClientTimeout
    ) -> aiohttp.client._RequestContextManager:
        if self._session is None:
            self._session = aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(limit=0), cookie_jar=aiohttp.DummyCookieJar(), trust_env=False
            )
        context = self._contexts()
        return self._session.request(
            method,
            # As it is: a library that decodes and encodes again could mean another key.
            URL(self._urls[self._place] + target, encoded=True),
            data=body or None,
            timeout=limits,
            ssl=True if context is None else context,
            allow_redirects=False,
        )
