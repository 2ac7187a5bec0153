"""The top-level request handler: health checks, authentication, routing, metrics and JSON errors.

Health checks bypass authentication and are not counted. They would dilute the metrics of real clients, and a
terminating pod responds to them with 503 on purpose.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import Final, cast

from aiohttp import web

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.processes.commands import RUNTIME
from dwcp_runtime.api.auth.guard import ROLE_HEADER, UNTIL_HEADER, Guard
from dwcp_runtime.api.http import problem
from dwcp_runtime.api.http.bodies import IS_UPLOAD, json_response
from dwcp_runtime.api.http.connection import Connection
from dwcp_runtime.api.http.problem import StoreUnavailableError
from dwcp_runtime.api.http.routes import Route, Routes
from dwcp_runtime.api.serving.shared_metrics import ProcessMetrics
from dwcp_runtime.process import logs, traces
from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.process.trace_definitions import PARENT_HEADER

_, LIVE, READY = ports.HEALTH_PATHS[names.API]

_SHUTTING_DOWN: Final = HttpError(
    HTTPStatus.SERVICE_UNAVAILABLE, "this server is shutting down", "a retry on another server"
)
_log = logs.logger("api")


class Middleware:
    """Handles every request on the API port."""

    def __init__(
        self, routes: Routes, guard: Guard, metrics: ProcessMetrics, is_shutting_down: Callable[[], bool]
    ) -> None:
        self._routes = routes
        self._guard = guard
        self._metrics = metrics
        self._is_shutting_down = is_shutting_down

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        shutting_down = self._is_shutting_down()
        if request.path == LIVE or (request.path == READY and not shutting_down):
            response: web.StreamResponse = json_response({"status": "ok"})
        elif request.path == READY:
            response = problem.error_response(_SHUTTING_DOWN)
        else:
            response = await self._dispatch(request)
        response.headers["Server"] = RUNTIME
        if shutting_down:
            # Make the client send its next request to another server.
            response.force_close()
        return response

    async def _dispatch(self, request: web.BaseRequest) -> web.StreamResponse:
        # The duration excludes streamed bodies, which depend on the client and are sent after this returns.
        start = time.perf_counter()
        store_unavailable, caller = False, None
        try:
            if (caller := self._guard.authorize(request)) is not None:
                cast(Connection, request.protocol).mark_authenticated()
            route, path_parameters = self._routes.find(request.method, request.path)
        except HttpError as refusal:
            response: web.StreamResponse = problem.error_response(refusal)
        else:
            attributes = {"http.request.method": request.method, "http.route": route.path}
            parent = request.headers.get(PARENT_HEADER)
            with traces.span(f"{request.method} {route.path}", attributes, parent=parent):
                response, store_unavailable = await _call_route(route, request, path_parameters)
                failed = f"responded with HTTP {response.status}" if response.status >= 500 else None
                traces.outcome({"http.response.status_code": response.status}, failed=failed)
        # An upload takes as long as its size and the client's bandwidth dictate, which is not latency.
        seconds = None if IS_UPLOAD in request else time.perf_counter() - start
        self._metrics.record_response(
            request.method, response.status, seconds, store_unavailable=store_unavailable
        )
        if caller is not None:
            response.headers[ROLE_HEADER] = caller.record.role
            if caller.record.until is not None:
                response.headers[UNTIL_HEADER] = caller.record.until.isoformat()
        return response


async def _call_route(
    route: Route, request: web.BaseRequest, path_parameters: Mapping[str, str]
) -> tuple[web.StreamResponse, bool]:
    """Call the route, turning any exception into an error response.

    Returns:
        The response, and True if the request failed because a store was unavailable.
    """
    try:
        return await route.handle(request, path_parameters), False
    except HttpError as refusal:
        return problem.error_response(refusal), isinstance(refusal, StoreUnavailableError)
    except ConnectionError:
        # The client has disconnected and will not read this response.
        return web.Response(status=HTTPStatus.BAD_REQUEST), False
    except Exception as error:
        logs.fault(_log, "request-fault", error, method=request.method, path=request.path)
        message = "internal server error; see the server's log"
        return problem.error_response(HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, message, "a retry")), False
