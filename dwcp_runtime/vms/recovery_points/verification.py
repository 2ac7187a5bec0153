"""Verify one stored disk on request, compute its SHA-256, and record the result of a verification."""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from dwcp_runtime.encoding.block_digest import DIGEST_BYTES
from dwcp_runtime.encoding.file_blocks import read_blocks
from dwcp_runtime.process import logs
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.vms.recovery_points.block_check import (
    BAD_DIGESTS,
    MEDIA_ERRORS,
    Window,
    drop_cache,
    has_valid_digests,
    mismatch,
)
from dwcp_runtime.vms.recovery_points.record import Disk, DiskSeal, FileState, PointsError, state_of
from dwcp_runtime.vms.recovery_points.seal import held, held_next
from dwcp_runtime.vms.recovery_points.store_layout import (
    SEALED,
    Point,
    blocks_file,
    machine,
    points,
    read_point,
)

_SHA256: Final = ".sha256"

SAMPLE_BLOCKS: Final = 64
"""Of the bad blocks found outside a scrub pass, this many are checked in the other recovery points at once.
The pass that the damage starts checks the rest within its budget."""

_log = logs.logger("points")


def known_sha256(point: Point, disk: str) -> str | None:
    with suppress(OSError, ValueError):
        return bytes.fromhex((point.path / f"{disk}{_SHA256}").read_text("ascii")).hex()
    return None


def forget_sha256(point: Point, disk: str) -> None:
    """Delete the disk's cached checksums, raw and thin, so that the next request reads it. Raises OSError."""
    for path in point.path.glob(f"{disk}.*sha256"):
        path.unlink(missing_ok=True)


def read_disk(
    folder: Path, point: Point, disk: Disk, *, sha256: bool, on_progress: Callable[[int], None]
) -> str | None:
    """Verify a disk at full speed, record the result, and return the damage or None.

    Args:
        sha256: Also compute and cache the SHA-256 of the raw image.
        on_progress: Called with the offset of each block. It may raise to abort.

    Raises:
        OSError: The disk cannot be opened, or the result cannot be recorded.
        PointsError: The recovery point was deleted meanwhile.
    """
    state, hashed = state_of(point.disk(disk.name)), hashlib.sha256() if sha256 else None
    damage = file_damage(point, disk, state)
    bad = [] if damage else _first_bad_block(point, disk, hashed, on_progress)
    damage = record_verification(folder, point, disk, state, damage=damage, bad_blocks=bad)
    if damage is None and hashed is not None:
        write_synced(point.path / f"{disk.name}{_SHA256}", hashed.hexdigest().encode())
    return damage


def file_damage(point: Point, disk: Disk, state: FileState | None) -> str | None:
    """Return the damage that shows without reading the disk image, whose file has this `state`."""
    if state is None or state.size != disk.size:
        return "the disk image is missing or has the wrong size"
    return None if has_valid_digests(point, disk) else BAD_DIGESTS


def _first_bad_block(
    point: Point, disk: Disk, hashed: hashlib._Hash | None, on_progress: Callable[[int], None]
) -> list[int]:
    path, index = point.disk(disk.name), 0
    drop_cache(path)
    with (point.path / blocks_file(disk.name)).open("rb") as digests:
        try:
            for block in read_blocks(path, disk.block_size):
                on_progress(block.offset)
                if block.digest != digests.read(DIGEST_BYTES):
                    return [index]
                if hashed is not None:
                    hashed.update(block.content)
                index += 1
        except OSError as error:
            if error.errno not in MEDIA_ERRORS:
                raise
            return [index]
    return []


def record_verification(
    folder: Path,
    point: Point,
    disk: Disk,
    state: FileState | None,
    *,
    damage: str | None = None,
    bad_blocks: Sequence[int] = (),
) -> str | None:
    """Record the result of reading a whole disk whose file had `state` at the start, and return the damage.

    Raises OSError and PointsError like `read_disk`.
    """
    if damage is None and state_of(point.disk(disk.name)) != state:
        damage = "the disk image was modified while it was being verified"
    if damage is None and bad_blocks:
        damage = mismatch(disk, bad_blocks[0])
    try:
        _record(folder, point, disk.name, state, damage)
    finally:
        if bad_blocks:
            mark_bad_blocks(folder, point.vm, disk.name, bad_blocks[:SAMPLE_BLOCKS], disk.block_size)
    return damage


def mark_bad_blocks(
    folder: Path,
    vm: str,
    disk: str,
    blocks: Sequence[int],
    block_size: int,
    *,
    checked: Collection[Path] = (),
) -> None:
    """Check blocks that were bad in one recovery point in all those of the VM, except the `checked` ones, and
    mark the ones that have the damage. Raises OSError.

    No recovery point is completed meanwhile. One that is completed later finds its predecessor marked, and is
    verified before it is accepted.
    """
    if not machine(folder, vm).is_dir():
        return
    with held_next(folder, vm):
        remaining = {
            point.path: (point, each)
            for point in points(folder, vm)
            for each in point.record.disks
            if each.name == disk and point.path not in checked and not point.is_marked_damaged(disk)
        }
        for index in blocks:
            window = Window(index * block_size, (index + 1) * block_size, lambda _: None)
            for point, each in list(remaining.values()):
                # Retention may delete a recovery point at any time.
                with suppress(FileNotFoundError, PointsError):
                    if bad := window.bad_blocks(point, each):
                        del remaining[point.path]
                        mark_damaged(folder, point, each, mismatch(each, bad[0]))


def mark_damaged(folder: Path, point: Point, disk: Disk, damage: str) -> None:
    """Record that a disk is damaged. Raises OSError and PointsError like `read_disk`."""
    _record(folder, point, disk.name, state_of(point.disk(disk.name)), damage)


def _record(folder: Path, point: Point, disk: str, state: FileState | None, damage: str | None) -> None:
    with held(folder):
        current = read_point(point.path)
        if current is None:
            raise PointsError(f"recovery point {point.path.name} was deleted while it was being verified")
        if damage is not None:
            # First, because a full volume cannot take the record.
            facts = {"vm": point.vm, "point": point.path.name, "disk": disk, "why": damage}
            logs.event(_log, "disk-damaged", level=logging.ERROR, **facts)
        before = current.sealed.disks.get(disk)
        state = state or (before.state if before else FileState(size=0, modified=0))
        seal = DiskSeal(**asdict(state), read_at=datetime.now(UTC), damage=damage)
        disks = {**current.sealed.disks, disk: seal}
        write_synced(point.path / SEALED, replace(current.sealed, disks=disks).write())
