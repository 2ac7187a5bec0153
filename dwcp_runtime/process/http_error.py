"""Error responses of the agents' HTTP ports. Each states the problem (`error`) and the remedy (`allowed`)."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from http import HTTPStatus
from typing import Any, Final

from aiohttp import web


class HttpError(Exception):
    """A request was rejected.

    `retry_after` sets the `Retry-After` header, in seconds. `extra_fields` are added to the JSON response.
    """

    def __init__(
        self,
        status: HTTPStatus,
        error: str,
        allowed: str,
        *,
        retry_after: int | None = None,
        headers: Mapping[str, str] | None = None,
        **extra_fields: Any,
    ) -> None:
        super().__init__(error)
        self.status = status
        self.fields = {"error": error, "allowed": allowed, **extra_fields}
        self.headers = dict(headers or {})
        if retry_after is not None:
            self.headers["Retry-After"] = str(retry_after)


bad_request: Final = partial(HttpError, HTTPStatus.BAD_REQUEST)
not_found: Final = partial(HttpError, HTTPStatus.NOT_FOUND)
conflict: Final = partial(HttpError, HTTPStatus.CONFLICT)


def too_large(max_bytes: int) -> HttpError:
    return HttpError(
        HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "the body is too large", f"at most {max_bytes} bytes"
    )


def from_aiohttp(
    error: web.HTTPException, request: web.Request, *, max_bytes: int, documentation: str
) -> HttpError:
    """Convert an error that aiohttp raised itself.

    `max_bytes` is the body size limit, and `documentation` says where to find more information.
    """
    if isinstance(error, web.HTTPRequestEntityTooLarge):
        return too_large(max_bytes)
    if isinstance(error, web.HTTPMethodNotAllowed):
        allowed = ", ".join(sorted(error.allowed_methods))
        message = f"method {error.method[:20]} is not allowed for this path"
        return HttpError(HTTPStatus.METHOD_NOT_ALLOWED, message, allowed, headers={"Allow": allowed})
    if isinstance(error, web.HTTPNotFound):
        paths = {
            route.resource.canonical for route in request.app.router.routes() if route.resource is not None
        }
        return not_found("no such path", ", ".join(sorted(paths)))
    return HttpError(HTTPStatus(error.status), error.reason, f"see {documentation}")
