"""The loop in which a command waits for a state."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from typing import Final

_BACKOFF: Final = 1.25


class Poller:
    """Paces the attempts of a `for` loop. The first is immediate, and the last follows the timeout.

    The loop's `else` block runs if the timeout passes. With `max_interval`, the pauses grow up to that
    length. All times are in seconds.
    """

    def __init__(
        self,
        timeout: float,
        interval: float,
        *,
        max_interval: float | None = None,
        now: Callable[[], float] = time.monotonic,
        sleep: Callable[[float], None] = time.sleep,
    ) -> None:
        self._timeout = timeout
        self._interval = interval
        self._max_interval = max_interval or interval
        self._now = now
        self._sleep = sleep
        self.restart_timeout()

    def restart_timeout(self) -> None:
        self._deadline = self._now() + self._timeout

    @property
    def is_expired(self) -> bool:
        return self._now() >= self._deadline

    def __iter__(self) -> Iterator[None]:
        interval = self._interval
        yield
        while (remaining := self._deadline - self._now()) > 0:
            self._sleep(min(interval, remaining))
            interval = min(interval * _BACKOFF, self._max_interval)
            yield
