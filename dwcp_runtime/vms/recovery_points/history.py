"""Read a VM's latest recovery points, and summarize the older ones without reading them again.

The latest recovery points are read every time, and the VM's directory whenever it has changed, so the choice
of the recovery point for a failover never rests on a summary. Of each older one, this process remembers the
result of its last check. Nothing is stored: after a restart, the older ones count as unchecked until
`read_all` has seen them.
"""

from __future__ import annotations

import os
import re
import time
from collections.abc import Collection, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from itertools import chain, filterfalse, groupby
from pathlib import Path
from typing import Final

import msgspec

from dwcp_runtime.vms.recovery_points import backup_scope
from dwcp_runtime.vms.recovery_points.record import POINT_NAME_PATTERN
from dwcp_runtime.vms.recovery_points.store_layout import (
    DIVERGED_DIR,
    POINTS_DIR,
    SEAL_FILE,
    StoredPoint,
    cache_points_in,
    list_points,
    read_point,
    vm_directory,
)

MIN_RECENT: Final = 4
"""Recovery points that are read every time. That is enough to see two hosts take turns."""

MAX_CHECKED_PER_READ: Final = 32
"""Up to this many unchecked recovery points are checked at once, which covers `--keep 24` and a week of daily
ones. More are left to `read_all`."""

_ARRIVAL_BYTES: Final = 4096
"""Enough for the seal of a VM with about 20 disks."""

_TIMESTAMP_RESOLUTION_SECONDS: Final = 2.5
"""A directory that changed less than this long ago could change again and keep its time. FAT has 2 s."""

_POINT_NAME: Final = re.compile(POINT_NAME_PATTERN)


@dataclass(frozen=True, kw_only=True, slots=True)
class CheckedPoint:
    """What a listing needs to know about a recovery point, as of its last check."""

    as_of: datetime
    host: str
    is_usable: bool
    is_damaged: bool
    needs_verification: bool
    read_at: datetime | None
    """The oldest verification among its disks, or None if one has had none of its own."""
    allocated: tuple[tuple[int, int], ...]
    """The inode and the allocated bytes of each file."""

    @classmethod
    def of(cls, point: StoredPoint) -> CheckedPoint:
        is_usable = not point.damage()
        read_times = [disk.read_at for disk in point.sealed.disks.values()]
        return cls(
            as_of=point.as_of,
            host=point.record.host,
            is_usable=is_usable,
            is_damaged=not is_usable and point.is_damaged,
            needs_verification=any(map(point.needs_verification, point.sealed.disks)),
            read_at=min(filter(None, read_times), default=None) if all(read_times) else None,
            allocated=tuple(point.allocated_by_inode().items()),
        )


@dataclass(frozen=True, kw_only=True)
class OlderPoints:
    """The recovery points of one kind, current or diverged, that precede those that were read."""

    checked: Sequence[CheckedPoint] = ()
    """In order of arrival."""
    unchecked: int = 0
    """How many more there are, which this process has not read yet."""

    @cached_property
    def usable_count(self) -> int:
        """How many are not known to be unusable."""
        return sum([each.is_usable for each in self.checked]) + self.unchecked

    @cached_property
    def damaged_count(self) -> int:
        return sum([each.is_damaged for each in self.checked])

    @cached_property
    def hosts(self) -> Sequence[str]:
        """The hosts that sent them, in order, with one entry for each change of host."""
        return [host for host, _ in groupby([each.host for each in self.checked])]

    @cached_property
    def needs_verification(self) -> bool:
        return any(each.needs_verification and not each.is_damaged for each in self.checked)

    @cached_property
    def read_times(self) -> frozenset[datetime | None]:
        """The values of `read_at` among the undamaged ones."""
        return frozenset([each.read_at for each in self.checked if not each.is_damaged])

    @cached_property
    def allocated_by_inode(self) -> Mapping[int, int]:
        return dict(chain.from_iterable([each.allocated for each in self.checked]))


@dataclass(frozen=True, kw_only=True)
class History:
    points: tuple[StoredPoint, ...] = ()
    """The recovery points that were read, in order of arrival."""
    older: OlderPoints = OlderPoints()
    older_diverged: OlderPoints = OlderPoints()
    unreadable: tuple[Path, ...] = ()
    """The recovery points whose metadata could not be read."""


@dataclass(frozen=True, kw_only=True)
class _LastRead:
    """A result that can be reused while neither the directory nor the results of the checks have changed."""

    version: Hashable
    order: list[str]
    older_count: int
    older: OlderPoints


