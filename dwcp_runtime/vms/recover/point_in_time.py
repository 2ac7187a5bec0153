"""Parse a point in time, and select the recovery points at or before it.

If the clocks of the source host and the replica store disagree about a recovery point's time, the later one
counts.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Final, Protocol

from dwcp_runtime.vms.recovery_points.point_times import MAX_CLOCK_SKEW, PointTimes
from dwcp_runtime.vms.recovery_points.record import POINT_NAME_PATTERN

OPTION: Final = "--point-in-time"

_EXAMPLES: Final = "for example 2026-12-22T06:25:00Z or '2026-12-22 07:25+01:00'"
_FRACTION: Final = re.compile(r"[.,]\d")

type PointInTime = datetime | str
"""A time, or the name of one recovery point."""


class _Selectable(Protocol):
    @property
    def name(self) -> str: ...
    @property
    def times(self) -> PointTimes: ...
    @property
    def diverged(self) -> bool: ...


def parse(text: str, now: datetime) -> PointInTime:
    """Parse an ISO 8601 time with a UTC offset into UTC. The name of a recovery point is returned as it is.

    A time without a fraction includes its whole second, because lists show recovery points to the second.

    Raises:
        ValueError: The time is invalid, has no time zone, or is in the future. A guessed time zone or a
            mistyped date would silently select a recovery point from after the incident.
    """
    if re.fullmatch(POINT_NAME_PATTERN, text):
        return text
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


def candidates[Point: _Selectable](points: Sequence[Point], limit: PointInTime | None) -> list[Point]:
    """Return the recovery points that `limit` allows, newest first. `points` must be in order of arrival.

    A recovery point is allowed if it, or one that arrived after it, is from `limit` or earlier by both
    clocks. One wrong clock therefore cannot pass new data off as old, or hide later recovery points.
    """
    if isinstance(limit, str):
        return [point for point in points if point.name == limit]
    current = [point for point in points if not point.diverged]
    times = _latest_possible_times(current)
    while limit is not None and times and times[-1] > limit:
        times.pop()
    return current[: len(times)][::-1]


def _latest_possible_times[Point: _Selectable](points: Sequence[Point]) -> list[datetime]:
    """Return the time of each recovery point by the later of the two clocks."""
    now = datetime.now(UTC)
    latest_times: list[datetime] = []
    last_arrival = datetime.min.replace(tzinfo=UTC)
    for point in points:
        times = point.times
        last_arrival = max(last_arrival, times.arrived)
        time = max(times.instant, times.store_time)
        if times.instant > now + MAX_CLOCK_SKEW and times.arrived == last_arrival:
            # This computer's clock refutes the host's, and the store's clock was not set back.
            time = times.store_time
        if latest_times and time < latest_times[-1]:
            # A clock went backwards. For data from earlier releases, this is the only sign of that.
            time = max(time, times.arrived)
        latest_times.append(time)
    return latest_times


def clock_warning[Point: _Selectable](
    points: Sequence[Point], limit: PointInTime | None, chosen: Point | None
) -> str | None:
    """Return a warning if the choice of a recovery point depends on which of the two clocks is right."""
    if not isinstance(limit, datetime):
        return None
    for point in reversed(points):
        host_time, store_time = point.times.instant, point.times.store_time
        if not point.diverged and min(host_time, store_time) <= limit < max(host_time, store_time):
            advice = "Check its data" if point is chosen else f"To use it, pass its name to {OPTION}"
            return (
                f"the clocks disagree about recovery point {point.name}: it is from {display(host_time)} "
                f"by the source host's clock, and from {display(store_time)} by the replica store's. {advice}"
            )
        if point is chosen:
            break
    return None


def allows_name(limit: PointInTime | None, name: str) -> bool:
    """Return whether `limit` allows a recovery point of which only the name is known. Raises ValueError."""
    if isinstance(limit, str):
        return name == limit
    return limit is None or from_point_name(name) <= limit


def explain_no_candidate[Point: _Selectable](
    points: Sequence[Point], limit: PointInTime | None
) -> str | None:
    """Explain why `limit` allows none of the `points`. Return None if the limit is not the cause."""
    if isinstance(limit, str):
        return (
            f"no recovery point is named {limit}. A name selects only that recovery point; to select one "
            "for each VM, pass a time"
        )
    current = [point for point in points if not point.diverged]
    if limit is None or not current:
        return None
    oldest = display(min(_latest_possible_times(current)))
    reason = f"no recovery point is from {display(limit)} or earlier; the oldest one is from {oldest}"
    return "; ".join(filter(None, (reason, clock_warning(points, limit, None))))
