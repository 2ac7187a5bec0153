"""Bodies: what clients send, read within bounds, and answers as JSON for programs or as a page for people."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import suppress
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Annotated, Any, Final, TypeAlias, TypeVar

import msgspec
from aiohttp import web
from msgspec import Meta, Struct

from charts_py.contract.program import terminal
from dwcp_runtime.api.http.problem import JSON
from dwcp_runtime.process.http_error import HttpError

TEXT: Final = "text/plain"

MOST_BYTES: Final = 64 << 10
SECONDS: Final = 10.0
"""How long a body may take to arrive."""

PIECE_SECONDS: Final = 50.0
"""How long a client may send nothing of a body that takes as long as it takes."""

Time: TypeAlias = Annotated[datetime, Meta(tz=True)]
"""With its zone, as OpenAPI's `date-time` has one."""

_MOST_SECONDS: Final = 2e10
"""A time beyond, in the year 2603, is one in thousandths of a second, as browsers count."""

_MISNAMED: Final = re.compile(r"Object (missing required|contains unknown) field `(.*?)`")
_GONE: Final = (TimeoutError, ConnectionError, web.RequestPayloadError)
_T = TypeVar("_T")
_Body = TypeVar("_Body", bound=Struct)


def from_json(document: bytes, of: type[_T]) -> _T:
    """Times may be seconds, and numbers text. Raises ValueError: what is wrong first, and where."""
    try:
        return msgspec.json.decode(document, type=of, strict=False)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(wrong(error)) from None


to_json: Final = msgspec.json.encode


def wrong(error: Exception) -> str:
    """The field in front, as in all refusals."""
    words, _, place = str(error).partition(" - at `$")
    place = place.strip("`.")
    if found := _MISNAMED.match(words):
        place = f"{place}.{found[2]}".lstrip(".")
        words = "this field is required" if found[1].startswith("missing") else "unknown field"
    return f"{place}: {words}" if place else words


def as_json(
    found: object, status: int = HTTPStatus.OK, headers: Mapping[str, str] | None = None
) -> web.Response:
    return web.Response(
        body=to_json(found) + b"\n", status=status, headers={"Content-Type": JSON, **(headers or {})}
    )


class Forms:
    """One answer as JSON and as a page, made once for all who ask at about the same time."""

    def __init__(self, found: object, page: str) -> None:
        self.json = to_json(found) + b"\n"
        # Nothing in the text steers a terminal.
        self.text = terminal.text(page).encode()

    def wanted(self, request: web.BaseRequest) -> web.Response:
        text = wants_text(request.headers.get("Accept"))
        headers = {"Content-Type": f"{TEXT}; charset=utf-8" if text else JSON, "Vary": "Accept"}
        return web.Response(body=self.text if text else self.json, headers=headers)


def wants_text(accept: str | None) -> bool:
    """Whether the header `Accept` names plain text, and JSON not before it (RFC 9110, 12.5.1). Ranges such as
    `*/*` say that anything will do, which is JSON."""
    if accept is None:
        return False
    weights = {TEXT: 0.0, JSON: 0.0}
    for entry in accept.lower().split(","):
        kind, *parameters = (part.strip() for part in entry.split(";"))
        if kind in weights:
            weights[kind] = _weight(parameters)
    return weights[TEXT] > weights[JSON]


def _weight(parameters: list[str]) -> float:
    given = next((part.partition("=")[2] for part in parameters if part.startswith("q=")), "1")
    try:
        return float(given)
    except ValueError:
        return 0.0


async def read(request: web.BaseRequest, of: type[_Body]) -> _Body:
    """What the body says; an empty one says nothing. Raises HttpError. `Content-Type` may say anything: few
    people set it."""
    if (request.content_length or 0) > MOST_BYTES:
        raise _too_large()
    await _go_on(request)
    try:
        async with asyncio.timeout(SECONDS):
            body = await request.read()
    except web.HTTPRequestEntityTooLarge:
        raise _too_large() from None
    except _GONE:
        allowed = f"a body that arrives within {SECONDS:g} s"
        raise HttpError(
            HTTPStatus.REQUEST_TIMEOUT, "the request body did not arrive in time", allowed
        ) from None
    try:
        said = from_json(body or b"{}", dict[str, Any])
        if "until" in said:
            body = to_json({**said, "until": _time(said["until"])})
        return from_json(body or b"{}", of)
    except ValueError as error:
        shown = ", ".join(
            f"{each.encode_name}{'' if each.required else ' (optional)'}"
            for each in msgspec.structs.fields(of)
        )
        raise HttpError(HTTPStatus.BAD_REQUEST, str(error), f"a JSON object with {shown}") from None


def _too_large() -> HttpError:
    return HttpError(
        HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "the request body is too large", f"at most {MOST_BYTES} bytes"
    )


def _time(said: Any) -> Any:
    """As msgspec reads it: a text needs seconds for that, and a number must not count thousandths."""
    with suppress(ValueError, OverflowError):
        if isinstance(said, str):
            return datetime.fromisoformat(said)
        if isinstance(said, int | float) and said > _MOST_SECONDS:
            return datetime.fromtimestamp(said / 1000, UTC)
    return said


async def pieces(request: web.BaseRequest) -> AsyncIterator[bytes]:
    """A body of any length. Raises OSError where the client goes or sends nothing more."""
    await _go_on(request)
    try:
        while True:
            async with asyncio.timeout(PIECE_SECONDS):
                part = await request.content.readany()
            if not part:
                return
            yield part
    except _GONE:
        raise ConnectionResetError("the client stopped sending") from None


async def _go_on(request: web.BaseRequest) -> None:
    """Tell a client that waits for it that its body is wanted (RFC 9110, 10.1.1)."""
    if request.headers.get("Expect", "").lower() == "100-continue" and request.transport is not None:
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")
