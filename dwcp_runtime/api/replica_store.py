"""The region's store, asked over the HTTP port that every agent has."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final, TypeVar
from urllib.parse import quote

import aiohttp
from aiohttp import web
from yarl import URL

from charts_py.contract.processes import commands
from dwcp_runtime.api.http import client_response, problem
from dwcp_runtime.api.http.bodies import from_json
from dwcp_runtime.api.http.client_response import TooLongError
from dwcp_runtime.api.http.problem import StoreAwayError
from dwcp_runtime.process import traces
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.sendfile_socket import PATIENCE_SECONDS, own_socket
from dwcp_runtime.transport.connection.splice import move

ANSWER_SECONDS: Final = 8.0
"""How long the store may take. It may have to look through a large folder, and the mesh gives a read 10 s."""

STORED_SECONDS: Final = 600.0
"""How long it may take to write the last of a file to its disk."""

MOST_ASKED: Final = 32
"""Requests of one process at a time. The store serves 256 connections, and probes need some."""

MAX_LINE_BYTES: Final = 8000
"""Of a request target or header value. The store's HTTP parser rejects lines above 8190 bytes."""

_ASKED: Final = ("Range", "If-Range")
_TOLD: Final = (
    *("Accept-Ranges", "Content-Disposition", "Content-Length", "Content-Range"),
    *("Content-Type", "ETag", "Repr-Digest"),
)
"""Headers of a download that go through, each way."""

_PORTION: Final = 1 << 20

_T = TypeVar("_T")


class Store:
    """Asks it. `place` is None where the region has none; `token` is a file that may be missing or change.
    Needs a running event loop. Close it. Whatever goes wrong is an HttpError, in the words of the API's
    clients."""

    def __init__(
        self, place: Address | None, *, token: Path, clocks: Clocks, seconds: float = ANSWER_SECONDS
    ) -> None:
        self._place = place
        self._token = token
        self._clocks = clocks
        self._seconds = seconds
        self._session, self._long = (
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(force_close=True, limit=limit),
                headers={"User-Agent": commands.RUNTIME},
                trust_env=False,
            )
            for limit in (MOST_ASKED, 0)
        )
        """For answers, and for what takes as long as it takes: that is bounded by the store."""

    async def close(self) -> None:
        await self._session.close()
        await self._long.close()

    async def ask(
        self,
        method: str,
        path: str,
        of: type[_T],
        *,
        query: Mapping[str, str] | None = None,
        sent: Mapping[str, Any] | None = None,
    ) -> tuple[int, _T]:
        """Status and content of its answer; no content is null."""
        async with (
            self._asking(method, path) as (place, headers),
            asyncio.timeout(self._seconds),
            self._session.request(
                method,
                _url(place, path, query),
                json=sent,
                headers=headers,
                allow_redirects=False,
                middlewares=() if method == "GET" else (_once,),
            ) as answer,
        ):
            self._clocks.hear("the store", answer.headers)
            body = await client_response.body(answer, client_response.MAX_LISTING_BYTES)
        if answer.status // 100 != 2:
            raise self._refusal(answer.status, answer.headers.get("Retry-After"), body)
        # What is a region to our clients, agents call a peer. In a text the quotes have backslashes.
        body = body.replace(b'"peer":', b'"region":')
        try:
            return answer.status, from_json(body or b"null", of)
        except ValueError as error:
            raise _unreadable(str(error)) from None

    async def download(self, request: web.BaseRequest, path: str) -> Download:
        """What the client asks for by GET or HEAD, or the part of it."""
        asked = {name: request.headers[name] for name in _ASKED if name in request.headers}
        async with self._asking(request.method, path) as (place, headers), asyncio.timeout(self._seconds):
            answer = await self._long.request(
                request.method,
                _url(place, path),
                headers={**_forwarded(asked), **headers},
                allow_redirects=False,
                timeout=aiohttp.ClientTimeout(total=None),
            )
            # The headers of 416 say more than its words.
            if answer.status // 100 == 2 or answer.status == 416 or request.method == "HEAD":
                if answer.content_length is None and request.method != "HEAD":
                    answer.close()
                    raise _unreadable("it has no Content-Length")
                return Download(answer)
            async with answer:
                body = await client_response.body(answer)
        raise self._refusal(answer.status, answer.headers.get("Retry-After"), body)

    async def send(
        self, path: str, asked: Mapping[str, str], pieces: AsyncIterator[bytes]
    ) -> tuple[int, Mapping[str, str]]:
        """Status and headers of the answer to a PUT that takes as long as it takes."""
        limits = aiohttp.ClientTimeout(total=None, sock_connect=self._seconds, sock_read=STORED_SECONDS)
        async with (
            self._asking("PUT", path) as (place, headers),
            self._long.put(
                _url(place, path),
                data=pieces,
                headers={**_forwarded(asked), **headers},
                allow_redirects=False,
                timeout=limits,
            ) as answer,
        ):
            body = await client_response.body(answer)
        if answer.status // 100 != 2:
            raise self._refusal(answer.status, answer.headers.get("Retry-After"), body)
        return answer.status, answer.headers

    @asynccontextmanager
    async def _asking(self, method: str, path: str) -> AsyncIterator[tuple[Address, dict[str, str]]]:
        """Where the store is and what every request says. Puts into words why there is no answer."""
        place = self._place
        if place is None:
            raise not_found("this region has no replica store", "a region that has a replica store")
        perhaps_done = method not in ("GET", "HEAD")
        try:
            with traces.span(method, {"server.address": place.host, "url.path": path}):
                yield place, {**self._authorization(), **traces.headers()}
        except aiohttp.ClientConnectorError as error:
            raise _away(f"is unreachable: {client_response.why(error)}") from None
        except TimeoutError:
            raise _away(f"did not respond within {self._seconds:g} s", perhaps_done=perhaps_done) from None
        except TooLongError as error:
            raise _unreadable(str(error)) from None
        except (aiohttp.ClientError, OSError) as error:
            raise _away(
                f"closed the connection: {client_response.why(error)}", perhaps_done=perhaps_done
            ) from None

    def _refusal(self, status: int, retry_after: str | None, body: bytes) -> HttpError:
        return problem.of_store(status, body, retry_after=retry_after, token=str(self._token))

    def _authorization(self) -> dict[str, str]:
        """Without a token the store decides: by hand it needs none from its own machine."""
        try:
            token = self._token.read_text("ascii").strip()
        except (OSError, ValueError):
            return {}
        return {"Authorization": f"Bearer {token}"} if token and token.isprintable() else {}


