"""What a caller asks of a getter. `dwcp` imports it at its start, so it stands for itself."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, kw_only=True)
class GetRequest:
    """What to get and how. All but `path` is as in a request to send."""

    name: str
    """The file or folder in the folder that the sender serves."""
    path: Path
    """Where to store it, without links. Its folder is there."""
    peer: str
    """What messages call the sender."""
    streams: tuple[int, int] = (1, 64)
    level: int = 9
    rate_limit: int | None = None
    retry_timeout: float = 60.0
