"""Build request paths, read HTTP responses with a size limit, and describe network errors."""

from __future__ import annotations

import os
from typing import Final
from urllib.parse import quote

import aiohttp

MAX_RESPONSE_BYTES: Final = 4 << 20
"""The default size limit. An agent's 320 outgoing transfers take about 400 kB, and 1000 file names at most 3
MB.
"""

MAX_LISTING_BYTES: Final = 64 << 20
"""The longest response of the replica store that is read. A VM with as many recovery points as the store
retains takes about 40 MB."""


class ResponseTooLargeError(aiohttp.ClientError):
    """A response body exceeds the size limit."""


def child_path(path: str, name: str) -> str:
    """Append `name` to `path` as a single segment, whatever characters it contains."""
    return f"{path}/{quote(name, safe='').replace('.', '%2E')}"


async def read_body(response: aiohttp.ClientResponse, max_bytes: int = MAX_RESPONSE_BYTES) -> bytes:
    """Return the whole body, or raise ResponseTooLargeError if it exceeds `max_bytes`."""
    content = bytearray(await response.content.read(max_bytes + 1))
    while len(content) <= max_bytes and (chunk := await response.content.read(max_bytes)):
        content += chunk
    if len(content) > max_bytes:
        raise ResponseTooLargeError(f"more than {max_bytes} bytes")
    return bytes(content)


def describe_network_error(error: Exception) -> str:
    """Return a short lowercase description, such as "connection refused"."""
    code = getattr(error, "errno", None)
    # The event loop's message names an internal call, so prefer the errno text. DNS errors have no positive
    # errno.
    message = os.strerror(code) if code and code > 0 else getattr(error, "strerror", None)
    return (message or str(error) or type(error).__name__).lower()


async def without_write_retry(
    request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """A client middleware that stops aiohttp from repeating a PUT or DELETE on a broken connection.

    aiohttp would report only the second attempt, although the first one may have taken effect.
    """
    try:
        return await send(request)
    except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
        if request.method not in ("PUT", "DELETE") or isinstance(error, aiohttp.ClientConnectorError):
            raise
        raise aiohttp.ClientConnectionError(describe_network_error(error)) from error
