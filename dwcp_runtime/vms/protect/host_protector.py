"""Schedules the replication of all VMs of a host (`dwcp protect --all`), including VMs that appear later.

Only a few syncs run concurrently, and a VM that fails or hangs does not delay the others.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import AbstractContextManager, ExitStack, suppress
from dataclasses import dataclass, field, replace
from typing import Final, NoReturn, Self

from dwcp_runtime.vms.errors import NoPointDueError, UnreadableWhileOffError, VmUnavailableError
from dwcp_runtime.vms.protect.discovery import LocalVm
from dwcp_runtime.vms.protect.protector import (
    SYNC_ERRORS,
    Protector,
    SyncSchedule,
    error_message,
    from_os_error,
)

MAX_RECENT_SYNCS: Final = 2
"""The number of concurrent syncs that have not yet run for `SLOW_AFTER_SECONDS`."""

MAX_ACTIVE_SYNCS: Final = 2 * MAX_RECENT_SYNCS
"""The limit including slow syncs, so that other VMs are still replicated while those run."""

MAX_OPEN_SYNCS: Final = 2 * MAX_ACTIVE_SYNCS
"""The limit including stalled syncs, such as that of a hung VM. They use no bandwidth or CPU."""

SLOW_AFTER_SECONDS: Final = 30.0

STUCK_AFTER_SECONDS: Final = 120.0
"""Longer than the response timeouts for QEMU, libvirt and the receiver. A sync that stalls for longer may be
waiting for failed storage, so it no longer counts toward any limit.
"""

NEVER: Final = float("-inf")

DISCOVERY_INTERVAL_SECONDS: Final = 10.0
"""How often the host's VMs are listed."""

STAGGER_SECONDS: Final = 1.0
"""The time between the starts of two syncs, unless there are too many VMs for that."""

MIN_STAGGER_SECONDS: Final = 0.1

MAX_SILENT_RETRIES: Final = 5
"""A migrating VM is not reported for this many attempts. After that, its migration may be stuck."""


@dataclass(frozen=True, kw_only=True)
class SyncState:
    """The scheduling state of one VM. All times are in seconds on the same clock."""

    due_at: float
    last_success_at: float = NEVER
    """When the last successful sync started."""
    last_attempt_at: float = NEVER
    """When the last sync started, whatever its outcome."""
    is_slow: bool = True
    """True if the next sync will probably be slow: it is the initial sync, or the last attempt hung."""
    is_running: bool = False
    """True while the sync that started at `last_attempt_at` is running."""
    last_progress_at: float = NEVER
    """When the running sync was last observed to make progress."""

    def is_stuck(self, now: float) -> bool:
        return self.is_running and now - self.last_progress_at >= STUCK_AFTER_SECONDS

    def after_start(self, now: float) -> Self:
        return replace(self, last_attempt_at=now, last_progress_at=now, is_running=True)

    def after_finish(self, now: float, *, complete: bool, delay: float) -> Self:
        """Return the state after a sync has finished. The next sync is due after `delay`."""
        if complete:
            return replace(
                self,
                due_at=now + delay,
                last_success_at=self.last_attempt_at,
                is_slow=False,
                is_running=False,
            )
        hung = now - self.last_attempt_at >= SLOW_AFTER_SECONDS
        return replace(
            self, due_at=now + delay, is_slow=hung or self.last_success_at == NEVER, is_running=False
        )


def next_to_sync[K](states: Mapping[K, SyncState], now: float) -> K | None:
    """Return the due VM with the oldest recovery point, or None if no sync may start now."""
    running = [each for each in states.values() if each.is_running and not each.is_stuck(now)]
    recent = sum(now - each.last_attempt_at < SLOW_AFTER_SECONDS for each in running)
    active = sum(now - each.last_progress_at < SLOW_AFTER_SECONDS for each in running)
    if recent >= MAX_RECENT_SYNCS or active >= MAX_ACTIVE_SYNCS or len(running) >= MAX_OPEN_SYNCS:
        return None
    allow_slow = sum(each.is_slow for each in running) < MAX_RECENT_SYNCS
    waiting = {
        key: state
        for key, state in states.items()
        if not state.is_running and state.due_at <= now and (allow_slow or not state.is_slow)
    }
    return min(
        waiting, key=lambda key: (waiting[key].last_success_at, waiting[key].last_attempt_at), default=None
    )


