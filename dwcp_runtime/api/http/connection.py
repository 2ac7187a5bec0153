"""Add the limits that aiohttp leaves to a reverse proxy.

The limits are on the time and size of a request head, and on the number of connections.

aiohttp has no public hook between the first byte of a request and its handler. `Connection` therefore reads
`_request_count`, `_request_in_progress` and `_task_handler`, and `pyproject.toml` allows only the minor
version of aiohttp with which `connection_test.py` checks them.

Each process accepts 10,000 connections, and closes one after 620 idle seconds. A request's head can have 32
KiB, and the request must arrive within 10 seconds.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from itertools import chain
from typing import Any, Final

from aiohttp import StreamReader, web
from aiohttp.abc import AbstractStreamWriter
from aiohttp.http import RawRequestMessage
from aiohttp.http_exceptions import LineTooLong

from charts_py.contract.processes.commands import RUNTIME
from dwcp_runtime.api.http import bodies, problem
from dwcp_runtime.process.http_error import HttpError, bad_request

KEEPALIVE_TIMEOUT_SECONDS: Final = 620
"""The idle timeout. It exceeds that of load balancers (600 s at Google, 300 s in the service mesh), so that
none of them sends a request on a connection that is being closed.
"""

HEAD_TIMEOUT_SECONDS: Final = 10.0
"""The timeout for receiving a request head, counted from the connection or from the request's first byte."""

MAX_HEAD_BYTES: Final = 32 << 10
"""The size limit for the request line and the headers together."""

CANCEL_TIMEOUT_SECONDS: Final = 0.1
"""How long a cancelled request may take to finish."""

LINGER_SECONDS: Final = 2.0
"""How long to keep reading a body after its response was sent. If the connection were closed immediately, the
client could lose the response (RFC 9112, 9.6).
"""

MAX_CONNECTIONS: Final = 10_000
"""The limit per process, which is as many as one sidecar may open. Beyond it, a new connection evicts the
oldest unauthenticated one.
"""

_HEAD_TOO_LARGE: Final = HttpError(
    HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE,
    "the request headers are too large",
    f"at most {MAX_HEAD_BYTES} bytes",
)
_INVALID_HTTP: Final = bad_request("this is not a valid HTTP request", "HTTP/1.1")


class Connection(web.RequestHandler):
    """One client connection, with a timeout and a size limit for each request head."""

    def __init__(self, server: Server, **options: Any) -> None:
        super().__init__(server, **options)
        self._unauthenticated = server.unauthenticated
        self._body: StreamReader | None = None
        """The body of the most recently started request."""
        self._started_requests = 0
        self._head_bytes = 0
        self._head_too_large = False
        self._deadline: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        super().connection_made(transport)
        self._start_head_timer()

    def connection_lost(self, exc: BaseException | None) -> None:
        self._unauthenticated.pop(self, None)
        self._cancel_head_timer()
        super().connection_lost(exc)

    def mark_authenticated(self) -> None:
        """Exempt the connection from eviction, because its client has presented a valid token."""
        self._unauthenticated.pop(self, None)

    def start_request(self, body: StreamReader) -> None:
        """Record that a request head is complete and that its body follows."""
        self._started_requests += 1
        self._body, self._head_bytes = body, 0
        self._cancel_head_timer()

    def data_received(self, data: bytes) -> None:
        is_body = self._body is not None and not self._body.is_eof()
        super().data_received(data)
        # Most requests arrive in one piece and need no timer.
        if is_body or self._request_count > self._started_requests or not data:
            return
        if self._deadline is None and not self._request_in_progress:
            self._start_head_timer()
        self._head_bytes += len(data)
        if self._head_bytes > MAX_HEAD_BYTES:
            self._head_too_large = True
            # A NUL byte is invalid in a head, so it makes the parser reject the request.
            super().data_received(b"\0")

    def close(self) -> None:
        """Close the connection once the current body has arrived. aiohttp reads nothing after `close`."""
        if self._request_in_progress and self._body is not None:
            self._body.on_eof(super().close)
        else:
            super().close()

    async def shutdown(self, timeout: float | None = None) -> None:
        """Wait for the current request to finish.

        aiohttp's own `shutdown` would wait for twice the timeout.
        """
        if self._task_handler is not None:
            await asyncio.wait([self._task_handler], timeout=timeout)
        await super().shutdown(CANCEL_TIMEOUT_SECONDS)

    def handle_error(
        self,
        request: web.BaseRequest,
        status: int = 500,
        exc: BaseException | None = None,
        message: str | None = None,
    ) -> web.StreamResponse:
        """Respond with a JSON error to input that aiohttp cannot parse as HTTP."""
        too_large = isinstance(exc, LineTooLong) or self._head_too_large
        return _final_response(_HEAD_TOO_LARGE if too_large else _INVALID_HTTP)

    def _start_head_timer(self) -> None:
        self._deadline = asyncio.get_running_loop().call_later(HEAD_TIMEOUT_SECONDS, self.force_close)

    def _cancel_head_timer(self) -> None:
        if self._deadline is not None:
            self._deadline.cancel()
            self._deadline = None


