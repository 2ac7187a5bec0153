"""Exponential backoff for reconnecting after a lost connection."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.transport.connection.patience import ReceiverStalledError
from dwcp_runtime.transport.wire.errors import DwcpError

INITIAL_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 5.0


class Retry:
    """Doubles the delay after each failed attempt, and gives up after `timeout` seconds without progress.

    `now` is the current time in seconds, on any clock.
    """

    def __init__(self, timeout: float, now: float) -> None:
        self._timeout = timeout
        self._last_progress = now
        self._backoff = INITIAL_BACKOFF_SECONDS

    def next_delay(self, error: DwcpError, now: float, *, progressed: bool = False) -> float:
        """Return the seconds to wait after a failed attempt.

        Raise `error` if it is permanent or the timeout has expired.
        """
        if progressed:
            self._last_progress, self._backoff = now, INITIAL_BACKOFF_SECONDS
        remaining = self._last_progress + self._timeout - now
        # An attempt has already waited for the whole timeout when it gives up on a stalled receiver.
        if not error.retryable or remaining <= 0 or isinstance(error, ReceiverStalledError):
            raise error
        backoff, self._backoff = self._backoff, min(2 * self._backoff, MAX_BACKOFF_SECONDS)
        return min(backoff, remaining)
