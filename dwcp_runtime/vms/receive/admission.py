"""Decide whether an arriving record can be stored. No I/O."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime, timedelta

from dwcp_runtime.transport.wire.limits import MAX_BLOCK, MAX_BLOCKS, MIN_BLOCK
from dwcp_runtime.vms.config_limits import check_definition
from dwcp_runtime.vms.hardware import DefinitionError
from dwcp_runtime.vms.recovery_points import limits
from dwcp_runtime.vms.recovery_points.identity import CLONES_KEEP_UUID
from dwcp_runtime.vms.recovery_points.record import Record, RecordError
from dwcp_runtime.vms.recovery_points.store_layout import StoredPoint
from dwcp_runtime.vms.recovery_points.vm_config import read_failover_ids


def check_size(size: int) -> None:
    """Raise RecordError if a record of this announced size is too large to receive."""
    if size > limits.MAX_RECORD_BYTES:
        raise RecordError(
            f"the recovery point record has {size} bytes, but the limit is {limits.MAX_RECORD_BYTES}; "
            "reduce the size of the VM's configuration"
        )


def check_count(points: Sequence[StoredPoint], *, min_age: timedelta, now: datetime) -> None:
    """Raise RecordError if the minimum age already retains as many of a VM's `points` as the limits allow."""
    young = [point for point in points if min_age and now - min_age < point.sealed.arrived]
    disks = sum(len(point.record.disks) for point in young)
    if len(young) >= limits.MAX_KEEP or disks >= limits.MAX_KEPT_DISK_IMAGES:
        raise RecordError(
            f"the VM has {len(young)} recovery points that are younger than the replica store's minimum age, "
            "which is the limit; replicate it less often with --every"
        )


def check_not_a_clone(record: Record, points: Sequence[StoredPoint]) -> None:
    """Raise RecordError if the record comes from a clone of the VM whose current `points` these are.

    `identity` stores most clones separately. It cannot know the sender's hypervisor, or tell unauthenticated
    hosts apart.
    """
    latest = next((point.record for point in reversed(points) if point.is_record_intact), None)
    if latest is None or record.vm == latest.vm or record.hypervisor not in CLONES_KEEP_UUID:
        return
    is_renamed = record.host == latest.host and record.hypervisor == latest.hypervisor == "libvirt"
    has_failed_over = read_failover_ids(record) != read_failover_ids(latest)
    if not is_renamed and not has_failed_over:
        raise RecordError(
            f"{record.vm!r} has the same UUID as {latest.vm!r} on {latest.host}. If it is a clone, give it a "
            f"new UUID. If it is the same VM, replicate it once under the name {latest.vm!r}"
        )


def check_record(record: Record, *, sent_as: str) -> None:
    """Raise RecordError unless `record` is within the limits and describes the VM named `sent_as`."""
    if record.vm != sent_as:
        raise RecordError(
            f"the recovery point record describes VM {record.vm[:80]!r}, but it was sent for {sent_as!r}; "
            "send recovery points with `dwcp protect`"
        )
    if len(record.disks) > limits.MAX_DISKS:
        raise RecordError(
            f"the VM has {len(record.disks)} disks, but the limit is {limits.MAX_DISKS}; exclude some disks "
            "from replication"
        )
    if len(record.state) > limits.MAX_STATE_FILES:
        raise RecordError(
            f"the recovery point has {len(record.state)} state files, but the limit is "
            f"{limits.MAX_STATE_FILES}"
        )
    for disk in record.disks:
        # Verification allocates one block, and a digest for each block.
        if not MIN_BLOCK <= disk.block_size <= MAX_BLOCK or disk.size > disk.block_size * MAX_BLOCKS:
            raise RecordError(
                f"disk {disk.name} has an invalid block size: expected at most {MAX_BLOCKS} blocks of "
                f"{MIN_BLOCK} to {MAX_BLOCK} bytes"
            )
    try:
        check_definition(record.hypervisor, record.definition)
    except DefinitionError as error:
        raise RecordError(str(error)) from error
