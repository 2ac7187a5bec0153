"""Percent-encode a key for a path, query or JSON body of the consensus API. No I/O."""

from __future__ import annotations

from typing import Final
from urllib.parse import quote_from_bytes

_DOT_SEGMENTS: Final = frozenset({".", ".."})


def encode(key: bytes) -> str:
    """Percent-encode a key, leaving slashes as they are so that hierarchical keys stay readable.

    HTTP clients normalize the path segments `.` and `..`, many of them even if the dots are encoded. If a key
    has such a segment, its slashes are encoded too.
    """
    text = quote_from_bytes(key)
    if "/." not in text and not text.startswith("."):
        return text
    parts = text.split("/")
    if _DOT_SEGMENTS.isdisjoint(parts):
        return "/".join(parts)
    return "%2F".join(part.replace(".", "%2E") if part in _DOT_SEGMENTS else part for part in parts)