@dataclass(kw_only=True, eq=False)
class _ProtectedVm:
    vm: LocalVm
    protector: Protector
    cleanup: ExitStack
    state: SyncState
    schedule: SyncSchedule
    last_progress: int = 0
    """The progress counter of the running sync at the last check."""
    stall_reported: bool = False
    """True if the stall of the running sync has been reported."""

    def update_progress(self, now: float) -> None:
        """Record whether the sync has made progress since the last check."""
        progress = self.protector.progress()
        amount = progress.durable + progress.wire if progress else self.protector.checked_blocks
        if amount != self.last_progress:
            self.last_progress, self.state = amount, replace(self.state, last_progress_at=now)


@dataclass(kw_only=True)
class HostProtector:
    """Runs one `Protector` for each VM of the host."""

    discover: Callable[[], Awaitable[Collection[LocalVm]]]
    """Returns the VMs to replicate."""
    open_protector: Callable[[LocalVm], AbstractContextManager[Protector]]
    """Provides a VM's protector for as long as the VM is on this host."""
    report: Callable[[str], None]
    """Receives the messages that do not come from a single protector."""
    _vms: dict[LocalVm, _ProtectedVm] = field(default_factory=dict)
    _running_syncs: dict[_ProtectedVm, asyncio.Task[Exception | None]] = field(default_factory=dict)
    """Includes the syncs of VMs that have left the host in the meantime."""

    def running(self) -> list[Protector]:
        """Return the protectors that are syncing, in the order in which they started."""
        return [each.protector for each in self._running_syncs]

    async def run(self, interval: float) -> NoReturn:
        """Sync every VM once per `interval` seconds, until canceled."""
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(self._discovery_loop(interval))
                group.create_task(self._announcement_loop())
                while True:
                    self._start_next_sync(group, self._vms.values())
                    stagger = interval / (2 * max(1, len(self._vms)))
                    await asyncio.sleep(max(MIN_STAGGER_SECONDS, min(STAGGER_SECONDS, stagger)))
        finally:
            self._remove_vms(self._vms)

    async def sync_all(self) -> dict[LocalVm, Exception | None]:
        """Sync each current VM once. Return each VM's error, or None if its sync succeeded.

        Raises one of `SYNC_ERRORS` if the VMs cannot be listed.
        """
        tasks: dict[LocalVm, asyncio.Task[Exception | None]] = {}
        try:
            await self._refresh_vms(interval=DISCOVERY_INTERVAL_SECONDS)
            async with asyncio.TaskGroup() as group:
                group.create_task(self._announce_waiting_vms())
                while remaining := [entry for key, entry in self._vms.items() if key not in tasks]:
                    if (entry := self._start_next_sync(group, remaining)) is not None:
                        tasks[entry.vm] = self._running_syncs[entry]
                    await asyncio.sleep(MIN_STAGGER_SECONDS)
        finally:
            self._remove_vms(self._vms)
        return {key: task.result() for key, task in tasks.items()}

    async def _discovery_loop(self, interval: float) -> None:
        schedule = SyncSchedule(interval=DISCOVERY_INTERVAL_SECONDS)
        while True:
            delay = DISCOVERY_INTERVAL_SECONDS
            try:
                await self._refresh_vms(interval)
                schedule = SyncSchedule(interval=DISCOVERY_INTERVAL_SECONDS)
            except SYNC_ERRORS as error:
                schedule, delay, should_report = schedule.after_failure(
                    error_message(error), now=asyncio.get_running_loop().time()
                )
                if should_report:
                    self.report(f"cannot list the VMs on this host: {error_message(error)}")
            await asyncio.sleep(delay)

    async def _announcement_loop(self) -> NoReturn:
        while True:
            await asyncio.sleep(STAGGER_SECONDS)
            if not await self._announce_waiting_vms():
                await asyncio.sleep(DISCOVERY_INTERVAL_SECONDS)

    async def _announce_waiting_vms(self) -> bool:
        """Have the receiver list the VMs that wait for their first sync, which may take days.

        Return False if the receiver cannot be reached. The syncs report that.
        """
        for entry in list(self._vms.values()):
            if entry.state.last_attempt_at == NEVER and not await entry.protector.announce():
                return False
        return True

    async def _refresh_vms(self, interval: float) -> None:
        try:
            vms = await self.discover()
            self._remove_vms(set(self._vms) - set(vms))
            for vm in vms:
                if vm not in self._vms:
                    self._vms[vm] = self._add_vm(vm, interval)
        except OSError as error:
            raise from_os_error(error) from error

    def _add_vm(self, vm: LocalVm, interval: float) -> _ProtectedVm:
        cleanup = ExitStack()
        protector = cleanup.enter_context(self.open_protector(vm))
        # A failure must not be attributed to an earlier VM with this name.
        protector.uuid = vm.uuid or None
        now = asyncio.get_running_loop().time()
        state = SyncState(due_at=now)
        # A VM without a digest file has never been synced.
        with suppress(OSError):
            age = time.time() - protector.digest_path.stat().st_mtime
            state = replace(state, last_success_at=now - max(0.0, age), is_slow=False)
        schedule = SyncSchedule(interval=interval)
        return _ProtectedVm(vm=vm, protector=protector, cleanup=cleanup, state=state, schedule=schedule)

    def _remove_vms(self, vms: Collection[LocalVm]) -> None:
        # A running sync fails by itself, because its VM is gone.
        for vm in list(vms):
            self._vms.pop(vm).cleanup.close()

    def _start_next_sync(
        self, group: asyncio.TaskGroup, candidates: Iterable[_ProtectedVm]
    ) -> _ProtectedVm | None:
        """Report stalled syncs, and start the next sync if one is due and a slot is free."""
        now = asyncio.get_running_loop().time()
        for entry in self._running_syncs:
            entry.update_progress(now)
            if entry.state.is_stuck(now) and not entry.stall_reported:
                entry.stall_reported = True
                self.report(
                    f"{entry.vm.name}: the sync has made no progress for {STUCK_AFTER_SECONDS:.0f} s; it "
                    "resumes when the VM's disks and the receiver respond"
                )
        selected = next_to_sync({entry: entry.state for entry in (*candidates, *self._running_syncs)}, now)
        if selected is not None:
            selected.state, selected.stall_reported = selected.state.after_start(now), False
            task = self._running_syncs[selected] = group.create_task(self._sync(selected))
            task.add_done_callback(lambda _: self._running_syncs.pop(selected))
        return selected

    async def _sync(self, entry: _ProtectedVm) -> Exception | None:
        """Sync one VM and schedule its next sync. Return the error, or None on success."""
        loop, before = asyncio.get_running_loop(), entry.schedule
        try:
            await entry.protector.sync()
        except SYNC_ERRORS as error:
            entry.schedule, delay, should_report = before.after_failure(error_message(error), now=loop.time())
            is_transient = isinstance(error, VmUnavailableError) and not isinstance(
                error, UnreadableWhileOffError
            )
            if isinstance(error, NoPointDueError) or (is_transient and before.failures < MAX_SILENT_RETRIES):
                entry.schedule, should_report = replace(before, failures=before.failures + 1), False
            if should_report and entry.vm in self._vms:
                entry.protector.callbacks.on_retry(error_message(error), delay)
            entry.state = entry.state.after_finish(loop.time(), complete=False, delay=delay)
            return error
        entry.schedule, delay = before.after_success(started_at=entry.state.last_attempt_at, now=loop.time())
        entry.state = entry.state.after_finish(loop.time(), complete=True, delay=delay)
        return None
