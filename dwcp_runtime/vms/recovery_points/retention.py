"""Which copies of a machine go when a new one has come: decided from what the store knows, and not from what
a host says of them.

The host says how many of the last ones stay. Beside those, the first copy of each hour, day and week stays
for so many of them as the store was told. Backup tools keep the last one of a day. The next copy would take
its place, so whoever sends many could wipe what came earlier on that day. The first one goes only with time.
"""

from __future__ import annotations

import errno
import logging
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.process import logs
from dwcp_runtime.vms.recovery_points.reflink import supports_reflinks
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR

DEFAULT_KEEP_DAILY: Final = 7
"""Daily copies where nobody said how many, and each takes the room of what changed."""

_log = logs.logger("points")

_policies: Final[dict[Path, History]] = {}
_default_keep_daily_by_store: Final[dict[Path, int]] = {}
"""Daily copies of the stores for which nobody said how many."""
_reflinks: Final[dict[Path, bool]] = {}


@dataclass(frozen=True, kw_only=True)
class RetentionCandidate:
    """A complete copy, as far as it counts here."""

    name: str
    """Its name among those of its machine."""
    at: datetime
    """What the store's clock said. It may have been wrong, also for a while."""
    intact: bool = True
    """Whether its disks are known to be as they arrived."""
    in_use: bool = False
    """Whether somebody gets its disks now."""


def select_expired(
    candidates: Sequence[RetentionCandidate], *, keep: int, policy: History
) -> list[RetentionCandidate]:
    """Those of a machine's `copies` that go. They are given in the order in which they arrived. `keep` is
    what the host asks for."""
    retained = {
        each.name
        for selected in (
            _latest(candidates, keep),
            _first_of_each(_hour, candidates, policy.keep_hourly),
            _first_of_each(_day, candidates, policy.keep_daily or 0),
            _first_of_each(_week, candidates, policy.keep_weekly),
        )
        for each in selected
    }
    return [each for each in candidates if each.name not in retained and not each.in_use]


def _latest(candidates: Sequence[RetentionCandidate], keep: int) -> Iterator[RetentionCandidate]:
    """The newest good one always. Damaged ones among them take no good one's place."""
    intact_count = 0
    for candidate in reversed(candidates):
        if intact_count >= max(1, keep):
            return
        intact_count += candidate.intact
        yield candidate


def _first_of_each(
    period: Callable[[datetime], Hashable], candidates: Sequence[RetentionCandidate], count: int
) -> Iterator[RetentionCandidate]:
    """Of the last `count` periods that have a good copy the first good one, and the damaged ones before it:
    after a restore of the volume all count as damaged until they were read.

    The last periods are those that began last, by the order in which copies arrived. So a clock that is wrong
    for a while makes one period more, wherever it points, and the next ones go on from there.
    """
    periods: dict[Hashable, list[RetentionCandidate]] = {}
    for candidate in candidates:
        members = periods.setdefault(period(candidate.at.astimezone(UTC)), [])
        if not any(other.intact for other in members):
            members.append(candidate)
    for members in reversed(periods.values()):
        if count <= 0:
            return
        count -= any(candidate.intact for candidate in members)
        yield from members


def _hour(at: datetime) -> Hashable:
    return at.date(), at.hour


def _day(at: datetime) -> Hashable:
    return at.date()


def _week(at: datetime) -> Hashable:
    """It begins on Monday, also across the end of a year."""
    return at.isocalendar()[:2]


def set_policy(store_dir: Path, policy: History) -> None:
    """What the store in `folder` keeps from now on, beside what hosts ask for."""
    _policies[store_dir.resolve()] = policy


def effective_policy(store_dir: Path) -> History:
    """What it keeps now. OSError."""
    store_dir = store_dir.resolve()
    policy = _policies.get(store_dir, History())
    return (
        policy
        if policy.keep_daily is not None
        else replace(policy, keep_daily=_default_keep_daily(store_dir, policy))
    )


def has_reflinks(store_dir: Path) -> bool:
    """Whether files in the replica store in `folder` can share blocks. Raises OSError."""
    if store_dir not in _reflinks:
        _reflinks[store_dir] = supports_reflinks(store_dir / POINTS_DIR)
    return _reflinks[store_dir]


def _default_keep_daily(store_dir: Path, policy: History) -> int:
    """A store that was sized for what its hosts ask for must not run full by an update."""
    if store_dir not in _default_keep_daily_by_store:
        try:
            _default_keep_daily_by_store[store_dir] = DEFAULT_KEEP_DAILY if has_reflinks(store_dir) else 0
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            # The volume is too full even for the probe. Pruning must still work, so assume the longer policy.
            return DEFAULT_KEEP_DAILY
        if not _default_keep_daily_by_store[store_dir] and policy == History():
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
