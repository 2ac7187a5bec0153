"""Record the result of a verification in a recovery point's seal.

A result that cannot be written, because the volume is full or read-only, takes effect in memory. The scrub
writes it later.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from datetime import UTC, datetime
from itertools import islice
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.transport.wire.runs import Run, merge_runs
from dwcp_runtime.vms.integrity.block_check import Window, describe_mismatch
from dwcp_runtime.vms.recovery_points import history
from dwcp_runtime.vms.recovery_points.record import Disk, DiskSeal, FileState, PointsError, read_file_state
from dwcp_runtime.vms.recovery_points.seal import lock_store, lock_vm
from dwcp_runtime.vms.recovery_points.store_layout import (
    SEAL_FILE,
    StoredPoint,
    cache_unsaved,
    list_points,
    read_point,
    vm_directory,
)

SAMPLE_BLOCKS: Final = 64
"""Of the bad blocks found outside a scrub pass, this many are checked in the other recovery points at once.
The pass that the damage starts checks the rest within its budget."""

MAX_BAD_RUNS: Final = 256
"""Runs of bad blocks that a seal lists for one disk. A repair finds further ones when it has fixed these."""

_log = logs.logger("points")


def as_runs(blocks: Iterable[int]) -> list[Run]:
    """Return ascending block indexes as runs."""
    return list(merge_runs((index, 1) for index in blocks))


def sample(runs: Iterable[Run]) -> list[int]:
    """Return the first `SAMPLE_BLOCKS` block indexes in these runs."""
    blocks: list[int] = []
    for start, count in runs:
        blocks += islice(range(start, start + count), SAMPLE_BLOCKS - len(blocks))
    return blocks


def record_verification(
    store_dir: Path,
    point: StoredPoint,
    disk: Disk,
    state: FileState | None,
    *,
    damage: str | None = None,
    bad_runs: Sequence[Run] = (),
) -> str | None:
    """Record the result of reading a whole disk whose file had `state` at the start, and return the damage.

    Raises:
        OSError: The volume cannot be read.
        PointsError: The recovery point was deleted meanwhile.
    """
    if damage is None and read_file_state(point.disk(disk.name)) != state:
        damage = "the disk image was modified while it was being verified"
    if damage is None and bad_runs:
        damage = describe_mismatch(disk, bad_runs[0][0])
    try:
        _record(store_dir, point, disk.name, state, damage, bad_runs)
    finally:
        if bad_runs:
            mark_bad_blocks(store_dir, point.vm, disk.name, sample(bad_runs), disk.block_size)
    return damage


def mark_bad_blocks(
    store_dir: Path,
    vm: str,
    disk: str,
    blocks: Sequence[int],
    block_size: int,
    *,
    checked: Collection[Path] = (),
) -> None:
    """Check a recovery point's bad blocks in the VM's other recovery points, and mark the damaged ones.

    The `checked` recovery points are skipped. No recovery point is completed meanwhile. One that is completed
    later finds its base marked, and is verified before it is accepted. Raises OSError.
    """
    if not path_checks.is_dir(vm_directory(store_dir, vm)):
        return
    with lock_vm(store_dir, vm):
        remaining = {}
        for point, entry in versions_of(store_dir, vm, disk):
            if point.path not in checked and not point.is_marked_damaged(disk):
                remaining[point.path] = point, entry
        for index in blocks:
            window = Window(index * block_size, (index + 1) * block_size, lambda _: None)
            for point, entry in list(remaining.values()):
                # Retention may delete a recovery point at any time.
                with suppress(FileNotFoundError, PointsError):
                    bad = window.bad_blocks(point, entry)
                    if bad:
                        del remaining[point.path]
                        mark_damaged(store_dir, point, entry, describe_mismatch(entry, bad[0]), as_runs(bad))


def versions_of(store_dir: Path, vm: str, name: str) -> list[tuple[StoredPoint, Disk]]:
    """Return the disk with this name in each recovery point that has it, the latest first."""
    versions = []
    for point in reversed(list_points(store_dir, vm)):
        versions += [(point, disk) for disk in point.record.disks if disk.name == name]
    return versions


def mark_damaged(
    store_dir: Path, point: StoredPoint, disk: Disk, damage: str, bad_runs: Sequence[Run] = ()
) -> None:
    """Record that a disk is damaged. Raises OSError and PointsError like `record_verification`."""
    _record(store_dir, point, disk.name, read_file_state(point.disk(disk.name)), damage, bad_runs)


def rewrite_seal(store_dir: Path, point_dir: Path) -> None:
    """Write the seal that this process has in memory to its file, if possible. Raises OSError."""
    with lock_store(store_dir):
        current = read_point(point_dir)
        if current is not None:
            _save(current)


def _record(
    store_dir: Path,
    point: StoredPoint,
    disk: str,
    state: FileState | None,
    damage: str | None,
    bad_runs: Sequence[Run],
) -> None:
    with lock_store(store_dir):
        current = read_point(point.path)
        if current is None:
            raise PointsError(f"recovery point {point.path.name} was deleted while it was being verified")
        log_fields = {"vm": point.vm, "point": point.path.name, "disk": disk}
        if damage is not None:
            logs.event(_log, "disk-damaged", level=logging.ERROR, **log_fields, why=damage)
        elif current.is_marked_damaged(disk):
            logs.event(_log, "disk-repaired", level=logging.WARNING, **log_fields)
        before = current.sealed.disks.get(disk)
        state = state or (before.state if before else FileState(size=0, modified=0))
        seal = DiskSeal(
            **asdict(state), read_at=datetime.now(UTC), damage=damage, bad_runs=tuple(bad_runs[:MAX_BAD_RUNS])
        )
        disks = {**current.sealed.disks, disk: seal}
        _save(replace(current, sealed=replace(current.sealed, disks=disks)))


def _save(point: StoredPoint) -> None:
    try:
        write_synced(point.path / SEAL_FILE, point.sealed.write())
    except OSError:
        cache_unsaved(point)
    history.forget_point(point.path)
