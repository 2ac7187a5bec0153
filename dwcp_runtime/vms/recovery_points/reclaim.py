"""Free space in a replica store without waiting for a new recovery point to be complete.

Nothing here removes more than `seal.prune` would after a complete recovery point: the store's own retention
policy, recovery points that are being downloaded and the latest good one all stay.
"""

from __future__ import annotations

import os
import shutil
from contextlib import suppress
from pathlib import Path
from typing import Final

from dwcp_runtime.transport.receive.resume import remove_stage
from dwcp_runtime.transport.receive.staging import INCOMING, STAGED_NAME
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.recovery_points import failover_state
from dwcp_runtime.vms.recovery_points.capacity import volume_usage
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest
from dwcp_runtime.vms.recovery_points.seal import held_next, prune
from dwcp_runtime.vms.recovery_points.store_layout import NEXT, POINTS, encoded, handles, machine, points

_MIN_FREE_SHARE: Final = 0.05
"""With less free space than this, an incomplete initial sync is removed so that other VMs can replicate."""


def apply_retention(folder: Path, vm: str, request: RetentionRequest | None = None) -> None:
    """Prune a VM to the retention that its sender requests now, or otherwise requested last.

    Current and diverged recovery points are pruned separately, and `request` applies only to the sender's own
    kind: after a failover, the old source cannot erase the history of the new one. Raises OSError.
    """
    if not points(folder, vm):
        return
    with held_next(folder, vm):
        keep_by_diverged = {point.late: point.record.keep for point in points(folder, vm)}
        if request is not None:
            diverged = request.is_diverged(failover_state.read(machine(folder, vm)))
            if diverged is not None:
                keep_by_diverged[diverged] = request.keep
        for diverged, keep in keep_by_diverged.items():
            prune(folder, vm, keep=keep, late=diverged, separately=True)


def recover_from_full_volume(folder: Path, vm: str) -> None:
    """Remove the partial data of `vm`, whose sync ran out of space, and prune all other VMs.

    Other VMs can have expired recovery points if the store's retention was shortened since their last sync.
    """
    with suppress(OSError):
        usage = volume_usage(folder)
        # The disks of an initial sync would have to cross the WAN again, so they stay if they harm nobody.
        if points(folder, vm) or usage.free < _MIN_FREE_SHARE * usage.total:
            _remove_partial_data(folder, vm)
    for other in handles(folder):
        if other != vm:
            # Any error: one VM's unreadable data must not keep the store full for the others.
            with suppress(Exception):
                apply_retention(folder, other)


def _remove_partial_data(folder: Path, vm: str) -> None:
    with held_next(folder, vm):
        shutil.rmtree(machine(folder, vm) / NEXT, ignore_errors=True)
    prefix = f"{POINTS}/{encoded(vm)}/{NEXT}/".encode()
    for journal in (folder / INCOMING).glob("*.journal"):
        # DwcpError: a running transfer holds the stage.
        with suppress(OSError, DwcpError):
            if os.getxattr(journal, STAGED_NAME).startswith(prefix):
                remove_stage(journal)