@dataclass(kw_only=True)
class _Summary:
    """What this process knows about one directory of recovery points. Threads share it without a lock."""

    order: list[str]
    """Names in order of arrival. The list is replaced, and never modified."""
    checked: dict[str, CheckedPoint | None] = field(default_factory=dict)
    """None if the recovery point's metadata could not be read."""
    rewritten_seals: int = 0
    updates: int = 0
    """Grows after each change of a result in `checked`."""
    last_read: _LastRead | None = None

    def remember(self, name: str, point: StoredPoint | None, *, rewritten_before: int) -> None:
        """Store the result of a check, unless a seal was rewritten since `point` was read."""
        self.checked[name] = None if point is None else CheckedPoint.of(point)
        if self.rewritten_seals != rewritten_before:
            self.checked.pop(name, None)
        self.updates += 1


_summaries: Final[dict[Path, _Summary]] = {}
"""By resolved directory, because the receiver and the admin API may spell it differently."""


class _Arrival(msgspec.Struct):
    """Accepts the same values as `PointSeal`, so that both ways of reading agree on what is readable."""

    at: datetime


_decode_arrival: Final = msgspec.json.Decoder(_Arrival).decode


def read_recent(store_dir: Path, vm: str) -> History:
    """Read the latest recovery points of each kind, back to an intact one. Raises OSError."""
    vm_dir = vm_directory(store_dir, vm)
    current = _read_recent_in(vm_dir, vm_dir)
    diverged = _read_recent_in(vm_dir / DIVERGED_DIR, vm_dir)
    return History(
        points=tuple(sorted(current.points + diverged.points, key=lambda point: point.sealed.at)),
        older=current.older,
        older_diverged=diverged.older,
        unreadable=current.unreadable + diverged.unreadable,
    )


def read_first(store_dir: Path, vm: str) -> StoredPoint | None:
    """Read the VM's oldest current recovery point. Raises OSError."""
    vm_dir = vm_directory(store_dir, vm)
    _read_recent_in(vm_dir, vm_dir)
    order = _summaries.get(vm_dir.resolve(), _Summary(order=[])).order
    return next(filter(None, (read_point(vm_dir / name) for name in order)), None)


def read_all(store_dir: Path, vm: str) -> History:
    """Read all recovery points of a VM, and rebuild its summary from them. Raises OSError."""
    vm_dir = vm_directory(store_dir, vm)
    summaries = {
        directory: _summaries.setdefault(directory.resolve(), _Summary(order=[]))
        for directory in (vm_dir, vm_dir / DIVERGED_DIR)
    }
    rewritten = {directory: summary.rewritten_seals for directory, summary in summaries.items()}
    points = list_points(store_dir, vm)
    unreadable = []
    for directory, summary in summaries.items():
        readable = {point.name: point for point in points if point.diverged == (directory != vm_dir)}
        names = set(filter(_POINT_NAME.fullmatch, _list_names(directory)))
        for name in names:
            # A recovery point may have arrived since `list_points`.
            point = readable.get(name) or read_point(directory / name)
            summary.remember(name, point, rewritten_before=rewritten[directory])
            if point is None:
                unreadable.append(directory / name)
        _set_order(summary, list(readable), names)
    return History(points=tuple(points), unreadable=tuple(sorted(unreadable)))


def forget_point(point_dir: Path) -> None:
    """Have a recovery point checked again. Call it after you have changed its seal."""
    summary = _summaries.get(point_dir.parent.resolve())
    if summary is not None:
        summary.rewritten_seals += 1
        summary.checked.pop(point_dir.name, None)
        summary.updates += 1


def forget_deleted_vms(store_dir: Path, existing: Collection[str]) -> None:
    points_dir = (store_dir / POINTS_DIR).resolve()
    names = {vm_directory(store_dir, vm).name for vm in existing}
    for directory in list(_summaries):
        if directory.is_relative_to(points_dir) and directory.relative_to(points_dir).parts[0] not in names:
            _summaries.pop(directory, None)


