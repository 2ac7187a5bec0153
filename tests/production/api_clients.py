"""Clients of the regional API that connect to the ingress gateway. They never repeat a request."""

from __future__ import annotations

import http.client
import json
import random
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

from charts_py.contract import names
from tests.istio.mesh import GATEWAY
from tests.production.fleet import API_HOST
from tests.production.verdicts import Period, Request, longest_pause

STATUS_ROUTE: Final = "GET /v1/region"
IMAGES_ROUTE: Final = "GET /v1/images"
SCHEDULES_ROUTE: Final = "GET /v1/schedules"
IMAGE: Final = "disk.img"
DOWNLOAD_ROUTE: Final = f"GET /v1/images/{IMAGE}/content"

_IMAGE_BYTES: Final = 12 << 20
_DOWNLOAD_BYTES_PER_SECOND: Final = 1_250_000
"""10 Mbit/s. The proxies' buffers are then full when the replica store has sent its last byte."""

_CHUNK_BYTES: Final = 128 << 10
_TIMEOUT_SECONDS: Final = 40
"""Longer than the timeouts of the routes, so that the gateway's own response is recorded."""


class UnexpectedResponseError(Exception):
    """The response has an error status or the wrong content."""


class GatewayConnection(http.client.HTTPConnection):
    """A connection to the gateway that verifies the certificate of a public host."""

    def __init__(self, context: ssl.SSLContext, gateway: str, host: str = API_HOST) -> None:
        super().__init__(host)
        self.gateway = gateway
        self._tls = context

    def connect(self) -> None:
        plain = socket.create_connection((self.gateway, 443), _TIMEOUT_SECONDS)
        # A large receive buffer would take a slow download off the proxies.
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _CHUNK_BYTES)
        self.sock = self._tls.wrap_socket(plain, server_hostname=self.host)


class ApiClients:
    """Sends requests with the current `token` to the current `gateway`, and records them in `requests`."""

    def __init__(self, ca_file: Path, token: str) -> None:
        self.token = token
        self.gateway = f"{GATEWAY}.{names.ISTIO_NAMESPACE}"
        self.requests: list[Request] = []
        self._context = ssl.create_default_context(cafile=ca_file)
        self._image = random.Random(1).randbytes(_IMAGE_BYTES)

    def call(self, route: str, body: bytes | None = None, *, token: str = "") -> Any:
        """Send one request without recording it, and return its decoded response."""
        with closing(self._connection()) as connection:
            return json.loads(self._send(connection, route, body, token).read() or b"null")

    @contextmanager
    def using_gateway(self, address: str) -> Iterator[None]:
        previous, self.gateway = self.gateway, address
        try:
            yield
        finally:
            self.gateway = previous

    def succeeded_since(self, route: str, since: float) -> bool:
        return any(period.start > since for period in self._successes(route))

    def longest_pause(self, route: str, period: Period) -> float:
        return longest_pause((each.end for each in self._successes(route)), period)

    def served_certificate(self) -> bytes:
        with closing(self._connection()) as connection:
            connection.connect()
            return bytes(connection.sock.getpeercert(binary_form=True))

    def upload_image(self) -> None:
        self.call(DOWNLOAD_ROUTE.replace("GET", "PUT"), self._image)

    def poll(
        self,
        route: str,
        stop: threading.Event,
        *,
        interval: float,
        keep_alive: bool = True,
        body: bytes | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> None:
        with closing(self._connection()) as connection:
            send = partial(self._send, connection, route, body, headers=headers)
            while not stop.wait(interval):
                if connection.gateway != self.gateway:
                    connection.close()
                    connection.gateway = self.gateway
                succeeded = self.record(route, lambda: json.load(send()))
                if not (succeeded and keep_alive):
                    connection.close()

    def download_slowly(self, stop: threading.Event) -> None:
        while not stop.wait(1):
            self.record(DOWNLOAD_ROUTE, self.download_image)

    def record(self, route: str, attempt: Callable[[], object]) -> bool:
        """Record the outcome of a request, and return whether it succeeded."""
        start, failure = time.monotonic(), ""
        try:
            attempt()
        except (OSError, ValueError, http.client.HTTPException, UnexpectedResponseError) as error:
            failure = f"{type(error).__name__}: {error}"[:300]
        period = Period(start=start, end=time.monotonic())
        needs_store = route not in (STATUS_ROUTE, SCHEDULES_ROUTE)
        self.requests.append(Request(route=route, needs_store=needs_store, period=period, failure=failure))
        return not failure

    def _successes(self, route: str) -> list[Period]:
        return [each.period for each in self.requests if each.route == route and not each.failure]

    def _connection(self) -> GatewayConnection:
        return GatewayConnection(self._context, self.gateway)

    def download_image(self) -> None:
        content = bytearray()
        with closing(self._connection()) as connection:
            response = self._send(connection, DOWNLOAD_ROUTE)
            while chunk := response.read(_CHUNK_BYTES):
                content += chunk
                time.sleep(len(chunk) / _DOWNLOAD_BYTES_PER_SECOND)
        if content != self._image:
            raise UnexpectedResponseError(f"wrong content, with {len(content)} of {_IMAGE_BYTES} bytes")

    def _send(
        self,
        connection: GatewayConnection,
        route: str,
        body: bytes | None = None,
        token: str = "",
        headers: Mapping[str, str] | None = None,
    ) -> http.client.HTTPResponse:
        method, path = route.split()
        authorization = {"Authorization": f"Bearer {token or self.token}"}
        connection.request(method, path, body, {**authorization, **(headers or {})})
        response = connection.getresponse()
        if response.status >= 300:
            raise UnexpectedResponseError(f"{response.status} {response.read().decode().strip()}")
        return response
