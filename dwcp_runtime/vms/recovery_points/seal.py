"""Commit received files as a recovery point, atomically even across a power failure, and prune old ones.

This module also has the locks that protect a replica store's directories.
"""

from __future__ import annotations

import errno
import fcntl
import os
import shutil
import time
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import asdict
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final
from uuid import uuid4

from charts_py.contract import path_checks
from dwcp_runtime.encoding.block_digest import Bytes
from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import sync_directory, write_synced
from dwcp_runtime.vms.recovery_points import backup_scope, failover_state
from dwcp_runtime.vms.recovery_points import record as records
from dwcp_runtime.vms.recovery_points.record import (
    Disk,
    DiskSeal,
    PointSeal,
    PointsError,
    Record,
    read_file_state,
)
from dwcp_runtime.vms.recovery_points.retention import (
    RetentionCandidate,
    effective_policy,
    select_expired,
    week_points_of,
)
from dwcp_runtime.vms.recovery_points.store_layout import (
    DIVERGED_DIR,
    NEXT_DIR,
    POINTS_DIR,
    RECORD_FILE,
    SEAL_FILE,
    USED_FILE,
    blocks_file,
    disk_file,
    list_points,
    next_arrival_time,
    read_point,
    stored_digests,
    vm_directory,
)
from dwcp_runtime.vms.recovery_points.vm_config import read_failover_ids

IN_USE_SECONDS: Final = 3600.0

_LOCK_FILE: Final = ".lock"
_REMOVED_PREFIX: Final = ".removed-"

_PROCESS_STARTED: Final = time.monotonic()

_last_commit: Final[dict[Path, float]] = {}
"""The monotonic time of each VM's last arrival, by its directory. Until the next arrival, the host's clock
cannot confirm that time has passed, but a full replica store must still be able to prune."""

deletion_log = logs.logger("retention")


def seal(
    store_dir: Path,
    vm: str,
    record: Record,
    digests: Mapping[str, Bytes],
    *,
    now: datetime | None = None,
    started: datetime | None = None,
) -> Path:
    """Commit the files in `next` as a recovery point, apply retention, and return the new directory.

    A disk that has neither an entry in `digests` nor a digest file is read. Sealing the same record again
    adds nothing, so a sender that missed the confirmation can retry.

    Raises:
        PointsError: The recovery point is incomplete, inconsistent or cannot be stored. None was added.
    """
    vm_dir = vm_directory(store_dir, vm)
    try:
        point_dir = _find_already_sealed(vm_dir, record)
        if point_dir is None:
            _finalize_files(vm_dir / NEXT_DIR, record, digests)
            point_dir = _commit(store_dir, vm, record, now or datetime.now(UTC), started)
        else:
            (vm_dir / NEXT_DIR / RECORD_FILE).unlink(missing_ok=True)
    except OSError as error:
        raise PointsError(f"cannot store the recovery point of {vm!r}: {error.strerror}") from error
    # The recovery point is committed. If pruning fails, the next one tries again.
    with suppress(OSError):
        prune(store_dir, vm, keep=record.keep, diverged=point_dir.parent.name == DIVERGED_DIR, now=now)
    return point_dir


def prune(
    store_dir: Path,
    vm: str,
    *,
    keep: int,
    diverged: bool,
    separately: bool = False,
    now: datetime | None = None,
) -> None:
    """Delete the recovery points that neither `keep` nor the retention policy covers, unless they are in use.

    Args:
        keep: How many of the latest recovery points to retain.
        diverged: Whether the sender's recovery points are diverged. After a failover, a sender displaces only
            recovery points of its own kind.
        separately: Leave the other kind alone even if there was no failover.

    Raises:
        OSError: A recovery point cannot be deleted.
    """
    vm_dir = vm_directory(store_dir, vm)
    for directory in (store_dir / POINTS_DIR, vm_dir, vm_dir / DIVERGED_DIR):
        # Finish deletions that were interrupted.
        for path in directory.glob(f"{_REMOVED_PREFIX}*"):
            shutil.rmtree(path, ignore_errors=True)
    by_side = separately or diverged or failover_state.read(vm_dir).lineage.apart
    stored = list_points(store_dir, vm)
    by_name = {point.path.name: point for point in stored if not by_side or point.diverged == diverged}
    candidates = [
        RetentionCandidate(
            name=name, at=point.sealed.arrived, instant=point.record.instant, intact=not point.damage()
        )
        for name, point in by_name.items()
    ]
    policy = effective_policy(store_dir)
    idle = timedelta(seconds=time.monotonic() - _last_commit.get(vm_dir, _PROCESS_STARTED))
    for expired in select_expired(
        candidates,
        keep=keep,
        policy=policy,
        now=now or datetime.now(UTC),
        idle=idle,
        week_points=week_points_of(stored, policy),
    ):
        path = by_name[expired.name].path
        # A download may have begun while the previous recovery point was being deleted.
        if in_use(path):
            continue
        remove_directory(path)
        arrived = expired.at.isoformat(timespec="seconds")
        logs.event(
            deletion_log, "recovery-point-expired", vm=vm, point=expired.name, arrived=arrived, keep=keep
        )


def mark_in_use(point_dir: Path) -> None:
    """Protect a recovery point from deletion for `IN_USE_SECONDS`. Raises OSError.

    A client that downloads its disks needs it until the last one is complete.
    """
    (point_dir / USED_FILE).touch()


def in_use(point_dir: Path) -> bool:
    """Return whether a disk of the recovery point was read within the last `IN_USE_SECONDS`."""
    try:
        # The clock may have been set back since.
        return abs(time.time() - (point_dir / USED_FILE).stat().st_mtime) < IN_USE_SECONDS
    except FileNotFoundError:
        return False


