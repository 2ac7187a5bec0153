"""Why the newest copy of a machine is old, or why there is none: in words, from what a store knows alone."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import groupby, pairwise
from typing import Final

from dwcp_runtime.vms.recovery_points.identity import Marks, chosen
from dwcp_runtime.vms.recovery_points.store_layout import Point
from dwcp_runtime.vms.recovery_points.stored_vms import Machine

OLD_AFTER: Final = 3
"""A copy is old when as many more should have come since."""

_MIN_SCHEDULE_GAP: Final = timedelta(seconds=50)
"""Cron runs a job at most once a minute. Recovery points in faster succession were created by hand."""

_MIN_GAPS: Final = 2
_JITTER: Final = 0.1

_MOVES: Final = 3
"""A machine that changes its host so often, always between the same two, is more than one."""

_CLOCKS: Final = timedelta(minutes=1)
"""How far the clocks of a host and its store may differ without a word."""


@dataclass(frozen=True, kw_only=True)
class Coming:
    part: str
    running: bool
    done: int
    size: int
    error: str | None
    """Why it failed, or has to connect again."""


def due(machine: Machine) -> datetime | None:
    """Return when the latest recovery point becomes overdue, or None if no successor is expected."""
    newest = machine.newest
    if newest is None or newest.record.stopped:
        return None
    if newest.record.every_seconds is not None:
        return newest.as_of + timedelta(seconds=OLD_AFTER * newest.record.every_seconds)
    # Older ones are thinned out by the retention policy, so their spacing says nothing about the schedule.
    recent = [each for each in machine.points if not each.late][-newest.record.keep :]
    allowed = inferred_deadline([each.as_of for each in recent])
    return None if allowed is None else newest.as_of + allowed


def inferred_deadline(times: Sequence[datetime]) -> timedelta | None:
    """Return the age at which a recovery point is overdue if `times` look like a schedule, otherwise None.

    A schedule has at least two gaps that are close to the median gap. Its longest gap, such as a night
    without runs, does not count as overdue.
    """
    gaps = [later - earlier for earlier, later in pairwise(times)]
    if not gaps:
        return None
    usual = sorted(gaps)[(len(gaps) - 1) // 2]
    if usual < _MIN_SCHEDULE_GAP or sum(abs(gap - usual) <= usual * _JITTER for gap in gaps) < _MIN_GAPS:
        return None
    return max(OLD_AFTER * usual, max(gaps) + usual)


def why(machine: Machine, coming: Coming | None, now: datetime) -> str | None:
    """A sentence or two; None where the newest copy is as new as asked for, or somebody runs it, and no other
    side sends any."""
    return "; ".join(filter(None, (_other_side(machine, now), _of_newest(machine, coming, now)))) or None


def _other_side(machine: Machine, now: datetime) -> str | None:
    last = next((each for each in reversed(machine.points) if each.late), None)
    if last is None or last.record.every_seconds is None:
        return None
    if now > last.sealed.arrived + timedelta(seconds=OLD_AFTER * last.record.every_seconds):
        return None
    return (
        f"the VM also runs on {last.record.host} (split brain), and that host's recovery points are stored "
        "as diverged. Shut down the VM on that host. To keep that instance instead, stop the other one and "
        "send DELETE to /v1/vms/NAME/takeover"
    )


def _of_newest(machine: Machine, coming: Coming | None, now: datetime) -> str | None:
    newest = machine.newest
    if newest is not None:
        ahead = newest.record.instant - now
        if ahead > _CLOCKS:
            return (
                f"the clock of {newest.record.host} is {ahead.total_seconds():.0f} s ahead of the replica "
                "store's clock, so the age of the recovery points is unknown; synchronize both clocks with "
                "NTP"
            )
        if machine.awaits_copies and (rivals := _rivals(machine)):
            return (
                f"{' and '.join(rivals)} both send recovery points, so the VM is running twice (split "
                "brain) and the latest recovery point may be from the old instance. Stop `dwcp protect` on "
                "the old host, and fail over only from a recovery point of the correct host"
            )
        if not machine.awaits_copies:
            return None
        if now <= (due(machine) or now) and not _damaged_after(machine, newest):
            return _failure(machine, coming, now)
    damaged = _damaged_after(machine, newest)
    return "; ".join(words for words in (_damage(damaged), _arrival(machine, coming, now)) if words)


def double(handle: str, marks: Marks, together: Callable[[str], Collection[str]]) -> str | None:
    """What to do about a machine that may be the same as another one. `together` gives the hosts that are
    named together with one."""
    own = marks.get(handle)
    if own is None:
        # A released version has stored it, and it fitted none of those that came since.
        heirs = sorted(each for each, mark in marks.items() if mark is not None and mark.name == handle)
        return _moved(" and ".join(map(repr, heirs))) if heirs else None
    if own.uuid is None or own.owner is None:
        return None
    same = {each: mark for each, mark in marks.items() if mark is not None and mark.uuid == own.uuid}
    hosts = together(own.owner)
    home = chosen((each for each, mark in same.items() if mark.owner in hosts), own.name)
    if home != handle:
        return _moved(repr(home))
    for other, mark in sorted(same.items()):
        if mark.owner is not None and mark.owner not in hosts:
            return (
                f"{mark.owner} replicates a VM with the same UUID, which is stored as {other!r}. If it is "
                f"the same VM and migrates between hosts, put {own.owner} and {mark.owner} in the same "
                "`group` in `store.hosts`"
            )
    return None


def _moved(to: str) -> str:
    return (
        f"new recovery points are stored under {to}; delete this entry when you no longer need its "
        "recovery points"
    )


def _rivals(machine: Machine) -> list[str]:
    """Two hosts that both send the machine; none where it moves from one to the other, and perhaps back."""
    hosts = [host for host, _ in groupby(each.record.host for each in machine.points if not each.late)]
    return sorted(hosts[-2:]) if len(hosts) > _MOVES and hosts[-2:] == hosts[-4:-2] else []


def _damaged_after(machine: Machine, newest: Point | None) -> list[Point]:
    return [
        each
        for each in machine.points
        if not each.late and (newest is None or each.sealed.at > newest.sealed.at)
    ]


def _damage(points: list[Point]) -> str | None:
    if not points:
        return None
    if not any(each.is_damaged for each in points):
        return (
            f"{len(points)} of the recovery points cannot be used until they are verified, as after a restore"
        )
    points = [each for each in points if each.is_damaged]
    last = points[-1]
    disk, words = next(iter(last.damage().items()), ("a disk", "verification is in progress"))
    many = f"{len(points)} recovery points are" if len(points) > 1 else "a recovery point is"
    return f"{many} damaged: {disk} in {last.path.name}: {words}"


def _failure(machine: Machine, coming: Coming | None, now: datetime) -> str | None:
    """Describe the last attempt if it failed and no recovery point has arrived since."""
    failed = machine.failed_attempt
    if failed and failed.at <= now and (not machine.points or machine.points[-1].sealed.arrived < failed.at):
        return f"the last sync failed: {failed.error}"
    if coming is not None and coming.error and not coming.running and failed is None:
        return f"the last sync failed: {coming.error}"
    return None


def _arrival(machine: Machine, coming: Coming | None, now: datetime) -> str:
    failure = _failure(machine, coming, now)
    if coming is not None and coming.running:
        share = f"{100 * coming.done // coming.size} %" if coming.size else "0 %"
        again = f", reconnecting after an error: {coming.error}" if coming.error else ""
        progress = f"the next recovery point is in progress: received {share} of {coming.part}{again}"
        return f"{failure}; {progress}" if failure else progress
    if failure:
        return failure
    if not machine.points:
        return "no sync has completed yet; check the log of `dwcp protect` on the VM's host"
    last = machine.points[-1]
    return (
        f"no recovery point has arrived since {last.sealed.arrived:%Y-%m-%dT%H:%M:%SZ}; check the log of "
        f"`dwcp protect` on {last.record.host}"
    )
