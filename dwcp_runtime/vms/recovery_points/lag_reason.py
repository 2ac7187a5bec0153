"""Explain why a VM's newest recovery point is overdue or missing, using only what the replica store knows."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import groupby, pairwise
from typing import Final

from dwcp_runtime.vms.recovery_points.failed_attempt import FailedAttempt
from dwcp_runtime.vms.recovery_points.identity import MetadataByHandle, preferred_handle
from dwcp_runtime.vms.recovery_points.point_times import MAX_CLOCK_SKEW
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint
from dwcp_runtime.vms.recovery_points.stored_vms import StoredVm

OVERDUE_AFTER_INTERVALS: Final = 3
"""A recovery point is overdue after this many replication intervals without a successor."""

_MIN_SCHEDULE_GAP: Final = timedelta(seconds=50)
"""Cron runs a job at most once a minute. Recovery points in faster succession were created by hand."""

_MIN_GAPS: Final = 2
_JITTER: Final = 0.1

_SPLIT_BRAIN_HOST_CHANGES: Final = 3
"""A VM that alternates this often between the same two hosts is running on both."""


@dataclass(frozen=True, kw_only=True)
class SyncProgress:
    """The transfer of one file of a VM's next recovery point. `done` and `size` are in bytes."""

    part: str
    running: bool
    done: int
    size: int
    error: str | None
    """Why the transfer failed or has to reconnect."""


def overdue_at(stored_vm: StoredVm) -> datetime | None:
    """Return when the latest recovery point becomes overdue, or None if no successor is expected.

    A final recovery point needs a successor only once a sync has failed, and the time counts from then.
    """
    newest = stored_vm.newest
    if newest is None:
        return None
    since = newest.as_of
    if newest.record.stopped:
        if (failed := unresolved_failure(stored_vm)) is None:
            return None
        since = failed.first_at
    if newest.record.every_seconds is not None:
        return since + timedelta(seconds=OVERDUE_AFTER_INTERVALS * newest.record.every_seconds)
    # Older ones are thinned out by the retention policy, so their spacing says nothing about the schedule.
    count = stored_vm.latest_count or 0
    if count <= _MIN_GAPS:
        # The daily recovery points still show that a schedule has stopped, but later.
        count = newest.record.keep
    recent = [each for each in stored_vm.points if not each.diverged][-count:]
    allowed = inferred_deadline([each.as_of for each in recent])
    return None if allowed is None else since + allowed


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
    return max(OVERDUE_AFTER_INTERVALS * usual, max(gaps) + usual)


def explain_lag(stored_vm: StoredVm, sync: SyncProgress | None, now: datetime) -> str | None:
    """Return one or two sentences about the VM's replication problem, or None if there is none.

    There is none if the newest recovery point meets the RPO or the VM has failed over, and no other side is
    sending diverged recovery points.
    """
    return (
        "; ".join(
            filter(None, (_describe_diverged_source(stored_vm, now), _describe_newest(stored_vm, sync, now)))
        )
        or None
    )


def _describe_diverged_source(stored_vm: StoredVm, now: datetime) -> str | None:
    last = next((each for each in reversed(stored_vm.points) if each.diverged), None)
    if last is None or last.record.every_seconds is None:
        return None
    if now > last.sealed.arrived + timedelta(seconds=OVERDUE_AFTER_INTERVALS * last.record.every_seconds):
        return None
    return (
        f"the VM also runs on {last.record.host} (split brain), and that host's recovery points are stored "
        "as diverged. Shut down the VM on that host. To keep that instance instead, stop the other one and "
        "send DELETE to /v1/vms/NAME/takeover"
    )


def _describe_newest(stored_vm: StoredVm, sync: SyncProgress | None, now: datetime) -> str | None:
    newest = stored_vm.newest
    if newest is not None:
        ahead = newest.record.instant - now
        if ahead > MAX_CLOCK_SKEW:
            return (
                f"the clock of {newest.record.host} is {ahead.total_seconds():.0f} s ahead of the replica "
                "store's clock, so the age of the recovery points is unknown; synchronize both clocks with "
                "NTP"
            )
        wrong_clock = explain_wrong_clock(stored_vm.points)
        if wrong_clock is not None:
            return wrong_clock
        rivals = _alternating_hosts(stored_vm)
        if stored_vm.expects_new_points and rivals:
            return (
                f"{' and '.join(rivals)} both send recovery points, so the VM is running twice (split "
                "brain) and the latest recovery point may be from the old instance. Stop `dwcp protect` on "
                "the old host, and fail over only from a recovery point of the correct host"
            )
        if not stored_vm.expects_new_points:
            return None
        if now <= (overdue_at(stored_vm) or now) and not unusable_after(stored_vm, newest):
            return _describe_failure(stored_vm, sync, now)
    damaged = unusable_after(stored_vm, newest)
    return "; ".join(
        message for message in (_describe_damage(damaged), _describe_sync(stored_vm, sync, now)) if message
    )


