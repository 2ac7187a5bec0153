"""The last failed attempt to send a VM's recovery point. It is reported until a recovery point arrives.

`failed-attempt.json` has the attempt's time (`at`), `error` and `code`, the `host` if one reported it, and
`since`, the time of the first of several consecutive failures.
"""

from __future__ import annotations

import threading
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.transport.wire.errors import ErrorCode
from dwcp_runtime.vms.recovery_points import limits, pending_vms, vm_metadata
from dwcp_runtime.vms.recovery_points.identity import IncomingVm, Owner
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import list_points, parse_part_name, vm_directory

FILE: Final = "failed-attempt.json"

_FOLLOW_UP_CODES: Final = (ErrorCode.CANCELLED.label, ErrorCode.CLOSED.label)
"""When one disk fails, the sender aborts the other disks with these. They must not hide the cause."""

_FOLLOW_UP_WITHIN: Final = timedelta(minutes=1)


@dataclass(frozen=True, kw_only=True)
class FailedAttempt:
    at: Annotated[datetime, Meta(tz=True)]
    error: str
    code: str | None = None
    host: str | None = None
    """The host that reported the failure. None for a failed transfer, or if hosts are not authenticated."""
    since: Annotated[datetime, Meta(tz=True)] | None = None
    """The first failure after the last recovery point, if that was an earlier attempt."""

    @property
    def first_at(self) -> datetime:
        return self.since or self.at


_unsaved: Final[dict[Path, FailedAttempt]] = {}
"""Attempts that could not be written, by VM directory. A full volume is a common reason for a failure."""

_lock: Final = threading.Lock()
"""Held while an attempt is replaced or removed."""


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
    error = limits.printable_message(transfer.error)
    _save(store_dir, part.vm, FailedAttempt(at=datetime.now(UTC), error=error, code=transfer.code))


def record_report(store_dir: Path, report: SyncReport, owner: Owner | None, *, max_vms: int) -> None:
    """Record or withdraw a failure that a host reports. A VM that `owner` has not stored becomes pending.

    Blocks. Raises PointsError if the VM's name is invalid, and OSError.
    """
    vm = vm_metadata.find_handle(store_dir, IncomingVm(name=report.vm, uuid=report.uuid, owner=owner))
    if vm is None:
        pending_vms.record(store_dir, report, owner, max_vms=max_vms)
        return
    if _concerns_only_pending_vms(report):
        return
    host = None if owner is None else owner.name
    metadata = vm_metadata.read(store_dir, vm)
    is_last_sender = host is None or metadata is None or metadata.owner in (None, host)
    if report.error is None:
        vm_dir = vm_directory(store_dir, vm).resolve()
        with _lock:
            attempt = read(vm_dir)
            if attempt is not None and (is_last_sender if attempt.host is None else attempt.host == host):
                _unsaved.pop(vm_dir, None)
                (vm_dir / FILE).unlink(missing_ok=True)
    # A VM that has moved within its group can remain defined, and shut off, on its former host.
    elif is_last_sender or not report.off:
        error = limits.printable_message(report.error)
        _save(store_dir, vm, FailedAttempt(at=datetime.now(UTC), error=error, host=host))


def _concerns_only_pending_vms(report: SyncReport) -> bool:
    """Return whether the report announces a first sync, or comes from a host that has never run the VM."""
    if report.error is None:
        return not report.off
    return report.off and report.uuid is None


def _save(store_dir: Path, vm: str, attempt: FailedAttempt) -> None:
    vm_dir = vm_directory(store_dir, vm).resolve()
    with _lock, suppress(OSError):
        if (previous := read(vm_dir)) is not None and _is_unresolved(previous, store_dir, vm):
            is_cause = (
                previous.code not in _FOLLOW_UP_CODES and abs(attempt.at - previous.at) < _FOLLOW_UP_WITHIN
            )
            if is_cause and attempt.code in _FOLLOW_UP_CODES:
                return
            attempt = replace(attempt, since=min(previous.first_at, attempt.at))
        _unsaved[vm_dir] = attempt
        write_synced(vm_dir / FILE, msgspec.json.encode(attempt))
        del _unsaved[vm_dir]


def _is_unresolved(attempt: FailedAttempt, store_dir: Path, vm: str) -> bool:
    return all(last.sealed.arrived < attempt.at for last in list_points(store_dir, vm)[-1:])


def read(vm_dir: Path) -> FailedAttempt | None:
    """Return the last failed attempt of the VM with this directory, even if recovery points followed it."""
    if _unsaved and (attempt := _unsaved.get(vm_dir.resolve())):
        return attempt
    try:
        return msgspec.json.decode((vm_dir / FILE).read_bytes(), type=FailedAttempt)
    except (OSError, ValueError):
        return None
