"""Read schedules and durations as Velero does, which uses the Go module `netresearch/go-cron`."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import date, timedelta
from functools import cache
from itertools import pairwise
from typing import Final

from charts_py.contract.durations import GO_UNITS, duration_seconds

_DESCRIPTORS: Final = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}
_MONTH_NAMES: Final = "jan feb mar apr may jun jul aug sep oct nov dec"
_WEEKDAY_NAMES: Final = "sun mon tue wed thu fri sat"
_CALENDAR_CYCLE_DAYS: Final = 28 * 365 + 7
"""Dates fall on the same weekdays again after 28 years."""


@dataclass(frozen=True, kw_only=True)
class Cron:
    """The values that each field of a cron expression matches."""

    minutes: frozenset[int]
    hours: frozenset[int]
    days: frozenset[int]
    months: frozenset[int]
    weekdays: frozenset[int]
    """Sunday is 0."""

    def runs_on(self, day: date) -> bool:
        """Unlike classic cron, Velero requires both the day of the month and the weekday to match."""
        return day.day in self.days and day.month in self.months and day.isoweekday() % 7 in self.weekdays

    @property
    def minutes_of_day(self) -> set[int]:
        return {hour * 60 + minute for hour in self.hours for minute in self.minutes}


def parse_cron(expression: str) -> Cron:
    """Parse five fields, or a descriptor such as `@daily`. Raise ValueError for anything else."""
    fields = _DESCRIPTORS.get(expression, expression).lower().split()
    if len(fields) != 5:
        raise ValueError("a cron expression has five fields")
    return Cron(
        minutes=_parse_field(fields[0], range(60)),
        hours=_parse_field(fields[1], range(24)),
        days=_parse_field(fields[2], range(1, 32)),
        months=_parse_field(fields[3], range(1, 13), _MONTH_NAMES),
        weekdays=frozenset(day % 7 for day in _parse_field(fields[4], range(8), _WEEKDAY_NAMES)),
    )


def _parse_field(field: str, allowed: range, names: str = "") -> frozenset[int]:
    for number, name in enumerate(names.split(), allowed.start):
        field = field.replace(name, str(number))
    return frozenset(value for part in field.split(",") for value in _parse_range(part, allowed))


def _parse_range(part: str, allowed: range) -> list[int]:
    match = re.fullmatch(r"(?:[*?]|([0-9]+)(?:-([0-9]+))?)(?:/(0*[1-9][0-9]*))?", part)
    if match is None:
        raise ValueError(f"{part!r} is not a number or a range")

    low, high, step = match.groups()
    first = int(low or allowed[0])
    last = first if low and not high and not step else int(high or allowed[-1])
    if first not in allowed or last not in allowed:
        raise ValueError(f"{part} is not within {allowed[0]}-{allowed[-1]}")

    # A range such as 22-2 wraps around.
    values = [*range(first, allowed.stop), *range(allowed.start, first)]
    values = values[: values.index(last) + 1]
    if step and int(step) > max(len(values) - 1, 1):
        raise ValueError(f"the step of {part} is not smaller than its range")
    return values[:: int(step or 1)]


@cache
def longest_gap(schedule: str) -> timedelta:
    """Return the longest time between two consecutive starts of a Velero Schedule's `spec.schedule`.

    A time zone is ignored, so the end of daylight saving time can add an hour.

    Raises:
        ValueError: The schedule is not valid, or never runs.
    """
    expression = re.sub(r"^(CRON_)?TZ=\S+\s+", "", schedule)
    if expression.startswith("@every "):
        return timedelta(seconds=duration_seconds(expression.removeprefix("@every "), GO_UNITS))

    cron = parse_cron(expression)
    starts = sorted(cron.minutes_of_day)
    between_days = timedelta(days=_longest_gap_in_days(cron), minutes=starts[0] - starts[-1])
    within_day = [timedelta(minutes=later - earlier) for earlier, later in pairwise(starts)]
    return max([between_days, *within_day])


def overdue_after(schedule: str) -> timedelta:
    """Return the age at which the newest backup is overdue. A rarer backup has more changes to upload."""
    gap = longest_gap(schedule)
    time_to_finish = min(max(gap / 4, timedelta(hours=1)), timedelta(hours=6))
    return gap + time_to_finish


def _longest_gap_in_days(cron: Cron) -> int:
    repeats_weekly = len(cron.days) == 31 and len(cron.months) == 12
    cycle = 7 if repeats_weekly else _CALENDAR_CYCLE_DAYS
    days = [day for day in range(cycle) if cron.runs_on(date(2001, 1, 1) + timedelta(days=day))]
    if not days:
        raise ValueError("no date matches")
    return max(later - earlier for earlier, later in pairwise([*days, days[0] + cycle]))