def _read_recent_in(directory: Path, vm_dir: Path) -> History:
    try:
        status = directory.stat()
    except (FileNotFoundError, NotADirectoryError):
        return History()
    is_settled = abs(time.time() - status.st_mtime) > _TIMESTAMP_RESOLUTION_SECONDS
    cache_points_in(directory)
    summary = _summaries.setdefault(directory.resolve(), _Summary(order=[]))
    version = status.st_ino, status.st_mtime_ns, status.st_ctime_ns, status.st_nlink, summary.updates
    last = summary.last_read
    if last is not None and last.version != version:
        last = None

    unreadable: list[str] = []
    if last is None:
        names = _list_names(directory)
        known = summary.order or _order_in_backup_scope(directory, vm_dir)
        order, unreadable = _arrival_order(directory, names, known)
        _set_order(summary, order, names)
    else:
        order = last.order

    recent: list[StoredPoint] = []
    older_count, newest = len(order), None
    while older_count and (newest is None or len(recent) < _recent_needed(newest)):
        older_count -= 1
        point = read_point(directory / order[older_count])
        # It is checked again when it has become an older one.
        summary.checked.pop(order[older_count], None)
        if point is None:
            unreadable.append(order[older_count])
            continue
        recent.append(point)
        if newest is None and not point.damage():
            newest = point

    if last is not None and last.older_count == older_count:
        older = last.older
    else:
        older, unreadable_older = _summarize_older(directory, summary, order[:older_count])
        unreadable += unreadable_older
        this_read = _LastRead(version=version, order=order, older_count=older_count, older=older)
        summary.last_read = this_read if is_settled and not unreadable else None
    return History(
        points=tuple(reversed(recent)),
        older=older,
        unreadable=tuple(directory / name for name in sorted(unreadable)),
    )


def _summarize_older(directory: Path, summary: _Summary, names: list[str]) -> tuple[OlderPoints, list[str]]:
    """Return the summary of these recovery points, and the names of those that could not be read."""
    unchecked = list(filterfalse(summary.checked.__contains__, names))
    if len(unchecked) <= MAX_CHECKED_PER_READ:
        for name in unchecked:
            rewritten = summary.rewritten_seals
            summary.remember(name, read_point(directory / name), rewritten_before=rewritten)
    results = summary.checked.copy()
    known = list(filter(results.__contains__, names))
    checked = list(filter(None, map(results.get, known)))
    unreadable = [name for name in known if results[name] is None] if len(checked) < len(known) else []
    return OlderPoints(checked=checked, unchecked=len(names) - len(known)), unreadable


def _recent_needed(newest: StoredPoint) -> int:
    """Without a replication interval, the spacing of the latest `keep` recovery points shows the schedule."""
    return MIN_RECENT if newest.record.every_seconds else max(MIN_RECENT, newest.record.keep)


def _set_order(summary: _Summary, order: list[str], existing: set[str]) -> None:
    summary.order = order
    for name in summary.checked.copy().keys() - existing:
        summary.checked.pop(name, None)


def _list_names(directory: Path) -> set[str]:
    try:
        return set(os.listdir(directory))  # noqa: PTH208 - building a Path for each name is slower
    except (FileNotFoundError, NotADirectoryError):
        return set()


def _order_in_backup_scope(directory: Path, vm_dir: Path) -> list[str]:
    """Return names in order of arrival from the backup's ignore file, which earlier releases write too.

    A name has the host's time, so the names alone do not show which recovery point arrived last. The file is
    believed only where it confirms that both orders agree, as they do unless a host's clock was set back.
    """
    names = backup_scope.skipped_points(vm_dir, diverged=directory != vm_dir)
    return names if names == sorted(set(names)) else []


def _arrival_order(directory: Path, names: set[str], known: list[str]) -> tuple[list[str], list[str]]:
    """Return the recovery points among `names` in order of arrival, and those without a readable seal.

    `known` is the order of some of them. Their seals are read only if another one did not arrive after them.
    """
    order = list(filter(names.__contains__, known))
    arrivals = {name: _read_arrival(directory, name) for name in names.difference(order) if _is_point(name)}
    times = list(filter(None, arrivals.values()))
    if order and times:
        last_known = _read_arrival(directory, order[-1])
        if last_known is None or min(times) <= last_known:
            arrivals |= {name: _read_arrival(directory, name) for name in order}
            order = []
    readable = {name: at for name, at in arrivals.items() if at is not None}
    return order + sorted(readable, key=readable.__getitem__), list(arrivals.keys() - readable.keys())


def _is_point(name: str) -> bool:
    return _POINT_NAME.fullmatch(name) is not None


def _read_arrival(directory: Path, name: str) -> datetime | None:
    """Read only the arrival time of a recovery point, which takes a fraction of the time of `read_point`."""
    try:
        file = os.open(f"{directory}/{name}/{SEAL_FILE}", os.O_RDONLY | os.O_CLOEXEC)
        try:
            text = os.read(file, _ARRIVAL_BYTES)
        finally:
            os.close(file)
        if len(text) == _ARRIVAL_BYTES:
            text = (directory / name / SEAL_FILE).read_bytes()
        return _decode_arrival(text).at
    except (OSError, ValueError):
        return None
