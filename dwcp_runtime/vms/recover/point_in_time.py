"""Parse a point in time, and select the recovery points at or before it. No I/O."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from itertools import takewhile
from typing import Final, TypeVar

OPTION: Final = "--point-in-time"

_EXAMPLES: Final = "for example 2026-12-22T06:25:00Z or '2026-12-22 07:25+01:00'"
_FRACTION: Final = re.compile(r"[.,]\d")

_T = TypeVar("_T")


def parse(text: str, now: datetime) -> datetime:
    """Parse an ISO 8601 time with a UTC offset, such as the name of a recovery point, into UTC.

    A time without a fraction includes its whole second, because lists show recovery points to the second.

    Raises:
        ValueError: The time is invalid, has no time zone, or is in the future. A guessed time zone or a
            mistyped date would silently select a recovery point from after the incident.
    """
    invalid = f"invalid value {text!r} for {OPTION}"
    try:
        given = datetime.fromisoformat(text)
        time = given.astimezone(UTC) if given.tzinfo else None
    except (ValueError, OverflowError):
        raise ValueError(f"{invalid}: expected a date, a time and a time zone, {_EXAMPLES}") from None
    if time is None:
        raise ValueError(f"{invalid}: the time zone is missing; add Z for UTC or an offset, {_EXAMPLES}")
    if time > now:
        raise ValueError(
            f"{invalid}: that is in the future. It is now {display(now)} on this host; check the time zone"
        )
    return time if _FRACTION.search(text) else time + timedelta(seconds=1, microseconds=-1)


def display(time: datetime) -> str:
    return time.astimezone(UTC).isoformat(timespec="seconds").replace("+00:00", "Z")


def from_point_name(point: str) -> datetime:
    """Return the timestamp that a recovery point is named after. Raises ValueError for any other name."""
    return datetime.fromisoformat(point).replace(tzinfo=UTC)


def at_or_before(points: Iterable[_T], limit: datetime | None, time: Callable[[_T], datetime]) -> list[_T]:
    """Return the recovery points up to `limit`, newest first. `points` must be in order of arrival.

    Everything that arrived after the first point beyond the limit is excluded, whatever its timestamp. A host
    whose clock was set back therefore cannot pass new data off as old.
    """
    return list(takewhile(lambda each: limit is None or time(each) <= limit, points))[::-1]


def none_that_old_message(limit: datetime, oldest: datetime) -> str:
    return f"no recovery point is from {display(limit)} or earlier; the oldest one is from {display(oldest)}"
