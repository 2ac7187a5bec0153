"""Keep the metrics of the stored recovery points, and the scope of their backup, up to date."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Hashable, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from dwcp_runtime.node_agent.confinement import confined
from dwcp_runtime.transport.progress import FINAL_STATES, Progress, State
from dwcp_runtime.vms.recovery_points import (
    backup_scope,
    drill_result,
    history,
    limits,
    pending_vms,
    stored_vms,
    vm_metadata,
)
from dwcp_runtime.vms.recovery_points.drill_result import DrillRecord
from dwcp_runtime.vms.recovery_points.lag_reason import SyncProgress, overdue_at, unresolved_failure
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.request_priority import BackgroundWork
from dwcp_runtime.vms.recovery_points.seal import lock_store
from dwcp_runtime.vms.recovery_points.store_layout import evict_deleted_vms, list_handles, parse_part_name
from dwcp_runtime.vms.recovery_points.stored_vms import StoredVm

REFRESH_INTERVAL_SECONDS: Final = 15.0
"""Shorter than the Prometheus scrape interval."""

_RESCAN_BUDGET_SECONDS: Final = 1.0
"""Time that a refresh may spend on reading all recovery points of VMs. The next refresh continues with the
remaining VMs.
"""

_FIRST_SCAN_BUDGET_SECONDS: Final = 45.0
"""The same for VMs whose recovery points have not been read since the start. No metrics are refreshed
meanwhile, so it is shorter than the default replication interval.
"""

_MAX_LABEL_LENGTH: Final = 500
"""Prometheus indexes every value of a label, and notifications have little space."""


@dataclass(frozen=True, kw_only=True)
class VmMetrics:
    """The metrics of one VM as of the last refresh. Times are Unix timestamps."""

    vm: str
    usable_points: int
    """The number of complete recovery points that the VM can be started from."""
    newest: float | None
    due: float | None
    """The time at which the newest recovery point misses the RPO. None if no recovery point is expected, as
    after a failover that has not been reprotected.
    """
    damaged: int = 0
    verified: float | None = None
    unverified_since: float | None = None
    """The time from which the verification deadline counts. None if there is nothing to verify."""
    failure: str | None = None
    """Why the last sync failed, if the VM has no usable recovery point."""


@dataclass(frozen=True, kw_only=True)
class _CacheEntry:
    """The result of the last read of a VM."""

    scanned_at: float | None
    """When all its recovery points were last read, or None if they have not been."""
    change: Hashable
    metrics: VmMetrics


class RecoveryPointWatcher:
    """Caches metrics for the recovery points in `directory`. Use it from one event loop."""

    def __init__(self, directory: Path) -> None:
        self.vm_metrics: list[VmMetrics] = []
        self.drill: DrillRecord | None = None
        """The last drill (test failover) of all VMs."""
        self._directory = directory
        self._cache: dict[str, _CacheEntry] = {}

    async def refresh(self) -> None:
        self.drill = await asyncio.to_thread(drill_result.read, self._directory)
        pending = await asyncio.to_thread(self._read_pending_vms)
        # Publish after each step, because the second may take long after a restart.
        for step in (self._summarize_changed_vms, self._scan_vms):
            await asyncio.to_thread(step)
            stored = [entry.metrics for entry in self._cache.values()]
            self.vm_metrics = stored + [each for each in pending if each.vm not in self._cache]

    def _read_pending_vms(self) -> list[VmMetrics]:
        pending_vms.remove_stored(self._directory)
        pending = pending_vms.by_listed_name(self._directory, vm_metadata.read_all(self._directory))
        return [_vm_metrics(stored_vms.from_pending(name, each.vm)) for name, each in pending.items()]

    def _summarize_changed_vms(self) -> None:
        """Read the latest recovery points of the VMs that have changed, and forget the deleted VMs."""
        vm_names = list_handles(self._directory)
        evict_deleted_vms(self._directory, vm_names)
        history.forget_deleted_vms(self._directory, vm_names)
        cache, work = {}, BackgroundWork()
        for vm in vm_names:
            work.give_way()
            cached, change = self._cache.get(vm), stored_vms.change_token(self._directory, vm)
            if cached is not None and cached.change == change:
                cache[vm] = cached
            elif metrics := confined(self._directory, vm, _vm_metrics, _unreadable_vm_metrics):
                scanned_at = None if cached is None else cached.scanned_at
                cache[vm] = _CacheEntry(scanned_at=scanned_at, change=change, metrics=metrics)
        self._cache = cache

    def _scan_vms(self) -> None:
        """Read all recovery points of as many VMs as time allows, least recently scanned first.

        That rebuilds their summaries, which may have missed a change that another program made.
        """

        def from_rebuilt_summary(stored_vm: StoredVm) -> VmMetrics:
            return _vm_metrics(stored_vms.summarize_vm(self._directory, stored_vm.vm) or stored_vm)

        started = time.monotonic()
        for vm, entry in sorted(self._cache.items(), key=lambda item: item[1].scanned_at or 0.0):
            budget = _FIRST_SCAN_BUDGET_SECONDS if entry.scanned_at is None else _RESCAN_BUDGET_SECONDS
            if time.monotonic() - started >= budget:
                return
            BackgroundWork().give_way()
            if metrics := confined(
                self._directory, vm, from_rebuilt_summary, _unreadable_vm_metrics, all_points=True
            ):
                self._cache[vm] = replace(entry, scanned_at=time.monotonic(), metrics=metrics)
                self._update_backup_scope(vm)

    def _update_backup_scope(self, vm: str) -> None:
        """Follow the changes that no sync causes: damage, and recovery points of an earlier release."""
        try:
            if backup_scope.outdated_files(self._directory, vm):
                with lock_store(self._directory):
                    backup_scope.update(self._directory, vm)
        except Exception as error:
            # One VM's unreadable data must not stop the other VMs' metrics.
            backup_scope.log_failure_once(vm, f"{type(error).__name__}: {error}")


def _vm_metrics(stored_vm: StoredVm) -> VmMetrics:
    newest = stored_vm.newest
    due_at = None
    if newest is not None and stored_vm.expects_new_points:
        due_at = overdue_at(stored_vm)
    elif newest is None and stored_vm.points:
        # All recovery points are damaged, so the VM is overdue regardless of its RPO.
        due_at = stored_vm.points[0].as_of
    failed = unresolved_failure(stored_vm) if newest is None else None
    now = datetime.now(UTC)
    verified, since = stored_vm.verified_at(now), stored_vm.unverified_since(now)
    return VmMetrics(
        vm=stored_vm.vm,
        usable_points=stored_vm.count_usable(diverged=False),
        newest=None if newest is None else newest.as_of.timestamp(),
        due=None if due_at is None else due_at.timestamp(),
        damaged=stored_vm.count_damaged(),
        verified=None if verified is None else verified.timestamp(),
        unverified_since=None if since is None else since.timestamp(),
        failure=None if failed is None else limits.truncate(failed.error, _MAX_LABEL_LENGTH),
    )


def _unreadable_vm_metrics(empty: StoredVm, _problem: str) -> VmMetrics:
    """A VM whose data cannot be read is overdue, so that an alert names it."""
    return replace(_vm_metrics(empty), due=time.time())


def sync_progress_by_vm(transfers: Iterable[Progress]) -> dict[str, SyncProgress]:
    """Return the progress of each VM's next recovery point, taken from its last incoming transfer.

    A running transfer takes precedence over finished ones.
    """
    by_vm: dict[str, SyncProgress] = {}
    for transfer in transfers:
        with suppress(PointsError):
            part = parse_part_name(transfer.name) if transfer.direction == "in" else None
            if part is None:
                continue
            running = transfer.state not in FINAL_STATES
            if running or part.vm not in by_vm or not by_vm[part.vm].running:
                by_vm[part.vm] = SyncProgress(
                    part=part.disk or "the record",
                    running=running,
                    done=transfer.durable,
                    size=transfer.size,
                    error=None if transfer.state is State.DONE else transfer.error,
                )
    return by_vm
