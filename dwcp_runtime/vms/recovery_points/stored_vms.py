"""The machines whose points a store has, and what may be done with them."""

from __future__ import annotations

from collections.abc import Hashable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path

from dwcp_runtime.vms.recovery_points import failed_attempt, failover_state, scrub_state, vm_metadata
from dwcp_runtime.vms.recovery_points.failed_attempt import FailedAttempt
from dwcp_runtime.vms.recovery_points.failover_state import Sides, Takeover
from dwcp_runtime.vms.recovery_points.identity import Mark
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.scrub_state import ScrubState, oldest_verification
from dwcp_runtime.vms.recovery_points.seal import USED_SECONDS, held, held_next, in_use, remove
from dwcp_runtime.vms.recovery_points.store_layout import LATE, Point, machine, newest_of, points
from dwcp_runtime.vms.recovery_points.vm_config import Starts, joined, starts_of


@dataclass(frozen=True, kw_only=True)
class Machine:
    vm: str
    """Its handle at this store."""
    mark: Mark | None
    """Who it is; None: a released version has stored it, and nothing has come since."""
    points: tuple[Point, ...]
    """The complete ones in the order in which they arrived, damaged and late ones, too."""
    takeover: Takeover | None
    """The last start, if it was of a copy from here."""
    sides: Sides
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
    def newest(self) -> Point | None:
        return newest_of(self.points)

    @property
    def awaits_copies(self) -> bool:
        """Whether newer ones should come; a machine that was started from here may have no host that sends
        any."""
        if self.takeover is None:
            return True
        return self.newest is not None and self.takeover.start in starts_of(self.newest.record)

    def starts_before(self, point: Point) -> Starts:
        """Those that a machine has had which is started from this point. All that went on here are among
        them, so that it goes on for every store that knows one of them."""
        return joined(starts_of(point.record), self.sides.known)


def find(folder: Path, vm: str) -> Machine | None:
    with suppress(PointsError):
        if machine(folder, vm).is_dir():
            noted = failover_state.read(machine(folder, vm))
            return Machine(
                vm=vm,
                mark=vm_metadata.read(folder, vm),
                points=tuple(points(folder, vm)),
                takeover=noted.takeover,
                sides=noted.sides,
                scrub=scrub_state.read(machine(folder, vm)),
                failed_attempt=failed_attempt.read(machine(folder, vm)),
            )
    return None


def newest_change(folder: Path, vm: str) -> Hashable:
    """Another one when a copy of the machine came or went, or what is noted beside them has changed. What is
    in a copy may change all the same. None: there is no such machine."""
    home = machine(folder, vm)
    times = []
    with suppress(OSError):
        times.append(home.stat().st_mtime_ns)
        times.append((home / LATE).stat().st_mtime_ns)
    return tuple(times) or None


def take_over(
    folder: Path,
    vm: str,
    *,
    by: str,
    point: str | None,
    now: datetime,
    start: str | None = None,
    script_issued: datetime | None = None,
) -> Takeover:
    """Note that somebody runs the copy: what another side sends from now on lies beside the points that are
    there. `point` is the one that it was started from, else the newest, `start` the mark that it got. If it
    runs already, nothing changes. A failover script cannot replace a failover from another recovery point
    that was committed after `script_issued`. PointsError, OSError."""
    with held(folder):
        found = find(folder, vm)
        if found is None or found.newest is None:
            raise PointsError(f"{vm!r} has no complete recovery point to start from")
        if found.takeover is not None and start in (None, found.takeover.start):
            return found.takeover
        started = found.newest.path.name if point is None else point
        if started not in {each.path.name for each in found.points}:
            raise PointsError(f"{vm!r} has no recovery point {started!r}")
        last = found.takeover
        is_superseded = last and script_issued and last.at > script_issued and last.point != started
        if is_superseded or (start is not None and found.sides.is_past(start)):
            raise PointsError(
                f"{vm!r} has failed over again since this start script was generated. Stop the VM that the "
                "script started, and download a new script"
            )
        taken = Takeover(at=now.replace(microsecond=0), by=by, point=started, start=start)
        failover_state.note(machine(folder, vm), taken)
        return taken


def give_back(folder: Path, vm: str) -> None:
    """No copy runs any more that was started from here: what comes next is the newest. OSError."""
    with held(folder):
        failover_state.end(machine(folder, vm))


def deletion_refusal(points: Sequence[Point], target: Point) -> str | None:
    """Why `target`, one of a VM's `points`, must stay for the VM to be recoverable. None if it need not."""
    others = [point for point in points if point.path != target.path]
    good = [point for point in others if not point.damage()]
    if not others:
        return "it is the VM's only recovery point"
    # A diverged recovery point is no substitute for a current one.
    if target.is_damaged or any(target.late or not point.late for point in good):
        return None
    if target.damage():
        return "it awaits verification and may be the VM's last good recovery point"
    return "it is the VM's last good recovery point"


def delete_point(folder: Path, vm: str, name: str) -> None:
    """Delete one recovery point, if it exists. Raises PointsError if it has to stay, and OSError.

    A running sync that is based on it is not affected, because the sync already has the disk open.
    """
    # Pruning and other deletions wait, so two of them cannot each rely on the point that the other removes.
    with held_next(folder, vm):
        stored = points(folder, vm)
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
                f"{USED_SECONDS / 60:.0f} minutes after its disks were last read"
            )
        remove(target.path)


def forget(folder: Path, vm: str) -> None:
    remove(machine(folder, vm))
