"""The machines whose points a store has, and what may be done with them."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path

from dwcp_runtime.vms.recovery_points import failed_attempt, failover_state, scrub_state, vm_metadata
from dwcp_runtime.vms.recovery_points.failed_attempt import FailedAttempt
from dwcp_runtime.vms.recovery_points.failover_state import FailoverLineage, FailoverRecord
from dwcp_runtime.vms.recovery_points.identity import VmMetadata
from dwcp_runtime.vms.recovery_points.record import PointsError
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
    select_newest,
    vm_directory,
)
from dwcp_runtime.vms.recovery_points.vm_config import FailoverIds, merge_failover_ids, read_failover_ids


@dataclass(frozen=True, kw_only=True)
class StoredVm:
    vm: str
    """Its handle at this store."""
    metadata: VmMetadata | None
    """Who it is; None: a released version has stored it, and nothing has come since."""
    points: tuple[StoredPoint, ...]
    """The complete ones in the order in which they arrived, damaged and late ones, too."""
    failover: FailoverRecord | None
    """The last start, if it was of a copy from here."""
    lineage: FailoverLineage
    scrub: ScrubState = field(default_factory=ScrubState)
    failed_attempt: FailedAttempt | None = None
    """The last one, even if recovery points followed it."""

    def verified_at(self, now: datetime) -> datetime | None:
        """Return the time since which all data in the undamaged recovery points has been verified."""
        return oldest_verification((each for each in self.points if not each.is_damaged), self.scrub, now)

    def unverified_since(self, now: datetime) -> datetime | None:
        """Return the time from which the verification deadline counts, or None without recovery points."""
        if not self.points:
            return None
        started = self.scrub.position.started_at if self.scrub.position else None
        times = (self.verified_at(now), self.scrub.verified_at, started)
        return next((each for each in times if each is not None and each <= now), self.points[0].as_of)

    @property
    def newest(self) -> StoredPoint | None:
        return select_newest(self.points)

    @property
    def expects_new_points(self) -> bool:
        """Whether newer ones should come; a machine that was started from here may have no host that sends
        any."""
        if self.failover is None:
            return True
        return self.newest is not None and self.failover.start in read_failover_ids(self.newest.record)

    def inherited_failover_ids(self, point: StoredPoint) -> FailoverIds:
        """Those that a machine has had which is started from this point. All that went on here are among
        them, so that it goes on for every store that knows one of them."""
        return merge_failover_ids(read_failover_ids(point.record), self.lineage.known)


def find_vm(store_dir: Path, vm: str) -> StoredVm | None:
    with suppress(PointsError):
        if vm_directory(store_dir, vm).is_dir():
            state = failover_state.read(vm_directory(store_dir, vm))
            return StoredVm(
                vm=vm,
                metadata=vm_metadata.read(store_dir, vm),
                points=tuple(list_points(store_dir, vm)),
                failover=state.failover,
                lineage=state.lineage,
                scrub=scrub_state.read(vm_directory(store_dir, vm)),
                failed_attempt=failed_attempt.read(vm_directory(store_dir, vm)),
            )
    return None


def change_token(store_dir: Path, vm: str) -> Hashable:
    """Another one when a copy of the machine came or went, or what is noted beside them has changed. What is
    in a copy may change all the same. None: there is no such machine."""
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
    """Note that somebody runs the copy: what another side sends from now on lies beside the points that are
    there. `point` is the one that it was started from, else the newest, `start` the mark that it got. If it
    runs already, nothing changes. A failover script cannot replace a failover from another recovery point
    that was committed after `script_issued`. PointsError, OSError."""
    with lock_store(store_dir):
        stored_vm = find_vm(store_dir, vm)
        if stored_vm is None or stored_vm.newest is None:
            raise PointsError(f"{vm!r} has no complete recovery point to start from")
        if stored_vm.failover is not None and start in (None, stored_vm.failover.start):
            return stored_vm.failover
        point_name = stored_vm.newest.path.name if point is None else point
        if point_name not in {each.path.name for each in stored_vm.points}:
            raise PointsError(f"{vm!r} has no recovery point {point_name!r}")
        previous = stored_vm.failover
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
    """No copy runs any more that was started from here: what comes next is the newest. OSError."""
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


def delete_vm(store_dir: Path, vm: str) -> None:
    remove_directory(vm_directory(store_dir, vm))
