"""The retention policy: select the recovery points to delete when a new one arrives.

The host sets how many of the latest recovery points are retained. In addition, the replica store retains the
first recovery point of each hour, day and week, for the configured number of periods, and all recovery points
that are younger than the minimum age.

By default, that is a week of daily recovery points. Without reflinks, each of them is a full copy, so they
count towards the host's number, and take the place of its oldest ones.

The periods follow the replica store's clock. A recovery point ages only by the time that the host's clock
confirms, so a jump of either clock can postpone a deletion but cannot cause one.

Backup tools usually retain the last backup of a day. Here, each new recovery point would replace that one, so
a host that sends many could erase the earlier ones of the day. The first one expires only with time.

Releases 3.3.0 to 3.7.0 created the empty file `.daily-by-default` on a file system with reflinks. While it
exists, the daily recovery points are added to the host's number, even without reflinks.
"""

from __future__ import annotations

import errno
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.settings.dwcp import DEFAULT_KEEP_DAILY, History
from dwcp_runtime.vms.recovery_points.point_times import confirmed_interval
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.reflink import supports_reflinks
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR, StoredPoint

_DAILY_MARKER: Final = ".daily-by-default"
"""Releases up to 3.7.0 wrote this file where they retained daily recovery points on top of the latest."""

_WEEK: Final = timedelta(weeks=1)

_MONDAY: Final = datetime(1970, 1, 5, tzinfo=UTC)
"""The start of an hour, a day and an ISO week."""

_policies: Final[dict[Path, History]] = {}
_reflinks: Final[dict[Path, bool]] = {}


@dataclass(frozen=True, kw_only=True)
class RetentionCandidate:
    """The properties of a complete recovery point that matter for retention."""

    name: str
    """Unique among the recovery points of its VM."""
    at: datetime
    """The arrival time by the replica store's clock, which may have been wrong for a while."""
    instant: datetime
    """The time of the snapshot by the host's clock, which may be wrong or forged."""
    intact: bool = True
    """Whether its disks are known to be unchanged since they arrived."""


type _Ages = dict[RetentionCandidate, timedelta]
"""A VM's recovery points in order of arrival, each with its confirmed age."""


def select_expired(
    candidates: Sequence[RetentionCandidate],
    *,
    keep: int,
    policy: History,
    now: datetime,
    idle: timedelta,
    week_points: int = DEFAULT_KEEP_DAILY,
) -> list[RetentionCandidate]:
    """Return the recovery points to delete.

    Args:
        candidates: The recovery points of one VM, in order of arrival.
        keep: How many of the latest ones the host asks to retain.
        policy: The replica store's own retention policy, as `effective_policy` returns it.
        now: The time by the replica store's clock.
        idle: The time that is known to have passed since the last arrival, whatever the clocks show.
        week_points: How many recovery points cover the last week if `policy` has no `keep_daily`.
    """
    ages = _confirmed_ages(candidates, now, idle)
    if policy.keep_daily is None:
        recent = _spread_over_week(ages, keep=keep, week_points=week_points)
    else:
        recent = {*_latest(candidates, keep), *_first_of_each(timedelta(days=1), ages, policy.keep_daily)}
    retained = {
        *recent,
        *_within_min_age(ages, min_age(policy)),
        *_first_of_each(timedelta(hours=1), ages, policy.keep_hourly),
        *_first_of_each(_WEEK, ages, policy.keep_weekly),
    }
    return [candidate for candidate in candidates if candidate not in retained]


def min_age(policy: History) -> timedelta:
    return timedelta(hours=policy.min_age_hours or 0)


def points_within_min_age(policy: History, every_seconds: int | None) -> int:
    """Return how many recovery points the minimum age retains. Without an interval, assume one per day."""
    age = min_age(policy)
    return math.ceil(age.total_seconds() / (every_seconds or 86_400)) + 1 if age else 0


def week_points_of(points: Sequence[StoredPoint], policy: History) -> int:
    """Return how many recovery points cover the last week of the VM that has these `points`.

    Each seal passes the number on to the next, so a host can raise it with `keep`, but never lower it. It is
    less than seven only for a VM that an earlier release stored, whose volume may have no room for more.
    """
    if policy.keep_daily is not None or not points:
        return DEFAULT_KEEP_DAILY
    return max(max(point.sealed.week_points or 0, _spare_copies(point.record, policy)) for point in points)


def latest_count(points: Sequence[StoredPoint], policy: History, *, keep: int) -> int:
    """Return how many of its latest recovery points a VM retains once its history covers a week."""
    return keep if policy.keep_daily is not None else max(1, keep - week_points_of(points, policy))


