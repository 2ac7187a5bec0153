"""Compare the two clocks that date a recovery point: its host's and the replica store's. No I/O.

Either clock can be wrong, and the times alone do not show which. A decision therefore uses the clock that
makes it safer: a deletion the shorter age, and a failover to a point in time the later time.
"""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final

MAX_CLOCK_SKEW: Final = timedelta(minutes=1)
"""The clock of a host may differ this much from the replica store's."""

_MAX_TRANSFER_DELAY: Final = timedelta(hours=1)
"""If a transfer begins later than this after its snapshot, a wrong clock is the likely cause."""


@dataclass(frozen=True, kw_only=True)
class PointTimes:
    """The times of one recovery point. Only `instant` comes from the host."""

    instant: datetime
    started: datetime | None
    """When the transfer of its last disk began. None if an earlier release stored it."""
    arrived: datetime

    @property
    def store_time(self) -> datetime:
        """The host's timestamp if it is plausible, and otherwise the nearest time of the replica store."""
        if self.started is not None and self.instant < self.started - MAX_CLOCK_SKEW:
            return self.started
        return self.arrived if self.instant > self.arrived + MAX_CLOCK_SKEW else self.instant

    def clock_offset(self, previous: PointTimes | None) -> timedelta | None:
        """Return how far the host's clock is ahead of the store's, or None if they seem to agree.

        A transfer can begin long after its snapshot, but a snapshot follows the `previous` recovery point.
        """
        offset = self.instant - self.store_time
        if offset > timedelta():
            return offset
        if not offset or previous is None:
            return None
        precedes_previous = self.instant < previous.arrived - MAX_CLOCK_SKEW
        return offset if precedes_previous or -offset > _MAX_TRANSFER_DELAY else None


def confirmed_interval(by_store: timedelta, by_host: timedelta) -> timedelta:
    """Return the time between two recovery points that both clocks confirm."""
    interval = by_store if by_store <= by_host + MAX_CLOCK_SKEW else by_host
    return max(interval, timedelta())
