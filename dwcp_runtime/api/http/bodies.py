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

MAX_BODY_BYTES: Final = 64 << 10
BODY_TIMEOUT_SECONDS: Final = 10.0
"""How long a body may take to arrive."""

CHUNK_TIMEOUT_SECONDS: Final = 50.0
"""How long a client may send nothing of a body that takes as long as it takes."""

Time: TypeAlias = Annotated[datetime, Meta(tz=True)]
"""With its zone, as OpenAPI's `date-time` has one."""

_MAX_EPOCH_SECONDS: Final = 2e10
"""A time beyond, in the year 2603, is one in thousandths of a second, as browsers count."""

_FIELD_ERROR: Final = re.compile(r"Object (missing required|contains unknown) field `(.*?)`")
_READ_ERRORS: Final = (TimeoutError, ConnectionError, web.RequestPayloadError)
_T = TypeVar("_T")
_Body = TypeVar("_Body", bound=Struct)


def from_json(document: bytes, model: type[_T]) -> _T:
    """Times may be seconds, and numbers text. Raises ValueError: what is wrong first, and where."""
    try:
        return msgspec.json.decode(document, type=model, strict=False)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(format_decode_error(error)) from None


to_json: Final = msgspec.json.encode


def format_decode_error(error: Exception) -> str:
    """The field in front, as in all refusals."""
    message, _, path = str(error).partition(" - at `$")
    path = path.strip("`.")
    if match := _FIELD_ERROR.match(message):
        path = f"{path}.{match[2]}".lstrip(".")
        message = "this field is required" if match[1].startswith("missing") else "unknown field"
    return f"{path}: {message}" if path else message


def json_response(
    value: object, status: int = HTTPStatus.OK, headers: Mapping[str, str] | None = None
) -> web.Response:
    return web.Response(
        body=to_json(value) + b"\n", status=status, headers={"Content-Type": JSON, **(headers or {})}
    )


class Representations:
    """One answer as JSON and as a page, made once for all who ask at about the same time."""

    def __init__(self, value: object, text: str) -> None:
        self.json = to_json(value) + b"\n"
        # Nothing in the text steers a terminal.
        self.text = terminal.escape_text(text).encode()

    def negotiate(self, request: web.BaseRequest) -> web.Response:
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
        media_type, *parameters = (part.strip() for part in entry.split(";"))
        if media_type in weights:
            weights[media_type] = _quality(parameters)
    return weights[TEXT] > weights[JSON]


def _quality(parameters: list[str]) -> float:
    quality = next((part.partition("=")[2] for part in parameters if part.startswith("q=")), "1")
    try:
        return float(quality)
    except ValueError:
        return 0.0


async def read_json(request: web.BaseRequest, model: type[_Body]) -> _Body:
    """What the body says; an empty one says nothing. Raises HttpError. `Content-Type` may say anything: few
    people set it."""
    if (request.content_length or 0) > MAX_BODY_BYTES:
        raise _too_large()
    await _send_continue(request)
    try:
        async with asyncio.timeout(BODY_TIMEOUT_SECONDS):
            body = await request.read()
    except web.HTTPRequestEntityTooLarge:
        raise _too_large() from None
    except _READ_ERRORS:
        allowed = f"a body that arrives within {BODY_TIMEOUT_SECONDS:g} s"
        raise HttpError(
            HTTPStatus.REQUEST_TIMEOUT, "the request body did not arrive in time", allowed
        ) from None
    try:
        fields = from_json(body or b"{}", dict[str, Any])
        if "until" in fields:
            body = to_json({**fields, "until": _normalize_time(fields["until"])})
        return from_json(body or b"{}", model)
    except ValueError as error:
        expected = ", ".join(
            f"{each.encode_name}{'' if each.required else ' (optional)'}"
            for each in msgspec.structs.fields(model)
        )
        raise HttpError(HTTPStatus.BAD_REQUEST, str(error), f"a JSON object with {expected}") from None


def _too_large() -> HttpError:
    return HttpError(
        HTTPStatus.REQUEST_ENTITY_TOO_LARGE,
        "the request body is too large",
        f"at most {MAX_BODY_BYTES} bytes",
    )


def _normalize_time(value: Any) -> Any:
    """As msgspec reads it: a text needs seconds for that, and a number must not count thousandths."""
    with suppress(ValueError, OverflowError):
        if isinstance(value, str):
            return datetime.fromisoformat(value)
        if isinstance(value, int | float) and value > _MAX_EPOCH_SECONDS:
            return datetime.fromtimestamp(value / 1000, UTC)
    return value


async def read_chunks(request: web.BaseRequest) -> AsyncIterator[bytes]:
    """A body of any length. Raises OSError where the client goes or sends nothing more."""
    await _send_continue(request)
    try:
        while True:
            async with asyncio.timeout(CHUNK_TIMEOUT_SECONDS):
                chunk = await request.content.readany()
            if not chunk:
                return
            yield chunk
    except _READ_ERRORS:
        raise ConnectionResetError("the client stopped sending") from None


async def _send_continue(request: web.BaseRequest) -> None:
    """Tell a client that waits for it that its body is wanted (RFC 9110, 10.1.1)."""
    if request.headers.get("Expect", "").lower() == "100-continue" and request.transport is not None:
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")
