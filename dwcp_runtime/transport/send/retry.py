"""When to try a lost connection again."""

from __future__ import annotations

from typing import Final

from dwcp_runtime.transport.wire.errors import DwcpError

INITIAL_BACKOFF_SECONDS: Final = 0.1
MAX_BACKOFF_SECONDS: Final = 5.0


class Retry:
    """Pauses between tries, each twice as long as the one before. After `patience` seconds without progress
    there is no further try. `now` is the time of a clock in seconds."""

    def __init__(self, timeout: float, now: float) -> None:
        self._timeout = timeout
        self._last_progress = now
        """When there was progress last."""
        self._backoff = INITIAL_BACKOFF_SECONDS

    def next_delay(self, error: DwcpError, now: float, *, progressed: bool = False) -> float:
        """Seconds to wait after a try that failed. Raises `error` where another one would be of no use."""
        if progressed:
            self._last_progress, self._backoff = now, INITIAL_BACKOFF_SECONDS
        remaining = self._last_progress + self._timeout - now
        if not error.retryable or remaining <= 0:
            raise error
        backoff, self._backoff = self._backoff, min(2 * self._backoff, MAX_BACKOFF_SECONDS)
        return min(backoff, remaining)
