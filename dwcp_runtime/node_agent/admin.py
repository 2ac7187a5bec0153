"""The agent's admin HTTP server: health probes, metrics, transfers, files and recovery points.

docs/reference/node-agent.md lists the routes with their handlers' docstrings.

Responses are JSON, except for metrics, event streams and downloads. An error is `{"error": ..., "allowed":
...}`. Requests that change anything must pass `admin_access`, and only files in the data directory can be
sent. Request bodies and event streams have size, count and time limits.

Requests that require authorization are never accepted from a web page.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from enum import StrEnum
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from aiohttp import web
from prometheus_client import CollectorRegistry

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.processes import commands
from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.node_agent import confinement, volume_deadline
from dwcp_runtime.node_agent.admin_access import AccessPolicy
from dwcp_runtime.node_agent.data_directory import DataDirectory
from dwcp_runtime.node_agent.file_routes import FileRoutes
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.recovery_point_routes import RecoveryPointRoutes
from dwcp_runtime.node_agent.transfer_routes import TransferRoutes
from dwcp_runtime.node_agent.transfers import TransferManager
from dwcp_runtime.process import host_header, logs, metrics, traced_requests
from dwcp_runtime.process.http_error import HttpError, from_aiohttp
from dwcp_runtime.process.http_port import HttpPort
from dwcp_runtime.transport.connection.listen import listen_error

MAX_BODY_BYTES: Final = 64 * 1024

MAX_UNAUTHENTICATED_CONNECTIONS: Final = 256
"""Limits read-only clients, so that they cannot use up the file descriptors that transfers need. It allows
for all event streams, plus three times as many connections for probes, Prometheus and users.
"""

BODY_TIMEOUT_SECONDS: Final = 10.0
"""Time limit for receiving a request body."""

UNREADY_AFTER_SECONDS: Final = 30.0
"""How long the data volume may hang before the agent is unready. A shorter pause needs no attention."""

_Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
_log = logs.logger("admin")


class Phase(StrEnum):
    STARTING = "starting"
    SERVING = "serving"
    DRAINING = "draining"


_NOT_READY_REASONS: Final = {
    Phase.STARTING: "starting: the agent is not listening yet",
    Phase.DRAINING: "draining: the agent is finishing its transfers and accepts no new ones",
}


class AdminServer:
    """Serves the admin port between `open` and `close`.

    Callable arguments are called for each request, so a configuration reload takes effect at once. `names`
    are the host names to accept in addition to IP addresses and private names. The caller may add to them
    later. `volume_silence` returns the seconds for which the data volume has not responded.
    """

    def __init__(
        self,
        transfers: TransferManager,
        registry: CollectorRegistry,
        root: Path,
        *,
        peers: Callable[[], Peers],
        access: Callable[[], AccessPolicy],
        links: Callable[[], list[dict[str, Any]]],
        names: Collection[str] = (),
        recovery: Callable[[], Recovery] = Recovery,
        volume_silence: Callable[[], float] = lambda: 0.0,
    ) -> None:
        self.phase = Phase.STARTING
        self.port = 0
        self._transfers = transfers
        self._registry = registry
        self._access = access
        self._links = links
        self._names = names
        self._volume_silence = volume_silence
        self._http_port: HttpPort | None = None
        self.application = self._build_application(root, peers, recovery)

    async def open(self, host: str, port: int) -> None:
        """Listen on `host`, or on all addresses if it is empty.

        Raises DwcpError with code `io` if binding fails.
        """
        try:
            self._http_port = await HttpPort.open(
                self.application,
                host or None,
                port,
                close_seconds=1.0,
                max_unauthenticated=MAX_UNAUTHENTICATED_CONNECTIONS,
            )
        except OSError as error:
            raise listen_error(host, port, error) from error
        self.port = self._http_port.number

    async def close(self) -> None:
        if self._http_port is not None:
            await self._http_port.close()

    def _build_application(
        self, root: Path, peers: Callable[[], Peers], recovery: Callable[[], Recovery]
    ) -> web.Application:
        _, live, ready = ports.HEALTH_PATHS[names.DWCP]
        app = web.Application(
            client_max_size=MAX_BODY_BYTES,
            middlewares=[
                *traced_requests.middlewares(),
                _errors_as_json,
                self._check_host,
                volume_deadline.middleware(self._volume_silence),
            ],
        )
        app.on_response_prepare.extend([_set_server_header, volume_deadline.on_response_prepare])
        data_dir = DataDirectory(root=root)
        transfers = TransferRoutes(
            self._transfers, data_dir, peers=peers, authorize=self._authorize, read_body=self._read_body
        )
        files = FileRoutes(data_dir, sending=transfers.sending, authorize=self._authorize)
        points = RecoveryPointRoutes(
            root,
            transfers=lambda: (entry.progress for entry in self._transfers.entries()),
            peers=peers,
            recovery_settings=recovery,
            authorize=partial(self._authorize, needs_token=True),
            read_body=self._read_body,
        )
        app.add_routes(
            [
                web.get(live, self._live),
                web.get(ready, self._ready),
                web.get(http_paths.METRICS, self._metrics),
                web.get(http_paths.DWCP_LINKS, self._list_links),
                *transfers.routes(),
                *files.routes(),
                *points.routes(),
            ]
        )
        app.on_cleanup.extend([files.close, points.close])
        return app

    @web.middleware
    async def _check_host(self, request: web.Request, handler: _Handler) -> web.StreamResponse:
        """Reject unknown Host headers, so that a web page cannot read this port through DNS rebinding."""
        host = request.headers.get("Host")
        if host is not None and not host_header.is_allowed(host, self._names):
            message = host_header.rejection_message(host)
            _log_refusal(request, message)
            raise HttpError(
                host_header.REJECTED_STATUS,
                message,
                host_header.describe_allowed(self._names, "--allow-host"),
            )
        return await handler(request)

    async def _live(self, _request: web.Request) -> web.Response:
        """Liveness probe: returns 200 while the process is running."""
        return web.json_response({"status": "ok"})

    async def _ready(self, _request: web.Request) -> web.Response:
        """Readiness probe: returns 200, or 503 if the agent is starting or draining, or its volume hangs."""
        reason = _NOT_READY_REASONS.get(self.phase)
        if reason is None and (silence := self._volume_silence()) >= UNREADY_AFTER_SECONDS:
            reason = f"the data volume has not responded for {silence:.0f} s; check its disk or file server"
        if reason is None:
            return web.json_response({"ready": True})
        body = {"ready": False, "phase": self.phase.value, "reason": reason}
        return web.json_response(body, status=HTTPStatus.SERVICE_UNAVAILABLE)

    async def _metrics(self, _request: web.Request) -> web.Response:
        """Returns Prometheus metrics."""
        body = metrics.exposition(self._registry)
        return web.Response(body=body, headers={"Content-Type": metrics.CONTENT_TYPE})

    async def _list_links(self, _request: web.Request) -> web.Response:
        """Returns each peer's reachability, streams, round-trip time, packet loss and path MTU."""
        return web.json_response({"links": self._links()})

    async def _read_body(self, request: web.Request) -> bytes:
        try:
            async with asyncio.timeout(BODY_TIMEOUT_SECONDS):
                return await request.read()
        except TimeoutError:
            raise HttpError(
                HTTPStatus.REQUEST_TIMEOUT,
                "timed out reading the request body",
                f"send the complete body within {BODY_TIMEOUT_SECONDS:g} s",
            ) from None

    def _authorize(self, request: web.Request, *, needs_token: bool = False) -> None:
        headers = request.headers
        try:
            self._access().check(
                remote=request.remote,
                authorization=headers.get("Authorization"),
                origin=headers.get("Origin"),
                needs_token=needs_token,
            )
        except HttpError as error:
            _log_refusal(request, str(error))
            raise
        if self._http_port is not None:
            self._http_port.mark_authenticated(request)


def _log_refusal(request: web.Request, reason: str) -> None:
    logs.event(_log, "request-refused", method=request.method, remote=request.remote, why=reason)


async def _set_server_header(_request: web.Request, response: web.StreamResponse) -> None:
    # By default, aiohttp discloses its own version and Python's.
    response.headers["Server"] = commands.RUNTIME


@web.middleware
async def _errors_as_json(request: web.Request, handler: _Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except HttpError as error:
        http_error = error
    except web.HTTPException as error:
        http_error = from_aiohttp(
            error, request, max_bytes=MAX_BODY_BYTES, documentation="the agent's documentation"
        )
    except ConnectionError:
        # The client has disconnected, so this response is never read.
        return web.Response(status=HTTPStatus.BAD_REQUEST)
    except Exception as error:
        logs.fault(_log, "request-fault", error, method=request.method, path=request.path)
        message = "internal error; see the agent's log for details"
        http_error = HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, message, "retry the request")
        if confinement.is_volume_error(error):
            message = f"cannot read the data directory: {error}"
            http_error = HttpError(HTTPStatus.SERVICE_UNAVAILABLE, message, confinement.VOLUME_ADVICE)
    return web.json_response(http_error.fields, status=http_error.status, headers=http_error.headers)
