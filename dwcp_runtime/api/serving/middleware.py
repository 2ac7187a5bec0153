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
from dwcp_runtime.api.auth.guard import ROLE, UNTIL, Guard
from dwcp_runtime.api.http import problem
from dwcp_runtime.api.http.bodies import as_json
from dwcp_runtime.api.http.connection import Connection
from dwcp_runtime.api.http.problem import StoreAwayError
from dwcp_runtime.api.http.routes import Route, Routes
from dwcp_runtime.api.serving.shared_metrics import Counts
from dwcp_runtime.process import logs, traces
from dwcp_runtime.process.http_error import HttpError

_, LIVE, READY = ports.HEALTH_PATHS[names.API]

_LEAVING: Final = HttpError(
    HTTPStatus.SERVICE_UNAVAILABLE, "this server is shutting down", "a retry on another server"
)
_log = logs.logger("api")


class Front:
    """`leaving` says whether the process is to end."""

    def __init__(self, routes: Routes, guard: Guard, counts: Counts, leaving: Callable[[], bool]) -> None:
        self._routes = routes
        self._guard = guard
        self._counts = counts
        self._leaving = leaving

    async def answer(self, request: web.BaseRequest) -> web.StreamResponse:
        leaving = self._leaving()
        if request.path == LIVE or (request.path == READY and not leaving):
            answer: web.StreamResponse = as_json({"status": "ok"})
        elif request.path == READY:
            answer = problem.answer(_LEAVING)
        else:
            answer = await self._counted(request)
        answer.headers["Server"] = RUNTIME
        if leaving:
            # The client's next request finds another server.
            answer.force_close()
        return answer

    async def _counted(self, request: web.BaseRequest) -> web.StreamResponse:
        # How long a long body takes is the client's affair: it is sent after this.
        start = time.perf_counter()
        away, caller = False, None
        try:
            if (caller := self._guard.admit(request)) is not None:
                cast(Connection, request.protocol).let_in()
            route, parts = self._routes.find(request.method, request.path)
        except HttpError as refused:
            answer: web.StreamResponse = problem.answer(refused)
        else:
            attributes = {"http.request.method": request.method, "http.route": route.path}
            parent = request.headers.get(traces.PARENT)
            with traces.span(f"{request.method} {route.path}", attributes, parent=parent):
                answer, away = await _asked(route, request, parts)
                failed = f"responded with HTTP {answer.status}" if answer.status >= 500 else None
                traces.outcome({"http.response.status_code": answer.status}, failed=failed)
        self._counts.answered(request.method, answer.status, time.perf_counter() - start, store_away=away)
        if caller is not None:
            answer.headers[ROLE] = caller.kept.role
            if caller.kept.until is not None:
                answer.headers[UNTIL] = caller.kept.until.isoformat()
        return answer


async def _asked(
    route: Route, request: web.BaseRequest, parts: Mapping[str, str]
) -> tuple[web.StreamResponse, bool]:
    """The answer, whatever happens, and whether it was the store that was away."""
    try:
        return await route.asked(request, parts), False
    except HttpError as refused:
        return problem.answer(refused), isinstance(refused, StoreAwayError)
    except ConnectionError:
        # The client has gone: nobody reads this answer.
        return web.Response(status=HTTPStatus.BAD_REQUEST), False
    except Exception as error:
        logs.fault(_log, "request-fault", error, method=request.method, path=request.path)
        words = "internal server error; see the server's log"
        return problem.answer(HttpError(HTTPStatus.INTERNAL_SERVER_ERROR, words, "a retry")), False
