"""What other programs of the region answer: read within a bound, and put into words where it can't be."""

from __future__ import annotations

import os
from typing import Final

import aiohttp

MAX_RESPONSE_BYTES: Final = 4 << 20
"""The longest answer that is read. An agent's 320 own transfers take about 400 kB, 1000 names of files at
most 3 MB."""

MAX_LISTING_BYTES: Final = 64 << 20
"""The longest response of the replica store that is read. A VM with as many recovery points as the store
retains takes about 40 MB."""


class ResponseTooLargeError(aiohttp.ClientError):
    """An answer of more than MOST_BYTES."""


async def read_body(response: aiohttp.ClientResponse, max_bytes: int = MAX_RESPONSE_BYTES) -> bytes:
    """The whole body. Raises TooLongError."""
    content = bytearray(await response.content.read(max_bytes + 1))
    while len(content) <= max_bytes and (chunk := await response.content.read(max_bytes)):
        content += chunk
    if len(content) > max_bytes:
        raise ResponseTooLargeError(f"more than {max_bytes} bytes")
    return bytes(content)


def describe_network_error(error: Exception) -> str:
    code = getattr(error, "errno", None)
    # The event loop's own words name a call of its own. Those of a name service have no number above 0.
    message = os.strerror(code) if code and code > 0 else getattr(error, "strerror", None)
    return (message or str(error) or type(error).__name__).lower()
