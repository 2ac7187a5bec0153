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
from dwcp_runtime.vms.recovery_points.reflink import can_share
from dwcp_runtime.vms.recovery_points.store_layout import POINTS

DAYS: Final = 7
"""Daily copies where nobody said how many, and each takes the room of what changed."""

_log = logs.logger("points")

_told: Final[dict[Path, History]] = {}
_unsaid: Final[dict[Path, int]] = {}
"""Daily copies of the stores for which nobody said how many."""
_reflinks: Final[dict[Path, bool]] = {}


@dataclass(frozen=True, kw_only=True)
class Arrived:
    """A complete copy, as far as it counts here."""

    place: str
    """Its name among those of its machine."""
    at: datetime
    """What the store's clock said. It may have been wrong, also for a while."""
    good: bool = True
    """Whether its disks are known to be as they arrived."""
    used: bool = False
    """Whether somebody gets its disks now."""


def superfluous(copies: Sequence[Arrived], *, keep: int, history: History) -> list[Arrived]:
    """Those of a machine's `copies` that go. They are given in the order in which they arrived. `keep` is
    what the host asks for."""
    held = {
        each.place
        for some in (
            _last(copies, keep),
            _first_of_each(_hour, copies, history.keep_hourly),
            _first_of_each(_day, copies, history.keep_daily or 0),
            _first_of_each(_week, copies, history.keep_weekly),
        )
        for each in some
    }
    return [each for each in copies if each.place not in held and not each.used]


def _last(copies: Sequence[Arrived], keep: int) -> Iterator[Arrived]:
    """The newest good one always. Damaged ones among them take no good one's place."""
    good = 0
    for each in reversed(copies):
        if good >= max(1, keep):
            return
        good += each.good
        yield each


def _first_of_each(
    period: Callable[[datetime], Hashable], copies: Sequence[Arrived], count: int
) -> Iterator[Arrived]:
    """Of the last `count` periods that have a good copy the first good one, and the damaged ones before it:
    after a restore of the volume all count as damaged until they were read.

    The last periods are those that began last, by the order in which copies arrived. So a clock that is wrong
    for a while makes one period more, wherever it points, and the next ones go on from there.
    """
    periods: dict[Hashable, list[Arrived]] = {}
    for each in copies:
        found = periods.setdefault(period(each.at.astimezone(UTC)), [])
        if not any(other.good for other in found):
            found.append(each)
    for found in reversed(periods.values()):
        if count <= 0:
            return
        count -= any(each.good for each in found)
        yield from found


def _hour(at: datetime) -> Hashable:
    return at.date(), at.hour


def _day(at: datetime) -> Hashable:
    return at.date()


def _week(at: datetime) -> Hashable:
    """It begins on Monday, also across the end of a year."""
    return at.isocalendar()[:2]


def tell(folder: Path, history: History) -> None:
    """What the store in `folder` keeps from now on, beside what hosts ask for."""
    _told[folder.resolve()] = history


def told(folder: Path) -> History:
    """What it keeps now. OSError."""
    folder = folder.resolve()
    history = _told.get(folder, History())
    return history if history.keep_daily is not None else replace(history, keep_daily=_days(folder, history))


def has_reflinks(folder: Path) -> bool:
    """Whether files in the replica store in `folder` can share blocks. Raises OSError."""
    if folder not in _reflinks:
        _reflinks[folder] = can_share(folder / POINTS)
    return _reflinks[folder]


def _days(folder: Path, history: History) -> int:
    """A store that was sized for what its hosts ask for must not run full by an update."""
    if folder not in _unsaid:
        try:
            _unsaid[folder] = DAYS if has_reflinks(folder) else 0
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            # The volume is too full even for the probe. Pruning must still work, so assume the longer policy.
            return DAYS
        if not _unsaid[folder] and history == History():
            logs.event(
                _log,
                "no-history",
                level=logging.WARNING,
                folder=str(folder),
                consequence="retention is controlled only by the sending hosts, so a compromised host can "
                "erase its recovery points. To prevent that, set `store.history.keepDaily` in "
                "the fleet file or use `dwcp receive --keep-daily`. Check the capacity first: "
                "on this file system, each recovery point takes its full size",
            )
    return _unsaid[folder]
