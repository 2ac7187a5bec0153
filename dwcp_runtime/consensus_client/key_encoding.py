"""A key as text for a path, a query or JSON of the API. Pure."""

from __future__ import annotations

from typing import Final
from urllib.parse import quote_from_bytes

_DOT_SEGMENTS: Final = frozenset({".", ".."})


def encode(key: bytes) -> str:
    """Percent-encoded. Slashes stay, so that people can read keys with parts. Clients would resolve the parts
    `.` and `..`, many of them also when the dots are encoded: then slashes are encoded, too."""
    text = quote_from_bytes(key)
    if "/." not in text and not text.startswith("."):
        return text
    parts = text.split("/")
    if _DOT_SEGMENTS.isdisjoint(parts):
        return "/".join(parts)
    return "%2F".join(part.replace(".", "%2E") if part in _DOT_SEGMENTS else part for part in parts)
