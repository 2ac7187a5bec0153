"""Operations on the VMs in a replica store: look one up, commit or undo a failover, and delete data."""

from __future__ import annotations

import re
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path

from charts_py.contract import path_checks
from dwcp_runtime.vms.recovery_points import (
    backup_scope,
    failed_attempt,
    failover_state,
    history,
    pending_vms,
    retention,
    scrub_state,
    vm_metadata,
)
from dwcp_runtime.vms.recovery_points.failed_attempt import FailedAttempt
from dwcp_runtime.vms.recovery_points.failover_state import FailoverLineage, FailoverRecord
from dwcp_runtime.vms.recovery_points.history import History, OlderPoints
from dwcp_runtime.vms.recovery_points.identity import VmMetadata
from dwcp_runtime.vms.recovery_points.pending_vms import PendingVm
from dwcp_runtime.vms.recovery_points.record import POINT_NAME_PATTERN, PointsError
from dwcp_runtime.vms.recovery_points.scrub_state import ScrubState, oldest_verification
from dwcp_runtime.vms.recovery_points.seal import (
    IN_USE_SECONDS,
    in_use,
    lock_store,
    lock_vm,
    remove_directory,
)
from dwcp_runtime.vms.recovery_points.store_layout import (
    DIVERGED_DIR,
    StoredPoint,
    list_points,
    read_point,
    select_newest,
    vm_directory,
)
from dwcp_runtime.vms.recovery_points.vm_config import FailoverIds, merge_failover_ids, read_failover_ids


@dataclass(frozen=True, kw_only=True)
class StoredVm:
    """A VM in the replica store, with its recovery points and its failover and scrub state."""

    vm: str
    """Its handle in this replica store."""
    metadata: VmMetadata | None
    """None if an earlier release stored the VM and nothing has arrived since."""
    points: tuple[StoredPoint, ...]
    """The complete recovery points in order of arrival, including damaged and diverged ones.

    After `summarize_vm`, these are only the latest ones, and the next two fields cover the others.
    """
    older: OlderPoints = field(default_factory=OlderPoints)
    older_diverged: OlderPoints = field(default_factory=OlderPoints)
    unreadable: tuple[Path, ...] = ()
    """The recovery points whose metadata could not be read."""
    failover: FailoverRecord | None
    """The VM's last failover, if it used a recovery point from this replica store."""
    lineage: FailoverLineage
    scrub: ScrubState = field(default_factory=ScrubState)
    failed_attempt: FailedAttempt | None = None
    """The last one, even if recovery points followed it."""
    latest_count: int | None = None
    """How many consecutive recovery points the retention leaves, or None if that is unknown."""

    def verified_at(self, now: datetime) -> datetime | None:
        """Return the time since which all data in the undamaged recovery points has been verified."""
        if self.unchecked_count:
            return None
        undamaged = (each for each in self.points if not each.is_damaged)
        return oldest_verification(undamaged, self.scrub, now, older=(self.older, self.older_diverged))

    def unverified_since(self, now: datetime) -> datetime | None:
        """Return the time from which the verification deadline counts, or None without recovery points."""
        if not self.points:
            return None
        started = self.scrub.position.started_at if self.scrub.position else None
        times = (self.verified_at(now), self.scrub.verified_at, started)
        first = (self.older.checked or self.points)[0]
        return next((each for each in times if each is not None and each <= now), first.as_of)

    def count_usable(self, *, diverged: bool) -> int:
        """Count the recovery points of one kind that are not known to be damaged or unavailable."""
        older = self.older_diverged if diverged else self.older
        return older.usable_count + sum(
            each.diverged == diverged and not each.damage() for each in self.points
        )

    def count_damaged(self) -> int:
        older = self.older.damaged_count + self.older_diverged.damaged_count
        return older + sum(each.is_damaged for each in self.points)

    @property
    def unchecked_count(self) -> int:
        """How many older recovery points this process has not read yet."""
        return self.older.unchecked + self.older_diverged.unchecked

    @property
    def newest(self) -> StoredPoint | None:
        return select_newest(self.points)

    @property
    def expects_new_points(self) -> bool:
        """Whether new recovery points are expected. After a failover, the VM may not be reprotected yet."""
        if self.failover is None:
            return True
        return self.newest is not None and self.failover.start in read_failover_ids(self.newest.record)

    def inherited_failover_ids(self, point: StoredPoint) -> FailoverIds:
        """Return the failover IDs that a VM inherits when it is started from this recovery point.

        They include every ID that was ever current here, so that each replica store that knows one of them
        accepts the VM as the current side.
        """
        return merge_failover_ids(read_failover_ids(point.record), self.lineage.known)


