"""Parse bandwidth limits in bits per second, which are either constant or depend on the time of day."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import datetime
from typing import Final

MIN_BITS_PER_SECOND: Final = 1_000_000
"""The lowest bandwidth limit that can be set."""

_RATE: Final = re.compile(r"(\d+(?:\.\d+)?)([kMG]?)(?:bit/s|bit|bps)?")
_FACTOR: Final = {"": 1, "k": 1_000, "M": 1_000_000, "G": 1_000_000_000}

_TIME: Final = "([01][0-9]|2[0-3]):[0-5][0-9]"
_BITS: Final = "[1-9][0-9]*(\\.[0-9]+)?[MG]"
RATE_SCHEDULE_PATTERN: Final = f"^{_TIME}-{_TIME}={_BITS}(,{_TIME}-{_TIME}={_BITS})*(,{_BITS})?$"
"""The syntax of a bandwidth schedule in a fleet file."""

_PERIOD: Final = re.compile(r"(\d\d):(\d\d)-(\d\d):(\d\d)=(.+)")


def parse_rate(text: str) -> int:
    """Parse a rate such as `200M`, `1.5Gbit/s` or plain digits into bits per second.

    Raises:
        ValueError: The text is not a valid rate, or the rate is below 1 Mbit/s.
    """
    match = _RATE.fullmatch(text.strip())
    bits = int(float(match[1]) * _FACTOR[match[2]]) if match else 0
    if bits < MIN_BITS_PER_SECOND:
        raise ValueError(
            f"{text!r} is not a valid rate; expected bits per second, such as 200M or 1.5G, and at least 1M"
        )
    return bits


@dataclass(frozen=True, kw_only=True)
class RateSchedule:
    """A bandwidth limit that depends on the time of day. The first period that contains the time applies."""

    periods: tuple[tuple[int, int, int], ...] = ()
    """The start and end of each period in minutes since midnight, and its limit in bits per second. A period
    that ends before it starts continues past midnight.
    """
    default_rate: int | None = None
    """The limit outside all periods, in bits per second. None means unlimited."""

    @classmethod
    def parse(cls, text: str) -> RateSchedule:
        """Parse a schedule such as `08:00-18:00=50M,200M`, or a single rate that always applies.

        Raises:
            ValueError: The text is not a valid schedule.
        """
        *timed, last = text.split(",")
        if "=" in last:
            return cls(periods=tuple(map(_parse_period, [*timed, last])))
        return cls(periods=tuple(map(_parse_period, timed)), default_rate=parse_rate(last))

    def rate_at(self, now: datetime) -> int | None:
        """Return the limit at the given time in bits per second, or None if there is no limit."""
        minute = 60 * now.hour + now.minute
        for start, end, bits in self.periods:
            if (minute - start) % 1440 < ((end - start) % 1440 or 1440):
                return bits
        return self.default_rate

    def current_rate(self) -> int | None:
        """Return the limit that applies now, in this computer's time zone."""
        return self.rate_at(datetime.now())


def _parse_period(text: str) -> tuple[int, int, int]:
    match = _PERIOD.fullmatch(text.strip())
    if match is None:
        raise ValueError(
            f"{text!r} is not a valid rate schedule; expected HH:MM-HH:MM=RATE, such as 08:00-18:00=50M,200M"
        )
    hours = [int(match[group]) for group in (1, 3)]
    minutes = [int(match[group]) for group in (2, 4)]
    if max(hours) > 24 or max(minutes) > 59:
        raise ValueError(f"{text!r} has an invalid time; expected 00:00 to 24:00")
    start, end = (60 * hour + minute for hour, minute in zip(hours, minutes, strict=True))
    return start % 1440, end % 1440, parse_rate(match[5])
