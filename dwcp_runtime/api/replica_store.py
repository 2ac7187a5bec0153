"""An HTTP client for the region's replica store, using the admin port that every agent has.

The routes for images, replication jobs and VMs return 404 if the region has no replica store. They return 502
or 503 while the replica store or the consensus cluster is unavailable.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

import aiohttp
from aiohttp import web
from yarl import URL

from charts_py.contract.access import http_paths
from charts_py.contract.processes import commands
from charts_py.contract.text_encoding import decode
from dwcp_runtime.api.http import problem
from dwcp_runtime.api.http.bodies import from_json
from dwcp_runtime.api.http.problem import StoreUnreachableError
from dwcp_runtime.process import http_client, traces
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.http_client import ResponseTooLargeError
from dwcp_runtime.process.http_error import HttpError, bad_request, not_found
from dwcp_runtime.process.options import Address
from dwcp_runtime.process.sendfile_socket import SEND_TIMEOUT_SECONDS, duplicate_socket
from dwcp_runtime.transport.connection.splice import splice_bytes

RESPONSE_TIMEOUT_SECONDS: Final = 8.0
"""The replica store may have to scan a large directory, and the service mesh allows a read 10 s."""

MAX_CONCURRENT_REQUESTS: Final = 32
"""The limit per process. The replica store serves 256 connections, and its probes need some of them."""

MAX_LINE_BYTES: Final = 8000
"""The limit for a request target or header value. The store's HTTP parser rejects lines above 8190 bytes."""

_DOWNLOAD_REQUEST_HEADERS: Final = ("Range", "If-Range")
_DOWNLOAD_RESPONSE_HEADERS: Final = (
    *("Accept-Ranges", "Content-Disposition", "Content-Length", "Content-Range"),
    *("Content-Type", "ETag", "Repr-Digest"),
)
"""The headers of a download that are forwarded in each direction."""

_READ_METHODS: Final = ("GET", "HEAD")
_CHUNK_BYTES: Final = 1 << 20


