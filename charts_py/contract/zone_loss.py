"""Count the PostgreSQL servers that the loss of one zone takes and leaves."""

from __future__ import annotations

import math
from typing import Final

ZONES: Final = 3
"""The number of zones over which a region spreads its servers."""


def servers_in_fullest_zone(servers: int) -> int:
    return math.ceil(servers / ZONES)


def replicas_after_zone_loss(servers: int) -> int:
    """Return how many replicas remain to confirm commits if the fullest zone fails."""
    return servers - servers_in_fullest_zone(servers) - 1
