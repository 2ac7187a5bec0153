"""Requests of aiohttp's servers as spans, where they take part in a trace. Probes and looks of others begin
none: nobody would ever read them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from aiohttp import web

from dwcp_runtime.process import traces

_Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


def middlewares() -> tuple[Any, ...]:
    """Those that a server needs for it: none where nobody makes spans. They come first, so that they see the
    answers to what failed, too."""
    return (_traced,) if traces.is_enabled() else ()


@web.middleware
async def _traced(request: web.Request, handler: _Handler) -> web.StreamResponse:
    parent = request.headers.get(traces.PARENT_HEADER)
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
