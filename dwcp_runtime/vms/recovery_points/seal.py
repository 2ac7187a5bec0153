"""Makes a point of what has arrived: all of it or nothing, also when the machine loses its power."""

from __future__ import annotations

import errno
import fcntl
import os
import shutil
import time
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import Final
from uuid import uuid4

from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.process.synced_file import sync_folder, write_synced
from dwcp_runtime.vms.recovery_points import failover_state
from dwcp_runtime.vms.recovery_points import record as records
from dwcp_runtime.vms.recovery_points.record import Disk, DiskSeal, PointsError, Record, Sealed, state_of
from dwcp_runtime.vms.recovery_points.retention import Arrived, superfluous, told
from dwcp_runtime.vms.recovery_points.store_layout import (
    LATE,
    NEXT,
    POINTS,
    RECORD,
    SEALED,
    USED,
    Point,
    blocks_file,
    disk_file,
    later,
    machine,
    points,
    read_point,
    stored_digests,
)
from dwcp_runtime.vms.recovery_points.vm_config import starts_of

USED_SECONDS: Final = 3600.0

_LOCK: Final = ".lock"
_REMOVED: Final = ".removed-"


def seal(
    folder: Path, vm: str, record: Record, digests: Mapping[str, Bytes], *, now: datetime | None = None
) -> Path:
    """Give the point in `next` its place, and remove those that neither the record nor the store's history
    keeps. A disk without `digests` or a digest file is read. If the point has its place already, as when a
    sender comes back that did not hear of it, nothing changes. PointsError, and then there is no new
    point."""
    home = machine(folder, vm)
    try:
        place = _sealed_before(home, record)
        if place is None:
            _complete(home / NEXT, record, digests)
            place = _put(folder, vm, record, now or datetime.now(UTC))
        else:
            (home / NEXT / RECORD).unlink(missing_ok=True)
    except OSError as error:
        raise PointsError(f"cannot store the recovery point of {vm!r}: {error.strerror}") from error
    # The point is there: what can't be removed now goes with the next one.
    with suppress(OSError):
        prune(folder, vm, keep=record.keep, late=place.parent.name == LATE)
    return place


def prune(folder: Path, vm: str, *, keep: int, late: bool, separately: bool = False) -> None:
    """Remove what neither the last `keep` nor the store's history has, and nobody gets disks of. `late` says
    which side has sent the copy for which others go. With `separately`, the recovery points of the other side
    are left alone even if there was no failover. OSError."""
    home = machine(folder, vm)
    for place in (folder / POINTS, home, home / LATE):
        # What somebody was about to remove, and could not.
        for path in place.glob(f"{_REMOVED}*"):
            shutil.rmtree(path, ignore_errors=True)
    apart = separately or late or failover_state.read(home).sides.apart
    found = {point.path.name: point for point in points(folder, vm) if not apart or point.late == late}
    arrived = [_arrived(point) for point in found.values()]
    for each in superfluous(arrived, keep=keep, history=told(folder)):
        remove(found[each.place].path)


def _arrived(point: Point) -> Arrived:
    return Arrived(
        place=point.path.name,
        at=point.sealed.arrived,
        good=not point.damage(),
        used=in_use(point.path),
    )


def use(point: Path) -> None:
    """Keep a point for `USED_SECONDS`: whoever gets its disks needs it until the last one is
    whole. OSError."""
    (point / USED).touch()


def in_use(point: Path) -> bool:
    """Whether a disk of the recovery point was read within the last `USED_SECONDS`."""
    try:
        # The clock may have been set back since.
        return abs(time.time() - (point / USED).stat().st_mtime) < USED_SECONDS
    except FileNotFoundError:
        return False


def remove(path: Path) -> None:
    """Remove a folder: at once for everybody who looks, whatever happens meanwhile. OSError."""
    removed = path.with_name(_REMOVED + uuid4().hex)
    try:
        path.rename(removed)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        # On a full volume, even the new name may not fit. A half-removed recovery point counts as damaged.
        shutil.rmtree(path)
    sync_folder(path.parent)
    shutil.rmtree(removed, ignore_errors=True)