def explain_wrong_clock(points: Sequence[StoredPoint]) -> str | None:
    """Return a message if the two clocks disagree about the latest of a VM's `points`."""
    current = [point for point in points if not point.diverged]
    previous = current[-2].times if len(current) > 1 else None
    offset = current[-1].times.clock_offset(previous) if current else None
    if offset is None:
        return None
    direction = "ahead of" if offset > timedelta() else "behind"
    return (
        f"at the last sync, the clock of {current[-1].record.host} was about "
        f"{abs(offset).total_seconds():.0f} s {direction} the replica store's clock. Retention counts only "
        "the time that both clocks confirm, and --point-in-time uses the later clock; synchronize both "
        "clocks with NTP"
    )


def explain_duplicate(
    handle: str, all_metadata: MetadataByHandle, group_of: Callable[[str], Collection[str]]
) -> str | None:
    """Return advice for a VM that may be stored under two handles, or None if there is no sign of that.

    `group_of` takes the name of a host and returns the hosts in its group.
    """
    entry = all_metadata.get(handle)
    if entry is None:
        # An earlier release stored this VM, and it matched none of the VMs that have arrived since.
        successors = sorted(
            name for name, match in all_metadata.items() if match is not None and match.name == handle
        )
        return _describe_superseded(" and ".join(map(repr, successors))) if successors else None
    if entry.uuid is None:
        return None
    same_uuid = {
        name: match for name, match in all_metadata.items() if match is not None and match.uuid == entry.uuid
    }
    if other_names := sorted(name for name, match in same_uuid.items() if match.name != entry.name):
        return (
            f"{other_names[0]!r} has the same UUID. If one of the two VMs is a clone, give it a new UUID. "
            "Then delete the entry that gets no new recovery points"
        )
    if entry.owner is None:
        return None
    hosts = group_of(entry.owner)
    preferred = preferred_handle(
        (name for name, match in same_uuid.items() if match.owner in hosts), entry.name
    )
    if preferred != handle:
        return _describe_superseded(repr(preferred))
    for other, match in sorted(same_uuid.items()):
        if match.owner is not None and match.owner not in hosts:
            return (
                f"{match.owner} replicates a VM with the same UUID, which is stored as {other!r}. If it is "
                f"the same VM and migrates between hosts, put {entry.owner} and {match.owner} in the same "
                "`group` in `store.hosts`"
            )
    return None


def _describe_superseded(to: str) -> str:
    return (
        f"new recovery points are stored under {to}; delete this entry when you no longer need its "
        "recovery points"
    )


def _alternating_hosts(stored_vm: StoredVm) -> list[str]:
    """Return two hosts that take turns sending the VM. A migration, even there and back, does not count."""
    senders = list(stored_vm.older.hosts)
    senders += [each.record.host for each in stored_vm.points if not each.diverged]
    hosts = [host for host, _ in groupby(senders)]
    return sorted(hosts[-2:]) if len(hosts) > _SPLIT_BRAIN_HOST_CHANGES and hosts[-2:] == hosts[-4:-2] else []


def unusable_after(stored_vm: StoredVm, newest: StoredPoint | None) -> list[StoredPoint]:
    """Return the current recovery points that arrived after `newest`, the latest usable one."""
    return [
        each
        for each in stored_vm.points
        if not each.diverged and (newest is None or each.sealed.at > newest.sealed.at)
    ]


def _describe_damage(points: list[StoredPoint]) -> str | None:
    if not points:
        return None
    if not any(each.is_damaged for each in points):
        return (
            f"{len(points)} of the recovery points cannot be used until they are verified, as after a restore"
        )
    points = [each for each in points if each.is_damaged]
    last = points[-1]
    disk, message = next(iter(last.damage().items()), ("a disk", "verification is in progress"))
    subject = f"{len(points)} recovery points are" if len(points) > 1 else "a recovery point is"
    return f"{subject} damaged: {disk} in {last.path.name}: {message}"


def unresolved_failure(stored_vm: StoredVm) -> FailedAttempt | None:
    """Return the last failed attempt, unless a recovery point has arrived since."""
    failed = stored_vm.failed_attempt
    if failed and (not stored_vm.points or stored_vm.points[-1].sealed.arrived < failed.at):
        return failed
    return None


def _describe_failure(stored_vm: StoredVm, sync: SyncProgress | None, now: datetime) -> str | None:
    """Describe the last attempt if it failed and no recovery point has arrived since."""
    failed = unresolved_failure(stored_vm)
    if failed and failed.at <= now:
        place = f" on {failed.host}" if failed.host else ""
        return f"the last sync failed{place}: {failed.error}"
    if sync is not None and sync.error and not sync.running and stored_vm.failed_attempt is None:
        return f"the last sync failed: {sync.error}"
    return None


def _describe_sync(stored_vm: StoredVm, sync: SyncProgress | None, now: datetime) -> str:
    failure = _describe_failure(stored_vm, sync, now)
    if sync is not None and sync.running:
        percent = f"{100 * sync.done // sync.size} %" if sync.size else "0 %"
        retry_note = f", reconnecting after an error: {sync.error}" if sync.error else ""
        progress = f"the next recovery point is in progress: received {percent} of {sync.part}{retry_note}"
        return f"{failure}; {progress}" if failure else progress
    if failure:
        return failure
    if not stored_vm.points:
        return "no sync has completed yet; check the log of `dwcp protect` on the VM's host"
    last = stored_vm.points[-1]
    return (
        f"no recovery point has arrived since {last.sealed.arrived:%Y-%m-%dT%H:%M:%SZ}; check the log of "
        f"`dwcp protect` on {last.record.host}"
    )