def remove_directory(path: Path) -> None:
    """Delete a directory. It is renamed first, so that it disappears atomically. Raises OSError."""
    removed = path.with_name(_REMOVED_PREFIX + uuid4().hex)
    try:
        path.rename(removed)
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        # On a full volume, even the new name may not fit. A half-removed recovery point counts as damaged.
        shutil.rmtree(path)
    sync_directory(path.parent)
    shutil.rmtree(removed, ignore_errors=True)


def lock_store(store_dir: Path) -> AbstractContextManager[None]:
    """Lock the replica store, so that no recovery point is committed meanwhile. Raises OSError."""
    return _lock_directory(store_dir / POINTS_DIR)


def lock_vm(store_dir: Path, vm: str) -> AbstractContextManager[None]:
    """Lock a VM's `next` directory, because two hosts may send the same VM. Raises OSError.

    If you need both locks, take this one before `lock_store`.
    """
    vm_dir = vm_directory(store_dir, vm)
    vm_dir.mkdir(parents=True, exist_ok=True)
    return _lock_directory(vm_dir)


@contextmanager
def _lock_directory(directory: Path) -> Iterator[None]:
    try:
        lock = os.open(directory / _LOCK_FILE, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
    except OSError as error:
        if error.errno != errno.EROFS:
            raise
        # Verification also works on a read-only volume, where every thread takes this lock instead.
        lock = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield
    finally:
        os.close(lock)


def _find_already_sealed(vm_dir: Path, record: Record) -> Path | None:
    """Return the directory in which this record is already sealed.

    Raises PointsError if another one has its name.
    """
    for point_dir in (vm_dir / record.point_name, vm_dir / DIVERGED_DIR / record.point_name):
        existing = read_point(point_dir)
        if existing is not None and records.write(existing.record) == records.write(record):
            return point_dir
        if path_checks.exists(point_dir):
            raise PointsError(
                f"{record.vm!r} already has a different recovery point {record.point_name}, so this one was "
                f"discarded. Either the clock of {record.host} was set back, or two VMs have this name"
            )
    return None


def _finalize_files(next_dir: Path, record: Record, digests: Mapping[str, Bytes]) -> None:
    """Check the disks, and leave exactly the recovery point's files in `next_dir`, without the seal."""
    checked = {disk.name: _check_disk(next_dir, disk, digests.get(disk.name)) for disk in record.disks}
    for name, block_digests in checked.items():
        if block_digests is not None:
            write_synced(next_dir / blocks_file(name), bytes(block_digests))
    if not _has_record(next_dir, record):
        write_synced(next_dir / RECORD_FILE, records.write(record))
    expected_names = {RECORD_FILE, *map(disk_file, checked), *map(blocks_file, checked)}
    for path in next_dir.iterdir():
        if path.name not in expected_names:
            # Left over from an earlier attempt, such as a disk that the VM no longer has.
            path.unlink()


def _check_disk(next_dir: Path, disk: Disk, digests: Bytes | None) -> Bytes | None:
    """Check a disk against the record and flush it.

    Returns its digests, or None if its digest file has them already.
    """
    path = next_dir / disk_file(disk.name)
    state = read_file_state(path)
    if state is None:
        raise PointsError(f"the recovery point is incomplete: disk {disk.name} has not arrived")
    if state.size != disk.size:
        raise PointsError(
            f"disk {disk.name} has {state.size} bytes, but the recovery point record specifies {disk.size}"
        )
    if digests is None and stored_digests(next_dir, disk) is None:
        digests = file_digests(path, disk.block_size)
    if digests is not None and not disk.matches_digests(digests):
        raise PointsError(
            f"disk {disk.name} does not match the recovery point record; the next sync sends both again"
        )
    with path.open("rb") as file:
        os.fsync(file.fileno())
    return digests


def _has_record(next_dir: Path, record: Record) -> bool:
    try:
        return records.write(records.read((next_dir / RECORD_FILE).read_bytes())) == records.write(record)
    except (OSError, ValueError):
        return False


def _commit(store_dir: Path, vm: str, record: Record, now: datetime, started: datetime | None) -> Path:
    """Write the seal, and move the recovery point to its final directory with a single rename."""
    vm_dir = vm_directory(store_dir, vm)
    states = {disk.name: read_file_state(vm_dir / NEXT_DIR / disk_file(disk.name)) for disk in record.disks}
    disks = {name: DiskSeal(**asdict(state)) for name, state in states.items() if state is not None}
    checksum = records.record_checksum((vm_dir / NEXT_DIR / RECORD_FILE).read_bytes())
    with lock_store(store_dir):
        stored = list_points(store_dir, vm)
        at = next_arrival_time(now, next(reversed(stored), None))
        sealed = PointSeal(
            at=at,
            clock=None if at == now else now,
            started=started,
            disks=disks,
            record_sha256=checksum,
            week_points=week_points_of(stored, effective_policy(store_dir)),
        )
        write_synced(vm_dir / NEXT_DIR / SEAL_FILE, sealed.write())
        lineage, diverged = failover_state.read(vm_dir).after_point(read_failover_ids(record))
        # Save the lineage first, so that the superseded side counts as diverged once this recovery point
        # exists.
        failover_state.save_lineage(vm_dir, lineage)
        parent_dir = vm_dir
        if diverged:
            parent_dir = vm_dir / DIVERGED_DIR
            parent_dir.mkdir(exist_ok=True)
        (vm_dir / NEXT_DIR).rename(parent_dir / record.point_name)
        _last_commit[vm_dir] = time.monotonic()
        sync_directory(parent_dir)
        sync_directory(vm_dir)
        backup_scope.update(store_dir, vm)
    return parent_dir / record.point_name
