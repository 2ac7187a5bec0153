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
from dwcp_runtime.api.http.client_response import ResponseTooLargeError
from dwcp_runtime.api.http.problem import StoreUnavailableError
from dwcp_runtime.process import traces
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.sendfile_socket import SEND_TIMEOUT_SECONDS, duplicate_socket
from dwcp_runtime.transport.connection.splice import splice_bytes

RESPONSE_TIMEOUT_SECONDS: Final = 8.0
"""How long the store may take. It may have to look through a large folder, and the mesh gives a read 10 s."""

UPLOAD_COMMIT_TIMEOUT_SECONDS: Final = 600.0
"""How long it may take to write the last of a file to its disk."""

MAX_CONCURRENT_REQUESTS: Final = 32
"""Requests of one process at a time. The store serves 256 connections, and probes need some."""

MAX_LINE_BYTES: Final = 8000
"""Of a request target or header value. The store's HTTP parser rejects lines above 8190 bytes."""

_DOWNLOAD_REQUEST_HEADERS: Final = ("Range", "If-Range")
_DOWNLOAD_RESPONSE_HEADERS: Final = (
    *("Accept-Ranges", "Content-Disposition", "Content-Length", "Content-Range"),
    *("Content-Type", "ETag", "Repr-Digest"),
)
"""Headers of a download that go through, each way."""

_CHUNK_BYTES: Final = 1 << 20

_T = TypeVar("_T")


class ReplicaStoreClient:
    """Asks it. `place` is None where the region has none; `token` is a file that may be missing or change.
    Needs a running event loop. Close it. Whatever goes wrong is an HttpError, in the words of the API's
    clients."""

    def __init__(
        self,
        address: Address | None,
        *,
        token_file: Path,
        clocks: Clocks,
        timeout_seconds: float = RESPONSE_TIMEOUT_SECONDS,
    ) -> None:
        self._address = address
        self._token_file = token_file
        self._clocks = clocks
        self._timeout_seconds = timeout_seconds
        self._session, self._streaming_session = (
            aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(force_close=True, limit=limit),
                headers={"User-Agent": commands.RUNTIME},
                trust_env=False,
            )
            for limit in (MAX_CONCURRENT_REQUESTS, 0)
        )
        """For answers, and for what takes as long as it takes: that is bounded by the store."""

    async def close(self) -> None:
        await self._session.close()
        await self._streaming_session.close()

    async def request(
        self,
        method: str,
        path: str,
        model: type[_T],
        *,
        query: Mapping[str, str] | None = None,
        json_body: Mapping[str, Any] | None = None,
    ) -> tuple[int, _T]:
        """Status and content of its answer; no content is null."""
        async with (
            self._request_context(method, path) as (address, headers),
            asyncio.timeout(self._timeout_seconds),
            self._session.request(
                method,
                _url(address, path, query),
                json=json_body,
                headers=headers,
                allow_redirects=False,
                middlewares=() if method == "GET" else (_without_retry,),
            ) as response,
        ):
            self._clocks.observe("the store", response.headers)
            body = await client_response.read_body(response, client_response.MAX_LISTING_BYTES)
        if response.status // 100 != 2:
            raise self._translate_error(response.status, response.headers.get("Retry-After"), body)
        # What is a region to our clients, agents call a peer. In a text the quotes have backslashes.
        body = body.replace(b'"peer":', b'"region":')
        try:
            return response.status, from_json(body or b"null", model)
        except ValueError as error:
            raise _invalid_response(str(error)) from None

    async def download(self, request: web.BaseRequest, path: str) -> DownloadResponse:
        """What the client asks for by GET or HEAD, or the part of it."""
        client_headers = {
            name: request.headers[name] for name in _DOWNLOAD_REQUEST_HEADERS if name in request.headers
        }
        async with (
            self._request_context(request.method, path) as (address, headers),
            asyncio.timeout(self._timeout_seconds),
        ):
            response = await self._streaming_session.request(
                request.method,
                _url(address, path),
                headers={**_forwarded(client_headers), **headers},
                allow_redirects=False,
                timeout=aiohttp.ClientTimeout(total=None),
            )
            # The headers of 416 say more than its words.
            if response.status // 100 == 2 or response.status == 416 or request.method == "HEAD":
                if response.content_length is None and request.method != "HEAD":
                    response.close()
                    raise _invalid_response("it has no Content-Length")
                return DownloadResponse(response)
            async with response:
                body = await client_response.read_body(response)
        raise self._translate_error(response.status, response.headers.get("Retry-After"), body)

    async def upload(
        self, path: str, client_headers: Mapping[str, str], chunks: AsyncIterator[bytes]
    ) -> tuple[int, Mapping[str, str]]:
        """Status and headers of the answer to a PUT that takes as long as it takes."""
        limits = aiohttp.ClientTimeout(
            total=None, sock_connect=self._timeout_seconds, sock_read=UPLOAD_COMMIT_TIMEOUT_SECONDS
        )
        async with (
            self._request_context("PUT", path) as (address, headers),
            self._streaming_session.put(
                _url(address, path),
                data=chunks,
                headers={**_forwarded(client_headers), **headers},
                allow_redirects=False,
                timeout=limits,
            ) as response,
        ):
            body = await client_response.read_body(response)
        if response.status // 100 != 2:
            raise self._translate_error(response.status, response.headers.get("Retry-After"), body)
        return response.status, response.headers

    @asynccontextmanager
    async def _request_context(self, method: str, path: str) -> AsyncIterator[tuple[Address, dict[str, str]]]:
        """Where the store is and what every request says. Puts into words why there is no answer."""
        address = self._address
        if address is None:
            raise not_found("this region has no replica store", "a region that has a replica store")
        may_have_succeeded = method not in ("GET", "HEAD")
        try:
            with traces.span(method, {"server.address": address.host, "url.path": path}):
                yield address, {**self._authorization(), **traces.headers()}
        except aiohttp.ClientConnectorError as error:
            raise _unavailable(f"is unreachable: {client_response.describe_network_error(error)}") from None
        except TimeoutError:
            raise _unavailable(
                f"did not respond within {self._timeout_seconds:g} s", may_have_succeeded=may_have_succeeded
            ) from None
        except ResponseTooLargeError as error:
            raise _invalid_response(str(error)) from None
        except (aiohttp.ClientError, OSError) as error:
            raise _unavailable(
                f"closed the connection: {client_response.describe_network_error(error)}",
                may_have_succeeded=may_have_succeeded,
            ) from None

    def _translate_error(self, status: int, retry_after: str | None, body: bytes) -> HttpError:
        return problem.from_store_response(
            status, body, retry_after=retry_after, token_path=str(self._token_file)
        )

    def _authorization(self) -> dict[str, str]:
        """Without a token the store decides: by hand it needs none from its own machine."""
        try:
            token = self._token_file.read_text("ascii").strip()
        except (OSError, ValueError):
            return {}
        return {"Authorization": f"Bearer {token}"} if token and token.isprintable() else {}


