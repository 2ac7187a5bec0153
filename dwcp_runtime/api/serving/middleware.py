"""Answers every request of the port: health at once, all else behind the guard, counted, and with JSON for
what can't be done.

Health answers are not counted: they would hide how clients fare, and a pod that leaves says 503 on purpose.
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
from dwcp_runtime.api.http.bodies import json_response
from dwcp_runtime.api.http.connection import Connection
from dwcp_runtime.api.http.problem import StoreUnavailableError
from dwcp_runtime.api.http.routes import Route, Routes
from dwcp_runtime.api.serving.shared_metrics import ProcessMetrics
from dwcp_runtime.process import logs, traces
from dwcp_runtime.process.http_error import HttpError

_, LIVE, READY = ports.HEALTH_PATHS[names.API]

_SHUTTING_DOWN: Final = HttpError(
    HTTPStatus.SERVICE_UNAVAILABLE, "this server is shutting down", "a retry on another server"
)
_log = logs.logger("api")


class Middleware:
    """`leaving` says whether the process is to end."""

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
            # The client's next request finds another server.
            response.force_close()
        return response

    async def _dispatch(self, request: web.BaseRequest) -> web.StreamResponse:
        # How long a long body takes is the client's affair: it is sent after this.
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
            parent = request.headers.get(traces.PARENT_HEADER)
            with traces.span(f"{request.method} {route.path}", attributes, parent=parent):
                response, store_unavailable = await _call_route(route, request, path_parameters)
                failed = f"responded with HTTP {response.status}" if response.status >= 500 else None
                traces.outcome({"http.response.status_code": response.status}, failed=failed)
        self._metrics.record_response(
            request.method, response.status, time.perf_counter() - start, store_unavailable=store_unavailable
        )
        if caller is not None:
            response.headers[ROLE_HEADER] = caller.record.role
            if caller.record.until is not None:
                response.headers[UNTIL_HEADER] = caller.record.until.isoformat()
        return response


async def _call_route(
    route: Route, request: web.BaseRequest, path_parameters: Mapping[str, str]
) -> tuple[web.StreamResponse, bool]:
    """The answer, whatever happens, and whether it was the store that was away."""
    try:
        return await route.handle(request, path_parameters), False
    except HttpError as refusal:
        return problem.error_response(refusal), isinstance(refusal, StoreUnavailableError)
    except ConnectionError:
        # The client has gone: nobody reads this answer.
        return web.Response(status=HTTPStatus.BAD_REQUEST), False
    except Exception as error:
        logs.fault(_log, "request-fault", error, method=request.method, path=request.path)
        message = "internal server error; see the server's log"
        return problem.error_response(HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, message, "a retry")), False
