"""Decide whether the sync windows of an AppProject stop an Application's automated syncs, as Argo CD does."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, date, datetime, timedelta, timezone
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.contract.argocd.freezes import time_zone
from charts_py.contract.cron import parse_cron
from charts_py.contract.durations import GO_UNITS, duration_seconds
from charts_py.contract.wildcards import matches_wildcards

_HORIZON: Final = timedelta(days=366)
_MAX_STEPS: Final = 200
"""Windows that overlap themselves never end."""


@dataclass(frozen=True, kw_only=True)
class Closed:
    windows: Sequence[str]
    """The description of each window that stops syncs now."""
    until: datetime | None
    """None if no end is in sight."""


class _Window:
    def __init__(self, entry: Mapping[str, Any], now: datetime) -> None:
        """Raise ValueError for an invalid schedule or duration."""
        schedule = text(entry, "schedule")
        self.kind: Final = text(entry, "kind")
        self.description: Final = f'{self.kind} "{schedule}" for {text(entry, "duration")}'
        self._cron = parse_cron(schedule)
        self._duration = timedelta(seconds=duration_seconds(text(entry, "duration"), GO_UNITS))
        self._restricts_both_days = not {"*", "?"} & set(schedule.split()[2::2])
        # Argo CD applies today's offset to every date, and uses UTC for an unknown zone.
        zone = time_zone(text(entry, "timeZone") or "UTC") or UTC
        self._zone = timezone(now.astimezone(zone).utcoffset() or timedelta())

    def end(self, time: datetime) -> datetime | None:
        """Return when the window ends if it is active at `time`, and otherwise None."""
        last_start = max(self._starts(time - self._duration, time), default=None)
        return last_start + self._duration if last_start else None

    def next_start(self, time: datetime) -> datetime | None:
        return next(self._starts(time, time + _HORIZON), None)

    def _starts(self, after: datetime, until: datetime) -> Iterator[datetime]:
        midnight = after.astimezone(self._zone).replace(hour=0, minute=0, second=0, microsecond=0)
        minutes = sorted(self._cron.minutes_of_day)
        while midnight <= until:
            if self._starts_on(midnight.date()):
                starts = (midnight + timedelta(minutes=minute) for minute in minutes)
                yield from (start for start in starts if after < start <= until)
            midnight += timedelta(days=1)

    def _starts_on(self, day: date) -> bool:
        cron = self._cron
        if self._restricts_both_days:  # As in classic cron, either of them is then enough.
            return day.month in cron.months and (
                day.day in cron.days or day.isoweekday() % 7 in cron.weekdays
            )
        return cron.runs_on(day)


def closed_at(project: object, application: Mapping[str, Any], now: datetime) -> Closed | None:
    """Return the windows that stop automated syncs now, or None. Raise ValueError for an invalid window."""
    entries = mappings(project, "spec", "syncWindows")
    windows = [_Window(entry, now) for entry in entries if _selects(entry, application)]
    closing = _closing(windows, now)
    if not closing:
        return None
    return Closed(windows=[each.description for each in closing], until=_opening(windows, now))


def _selects(entry: Mapping[str, Any], application: Mapping[str, Any]) -> bool:
    destination = mapping(application, "spec", "destination")
    values = {
        "applications": [text(application, "metadata", "name")],
        "clusters": [text(destination, key) for key in ("name", "server") if text(destination, key)],
        "namespaces": [text(destination, "namespace")],
    }
    results = []
    for key, candidates in values.items():
        if patterns := texts(entry, key):
            results.append(any(matches_wildcards(each, glob) for each in candidates for glob in patterns))
    return bool(results) and (all(results) if entry.get("andOperator") else any(results))


def _closing(windows: Sequence[_Window], time: datetime) -> list[_Window]:
    """Return the active deny windows, or else the allow windows if none of them is active."""
    if denying := [each for each in windows if each.kind == "deny" and each.end(time)]:
        return denying
    allowing = [each for each in windows if each.kind == "allow"]
    return [] if any(each.end(time) for each in allowing) else allowing


def _opening(windows: Sequence[_Window], time: datetime) -> datetime | None:
    for _ in range(_MAX_STEPS):
        closing = _closing(windows, time)
        if not closing:
            return time.astimezone(UTC)
        changes = [each.end(time) or each.next_start(time) for each in closing]
        if not any(changes):
            break
        time = min(filter(None, changes))
    return None
