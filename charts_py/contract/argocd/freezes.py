"""Write and read the freezes in the annotation of a region's Application, and compute when they end.

`resources/argocd/freeze_policy.py` enforces them. Both compare wall-clock times in the freeze's time zone,
so a freeze follows daylight saving time, and the generated files contain no offset.

The annotation has entries of the form `NAME,START,END,TIME_ZONE`, separated by semicolons.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Any, Final, NamedTuple
from zoneinfo import ZoneInfo

from charts_py.contract import labels
from charts_py.contract.accessors import sequence, text
from charts_py.contract.schema.patterns import DNS_LABEL, TIME_ZONE, WALL_CLOCK_TIME
from charts_py.contract.schema.setting import matches
from charts_py.contract.settings.freeze import WEEKDAYS, Freeze

WEEK: Final = timedelta(weeks=1)

KEYS: Final = ("name", "start", "end", "timeZone")
"""The keys of a freeze, in the order of the annotation."""

_SUNDAY: Final = datetime(1970, 1, 4, tzinfo=UTC)
_PATTERNS: Final = (DNS_LABEL, WALL_CLOCK_TIME, WALL_CLOCK_TIME, TIME_ZONE)
_MAX_CHAINED: Final = 100
"""Weekly freezes that cover the whole week never end."""


class Mistake(NamedTuple):
    key: str
    message: str


@dataclass(frozen=True, kw_only=True)
class Frozen:
    """The freezes that apply now, and those that follow them without a gap."""

    names: tuple[str, ...]
    until: datetime | None
    """In the time zone of the last freeze. None if the freezes leave no gap."""

    def __str__(self) -> str:
        end = f"until {self.until:%Y-%m-%d %H:%M} ({self.until.tzinfo})" if self.until else "without an end"
        return f"frozen by {' and '.join(self.names)} {end}"

    def to_json(self) -> dict[str, Any]:
        until = f"{self.until.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}" if self.until else None
        return {"names": list(self.names), "until": until}


def to_annotations(freezes: Sequence[Freeze]) -> dict[str, str]:
    entries = [",".join((each.name, each.start, each.end, each.time_zone)) for each in freezes]
    return {labels.FREEZES: ";".join(entries)} if entries else {}


def of_application(application: Mapping[str, Any] | None) -> list[Freeze]:
    """Return the freezes of an Application, without those that a manual edit has made invalid."""
    entries = text(application, "metadata", "annotations", labels.FREEZES).split(";")
    return _valid(entry.split(",") for entry in entries)


def of_fleet_file(data: Mapping[str, Any]) -> list[Freeze]:
    """Return the valid freezes of a fleet file, which does not have to conform to the schema."""
    return _valid([text(entry, key) for key in KEYS] for entry in sequence(data, "argocd", "freezes"))


def _valid(entries: Iterable[Sequence[str]]) -> list[Freeze]:
    return [freeze for freeze in map(parse, entries) if freeze and not find_mistake(freeze)]


def parse(values: Sequence[str]) -> Freeze | None:
    """Return the freeze with these values for `KEYS`, or None if a value does not match its pattern."""
    if len(values) != len(KEYS) or not all(map(matches, _PATTERNS, values)):
        return None
    name, start, end, zone = values
    return Freeze(name=name, start=start, end=end, time_zone=zone)


def find_mistake(freeze: Freeze) -> Mistake | None:
    """Return a mistake that the patterns of the settings allow."""
    if freeze.is_weekly != freeze.end.startswith(WEEKDAYS):
        return Mistake("end", "start and end must both have a date, or both have a weekday")
    for key, value in (("start", freeze.start), ("end", freeze.end)):
        try:
            wall_clock(value)
        except ValueError:
            return Mistake(key, "not a valid calendar date")
    if duration(freeze) <= timedelta():
        return Mistake("end", "a freeze must end after it starts")
    if time_zone(freeze.time_zone) is None:
        return Mistake("timeZone", "unknown time zone; use a name such as Europe/Berlin, or install tzdata")
    return None


def time_zone(name: str) -> tzinfo | None:
    """Return a time zone, or None if this computer does not know it."""
    try:
        return UTC if name == "UTC" else ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        return None


def wall_clock(time: str) -> datetime:
    """Return a freeze's start or end as if its zone were UTC. A weekday is in the first week of 1970."""
    day, clock = time.split()
    if day in WEEKDAYS:
        day = f"{_SUNDAY + timedelta(days=WEEKDAYS.index(day)):%Y-%m-%d}"
    return datetime.fromisoformat(f"{day}T{clock}Z")


def duration(freeze: Freeze) -> timedelta:
    difference = wall_clock(freeze.end) - wall_clock(freeze.start)
    return difference % WEEK if freeze.is_weekly else difference


def is_over(freeze: Freeze, now: datetime) -> bool:
    """Return whether the freeze never applies again."""
    return not freeze.is_weekly and _since_start(freeze, now) >= duration(freeze)


def frozen_at(freezes: Sequence[Freeze], now: datetime) -> Frozen | None:
    """Return how long these freezes stop rollouts, or None if none of them applies now."""
    names: dict[str, None] = {}
    until = now
    for _ in range(_MAX_CHAINED):
        ends = {freeze.name: end for freeze in freezes if (end := _end(freeze, until))}
        if not ends:
            return Frozen(names=tuple(names), until=until) if names else None
        names |= dict.fromkeys(ends)
        until = max(ends.values())
    return Frozen(names=tuple(names), until=None)


def _local(freeze: Freeze, now: datetime) -> datetime:
    return now.astimezone(time_zone(freeze.time_zone))


def _since_start(freeze: Freeze, now: datetime) -> timedelta:
    elapsed = _local(freeze, now).replace(tzinfo=UTC) - wall_clock(freeze.start)
    return elapsed % WEEK if freeze.is_weekly else elapsed


def _end(freeze: Freeze, now: datetime) -> datetime | None:
    """Return when the freeze ends, or None if it does not apply now."""
    elapsed = _since_start(freeze, now)
    if not timedelta() <= elapsed < duration(freeze):
        return None
    return _local(freeze, now) + (duration(freeze) - elapsed)  # Python adds wall-clock time.