def _spare_copies(record: Record, policy: History) -> int:
    """Return how many of the copies that a host asks for can cover the week without taking more space."""
    hours = math.ceil(record.keep * (record.every_seconds or 86_400) / 3600)
    needed = max(1, points_within_min_age(policy, record.every_seconds), min(policy.keep_hourly, hours))
    return max(0, min(record.keep - needed, DEFAULT_KEEP_DAILY))


def _spread_over_week(ages: _Ages, *, keep: int, week_points: int) -> set[RetentionCandidate]:
    """Return the last recovery point, those that cover the week, and then the latest up to `keep` in all."""
    week = _first_of_each(_WEEK / week_points, ages, week_points) if week_points else ()
    retained = set(_latest(list(ages), 1))
    intact_count = sum(candidate.intact for candidate in retained)
    # A wrong clock postpones the end of a period, which must not take more copies.
    for candidates, limit in ((week, max(keep, week_points + 1)), (reversed(ages), keep)):
        for candidate in candidates:
            if intact_count < limit and candidate not in retained:
                retained.add(candidate)
                intact_count += candidate.intact
    return retained


def _confirmed_ages(candidates: Sequence[RetentionCandidate], now: datetime, idle: timedelta) -> _Ages:
    """Add up the intervals between arrivals, so that aging continues after a clock has jumped for good."""
    ages = {}
    elapsed = idle
    successor = None
    for candidate in reversed(candidates):
        if successor is not None:
            elapsed += confirmed_interval(successor.at - candidate.at, successor.instant - candidate.instant)
        # Both clocks may have been set back and corrected, which looks like a long interval.
        ages[candidate] = min(elapsed, now - candidate.at) if candidate.at <= now else elapsed
        successor = candidate
    return {candidate: ages[candidate] for candidate in candidates}


def _within_min_age(ages: _Ages, age: timedelta) -> Iterator[RetentionCandidate]:
    """Yield the recovery points that are younger than `age`, and the last intact one before them.

    Without that one, a host could pause for `age` and then replace the whole history with one sync.
    """
    if not age:
        return
    is_covered = False
    for candidate in reversed(ages):
        is_young = ages[candidate] < age
        if is_young or not is_covered:
            yield candidate
        is_covered = is_covered or (candidate.intact and not is_young)


def _latest(candidates: Sequence[RetentionCandidate], keep: int) -> Iterator[RetentionCandidate]:
    """Yield the latest `keep` intact recovery points, but at least one, and the damaged ones after them."""
    intact_count = 0
    for candidate in reversed(candidates):
        if intact_count >= max(1, keep):
            return
        intact_count += candidate.intact
        yield candidate


def _first_of_each(period: timedelta, ages: _Ages, count: int) -> Iterator[RetentionCandidate]:
    """Yield the first intact recovery point of each of the last `count` periods that have one.

    Damaged recovery points before it are retained too, because after a restore of the volume, all of them
    count as damaged until they are verified.

    Periods are ordered by the arrival of their first recovery point, not by date. A clock that is wrong for a
    while therefore adds one period, whatever date it shows. That period displaces no recovery point that is
    still too young to expire.
    """
    periods: dict[int, list[RetentionCandidate]] = {}
    for candidate in ages:
        members = periods.setdefault((candidate.at - _MONDAY) // period, [])
        if not any(other.intact for other in members):
            members.append(candidate)
    later_periods = 0
    for members in reversed(periods.values()):
        first = members[-1]
        since_period_began = (first.at - _MONDAY) % period + ages[first]
        if later_periods < count or since_period_began < count * period:
            yield from members
        later_periods += first.intact


def set_policy(store_dir: Path, policy: History) -> None:
    """Set what the replica store retains in addition to the recovery points that hosts ask for."""
    _policies[store_dir.resolve()] = policy


def effective_policy(store_dir: Path) -> History:
    """Return the replica store's retention policy with defaults applied. Raises OSError.

    `keep_daily` stays None where the week's recovery points count towards the host's `keep`.
    """
    store_dir = store_dir.resolve()
    policy = _policies.get(store_dir, History())
    if policy.keep_daily is None and _has_room_for_extra_week(store_dir):
        return replace(policy, keep_daily=DEFAULT_KEEP_DAILY)
    return policy


def has_reflinks(store_dir: Path) -> bool:
    """Return whether files in `store_dir` can share blocks. Raises OSError."""
    if store_dir not in _reflinks:
        _reflinks[store_dir] = supports_reflinks(store_dir / POINTS_DIR)
    return _reflinks[store_dir]


def _has_room_for_extra_week(store_dir: Path) -> bool:
    try:
        return has_reflinks(store_dir) or path_checks.exists(store_dir / POINTS_DIR / _DAILY_MARKER)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        # The volume is too full even for the probe. Pruning must still work, so assume the longer policy.
        return True
