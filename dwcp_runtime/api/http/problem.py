"""Error responses: JSON that says what was wrong and what is allowed.

Errors of the replica store are translated into the terms of the API. Clients know neither the agent's paths
nor its field names, and they cannot change its token.
"""

from __future__ import annotations

from http import HTTPStatus
from typing import Final

import msgspec
from aiohttp import web
from msgspec import Struct

from charts_py.contract import runbooks
from charts_py.contract.access import http_paths
from dwcp_runtime.process.http_error import HttpError

JSON: Final = "application/json"
CHECK_BEFORE_RETRY: Final = (
    "a retry after you check the current state, because the request may have succeeded"
)


class Problem(Struct, frozen=True, kw_only=True):
    """The reason why a request failed."""

    error: str
    """What went wrong."""
    allowed: str
    """The allowed values, or what to do next."""


class StoreUnavailableError(HttpError):
    """The replica store or the consensus cluster is unavailable. This server is not at fault."""


class StoreUnreachableError(StoreUnavailableError):
    """No response came from the replica store itself. `reason` completes "the replica store ..."."""

    def __init__(
        self, reason: str, *, may_have_succeeded: bool, status: HTTPStatus = HTTPStatus.SERVICE_UNAVAILABLE
    ) -> None:
        advice = CHECK_BEFORE_RETRY if may_have_succeeded else "a retry"
        super().__init__(
            status,
            f"the replica store {reason}",
            f"{advice}; if the error persists, follow {runbooks.url('NovaCronDwcpStoreAway')}",
            retry_after=5,
        )


def error_response(error: HttpError) -> web.Response:
    body = msgspec.json.encode(error.fields) + b"\n"
    return web.Response(body=body, status=error.status, headers={"Content-Type": JSON, **error.headers})


_FORWARDED_STATUSES: Final = frozenset(
    {
        HTTPStatus.BAD_REQUEST,
        HTTPStatus.NOT_FOUND,
        HTTPStatus.CONFLICT,
        HTTPStatus.REQUEST_TIMEOUT,
        HTTPStatus.PRECONDITION_FAILED,
        HTTPStatus.INSUFFICIENT_STORAGE,
        HTTPStatus.REQUEST_ENTITY_TOO_LARGE,
        HTTPStatus.SERVICE_UNAVAILABLE,
    }
)
_UNAVAILABLE_STATUSES: Final = frozenset(
    {HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT}
)
"""Sent by a replica store that is shutting down, or by the service mesh for one that is unreachable."""

_AUTH_STATUSES: Final = frozenset({HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN})


def from_store_response(
    status: int, content: bytes, *, retry_after: str | None, token_path: str, writes: bool
) -> HttpError:
    """Translate an error response of the replica store into the error for the API client.

    `token_path` is where this server expects the replica store's token.
    """
    try:
        problem = msgspec.json.decode(content, type=Problem)
    except (msgspec.DecodeError, UnicodeDecodeError):
        problem = None
    error_type = StoreUnavailableError if status in _UNAVAILABLE_STATUSES else HttpError
    # Envoy responds with 507 if it cannot connect, and the upload is too large to buffer for a retry.
    if problem is None and status in {*_UNAVAILABLE_STATUSES, HTTPStatus.INSUFFICIENT_STORAGE}:
        # A sidecar also responds for a replica store that has already carried out the request.
        return StoreUnreachableError(
            f"is unavailable: the request ended with HTTP {status}",
            may_have_succeeded=writes,
            status=HTTPStatus.BAD_GATEWAY,
        )
    if problem is None or status not in _FORWARDED_STATUSES | _AUTH_STATUSES:
        advice = CHECK_BEFORE_RETRY if writes else "a retry"
        return error_type(
            HTTPStatus.BAD_GATEWAY,
            f"the replica store responded with HTTP {status}",
            f"{advice}; see the replica store's log for details",
        )
    if status in _AUTH_STATUSES:
        # After a 403, no token would help: the replica store itself must be configured.
        needs_token = status == HTTPStatus.UNAUTHORIZED
        return HttpError(
            HTTPStatus.SERVICE_UNAVAILABLE,
            f"the replica store rejected this server's token: {problem.error}",
            f"the replica store's token in {token_path}" if needs_token else problem.allowed,
        )
    error, allowed = _translate(status, problem)
    headers = {} if retry_after is None else {"Retry-After": retry_after}
    return error_type(HTTPStatus(status), error, allowed, headers=headers)


def _translate(status: int, problem: Problem) -> tuple[str, str]:
    field, colon, rest = problem.error.partition(":")
    # In a 404, `name` is the image that was looked up. In other errors, it is a job's destination name.
    field = "image" if field == "path" or (field, status) == ("name", HTTPStatus.NOT_FOUND) else field
    if field in ("image", "baseline"):
        return f"{field}{colon}{rest}", f"an image listed by GET {http_paths.API_IMAGES}"
    if field == "peer":
        return f"region{colon}{rest}", problem.allowed
    allowed = problem.allowed.replace(http_paths.DWCP_TRANSFERS, http_paths.API_REPLICATIONS)
    return problem.error, allowed.replace(http_paths.DWCP_RECOVERY_POINTS, http_paths.API_VMS)
