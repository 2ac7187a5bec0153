"""The retention policy: select the recovery points to delete when a new one arrives.

The host sets how many of the latest recovery points are retained. In addition, the replica store retains the
first recovery point of each hour, day and week, for the configured number of periods, and all recovery points
that are younger than the minimum age.

The periods follow the replica store's clock. A recovery point ages only by the time that the host's clock
confirms, so a jump of either clock can postpone a deletion but cannot cause one.

Backup tools usually retain the last backup of a day. Here, each new recovery point would replace that one, so
a host that sends many could erase the earlier ones of the day. The first one expires only with time.
"""

from __future__ import annotations

import errno
import logging
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final, TypeAlias

from charts_py.contract import path_checks
from charts_py.contract.settings.dwcp import History
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.vms.recovery_points.point_times import confirmed_interval
from dwcp_runtime.vms.recovery_points.reflink import supports_reflinks
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR

DEFAULT_KEEP_DAILY: Final = 7
"""Daily recovery points to retain by default, on a file system with reflinks where each costs only its
changes.
"""

DAILY_MARKER: Final = ".daily-by-default"
"""An empty file that preserves that default when the directory moves to a file system without reflinks."""

_log = logs.logger("points")

_MONDAY: Final = datetime(1970, 1, 5, tzinfo=UTC)
"""The start of an hour, a day and an ISO week."""

_policies: Final[dict[Path, History]] = {}
_default_keep_daily_by_store: Final[dict[Path, int]] = {}
"""The number of daily recovery points for each replica store that does not configure one."""
_reflinks: Final[dict[Path, bool]] = {}
_warned_of_no_min_age: Final[set[Path]] = set()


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


_Ages: TypeAlias = dict[RetentionCandidate, timedelta]
"""A VM's recovery points in order of arrival, each with its confirmed age."""


def select_expired(
    candidates: Sequence[RetentionCandidate], *, keep: int, policy: History, now: datetime, idle: timedelta
) -> list[RetentionCandidate]:
    """Return the recovery points to delete.

    Args:
        candidates: The recovery points of one VM, in order of arrival.
        keep: How many of the latest ones the host asks to retain.
        policy: The replica store's own retention policy.
        now: The time by the replica store's clock.
        idle: The time that is known to have passed since the last arrival, whatever the clocks show.
    """
    ages = _confirmed_ages(candidates, now, idle)
    retained = {
        *_latest(candidates, keep),
        *_within_min_age(ages, min_age(policy)),
        *_first_of_each(timedelta(hours=1), ages, policy.keep_hourly),
        *_first_of_each(timedelta(days=1), ages, policy.keep_daily or 0),
        *_first_of_each(timedelta(weeks=1), ages, policy.keep_weekly),
    }
    return [candidate for candidate in candidates if candidate not in retained]


def min_age(policy: History) -> timedelta:
    return timedelta(hours=policy.min_age_hours or 0)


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
    """Return the replica store's retention policy with defaults applied. Raises OSError."""
    store_dir = store_dir.resolve()
    policy = _policies.get(store_dir, History())
    return (
        policy
        if policy.keep_daily is not None
        else replace(policy, keep_daily=_default_keep_daily(store_dir, policy))
    )


def warn_if_no_min_age(store_dir: Path) -> None:
    """Log once that the replica store has no minimum age, unless its administrator has chosen 0."""
    store_dir = store_dir.resolve()
    if _policies.get(store_dir, History()).min_age_hours is None and store_dir not in _warned_of_no_min_age:
        _warned_of_no_min_age.add(store_dir)
        logs.event(
            _log,
            "no-minimum-age",
            level=logging.WARNING,
            folder=str(store_dir),
            consequence="a compromised host can erase its recent recovery points. Set "
            "`store.history.minAgeHours` in the fleet file or use `dwcp receive --min-age-hours`. "
            "The value 0 turns off this warning",
        )


def has_reflinks(store_dir: Path) -> bool:
    """Return whether files in `store_dir` can share blocks. Raises OSError."""
    if store_dir not in _reflinks:
        _reflinks[store_dir] = supports_reflinks(store_dir / POINTS_DIR)
    return _reflinks[store_dir]


def _default_keep_daily(store_dir: Path, policy: History) -> int:
    """Return the default number of daily recovery points, which is 0 if the directory never had reflinks.

    An upgrade must not fill a volume that was sized only for the retention that its hosts ask for.
    """
    if store_dir not in _default_keep_daily_by_store:
        marker = store_dir / POINTS_DIR / DAILY_MARKER
        try:
            if has_reflinks(store_dir) and not path_checks.exists(marker):
                write_synced(marker, b"")
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            # The volume is too full even for the probe. Pruning must still work, so assume the longer policy.
            return DEFAULT_KEEP_DAILY
        _default_keep_daily_by_store[store_dir] = DEFAULT_KEEP_DAILY if path_checks.exists(marker) else 0
        if path_checks.exists(marker) and not has_reflinks(store_dir):
            logs.event(
                _log,
                "history-without-reflinks",
                level=logging.WARNING,
                folder=str(store_dir),
                consequence=f"the directory still retains {DEFAULT_KEEP_DAILY} daily recovery points, as on "
                "its earlier file system, but each one now takes its full size. To change that, set "
                "`store.history.keepDaily` in the fleet file or use `dwcp receive --keep-daily`",
            )
        if not path_checks.exists(marker) and policy == History():
            logs.event(
                _log,
                "no-history",
                level=logging.WARNING,
                folder=str(store_dir),
                consequence="retention is controlled only by the sending hosts, so a compromised host can "
                "erase its recovery points. To prevent that, set `store.history.keepDaily` in "
                "the fleet file or use `dwcp receive --keep-daily`. Check the capacity first: "
                "on this file system, each recovery point takes its full size",
            )
    return _default_keep_daily_by_store[store_dir]