def held(folder: Path) -> AbstractContextManager[None]:
    """No point gets its place meanwhile. OSError."""
    return _held(folder / POINTS)


def held_next(folder: Path, vm: str) -> AbstractContextManager[None]:
    """What lies in the machine's `next` stays as it is: two hosts may send the same machine. Whoever also
    holds the store does so later. OSError."""
    home = machine(folder, vm)
    home.mkdir(parents=True, exist_ok=True)
    return _held(home)


@contextmanager
def _held(place: Path) -> Iterator[None]:
    lock = os.open(place / _LOCK, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
    finally:
        os.close(lock)


def _sealed_before(home: Path, record: Record) -> Path | None:
    for place in (home / record.place, home / LATE / record.place):
        found = read_point(place)
        if found is not None and records.write(found.record) == records.write(record):
            return place
        if place.exists():
            raise PointsError(
                f"{record.vm!r} already has a different recovery point {record.place}, so this one was "
                f"discarded. Either the clock of {record.host} was set back, or two VMs have this name"
            )
    return None


def _complete(place: Path, record: Record, digests: Mapping[str, Bytes]) -> None:
    """Have in `place` all that belongs to the point but the note of its state, and nothing else."""
    checked = {disk.name: _checked(place, disk, digests.get(disk.name)) for disk in record.disks}
    for name, of_blocks in checked.items():
        if of_blocks is not None:
            write_synced(place / blocks_file(name), bytes(of_blocks))
    if not _has_record(place, record):
        write_synced(place / RECORD, records.write(record))
    own = {RECORD, *map(disk_file, checked), *map(blocks_file, checked)}
    for path in place.iterdir():
        if path.name not in own:
            # Of an earlier try, such as a disk that the machine has no longer.
            path.unlink()


def _checked(place: Path, disk: Disk, digests: Bytes | None) -> Bytes | None:
    """Check a disk against the record and flush it. Returns its digests, or None if its digest file has
    them already."""
    path = place / disk_file(disk.name)
    state = state_of(path)
    if state is None:
        raise PointsError(f"the recovery point is incomplete: disk {disk.name} has not arrived")
    if state.size != disk.size:
        raise PointsError(
            f"disk {disk.name} has {state.size} bytes, but the recovery point record specifies {disk.size}"
        )
    if digests is None and stored_digests(place, disk) is None:
        digests = file_digests(path, disk.block_size)
    if digests is not None and not disk.consists_of(digests):
        raise PointsError(
            f"disk {disk.name} does not match the recovery point record; the next sync sends both again"
        )
    with path.open("rb") as file:
        os.fsync(file.fileno())
    return digests


def _has_record(place: Path, record: Record) -> bool:
    try:
        return records.write(records.read((place / RECORD).read_bytes())) == records.write(record)
    except (OSError, ValueError):
        return False


def _put(folder: Path, vm: str, record: Record, now: datetime) -> Path:
    """Note how the files are, and give the point its place in one step."""
    home = machine(folder, vm)
    states = {disk.name: state_of(home / NEXT / disk_file(disk.name)) for disk in record.disks}
    disks = {name: DiskSeal(**asdict(state)) for name, state in states.items() if state is not None}
    with held(folder):
        at = later(now, next(reversed(points(folder, vm)), None))
        sealed = Sealed(at=at, clock=None if at == now else now, disks=disks)
        write_synced(home / NEXT / SEALED, sealed.write())
        sides, late = failover_state.read(home).with_copy(starts_of(record))
        # First: copies of the side that is over must not come before the one that says so.
        failover_state.note_sides(home, sides)
        place = home
        if late:
            place = home / LATE
            place.mkdir(exist_ok=True)
        (home / NEXT).rename(place / record.place)
        sync_folder(place)
        sync_folder(home)
    return place / record.place
