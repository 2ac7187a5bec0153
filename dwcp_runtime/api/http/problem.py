"""Refusals: JSON that says what was wrong and what is allowed. Also those of the region's store, in the words
of the API: its clients know neither the agent's paths nor its names of fields, and can't change its token."""

from __future__ import annotations

from http import HTTPStatus
from typing import Final

import msgspec
from aiohttp import web
from msgspec import Struct

from charts_py.contract.access import http_paths
from dwcp_runtime.process.http_error import HttpError

JSON: Final = "application/json"


class Problem(Struct, frozen=True, kw_only=True):
    """The reason why a request failed."""

    error: str
    """What went wrong."""
    allowed: str
    """The allowed values, or what to do next."""


class StoreAwayError(HttpError):
    """A request is not done since the region's store is away: no fault of this server."""


def answer(refused: HttpError) -> web.Response:
    body = msgspec.json.encode(refused.fields) + b"\n"
    return web.Response(body=body, status=refused.status, headers={"Content-Type": JSON, **refused.headers})


_HANDED_ON: Final = frozenset(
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
_AWAY: Final = frozenset({HTTPStatus.BAD_GATEWAY, HTTPStatus.SERVICE_UNAVAILABLE, HTTPStatus.GATEWAY_TIMEOUT})
"""What a store says that ends, and a mesh in the place of one that is not there."""

_NOT_ADMITTED: Final = frozenset({HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN})


def of_store(status: int, content: bytes, *, retry_after: str | None, token: str) -> HttpError:
    """What to answer after the store's answer of this status. `token` says where its token is to be."""
    try:
        told = msgspec.json.decode(content, type=Problem)
    except (msgspec.DecodeError, UnicodeDecodeError):
        told = None
    kind = StoreAwayError if status in _AWAY else HttpError
    if told is None or status not in _HANDED_ON | _NOT_ADMITTED:
        return kind(
            HTTPStatus.BAD_GATEWAY,
            f"the replica store responded with HTTP {status}",
            "a retry; see the replica store's log for details",
        )
    if status in _NOT_ADMITTED:
        return HttpError(
            HTTPStatus.SERVICE_UNAVAILABLE,
            f"the replica store rejected this server's token: {told.error}",
            f"the replica store's token in {token}",
        )
    error, allowed = _in_our_words(status, told)
    headers = {} if retry_after is None else {"Retry-After": retry_after}
    return kind(HTTPStatus(status), error, allowed, headers=headers)


def _in_our_words(status: int, told: Problem) -> tuple[str, str]:
    field, colon, rest = told.error.partition(":")
    # What isn't found by its name is an image; what an order says against one is the name it would get.
    field = "image" if field == "path" or (field, status) == ("name", HTTPStatus.NOT_FOUND) else field
    if field in ("image", "baseline"):
        return f"{field}{colon}{rest}", f"an image listed by GET {http_paths.API_IMAGES}"
    if field == "peer":
        return f"region{colon}{rest}", told.allowed
    allowed = told.allowed.replace(http_paths.DWCP_TRANSFERS, http_paths.API_REPLICATIONS)
    return told.error, allowed.replace(http_paths.DWCP_POINTS, http_paths.API_VMS)
