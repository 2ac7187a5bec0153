"""aiohttp middleware that records a span for each request that has a `traceparent` header.

Other requests, such as probes and status polls, do not start a trace, because such traces would never be
read.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from aiohttp import web

from dwcp_runtime.process import traces
from dwcp_runtime.process.trace_definitions import PARENT_HEADER

_Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


def middlewares() -> tuple[Any, ...]:
    """Return the tracing middleware, or nothing if tracing is disabled.

    Install it first, so that it also sees the error responses of later middleware.
    """
    return (_traced,) if traces.is_enabled() else ()


@web.middleware
async def _traced(request: web.Request, handler: _Handler) -> web.StreamResponse:
    parent = request.headers.get(PARENT_HEADER)
    if parent is None:
        return await handler(request)
    resource = request.match_info.route.resource
    route = resource.canonical if resource is not None else "no such path"
    attributes = {"http.request.method": request.method, "http.route": route}
    with traces.span(f"{request.method} {route}", attributes, parent=parent):
        response = await handler(request)
        failed = f"returned status {response.status}" if response.status >= 500 else None
        traces.outcome({"http.response.status_code": response.status}, failed=failed)
        return response