class DownloadResponse(web.StreamResponse):
    """The store's answer. Its body stays in its socket, and the kernel moves it."""

    def __init__(self, upstream: aiohttp.ClientResponse) -> None:
        headers = {
            name: upstream.headers[name] for name in _DOWNLOAD_RESPONSE_HEADERS if name in upstream.headers
        }
        super().__init__(status=upstream.status, headers=headers)
        self._upstream = upstream

    async def write_eof(self, data: bytes = b"") -> None:
        client = self._req.transport if self._req is not None else None
        try:
            if client is not None and not self._must_be_empty_body:
                await self._relay_body(client)
        except (aiohttp.ClientError, OSError, TimeoutError):
            # The client sees by this that something is missing, and can go on from there.
            if client is not None:
                client.abort()
        finally:
            self._upstream.close()
        await super().write_eof()

    async def _relay_body(self, client: asyncio.Transport) -> None:
        # Gone where all has come already.
        store = self._upstream.connection
        buffered = self._upstream.content.read_nowait()
        if store is not None and store.transport is not None:
            store.transport.pause_reading()
        await self.write(buffered)
        remaining = (self.content_length or 0) - len(buffered)
        if not remaining:
            return
        if store is None or store.transport is None:
            raise ConnectionResetError("the replica store closed the connection early")
        with await duplicate_socket(store.transport) as source, await duplicate_socket(client) as target:
            while remaining:
                async with asyncio.timeout(SEND_TIMEOUT_SECONDS):
                    moved = await splice_bytes(source, target, min(remaining, _CHUNK_BYTES))
                if not moved:
                    raise ConnectionResetError("the replica store closed the connection early")
                remaining -= moved


async def _without_retry(
    request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """aiohttp repeats a DELETE whose connection breaks, unless the error is none of those that it knows."""
    try:
        return await send(request)
    except aiohttp.ClientConnectorError:
        raise
    except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
        raise aiohttp.ClientConnectionError(client_response.describe_network_error(error)) from error


def child_path(path: str, name: str) -> str:
    """The path of what has this name below `path`. The name stays one part of it, whatever it holds."""
    return f"{path}/{quote(name, safe='').replace('.', '%2E')}"


def _url(address: Address, path: str, query: Mapping[str, str] | None = None) -> URL:
    # Already encoded: else parts such as `..` would be resolved, and a name could become another path.
    url = URL(f"http://{address}{path}", encoded=True).extend_query(query or {})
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


def _unavailable(message: str, *, may_have_succeeded: bool = False) -> StoreUnavailableError:
    check_first = "a retry after you check the current state, because the request may have succeeded"
    return StoreUnavailableError(
        HTTPStatus.SERVICE_UNAVAILABLE,
        f"the replica store {message}",
        check_first if may_have_succeeded else "a retry",
    )


def _invalid_response(message: str) -> HttpError:
    return HttpError(
        HTTPStatus.BAD_GATEWAY,
        f"cannot parse the replica store's response: {message}",
        "a replica store that runs the same NovaCron version",
    )
