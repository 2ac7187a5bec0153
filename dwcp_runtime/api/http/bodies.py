"""Read request bodies with size and time limits, and encode responses as JSON or plain text."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Mapping
from contextlib import suppress
from datetime import datetime
from http import HTTPStatus
from typing import Any, Final

import msgspec
from aiohttp import web
from msgspec import Struct

from charts_py.contract.access import http_paths
from charts_py.contract.program import terminal
from dwcp_runtime.api.http.problem import JSON
from dwcp_runtime.process.http_error import HttpError

TEXT: Final = "text/plain"

MAX_BODY_BYTES: Final = 64 << 10
BODY_TIMEOUT_SECONDS: Final = 10.0
"""The timeout for receiving a whole JSON body."""

CHUNK_TIMEOUT_SECONDS: Final = 2.0 * http_paths.STALL_SECONDS - 10
"""The idle timeout of a streamed body, whose total duration is unlimited. It expires before the store's."""

IS_UPLOAD: Final = web.RequestKey("is_upload", bool)
"""Set on a request whose body was streamed."""

_FIELD_ERROR: Final = re.compile(r"Object (missing required|contains unknown) field `(.*?)`")
_READ_ERRORS: Final = (TimeoutError, ConnectionError, web.RequestPayloadError)


def from_json[T](document: bytes, model: type[T]) -> T:
    """Decode JSON leniently: a time may be given in seconds, and a number as a string.

    Raises:
        ValueError: The document is invalid. The message names the first error and its location.
    """
    try:
        return msgspec.json.decode(document, type=model, strict=False)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise ValueError(format_decode_error(error)) from None


to_json: Final = msgspec.json.encode


def format_decode_error(error: Exception) -> str:
    """Rewrite a msgspec error to start with the field's path, as all error responses do."""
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
    """A response body as both JSON and plain text, encoded once so that concurrent requests can share it."""

    def __init__(self, value: object, text: str) -> None:
        self.json = to_json(value) + b"\n"
        # Escape terminal control characters.
        self.text = terminal.escape_text(text).encode()

    def negotiate(self, request: web.BaseRequest) -> web.Response:
        """Return the representation that the request's `Accept` header prefers."""
        text = wants_text(request.headers.get("Accept"))
        headers = {"Content-Type": f"{TEXT}; charset=utf-8" if text else JSON, "Vary": "Accept"}
        return web.Response(body=self.text if text else self.json, headers=headers)


def wants_text(accept: str | None) -> bool:
    """Return True if the `Accept` header ranks plain text above JSON (RFC 9110, 12.5.1).

    Ranges such as `*/*` express no preference, so they get JSON.
    """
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


async def read_json[Body: Struct](request: web.BaseRequest, model: type[Body]) -> Body:
    """Read a JSON request body into `model`. An empty body counts as an empty object.

    `Content-Type` is ignored, because few clients set it.

    Raises:
        HttpError: The body is too large, too slow or invalid.
    """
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
    """Convert a time without seconds, which msgspec cannot read."""
    with suppress(ValueError, TypeError):
        return datetime.fromisoformat(value)
    return value


async def read_chunks(request: web.BaseRequest) -> AsyncIterator[bytes]:
    """Stream a request body of any length.

    Raises:
        OSError: The client disconnected or stopped sending.
    """
    request[IS_UPLOAD] = True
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
    """Send `100 Continue` if the client waits for it before it sends the body (RFC 9110, 10.1.1)."""
    if request.headers.get("Expect", "").lower() == "100-continue" and request.transport is not None:
        request.transport.write(b"HTTP/1.1 100 Continue\r\n\r\n")