class Download(web.StreamResponse):
    """The store's answer. Its body stays in its socket, and the kernel moves it."""

    def __init__(self, answer: aiohttp.ClientResponse) -> None:
        headers = {name: answer.headers[name] for name in _TOLD if name in answer.headers}
        super().__init__(status=answer.status, headers=headers)
        self._answer = answer

    async def write_eof(self, data: bytes = b"") -> None:
        client = self._req.transport if self._req is not None else None
        try:
            if client is not None and not self._must_be_empty_body:
                await self._hand_on(client)
        except (aiohttp.ClientError, OSError, TimeoutError):
            # The client sees by this that something is missing, and can go on from there.
            if client is not None:
                client.abort()
        finally:
            self._answer.close()
        await super().write_eof()

    async def _hand_on(self, client: asyncio.Transport) -> None:
        # Gone where all has come already.
        store = self._answer.connection
        begun = self._answer.content.read_nowait()
        if store is not None and store.transport is not None:
            store.transport.pause_reading()
        await self.write(begun)
        left = (self.content_length or 0) - len(begun)
        if not left:
            return
        if store is None or store.transport is None:
            raise ConnectionResetError("the replica store closed the connection early")
        with await own_socket(store.transport) as source, await own_socket(client) as target:
            while left:
                async with asyncio.timeout(PATIENCE_SECONDS):
                    moved = await move(source, target, min(left, _PORTION))
                if not moved:
                    raise ConnectionResetError("the replica store closed the connection early")
                left -= moved


async def _once(request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
    """aiohttp repeats a DELETE whose connection breaks, unless the error is none of those that it knows."""
    try:
        return await send(request)
    except aiohttp.ClientConnectorError:
        raise
    except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
        raise aiohttp.ClientConnectionError(client_response.why(error)) from error


def below(path: str, name: str) -> str:
    """The path of what has this name below `path`. The name stays one part of it, whatever it holds."""
    return f"{path}/{quote(name, safe='').replace('.', '%2E')}"


def _url(place: Address, path: str, query: Mapping[str, str] | None = None) -> URL:
    # Already encoded: else parts such as `..` would be resolved, and a name could become another path.
    url = URL(f"http://{place}{path}", encoded=True).extend_query(query or {})
    if len(url.raw_path_qs) > MAX_LINE_BYTES:
        raise bad_request(
            "a name or query parameter is too long", f"at most {MAX_LINE_BYTES} bytes in all, percent-encoded"
        )
    return url


def _forwarded(headers: Mapping[str, str]) -> Mapping[str, str]:
    """Return a client's headers for the store, or raise HttpError if one is too long for it."""
    for name, value in headers.items():
        if len(value.encode()) > MAX_LINE_BYTES:
            raise bad_request(f"the header {name} is too long", f"at most {MAX_LINE_BYTES} bytes")
    return headers


def _away(words: str, *, perhaps_done: bool = False) -> StoreAwayError:
    first = "a retry after you check the current state, because the request may have succeeded"
    return StoreAwayError(
        HTTPStatus.SERVICE_UNAVAILABLE,
        f"the replica store {words}",
        first if perhaps_done else "a retry",
    )


def _unreadable(words: str) -> HttpError:
    return HttpError(
        HTTPStatus.BAD_GATEWAY,
        f"cannot parse the replica store's response: {words}",
        "a replica store that runs the same NovaCron version",
    )