def find_vm(store_dir: Path, vm: str) -> StoredVm | None:
    """Return the VM with this handle and all its recovery points, or None if there is no such VM."""
    return _load(store_dir, vm, history.read_all)


def summarize_vm(store_dir: Path, vm: str) -> StoredVm | None:
    """Like `find_vm`, but read only the latest recovery points."""
    return _load(store_dir, vm, history.read_recent)


def _load(store_dir: Path, vm: str, read_history: Callable[[Path, str], History]) -> StoredVm | None:
    with suppress(PointsError):
        vm_dir = vm_directory(store_dir, vm)
        if path_checks.is_dir(vm_dir):
            state, stored = failover_state.read(vm_dir), read_history(store_dir, vm)
            return StoredVm(
                vm=vm,
                metadata=vm_metadata.read(store_dir, vm),
                points=stored.points,
                older=stored.older,
                older_diverged=stored.older_diverged,
                unreadable=stored.unreadable,
                failover=state.failover,
                lineage=state.lineage,
                scrub=scrub_state.read(vm_dir),
                failed_attempt=failed_attempt.read(vm_dir),
                latest_count=_latest_count(store_dir, stored.points),
            )
    return None


def _latest_count(store_dir: Path, points: Sequence[StoredPoint]) -> int | None:
    # The policy depends on a probe of the file system, which fails on a read-only volume.
    with suppress(OSError):
        if (newest := select_newest(points)) is not None:
            policy = retention.effective_policy(store_dir)
            return retention.latest_count(points, policy, keep=newest.record.keep)
    return None


def from_pending(name: str, vm: PendingVm) -> StoredVm:
    """Present a pending VM, which is listed under `name`, as a VM without recovery points."""
    failure = (
        None if vm.error is None else FailedAttempt(at=vm.at, error=vm.error, host=vm.owner, since=vm.since)
    )
    return StoredVm(
        vm=name,
        metadata=vm.metadata,
        points=(),
        failover=None,
        lineage=FailoverLineage(),
        failed_attempt=failure,
    )


def find_point(store_dir: Path, vm: str, name: str) -> StoredPoint | None:
    """Return the VM's current or diverged recovery point with this name, or None if it cannot be read."""
    if re.fullmatch(POINT_NAME_PATTERN, name) is None:
        return None
    vm_dir = vm_directory(store_dir, vm)
    return read_point(vm_dir / name) or read_point(vm_dir / DIVERGED_DIR / name)


def change_token(store_dir: Path, vm: str) -> Hashable:
    """Return a value that changes when a recovery point is added or deleted, or a VM-level file is replaced.

    Changes inside a recovery point do not affect it. Returns None if the VM does not exist.
    """
    vm_dir = vm_directory(store_dir, vm)
    times = []
    with suppress(OSError):
        times.append(vm_dir.stat().st_mtime_ns)
        times.append((vm_dir / DIVERGED_DIR).stat().st_mtime_ns)
    return tuple(times) or None


