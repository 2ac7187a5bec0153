"""Whether an etcd that answers nothing hangs, so that only a restart helps. Pure.

Many an etcd is silent and well: it reads its data after a start, waits for a quorum before it takes its first
request, defragments its store, or has a share of a busy processor. All of these work, if little: one that
only waits still looks at its clock several times a second. One that was stopped by a signal or waits for
itself does nothing at all.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

IDLE_TIMEOUT_SECONDS: Final = 20.0
"""How long an etcd may be silent and do nothing."""

BUSY_TIMEOUT_SECONDS: Final = 600.0
"""How long one may be silent that works, and has answered since its start. To defragment a full store takes a
slow disk some minutes."""


@dataclass(frozen=True, kw_only=True)
class HangDetector:
    """What is known of an etcd that was started. Times are seconds of one clock that never goes back."""

    has_responded: bool = False
    unresponsive_since: float | None = None
    """Since when it has answered nothing; None: it answered when it was last asked, or was never asked."""
    idle_since: float | None = None
    """Since when it has done nothing either."""
    work: int | None = None
    """A number that changes whenever it does something; None: unknown."""

    def after_failure(self, now: float, work: int | None) -> HangDetector:
        """After it was asked in vain."""
        idle = self.unresponsive_since is not None and work is not None and work == self.work
        return replace(
            self,
            unresponsive_since=now if self.unresponsive_since is None else self.unresponsive_since,
            idle_since=self.idle_since if idle else now,
            work=work,
        )

    def hang_reason(self, now: float) -> str | None:
        """Why it is to be restarted; None: it may yet answer."""
        if self.unresponsive_since is None or self.idle_since is None:
            return None
        if now - self.idle_since >= IDLE_TIMEOUT_SECONDS:
            return f"it has been unresponsive and idle for {now - self.idle_since:.0f} s"
        if self.has_responded and now - self.unresponsive_since >= BUSY_TIMEOUT_SECONDS:
            return f"it has been unresponsive for {now - self.unresponsive_since:.0f} s"
        return None


RESPONSIVE: Final = HangDetector(has_responded=True)
