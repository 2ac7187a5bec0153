"""Select and verify a recovery point in a receiver's directory, which may be read-only or restored."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from charts_py.contract import path_checks
from dwcp_runtime.encoding.file_blocks import read_blocks
from dwcp_runtime.vms.errors import DamagedPointError, RetryableError
from dwcp_runtime.vms.recover import point_in_time
from dwcp_runtime.vms.recover.point_in_time import PointInTime
from dwcp_runtime.vms.recover.sandbox_boot import LocalPoint
from dwcp_runtime.vms.recovery_points import stored_vms
from dwcp_runtime.vms.recovery_points.record import Disk, RecordError, read_file_state
from dwcp_runtime.vms.recovery_points.seal import mark_in_use
from dwcp_runtime.vms.recovery_points.state_files import extract_state_file
from dwcp_runtime.vms.recovery_points.store_layout import (
    BAD_RECORD,
    RECORD_FILE,
    StoredPoint,
    list_handles,
    read_point,
    vm_directory,
)


def select(
    directory: Path, vm: str, limit: PointInTime | None, warn: Callable[[str], None] = lambda _: None
) -> tuple[StoredPoint, dict[str, str]]:
    """Return the newest recovery point up to `limit`, and the newer ones that the receiver found damaged.

    File times are ignored, because a restore from backup changes them. `verify` decides by content.

    Raises:
        RetryableError: There is no such recovery point.
        DamagedPointError: All are damaged, or the newest one cannot be read.
    """
    stored_vm = stored_vms.find_vm(directory, vm)
    if stored_vm is None:
        known = ", ".join(list_handles(directory)) or "none"
        raise RetryableError(f"{directory} has no recovery points of {vm!r}. VMs in that directory: {known}")
    skipped: dict[str, str] = {}
    for point in point_in_time.candidates(stored_vm.points, limit):
        if damage := [f"{name}: {each.damage}" for name, each in point.sealed.disks.items() if each.damage]:
            skipped[point.path.name] = "; ".join(damage)
            continue
        _require_readable(vm_directory(directory, vm), after=point.path.name, limit=limit)
        if warning := point_in_time.clock_warning(stored_vm.points, limit, point):
            warn(warning)
        return point, skipped
    _require_readable(vm_directory(directory, vm), after="", limit=limit)
    if skipped:
        raise DamagedPointError(*next(iter(skipped.items())))
    reason = point_in_time.explain_no_candidate(stored_vm.points, limit)
    raise RetryableError(reason or f"{directory} has no complete recovery point of {vm!r} yet")


def _require_readable(vm_dir: Path, *, after: str, limit: PointInTime | None) -> None:
    """Report a recovery point whose metadata is unreadable. No list contains it, so it would go unnoticed."""
    for path in sorted(vm_dir.glob("????????T??????.???Z"), reverse=True):
        with suppress(ValueError):
            is_candidate = path.name > after and point_in_time.allows_name(limit, path.name)
            if is_candidate and read_point(path) is None and path_checks.exists(path):
                raise DamagedPointError(path.name, f"cannot read the metadata in {path}")


async def verify(point: StoredPoint, on_read: Callable[[int], None]) -> LocalPoint:
    """Compare the disks and the VM state with their checksums. `on_read` receives counts of bytes.

    Raises:
        DamagedPointError: The content differs.
        RetryableError: A disk cannot be read, and may be intact.
        PermissionError: This user may not read the files.
    """
    # Keep retention from deleting the recovery point during the test.
    with suppress(OSError):
        mark_in_use(point.path)
    record, cancelled = point.record, threading.Event()
    try:
        text = (point.path / RECORD_FILE).read_bytes()
        if not point.sealed.covers(text):
            raise RecordError(BAD_RECORD)
        state = {each.name: extract_state_file(text, each) for each in record.state}
    except RecordError as error:
        raise DamagedPointError(record.point_name, str(error)) from None
    disks = {disk.name: point.disk(disk.name) for disk in record.disks}
    try:
        for disk in record.disks:
            damage = await asyncio.to_thread(_damage, disks[disk.name], disk, on_read, cancelled)
            if damage:
                raise DamagedPointError(record.point_name, f"{disk.name}: {damage}")
    except PermissionError:
        raise
    except OSError as error:
        raise RetryableError(
            f"cannot read the disks in {point.path}: {error.strerror}; check that volume"
        ) from None
    finally:
        cancelled.set()
    return LocalPoint(record=record, disks=disks, firmware_state=state)


def _damage(path: Path, disk: Disk, on_read: Callable[[int], None], cancelled: threading.Event) -> str | None:
    state = read_file_state(path)
    if state is None or state.size != disk.size:
        return "the disk image is missing or has the wrong size"
    digests = bytearray()
    for block in read_blocks(path, disk.block_size):
        if cancelled.is_set():
            return "the verification was cancelled"
        digests += block.digest
        on_read(len(block.content))
    return None if disk.matches_digests(digests) else "its checksum does not match"
