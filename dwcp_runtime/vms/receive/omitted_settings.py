"""Give a recovery point the VM's stored retention and interval if its sender did not specify them. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from dwcp_runtime.vms.recovery_points.limits import clamp_keep
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint


def fill_in(record: Record, points: Sequence[StoredPoint], *, diverged: bool) -> Record:
    """Return `record` with each omitted setting taken from the latest of the VM's `points`.

    After a failover, the old source's settings never apply to the new one.
    """
    own_side = [point for point in points if point.is_record_intact and (diverged or not point.diverged)]
    if not own_side:
        return record
    stored = own_side[-1].record
    keep, interval = record.keep, record.every_seconds
    if "keep" in (record.omitted or ()):
        keep = stored.keep
    if interval is None or "every_seconds" in (record.omitted or ()):
        interval = stored.every_seconds or interval
    return replace(record, keep=clamp_keep(keep, disks=len(record.disks)), every_seconds=interval)
