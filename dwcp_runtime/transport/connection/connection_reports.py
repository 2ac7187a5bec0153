"""What is told of connections that were refused or failed: of each kind, and never so much that it fills a
log."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections import Counter, OrderedDict
from collections.abc import Callable, Hashable
from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

_REJECTION_REPORT_INTERVAL_SECONDS: Final = 10.0
"""Seconds between two reports of who was turned away."""

ReportCallback = Callable[[str, DwcpError, int], None]
"""Gets an address, what ended its connection, and for how many the report stands."""


class EventThrottle:
    """Counts equal events, and says when to tell of them: of the first at once, of later ones once in `every`
    seconds. Of more than `most` kinds the one told of longest ago is forgotten."""

    def __init__(self, *, interval: float = 1.0, max_events: int = 1024) -> None:
        self._interval = interval
        self._max_events = max_events
        self._last_reports: OrderedDict[Hashable, tuple[float, int]] = OrderedDict()

    def count(self, event: Hashable, now: float) -> int:
        """How many of these to tell of now: this one and those not told of before; 0 is to say nothing."""
        reported_at, suppressed = self._last_reports.get(event, (float("-inf"), 0))
        if now - reported_at < self._interval:
            self._last_reports[event] = reported_at, suppressed + 1
            return 0
        self._last_reports[event] = now, 0
        self._last_reports.move_to_end(event)
        if len(self._last_reports) > self._max_events:
            self._last_reports.popitem(last=False)
        return suppressed + 1


class ConnectionReporter:
    """Tells `report`. `most` says how many connections there may be."""

    def __init__(self, report: ReportCallback | None, *, limit_description: str) -> None:
        self.rejected_count = 0
        """Connections closed unheard because there was no room."""
        self._report = report
        self._limit_description = limit_description
        self._throttle = EventThrottle()
        self._unreported_rejections = Counter[str]()
        """Who was turned away and not reported yet, by source."""
        self._timer: asyncio.TimerHandle | None = None

    def record_failure(self, peer: str, error: DwcpError, *, established: bool = False) -> None:
        count = 1
        if not established:
            # A refused peer may try again at once and for ever: its reports are counted together. Each try
            # comes from another port, so the port is left out.
            host = peer.rpartition(":")[0] or peer
            event = host, error.code, error.message.replace(peer, host)
            count = self._throttle.count(event, time.monotonic())
        if count:
            self._emit(peer, error, count)

    def record_rejection(self, source: str) -> None:
        """The first one is told at once, and then all that came since, as long as more come."""
        self.rejected_count += 1
        self._unreported_rejections[source] += 1
        if self._timer is None:
            self._report_periodically()

    def _report_periodically(self) -> None:
        self._timer = None
        if self._unreported_rejections:
            self._report_rejections()
            self._timer = asyncio.get_running_loop().call_later(
                _REJECTION_REPORT_INTERVAL_SECONDS, self._report_periodically
            )

    def _report_rejections(self) -> None:
        ((source, count),) = self._unreported_rejections.most_common(1)
        others = self._unreported_rejections.total() - count
        suffix = (
            f"; also rejected {others} connections from {len(self._unreported_rejections) - 1} other sources"
            if others
            else ""
        )
        self._unreported_rejections.clear()
        message = f"connection rejected: the limit is {self._limit_description}{suffix}"
        self._emit(source, DwcpError(ErrorCode.LIMIT, message), count)

    def _emit(self, peer: str, error: DwcpError, count: int) -> None:
        # A report that cannot be written must not end the listening.
        if self._report is not None:
            with contextlib.suppress(Exception):
                self._report(peer, error, count)

    def close(self) -> None:
        """Tell what is left to tell."""
        if self._timer is not None:
            self._timer.cancel()
        if self._unreported_rejections:
            self._report_rejections()
