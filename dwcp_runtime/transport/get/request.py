"""The parameters of a download. This is a separate module because `dwcp` imports it at startup."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, kw_only=True)
class GetRequest:
    """What to download and how. All fields except `path` correspond to those of `SendRequest`."""

    name: str
    """The file or directory, relative to the directory that the sender serves."""
    path: Path
    """The destination, with symlinks resolved. Its parent directory must exist."""
    peer: str
    """The sender's name in messages."""
    streams: tuple[int, int] = (1, 64)
    level: int = 9
    rate_limit: int | None = None
    retry_timeout: float = 60.0
