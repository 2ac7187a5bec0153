"""Free space in a replica store without waiting for a new recovery point to be complete.

Nothing here removes more than `seal.prune` would after a complete recovery point: the store's own retention
policy, recovery points that are being downloaded and the latest good one all stay.
"""

from __future__ import annotations

import logging
import os
import shutil
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.process import logs
from dwcp_runtime.transport.receive.resume import remove_stage
from dwcp_runtime.transport.receive.staging import INCOMING, STAGED_NAME_XATTR
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.recovery_points import failover_state
from dwcp_runtime.vms.recovery_points.capacity import retention_cost, volume_usage
from dwcp_runtime.vms.recovery_points.retention import has_reflinks
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest
from dwcp_runtime.vms.recovery_points.seal import lock_vm, prune
from dwcp_runtime.vms.recovery_points.store_layout import (
    NEXT_DIR,
    POINTS_DIR,
    encode_vm_name,
    list_handles,
    list_points,
    vm_directory,
)

_MIN_FREE_SHARE: Final = 0.05
"""A volume with less free space than this counts as full."""

_PRUNE_ALL_INTERVAL_SECONDS: Final = 60.0
"""Pruning all VMs lists the whole replica store, and every sync of a host group over its quota fails."""

_ABORT_SECONDS: Final = 10.0
"""How long a sender may still start disks of a sync before it learns that another disk did not fit."""

_pruned_all_at: Final[dict[Path, float]] = {}
_out_of_space_at: Final[dict[tuple[Path, str], float]] = {}
"""The monotonic time at which a sync last ran out of space, by replica store and VM."""

_log = logs.logger("points")


def is_space_short(store_dir: Path, vm: str) -> bool:
    """Return whether the VM's next recovery point is unlikely to fit. Raises OSError."""
    usage = volume_usage(store_dir)
    if usage.free < _MIN_FREE_SHARE * usage.total:
        return True
    full_copy = (
        None if has_reflinks(store_dir) else retention_cost(store_dir, list_points(store_dir, vm)[-1:])
    )
    return full_copy is not None and usage.free < full_copy.point_bytes


def apply_retention(store_dir: Path, vm: str, request: RetentionRequest | None = None) -> None:
    """Prune a VM to the retention that its sender requests now, or otherwise requested last.

    Current and diverged recovery points are pruned separately, and `request` applies only to the sender's own
    kind: after a failover, the old source cannot erase the history of the new one. Raises OSError.
    """
    if not list_points(store_dir, vm):
        return
    with lock_vm(store_dir, vm):
        keep_by_diverged = {point.diverged: point.record.keep for point in list_points(store_dir, vm)}
        if request is not None:
            diverged = request.is_diverged(failover_state.read(vm_directory(store_dir, vm)))
            if diverged is not None:
                keep_by_diverged[diverged] = request.keep
        for diverged, keep in keep_by_diverged.items():
            prune(store_dir, vm, keep=keep, diverged=diverged, separately=True)


def recover_from_full_volume(store_dir: Path, vm: str, request: RetentionRequest | None = None) -> None:
    """Remove the partial data of `vm`, whose sync ran out of space, and prune all VMs.

    Other VMs can have expired recovery points if the store's retention was shortened since their last sync.
    """
    _out_of_space_at[store_dir, vm] = time.monotonic()
    release_partial_data(store_dir, vm)
    handles, last = [vm], _pruned_all_at.get(store_dir)
    if last is None or time.monotonic() - last >= _PRUNE_ALL_INTERVAL_SECONDS:
        _pruned_all_at[store_dir] = time.monotonic()
        handles = list_handles(store_dir)
    for handle in handles:
        try:
            apply_retention(store_dir, handle, request if handle == vm else None)
        except Exception as error:
            # One VM's unreadable data must not keep the store full for the others.
            cause = f"{type(error).__name__}: {error}"
            logs.event(_log, "retention-failed", level=logging.WARNING, vm=handle, error=cause)


def belongs_to_failed_sync(store_dir: Path, vm: str, *, started: float, is_complete: bool) -> bool:
    """Return whether a transfer that has just ended was part of a sync that ran out of space.

    A VM's disks arrive concurrently, so the others can still hold or publish data after one has failed.
    """
    failed_at = _out_of_space_at.get((store_dir, vm))
    if failed_at is None:
        return False
    return started <= failed_at if is_complete else started <= failed_at + _ABORT_SECONDS


def release_partial_data(store_dir: Path, vm: str) -> None:
    """Remove what has arrived of a sync that ran out of space."""
    with suppress(OSError):
        usage = volume_usage(store_dir)
        # An initial sync would have to cross the WAN again, so keep its data if the volume has free space.
        if list_points(store_dir, vm) or usage.free < _MIN_FREE_SHARE * usage.total:
            _remove_partial_data(store_dir, vm)


def _remove_partial_data(store_dir: Path, vm: str) -> None:
    with lock_vm(store_dir, vm):
        shutil.rmtree(vm_directory(store_dir, vm) / NEXT_DIR, ignore_errors=True)
    prefix = f"{POINTS_DIR}/{encode_vm_name(vm)}/{NEXT_DIR}/".encode()
    for journal in (store_dir / INCOMING).glob("*.journal"):
        # DwcpError: a running transfer holds the stage.
        with suppress(OSError, DwcpError):
            if os.getxattr(journal, STAGED_NAME_XATTR).startswith(prefix):
                remove_stage(journal)
