"""What time it is where a clock may be wrong: the own one, and those of programs that answer this one.

Every answer over HTTP says what time its sender has. From then on that goes on by the time that passes here,
whatever the own clock jumps to.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from statistics import median_low
from typing import Final

MAX_SKEW_SECONDS: Final = 60.0
"""How far two clocks may differ without a word."""

_UNITS: Final = ((86400.0, "days"), (3600.0, "hours"), (60.0, "minutes"))
"""Whole ones, so that the words stay the same from one look to the next."""


class Clocks:
    """`me`: whose the own one is, for people. Times are seconds since 1970."""

    def __init__(
        self,
        local_name: str,
        *,
        local_clock: Callable[[], float] = time.time,
        monotonic: Callable[[], float] = time.monotonic,
    ) -> None:
        self._local_name = local_name
        self._local_clock = local_clock
        self._monotonic = monotonic
        self._offsets: dict[str, float] = {}
        """What the clock of each showed when `passed` was 0."""

    def observe(self, name: str, headers: Mapping[str, str]) -> None:
        """Take note of the `Date` of an answer."""
        try:
            remote_time = parsedate_to_datetime(headers["Date"]).timestamp()
        except (KeyError, ValueError, OverflowError):
            return
        self._offsets[name] = remote_time - self._monotonic()

    def time_of(self, name: str) -> float:
        """What the clock of another one shows; before it was heard, the own one."""
        offset = self._offsets.get(name)
        return self._local_clock() if offset is None else offset + self._monotonic()

    def now(self) -> float | None:
        """The own time, or that of most where it differs. None: two differ, and no third one decides."""
        readings = self._readings()
        median = median_low(readings.values())
        if len(readings) == 2 and _differ(*readings.values()):
            return None
        local_time = readings[self._local_name]
        return median if _differ(local_time, median) else local_time

    def now_datetime(self) -> datetime:
        """The same, and the own time where nobody knows."""
        now = self.now()
        return datetime.fromtimestamp(self._local_clock() if now is None else now, UTC)

    def problems(self) -> list[str]:
        """A sentence for each clock that is wrong."""
        readings = self._readings()
        if self.now() is None:
            (first_name, first), (second_name, second) = readings.items()
            return [
                (
                    f"the clocks of {first_name} and {second_name} differ by {_format_skew(first - second)}; sync both with NTP"
                )
            ]
        median = median_low(readings.values())
        direction = {True: "ahead", False: "behind"}
        return [
            f"the clock of {name} is {_format_skew(reading - median)} {direction[reading > median]}; sync it with NTP"
            for name, reading in readings.items()
            if _differ(reading, median)
        ]

    def _readings(self) -> dict[str, float]:
        elapsed = self._monotonic()
        return {
            self._local_name: self._local_clock(),
            **{name: offset + elapsed for name, offset in self._offsets.items()},
        }


def _differ(one: float, other: float) -> bool:
    return abs(one - other) > MAX_SKEW_SECONDS


def _format_skew(seconds: float) -> str:
    for length, unit in _UNITS:
        if abs(seconds) >= 2 * length:
            return f"{round(abs(seconds) / length)} {unit}"
    return "more than a minute"
