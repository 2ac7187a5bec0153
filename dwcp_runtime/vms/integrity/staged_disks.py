"""Keep damage out of new recovery points.

A disk of the next recovery point starts as a clone, link or copy of a stored disk, its base. The scrub does
not read staged disks, so a staged disk is trusted only while its base is stored, intact and unchanged.
Otherwise its blocks are checked. The bad ones are reported as missing, so any sender resends them.

`next/DISK.base` is JSON with the recovery `point` that the disk was cloned from, and the `state` of that
file. Without it, the disk is verified before it is used.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import msgspec

from dwcp_runtime.encoding.digest_table import UNKNOWN, DigestTable
from dwcp_runtime.vms.integrity.marks import mark_bad_blocks, sample
from dwcp_runtime.vms.integrity.storage_reads import drop_cache
from dwcp_runtime.vms.recovery_points.record import FileState, Record, read_file_state
from dwcp_runtime.vms.recovery_points.store_layout import (
    DIVERGED_DIR,
    NEXT_DIR,
    blocks_file,
    disk_file,
    read_point,
    vm_directory,
)


@dataclass(frozen=True, kw_only=True)
class Base:
    """The stored disk from which a staged disk inherited blocks. The field names are a stored format."""

    point: str | None
    """The name of the recovery point, or None if all blocks came from the source."""
    state: FileState | None
    """The state of its disk image at that time. A repair changes the state, but does not reach a clone."""


NO_BASE: Final = Base(point=None, state=None)


def base_of(image: Path) -> Base | None:
    """Return the base of a disk that starts from this stored or staged image, or None if it is unknown."""
    with suppress(OSError, ValueError):
        if image.parent.name == NEXT_DIR:
            return msgspec.json.decode(_base_file(image).read_bytes(), type=Base)
        return Base(point=image.parent.name, state=read_file_state(image))
    return None


def save_base(image: Path, base: Base | None) -> None:
    """Record the base of a staged disk. The file is not flushed, because losing it only causes a check."""
    if base is not None:
        with suppress(OSError):
            _base_file(image).write_bytes(msgspec.json.encode(base))


def forget_base(image: Path) -> None:
    """Call this before a staged disk is replaced. Raises OSError."""
    _base_file(image).unlink(missing_ok=True)


def _base_file(image: Path) -> Path:
    return image.with_suffix(".base")


def is_trusted(store_dir: Path, vm: str, disk: str, base: Base | None) -> bool:
    """Return whether the blocks that a disk has inherited from `base` can be used without reading them."""
    if base is None or base.point is None:
        return base is not None
    vm_dir = vm_directory(store_dir, vm)
    for directory in (vm_dir, vm_dir / DIVERGED_DIR):
        point = read_point(directory / base.point)
        if point is not None:
            is_intact = disk not in point.damage() and not point.needs_verification(disk)
            return is_intact and read_file_state(point.disk(disk)) == base.state
    return False


def require_reading_of_untrusted_disks(store_dir: Path, vm: str, record: Record) -> None:
    """Make `seal` read each staged disk that is not trusted, by deleting the disk's digest file.

    The base may have been marked or deleted after the transfer began. Hold `lock_vm`. Raises OSError.
    """
    next_dir = vm_directory(store_dir, vm) / NEXT_DIR
    for disk in record.disks:
        image = next_dir / disk_file(disk.name)
        if not is_trusted(store_dir, vm, disk.name, base_of(image)):
            with suppress(FileNotFoundError):
                (next_dir / blocks_file(disk.name)).unlink()
                drop_cache(image)


def report_uninherited(store_dir: Path, vm: str, disk: str, digests: DigestTable, block_size: int) -> None:
    """Mark the stored recovery points that have the bad blocks which `inheritance.inherit` left out."""
    blocks = sample(digests.runs_with(UNKNOWN))
    if blocks:
        # The new recovery point matters more than the marks, which the next scrub sets as well.
        with suppress(OSError):
            mark_bad_blocks(store_dir, vm, disk, blocks, block_size)
