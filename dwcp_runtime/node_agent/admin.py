"""The admin port: health, metrics, transfers and files over HTTP.

docs/reference/node-agent.md lists the routes with their handlers' docstrings.

Every answer but metrics and events is JSON; a refusal is `{"error": ..., "allowed": ...}`. POST and DELETE
are for those whom `admin_access` lets through, and only files of the data folder can be sent. Bodies and
followers are bounded, in number and in time.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from enum import StrEnum
from http import HTTPStatus
from pathlib import Path
from typing import Any, Final

from aiohttp import web
from prometheus_client import CollectorRegistry

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.processes import commands
from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.node_agent.admin_access import Access
from dwcp_runtime.node_agent.data_directory import DataFolder
from dwcp_runtime.node_agent.file_routes import FileRoutes
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.recovery_point_routes import PointRoutes
from dwcp_runtime.node_agent.transfer_routes import TransferRoutes
from dwcp_runtime.node_agent.transfers import Transfers
from dwcp_runtime.process import host_header, logs, metrics, traced_requests
from dwcp_runtime.process.http_error import HttpError, of_aiohttp
from dwcp_runtime.process.http_port import HttpPort
from dwcp_runtime.transport.connection.listen import cannot_listen

MOST_BODY_BYTES: Final = 64 * 1024

MOST_STRANGERS: Final = 256
"""Connections at a time of those who only look, so that they never take the descriptors that transfers need:
those of followers, and three times as many for probes, Prometheus and people."""

BODY_SECONDS: Final = 10.0
"""How long a request's body may take to arrive."""

_Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]
_log = logs.logger("admin")


class Phase(StrEnum):
    STARTING = "starting"
    SERVING = "serving"
    DRAINING = "draining"


_NOT_READY: Final = {
    Phase.STARTING: "starting: the agent is not listening yet",
    Phase.DRAINING: "draining: the agent is finishing its transfers and accepts no new ones",
}


class Admin:
    """The port, open between `open` and `close`. What is a function here is asked anew for each request.
    `names` are what the port is called, beside addresses and private names; more may come."""

    def __init__(
        self,
        transfers: Transfers,
        registry: CollectorRegistry,
        root: Path,
        *,
        peers: Callable[[], Peers],
        access: Callable[[], Access],
        links: Callable[[], list[dict[str, Any]]],
        names: Collection[str] = (),
        recovery: Callable[[], Recovery] = Recovery,
    ) -> None:
        self.phase = Phase.STARTING
        self.port = 0
        self._transfers = transfers
        self._registry = registry
        self._access = access
        self._links = links
        self._names = names
        self._open: HttpPort | None = None
        self.application = self._application(root, peers, recovery)

    async def open(self, host: str, port: int) -> None:
        """Listen on `host` (empty for all). Raises the typed error `io` where that cannot be had."""
        try:
            self._open = await HttpPort.open(
                self.application, host or None, port, close_seconds=1.0, strangers=MOST_STRANGERS
            )
        except OSError as error:
            raise cannot_listen(host, port, error) from error
        self.port = self._open.number

    async def close(self) -> None:
        if self._open is not None:
            await self._open.close()

    def _application(
        self, root: Path, peers: Callable[[], Peers], recovery: Callable[[], Recovery]
    ) -> web.Application:
        _, live, ready = ports.HEALTH_PATHS[names.DWCP]
        app = web.Application(
            client_max_size=MOST_BODY_BYTES,
            middlewares=[*traced_requests.middlewares(), _refusals_as_json, self._for_us],
        )
        app.on_response_prepare.append(_name_the_server)
        folder = DataFolder(root=root)
        transfers = TransferRoutes(self._transfers, folder, peers=peers, admit=self._admit, body=self._body)
        files = FileRoutes(folder, sending=transfers.sending, admit=self._admit)
        points = PointRoutes(
            root,
            transfers=lambda: (entry.progress for entry in self._transfers.entries()),
            peers=peers,
            wanted=recovery,
            admit=self._admit,
            body=self._body,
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
    async def _for_us(self, request: web.Request, handler: _Handler) -> web.StreamResponse:
        """Answer no web page that has led its own name here: it could read what the port shows."""
        host = request.headers.get("Host")
        if host is not None and not host_header.is_own(host, self._names):
            words = host_header.refusal(host)
            _log_refusal(request, words)
            raise HttpError(host_header.REFUSED, words, host_header.allowed(self._names, "--allow-host"))
        return await handler(request)

    async def _live(self, _request: web.Request) -> web.Response:
        """Liveness probe: returns 200 while the process is running."""
        return web.json_response({"status": "ok"})

    async def _ready(self, _request: web.Request) -> web.Response:
        """Readiness probe: returns 200, or 503 with the reason while the agent is starting or draining."""
        if self.phase is Phase.SERVING:
            return web.json_response({"ready": True})
        answer = {"ready": False, "phase": self.phase.value, "reason": _NOT_READY[self.phase]}
        return web.json_response(answer, status=HTTPStatus.SERVICE_UNAVAILABLE)

    async def _metrics(self, _request: web.Request) -> web.Response:
        """Returns Prometheus metrics."""
        body = metrics.exposition(self._registry)
        return web.Response(body=body, headers={"Content-Type": metrics.CONTENT_TYPE})

    async def _list_links(self, _request: web.Request) -> web.Response:
        """Returns each peer's reachability, streams, round-trip time, packet loss and path MTU."""
        return web.json_response({"links": self._links()})

    async def _body(self, request: web.Request) -> bytes:
        try:
            async with asyncio.timeout(BODY_SECONDS):
                return await request.read()
        except TimeoutError:
            raise HttpError(
                HTTPStatus.REQUEST_TIMEOUT,
                "timed out reading the request body",
                f"send the complete body within {BODY_SECONDS:g} s",
            ) from None

    def _admit(self, request: web.Request) -> None:
        headers = request.headers
        try:
            self._access().check(
                remote=request.remote,
                authorization=headers.get("Authorization"),
                origin=headers.get("Origin"),
            )
        except HttpError as error:
            _log_refusal(request, str(error))
            raise
        if self._open is not None:
            self._open.let_in(request)


def _log_refusal(request: web.Request, why: str) -> None:
    logs.event(_log, "request-refused", method=request.method, remote=request.remote, why=why)


async def _name_the_server(_request: web.Request, response: web.StreamResponse) -> None:
    # Else aiohttp tells everybody its version and Python's.
    response.headers["Server"] = commands.RUNTIME


@web.middleware
async def _refusals_as_json(request: web.Request, handler: _Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except HttpError as error:
        refusal = error
    except web.HTTPException as error:
        refusal = of_aiohttp(error, request, most_bytes=MOST_BODY_BYTES, manual="the agent's documentation")
    except ConnectionError:
        # The client has gone: nobody reads this answer.
        return web.Response(status=HTTPStatus.BAD_REQUEST)
    except Exception as error:
        logs.fault(_log, "request-fault", error, method=request.method, path=request.path)
        words = "internal error; see the agent's log for details"
        refusal = HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, words, "retry the request")
    return web.json_response(refusal.fields, status=refusal.status, headers=refusal.headers)
