"""End the admin port's requests that are stuck on a hung data volume, and name that cause."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from http import HTTPStatus
from typing import Final

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from dwcp_runtime.node_agent.confinement import VOLUME_ADVICE
from dwcp_runtime.process.http_error import HttpError
from dwcp_runtime.transport.wire.limits import MIN_STALL_SECONDS

_CHECK_INTERVAL_SECONDS: Final = 0.5

_NEXT_CHECK: Final = web.RequestKey("next_volume_check", asyncio.TimerHandle)


def middleware(volume_silence: Callable[[], float]) -> Middleware:
    """`volume_silence` returns the seconds for which the data volume has not responded."""

    @web.middleware
    async def limit_wait(request: web.Request, handler: Handler) -> web.StreamResponse:
        loop, deadline = asyncio.get_running_loop(), asyncio.timeout(None)

        def check() -> None:
            if volume_silence() >= MIN_STALL_SECONDS:
                deadline.reschedule(loop.time())
            else:
                request[_NEXT_CHECK] = loop.call_later(_CHECK_INTERVAL_SECONDS, check)

        # A frozen file system can still be read, so every request gets its chance.
        request[_NEXT_CHECK] = loop.call_later(MIN_STALL_SECONDS, check)
        try:
            async with deadline:
                return await handler(request)
        except TimeoutError:
            if not deadline.expired():
                raise
            message = "the data volume does not respond"
            if request.method != "GET":
                message += ", and the request may still take effect when it does"
            raise HttpError(HTTPStatus.SERVICE_UNAVAILABLE, message, VOLUME_ADVICE) from None
        finally:
            request[_NEXT_CHECK].cancel()

    return limit_wait


async def on_response_prepare(request: web.Request, _response: web.StreamResponse) -> None:
    """Lift the deadline from a download or an event stream that has started."""
    if (check := request.get(_NEXT_CHECK)) is not None:
        check.cancel()
