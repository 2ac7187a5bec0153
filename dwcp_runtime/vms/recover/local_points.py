"""Select and verify a recovery point in a receiver's directory, which may be read-only or restored."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from dwcp_runtime.encoding.file_blocks import read_blocks
from dwcp_runtime.vms.errors import DamagedError, NotNowError
from dwcp_runtime.vms.recover import point_in_time
from dwcp_runtime.vms.recover.sandbox_boot import LocalCopy
from dwcp_runtime.vms.recovery_points import stored_vms
from dwcp_runtime.vms.recovery_points.record import Disk, RecordError, state_of
from dwcp_runtime.vms.recovery_points.seal import use
from dwcp_runtime.vms.recovery_points.state_files import content
from dwcp_runtime.vms.recovery_points.store_layout import RECORD, Point, handles, machine, read_point


def select(directory: Path, vm: str, limit: datetime | None) -> tuple[Point, dict[str, str]]:
    """Return the newest recovery point up to `limit`, and the newer ones that the receiver found damaged.

    File times are ignored, because a restore from backup changes them. `verify` decides by content.

    Raises:
        NotNowError: There is no such recovery point.
        DamagedError: All are damaged, or the newest one cannot be read.
    """
    found = stored_vms.find(directory, vm)
    if found is None:
        known = ", ".join(handles(directory)) or "none"
        raise NotNowError(f"{directory} has no recovery points of {vm!r}. VMs in that directory: {known}")
    points = [each for each in found.points if not each.late]
    skipped: dict[str, str] = {}
    for point in point_in_time.at_or_before(points, limit, lambda each: each.as_of):
        if damage := [f"{name}: {each.damage}" for name, each in point.sealed.disks.items() if each.damage]:
            skipped[point.path.name] = "; ".join(damage)
            continue
        _require_readable(machine(directory, vm), after=point.path.name, limit=limit)
        return point, skipped
    _require_readable(machine(directory, vm), after="", limit=limit)
    if skipped:
        raise DamagedError(*next(iter(skipped.items())))
    if limit is not None and points:
        raise NotNowError(point_in_time.none_that_old(limit, points[0].as_of))
    raise NotNowError(f"{directory} has no complete recovery point of {vm!r} yet")


def _require_readable(home: Path, *, after: str, limit: datetime | None) -> None:
    """Report a recovery point whose metadata is unreadable. No list contains it, so it would go unnoticed."""
    for path in sorted(home.glob("????????T??????.???Z"), reverse=True):
        with suppress(ValueError):
            is_candidate = path.name > after and (limit is None or point_in_time.of_name(path.name) <= limit)
            if is_candidate and read_point(path) is None and path.exists():
                raise DamagedError(path.name, f"cannot read the metadata in {path}")


async def verify(point: Point, on_read: Callable[[int], None]) -> LocalCopy:
    """Compare the disks and the VM state with their checksums. `on_read` receives counts of bytes.

    Raises:
        DamagedError: The content differs or cannot be read.
        PermissionError: This user may not read the files.
    """
    # Keep retention from deleting the recovery point during the test.
    with suppress(OSError):
        use(point.path)
    record, cancelled = point.record, threading.Event()
    try:
        text = (point.path / RECORD).read_bytes()
        state = {each.name: content(text, each) for each in record.state}
    except RecordError as error:
        raise DamagedError(record.place, str(error)) from None
    disks = {disk.name: point.disk(disk.name) for disk in record.disks}
    try:
        for disk in record.disks:
            if damage := await asyncio.to_thread(_damage, disks[disk.name], disk, on_read, cancelled):
                raise DamagedError(record.place, f"{disk.name}: {damage}")
    finally:
        cancelled.set()
    return LocalCopy(record=record, disks=disks, kept=state)


def _damage(path: Path, disk: Disk, on_read: Callable[[int], None], cancelled: threading.Event) -> str | None:
    state = state_of(path)
    if state is None or state.size != disk.size:
        return "the disk image is missing or has the wrong size"
    digests = bytearray()
    try:
        for block in read_blocks(path, disk.block_size):
            if cancelled.is_set():
                return "the verification was cancelled"
            digests += block.digest
            on_read(len(block.content))
    except PermissionError:
        raise
    except OSError as error:
        return f"cannot read the disk image: {error.strerror}"
    return None if disk.consists_of(digests) else "its checksum does not match"
