"""The last failed attempt to send a VM's recovery point. It is reported until a recovery point arrives."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.wire.errors import ErrorCode
from dwcp_runtime.vms.recovery_points import limits
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import parse_part_name, vm_directory

FILE: Final = "failed-attempt.json"

_FOLLOW_UP_CODES: Final = (ErrorCode.CANCELLED.label, ErrorCode.CLOSED.label)
"""When one disk fails, the sender aborts the other disks with these. They must not hide the cause."""

_FOLLOW_UP_WITHIN: Final = timedelta(minutes=1)


@dataclass(frozen=True, kw_only=True)
class FailedAttempt:
    at: Annotated[datetime, Meta(tz=True)]
    error: str
    code: str | None = None


_unsaved: Final[dict[Path, FailedAttempt]] = {}
"""Attempts that could not be written, by VM directory. A full volume is a common reason for a failure."""


def record(store_dir: Path, transfer: Progress) -> None:
    """Record a finished transfer if it was part of a recovery point and failed. Blocks, and never raises."""
    if transfer.direction != "in" or transfer.error is None:
        return
    try:
        part = parse_part_name(transfer.name)
    except PointsError:
        return
    if part is None:
        return
    vm_dir, now = vm_directory(store_dir, part.vm).resolve(), datetime.now(UTC)
    previous = read(vm_dir)
    is_cause = (
        previous and previous.code not in _FOLLOW_UP_CODES and abs(now - previous.at) < _FOLLOW_UP_WITHIN
    )
    if is_cause and transfer.code in _FOLLOW_UP_CODES:
        return
    error = limits.truncate(transfer.error, limits.MAX_MESSAGE_LENGTH)
    attempt = _unsaved[vm_dir] = FailedAttempt(at=now, error=error, code=transfer.code)
    with suppress(OSError):
        write_synced(vm_dir / FILE, msgspec.json.encode(attempt))
        del _unsaved[vm_dir]


def read(vm_dir: Path) -> FailedAttempt | None:
    """Return the last failed attempt of the VM with this directory, even if recovery points followed it."""
    if _unsaved and (attempt := _unsaved.get(vm_dir.resolve())):
        return attempt
    try:
        return msgspec.json.decode((vm_dir / FILE).read_bytes(), type=FailedAttempt)
    except (OSError, ValueError):
        return None