class ReplicaStoreClient:
    """A client for the replica store. Create it on a running event loop, and call `close` when you are done.

    Every failure is raised as an HttpError that can be returned to the API client.

    Args:
        address: The replica store's admin port, or None if the region has no replica store.
        token_file: The file with the replica store's token. It may be missing or change at any time.
    """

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
                # Close each connection without announcing it. After `Connection: close`, a sidecar discards
                # the end of a response that is not read for one second.
                headers={"User-Agent": commands.RUNTIME, "Connection": "keep-alive"},
                middlewares=(http_client.without_write_retry,),
                trust_env=False,
            )
            for limit in (MAX_CONCURRENT_REQUESTS, 0)
        )
        """One session is for short requests. The other is for uploads and downloads, which the store
        limits.
        """

    async def close(self) -> None:
        await self._session.close()
        await self._streaming_session.close()

    async def request[T](
        self,
        method: str,
        path: str,
        model: type[T],
        *,
        query: Mapping[str, str] | None = None,
        json_body: Mapping[str, Any] | None = None,
    ) -> tuple[int, T]:
        """Send a request, and return the status and the decoded body. An empty body is decoded as null."""
        async with (
            self._request_context(method, path) as (address, headers),
            asyncio.timeout(self._timeout_seconds),
            self._session.request(
                method,
                _url(address, path, query),
                json=json_body,
                headers=headers,
                allow_redirects=False,
            ) as response,
        ):
            self._clocks.observe("the store", response.headers)
            body = await http_client.read_body(response, http_client.MAX_LISTING_BYTES)
        if response.status // 100 != 2:
            raise self._translate_error(response, body)
        # Agents say "peer" where the API says "region". String values cannot match, because their quotes are
        # escaped.
        body = body.replace(b'"peer":', b'"region":')
        try:
            return response.status, from_json(body or b"null", model)
        except ValueError as error:
            raise _invalid_response(str(error)) from None

    async def download(
        self, request: web.BaseRequest, path: str, *, query: Mapping[str, str] | None = None
    ) -> DownloadResponse:
        """Proxy a client's GET or HEAD request, including any range, to `path`."""
        client_headers = {
            name: request.headers[name] for name in _DOWNLOAD_REQUEST_HEADERS if name in request.headers
        }
        async with (
            self._request_context(request.method, path) as (address, headers),
            asyncio.timeout(self._timeout_seconds),
        ):
            response = await self._streaming_session.request(
                request.method,
                _url(address, path, query),
                headers={**_forwarded(client_headers), **headers},
                allow_redirects=False,
                timeout=aiohttp.ClientTimeout(total=None),
            )
            # Without a body, only the content type distinguishes the store's errors from a proxy's.
            is_head_error = request.method == "HEAD" and response.content_type == problem.JSON
            # Pass a 416 through, because its headers say more than its error message.
            if response.status // 100 == 2 or response.status == 416 or is_head_error:
                if response.content_length is None and request.method != "HEAD":
                    response.close()
                    raise _invalid_response("it has no Content-Length")
                return DownloadResponse(response)
            async with response:
                body = await http_client.read_body(response)
        raise self._translate_error(response, body)

    async def upload(
        self, path: str, client_headers: Mapping[str, str], chunks: AsyncIterator[bytes]
    ) -> tuple[int, Mapping[str, str]]:
        """Stream a PUT that may take any time while it makes progress. Return the status and headers."""
        stall_seconds = http_paths.STALL_SECONDS
        store_deadline = asyncio.timeout(stall_seconds)
        client_stopped = False

        async def watched_chunks() -> AsyncIterator[bytes]:
            """Run the deadline only while the store has the next move. `chunks` limits the client."""
            nonlocal client_stopped
            loop = asyncio.get_running_loop()
            store_deadline.reschedule(None)
            try:
                async for chunk in chunks:
                    store_deadline.reschedule(loop.time() + stall_seconds)
                    yield chunk
                    store_deadline.reschedule(None)
            except OSError:
                client_stopped = True
                raise
            store_deadline.reschedule(loop.time() + stall_seconds)

        async with self._request_context("PUT", path) as (address, headers):
            try:
                async with (
                    store_deadline,
                    self._streaming_session.put(
                        _url(address, path),
                        data=watched_chunks(),
                        headers={**_forwarded(client_headers), **headers},
                        allow_redirects=False,
                        timeout=aiohttp.ClientTimeout(total=None, connect=self._timeout_seconds),
                    ) as response,
                    asyncio.timeout(self._timeout_seconds),
                ):
                    body = await http_client.read_body(response)
            except (aiohttp.ClientError, OSError):
                if client_stopped:
                    raise HttpError(
                        HTTPStatus.REQUEST_TIMEOUT, "the upload stopped before its end", "a new upload"
                    ) from None
                if store_deadline.expired():
                    raise StoreUnreachableError(
                        f"made no progress with the upload for {stall_seconds:g} s", may_have_succeeded=True
                    ) from None
                raise
        if response.status // 100 != 2:
            raise self._translate_error(response, body)
        return response.status, response.headers

    @asynccontextmanager
    async def _request_context(self, method: str, path: str) -> AsyncIterator[tuple[Address, dict[str, str]]]:
        """Yield the store's address and the common headers, and translate network errors into HttpError."""
        address = self._address
        if address is None:
            raise not_found("this region has no replica store", "a region that has a replica store")
        may_have_succeeded = method not in _READ_METHODS
        try:
            with traces.span(method, {"server.address": address.host, "url.path": path}):
                yield address, {**self._authorization(), **traces.headers()}
        except aiohttp.ClientConnectorError as error:
            raise StoreUnreachableError(
                f"is unreachable: {http_client.describe_network_error(error)}", may_have_succeeded=False
            ) from None
        except TimeoutError:
            raise StoreUnreachableError(
                f"did not respond within {self._timeout_seconds:g} s", may_have_succeeded=may_have_succeeded
            ) from None
        except ResponseTooLargeError as error:
            raise _invalid_response(str(error)) from None
        except (aiohttp.ClientError, OSError) as error:
            raise StoreUnreachableError(
                f"closed the connection: {http_client.describe_network_error(error)}",
                may_have_succeeded=may_have_succeeded,
            ) from None

    def _translate_error(self, response: aiohttp.ClientResponse, body: bytes) -> HttpError:
        return problem.from_store_response(
            response.status,
            body,
            retry_after=response.headers.get("Retry-After"),
            token_path=str(self._token_file),
            writes=response.method not in _READ_METHODS,
        )

    def _authorization(self) -> dict[str, str]:
        """Return the `Authorization` header, if there is a token.

        Without one, the replica store decides. When it is run manually, it accepts local requests without a
        token.
        """
        try:
            token = decode(self._token_file.read_bytes()).strip()
        except (OSError, ValueError):
            return {}
        return (
            {"Authorization": f"Bearer {token}"} if token and token.isascii() and token.isprintable() else {}
        )


class DownloadResponse(web.StreamResponse):
    """A proxied download. The kernel moves the body from the replica store's socket to the client's."""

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
            # Aborting shows the client that the body is incomplete, so that it can resume.
            if client is not None:
                client.abort()
        finally:
            self._upstream.close()
        await super().write_eof()

    async def _relay_body(self, client: asyncio.Transport) -> None:
        # The connection is None if the whole body has already arrived.
        store = self._upstream.connection
        buffered = self._upstream.content.read_nowait()
        if store is not None and store.transport is not None:
            store.transport.pause_reading()
        async with asyncio.timeout(SEND_TIMEOUT_SECONDS):
            await self.write(buffered)
        remaining = (self.content_length or 0) - len(buffered)
        if not remaining:
            return
        if store is None or store.transport is None:
            raise ConnectionResetError("the replica store closed the connection early")
        with await duplicate_socket(store.transport) as source, await duplicate_socket(client) as target:
            while remaining:
                moved = await splice_bytes(
                    source,
                    target,
                    min(remaining, _CHUNK_BYTES),
                    read_timeout=http_paths.STALL_SECONDS,
                    write_timeout=SEND_TIMEOUT_SECONDS,
                )
                if not moved:
                    raise ConnectionResetError("the replica store closed the connection early")
                remaining -= moved


def _url(address: Address, path: str, query: Mapping[str, str] | None = None) -> URL:
    # Mark the URL as encoded. Otherwise `..` would be resolved, and a name could reach another path.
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


def _invalid_response(message: str) -> HttpError:
    return HttpError(
        HTTPStatus.BAD_GATEWAY,
        f"cannot parse the replica store's response: {message}",
        "a replica store that runs the same NovaCron version",
    )