def commit_failover(
    store_dir: Path,
    vm: str,
    *,
    by: str,
    point: str | None,
    now: datetime,
    start: str | None = None,
    script_issued: datetime | None = None,
) -> FailoverRecord:
    """Record that the VM now runs from one of its recovery points, and return the failover record.

    From now on, recovery points from any other side are stored as diverged. Committing the same failover
    again changes nothing.

    Args:
        by: Who commits the failover.
        point: The recovery point that the VM was started from. The default is the newest one.
        start: The failover ID that the VM was given.
        script_issued: When the failover script was generated. The script cannot replace a failover from
            another recovery point that was committed after that time.

    Raises:
        PointsError: The recovery point does not exist, or a later failover has superseded this one.
        OSError: The failover cannot be recorded.
    """
    with lock_store(store_dir):
        stored_vm = summarize_vm(store_dir, vm)
        if stored_vm is None or stored_vm.newest is None:
            raise PointsError(f"{vm!r} has no complete recovery point to start from")
        previous = stored_vm.failover
        # Without a failover ID, only the recovery point shows whether this is the same failover.
        if previous is not None and (start == previous.start if start else point in (None, previous.point)):
            return previous
        point_name = stored_vm.newest.path.name if point is None else point
        if find_point(store_dir, vm, point_name) is None:
            raise PointsError(f"{vm!r} has no recovery point {point_name!r}")
        is_superseded = (
            previous and script_issued and previous.at > script_issued and previous.point != point_name
        )
        if is_superseded or (start is not None and stored_vm.lineage.is_superseded(start)):
            raise PointsError(
                f"{vm!r} has failed over again since this start script was generated. Stop the VM that the "
                "script started, and download a new script"
            )
        failover = FailoverRecord(at=now.replace(microsecond=0), by=by, point=point_name, start=start)
        failover_state.save_failover(vm_directory(store_dir, vm), failover)
        return failover


def undo_failover(store_dir: Path, vm: str) -> None:
    """Remove the failover record, so that the next sender becomes the current side. Raises OSError."""
    with lock_store(store_dir):
        failover_state.clear_failover(vm_directory(store_dir, vm))


def deletion_refusal(points: Sequence[StoredPoint], target: StoredPoint) -> str | None:
    """Why `target`, one of a VM's `points`, must stay for the VM to be recoverable. None if it need not."""
    others = [point for point in points if point.path != target.path]
    good = [point for point in others if not point.damage()]
    if not others:
        return "it is the VM's only recovery point"
    # A diverged recovery point is no substitute for a current one.
    if target.is_damaged or any(target.diverged or not point.diverged for point in good):
        return None
    if target.damage():
        return "it awaits verification and may be the VM's last good recovery point"
    return "it is the VM's last good recovery point"


def delete_point(store_dir: Path, vm: str, name: str) -> None:
    """Delete one recovery point, if it exists. Raises PointsError if it has to stay, and OSError.

    A running sync that is based on it is not affected, because the sync already has the disk open.
    """
    # Pruning and other deletions wait, so two of them cannot each rely on the point that the other removes.
    with lock_vm(store_dir, vm):
        stored = list_points(store_dir, vm)
        target = next((point for point in stored if point.path.name == name), None)
        if target is None:
            return
        refused = f"cannot delete recovery point {name} of {vm!r}"
        if reason := deletion_refusal(stored, target):
            raise PointsError(
                f"{refused}: {reason}. Wait for the next recovery point, or delete the VM with all its "
                "recovery points"
            )
        if in_use(target.path):
            raise PointsError(
                f"{refused}: a failover or a download may still need it. Try again "
                f"{IN_USE_SECONDS / 60:.0f} minutes after its disks were last read"
            )
        remove_directory(target.path)
        with lock_store(store_dir):
            backup_scope.update(store_dir, vm)


def delete_vm(store_dir: Path, vm: str) -> None:
    """Delete a VM with all its recovery points. Raises OSError."""
    # Otherwise, an entry from before its first sync would be listed again.
    pending_vms.remove_stored(store_dir)
    remove_directory(vm_directory(store_dir, vm))
