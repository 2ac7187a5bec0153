"""What other programs of the region answer: read within a bound, and put into words where it can't be."""

from __future__ import annotations

import os
from typing import Final

import aiohttp

MOST_BYTES: Final = 4 << 20
"""The longest answer that is read. An agent's 320 own transfers take about 400 kB, 1000 names of files at
most 3 MB."""

MAX_LISTING_BYTES: Final = 64 << 20
"""The longest response of the replica store that is read. A VM with as many recovery points as the store
retains takes about 40 MB."""


class TooLongError(aiohttp.ClientError):
    """An answer of more than MOST_BYTES."""


async def body(answer: aiohttp.ClientResponse, most: int = MOST_BYTES) -> bytes:
    """The whole body. Raises TooLongError."""
    found = bytearray(await answer.content.read(most + 1))
    while len(found) <= most and (more := await answer.content.read(most)):
        found += more
    if len(found) > most:
        raise TooLongError(f"more than {most} bytes")
    return bytes(found)


def why(error: Exception) -> str:
    number = getattr(error, "errno", None)
    # The event loop's own words name a call of its own. Those of a name service have no number above 0.
    words = os.strerror(number) if number and number > 0 else getattr(error, "strerror", None)
    return (words or str(error) or type(error).__name__).lower()