class Server(web.Server):
    """The protocol factory that creates connections and passes each request to `handle`."""

    def __init__(self, handle: Callable[[web.BaseRequest], Awaitable[web.StreamResponse]]) -> None:
        super().__init__(self._check_head, request_factory=self._create_request)
        self._handle = handle
        self._event_loop = asyncio.get_running_loop()
        self.unauthenticated: dict[Connection, None] = {}
        """The connections whose clients have not presented a valid token yet, oldest first."""

    def __call__(self) -> Connection:
        connection = Connection(
            self,
            loop=self._event_loop,
            access_log=None,
            keepalive_timeout=KEEPALIVE_TIMEOUT_SECONDS,
            lingering_time=LINGER_SECONDS,
            max_line_size=MAX_HEAD_BYTES,
            max_field_size=MAX_HEAD_BYTES,
            max_headers=MAX_HEAD_BYTES,
            # Store encoded uploads as they are.
            auto_decompress=False,
        )
        if len(self.connections) >= MAX_CONNECTIONS and self.unauthenticated:
            oldest = next(iter(self.unauthenticated))
            del self.unauthenticated[oldest]
            if oldest.transport is not None:
                oldest.transport.abort()
        self.unauthenticated[connection] = None
        return connection

    async def _check_head(self, request: web.BaseRequest) -> web.StreamResponse:
        """Enforce the size limit on a head that arrived in one piece, and decode Latin-1 header values."""
        fields = b"".join(chain.from_iterable(request.raw_headers))
        if len(request.raw_path) + len(fields) + len(b": \r\n") * len(request.raw_headers) > MAX_HEAD_BYTES:
            return _final_response(_HEAD_TOO_LARGE)
        if not fields.isascii():
            request = request.clone(
                headers=[(name.decode("latin-1"), _header_text(value)) for name, value in request.raw_headers]
            )
        return await self._handle(request)

    def _create_request(
        self,
        message: RawRequestMessage,
        body: StreamReader,
        connection: web.RequestHandler,
        writer: AbstractStreamWriter,
        task: asyncio.Task[None],
    ) -> web.BaseRequest:
        assert isinstance(connection, Connection)
        connection.start_request(body)
        max_body_bytes = bodies.MAX_BODY_BYTES
        return web.BaseRequest(
            message, body, connection, writer, task, self._event_loop, client_max_size=max_body_bytes
        )


def _header_text(value: bytes) -> str:
    """Decode UTF-8, or otherwise Latin-1 (RFC 9110, 5.5). aiohttp would leave unencodable surrogates."""
    try:
        return value.decode()
    except UnicodeDecodeError:
        return value.decode("latin-1")


def _final_response(error: HttpError) -> web.Response:
    """Refuse a request and close its connection."""
    response = problem.error_response(error)
    response.headers["Server"] = RUNTIME
    response.force_close()
    return response
