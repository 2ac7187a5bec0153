"""Decide whether an unresponsive etcd has hung and must be restarted. No I/O.

A healthy etcd can be unresponsive while it loads its data, waits for a quorum before serving its first
request, defragments its database, or competes for a busy CPU. In all of these cases it still does some work:
even a waiting etcd checks its timers several times a second. An etcd that was stopped by a signal or is
deadlocked does none.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

IDLE_TIMEOUT_SECONDS: Final = 20.0
"""How long etcd may be both unresponsive and idle."""

BUSY_TIMEOUT_SECONDS: Final = 600.0
"""How long etcd may be unresponsive but busy, if it has responded since it started. Defragmenting a full
database takes several minutes on a slow disk.
"""


@dataclass(frozen=True, kw_only=True)
class HangDetector:
    """Tracks the responsiveness of one etcd process. Times are in seconds on a monotonic clock."""

    has_responded: bool = False
    unresponsive_since: float | None = None
    """When etcd stopped responding. None if it responded to the last request or has not been queried yet."""
    idle_since: float | None = None
    """When the unresponsive etcd was last seen doing any work."""
    work: int | None = None
    """A counter that changes whenever the process does any work, or None if unknown."""

    def after_failure(self, now: float, work: int | None) -> HangDetector:
        """Return the state after a request that got no response."""
        idle = self.unresponsive_since is not None and work is not None and work == self.work
        return replace(
            self,
            unresponsive_since=now if self.unresponsive_since is None else self.unresponsive_since,
            idle_since=self.idle_since if idle else now,
            work=work,
        )

    def hang_reason(self, now: float) -> str | None:
        """Return why etcd must be restarted, or None if it may still respond."""
        if self.unresponsive_since is None or self.idle_since is None:
            return None
        if now - self.idle_since >= IDLE_TIMEOUT_SECONDS:
            return f"it has been unresponsive and idle for {now - self.idle_since:.0f} s"
        if self.has_responded and now - self.unresponsive_since >= BUSY_TIMEOUT_SECONDS:
            return f"it has been unresponsive for {now - self.unresponsive_since:.0f} s"
        return None


RESPONSIVE: Final = HangDetector(has_responded=True)
