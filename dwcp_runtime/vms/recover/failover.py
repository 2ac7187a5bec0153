"""Fails over one VM: restores it from a recovery point, commits the failover and starts it under libvirt.

An interrupted failover is resumed. Its state is stored in `.starts/NAME.json` in the images directory.

Each release ignores the fields that it does not know, such as `skipped` and `disconnected`, which 4.0.0
added.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import time
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from datetime import datetime
from itertools import groupby
from pathlib import Path
from typing import Final, Literal

import msgspec

from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.process.synced_file import write_synced
from dwcp_runtime.vms.errors import (
    CommitUnavailableError,
    DamagedPointError,
    RetryableError,
    StartFailedError,
    VmError,
)
from dwcp_runtime.vms.recover import hypervisor, partial_downloads, point_in_time, script_runner
from dwcp_runtime.vms.recover.hypervisor import Domain
from dwcp_runtime.vms.recover.point_in_time import PointInTime
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recover.selection import Selection, describe_skipped, select
from dwcp_runtime.vms.recovery_models import BootOrderVm
from dwcp_runtime.vms.recovery_points.start_order import matches_any
from dwcp_runtime.vms.recovery_points.store_layout import THIN_SUFFIX, encode_vm_name
from dwcp_runtime.vms.start.autostart import autostart

_STATE_DIR: Final = ".starts"

_LOCK_TIMEOUT_SECONDS: Final = 10.0
"""The processes of a killed run have exited by then."""

Outcome = Literal["answered", "started", "stopped", "failed"]
"""`started`: the VM runs, but has no console or guest agent. `stopped`: the VM was restored but not started,
because it was shut off at its recovery point."""

_MISMATCHED_TWICE: Final = "two downloads did not match their checksums"

_MAX_UNCONFIRMED: Final = 3
"""Stop after this many mismatches that the region does not confirm, because this host may be at fault."""

FAILOVER_ERRORS: Final = (VmError, OSError)


@dataclass(frozen=True, kw_only=True)
class RestoreState:
    """The last restore of a VM that was begun on this host. The field names are part of the file format."""

    format: Literal[1] = 1
    point: str
    start: str
    """The failover ID that the VM gets."""
    folder: str
    """The directory of the VM's disks."""
    is_ready: bool = False
    """True once all disks are downloaded and the domain is defined."""
    stopped: bool = False
    """True if the VM was shut off at the recovery point."""
    autostart: bool = False
    """True if the source VM started when its host booted."""
    point_in_time: datetime | None = None
    """The time with which the recovery point was selected."""
    skipped: Mapping[str, str] = field(default_factory=dict)
    """The newer recovery points that were damaged, each with its damage."""
    disconnected: tuple[str, ...] = ()
    """The isolation that was not restored, for each network interface that was disconnected because of it."""


class VmStorage:
    """The disk directory, state file and lock of one VM, below `images_dir`."""

    def __init__(self, images_dir: Path, vm: BootOrderVm) -> None:
        self._images = images_dir
        self._encoded_name = encode_vm_name(vm.name)
        self._default_dir = images_dir / self._encoded_name
        self._state_file = images_dir / _STATE_DIR / f"{self._encoded_name}.json"

    def read(self) -> RestoreState | None:
        try:
            return msgspec.json.decode(self._state_file.read_bytes(), type=RestoreState)
        except (OSError, ValueError):
            return None

    def disk_dir(self, point: str) -> Path:
        """Return the directory for this recovery point's disks. Any other disks are left untouched."""
        restore_state = self.read()
        is_free = not any(self._default_dir.glob(f"*{THIN_SUFFIX}"))
        if is_free or (
            restore_state is not None
            and (restore_state.point, restore_state.folder) == (point, str(self._default_dir))
        ):
            return self._default_dir
        return self._images / f"{self._encoded_name}.{point}"

    def write(self, restore_state: RestoreState) -> None:
        """Store the state durably. Raises OSError."""
        write_synced(self._state_file, msgspec.json.encode(restore_state))

    @asynccontextmanager
    async def locked(self) -> AsyncIterator[int]:
        """Keep other runs from starting the VM, and yield the lock's descriptor for child processes.

        Raises:
            OSError: The lock file cannot be created.
            StartFailedError: Another run holds the lock.
        """
        self._state_file.parent.mkdir(mode=0o700, exist_ok=True)
        lock = os.open(self._state_file.with_suffix(".lock"), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
        try:
            deadline = time.monotonic() + _LOCK_TIMEOUT_SECONDS
            while not _try_lock(lock):
                if time.monotonic() > deadline:
                    raise StartFailedError("another `dwcp failover` is already starting this VM on this host")
                await asyncio.sleep(0.1)
            yield lock
        finally:
            os.close(lock)


def _try_lock(fd: int) -> bool:
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


@dataclass(frozen=True, kw_only=True)
class FailoverOptions:
    """The options that apply to all VMs of a failover or drill."""

    images_dir: Path
    overrides: Mapping[str, str] = field(default_factory=dict)
    """Query parameters for the region's start script, such as the network."""
    expected_output: str
    boot_timeout: float
    again: bool
    """Also start the VMs that have already been failed over to another host."""
    point_in_time: PointInTime | None = None
    """Use no recovery point after this time, or only the one with this name."""
    boot_stopped: bool = False
    """Also start the VMs that were shut off at their recovery point."""
    allow_uncommitted: bool = False
    """Start a VM even if the region cannot record its failover."""

    def leaves_off(self, selection: Selection) -> bool:
        return selection.stopped and not self.boot_stopped


@dataclass(frozen=True, kw_only=True)
class FailoverResult:
    """The outcome of one VM's failover or drill."""

    selection: Selection
    state: Outcome
    download_seconds: float | None = None
    """How long the download took. None if the disks were already on this host."""
    boot_seconds: float | None = None
    """The time from the VM's start to its first response."""
    responder: str | None = None
    """What responded first: `console` or `agent`."""
    error: str | None = None
    """The reason for a failure."""
    uncommitted: bool = False
    """True if the VM was restored although the region could not record its failover."""
    disconnected: tuple[str, ...] = ()
    """As in `RestoreState`, until the user has connected the interfaces."""

    @property
    def vm(self) -> BootOrderVm:
        return self.selection.vm

    @property
    def is_as_requested(self) -> bool:
        return self.state != "failed" and not self.selection.skipped and not self.disconnected


class VmFailover:
    """The failover of one VM: first `restore` its disks, then `start` it.

    `on_status` receives the current step, and `warn` a message for the operator.
    """

    def __init__(
        self,
        region: RegionClient,
        options: FailoverOptions,
        selection: Selection,
        on_status: Callable[[str], None],
        warn: Callable[[str], None],
    ) -> None:
        self._region = region
        self._options = options
        self.selection = selection
        self._storage = VmStorage(options.images_dir, selection.vm)
        self._on_status = on_status
        self._warn = warn
        self.download_seconds: float | None = None

    @property
    def vm(self) -> BootOrderVm:
        return self.selection.vm

    async def restore(self) -> None:
        """Download and define the VM, unless an earlier run has done so. Raises one of `FAILOVER_ERRORS`."""
        started_at = time.monotonic()
        async with self._storage.locked() as lock:
            domain, restore_state = await find_restored_domain(self._storage, self.vm), self._storage.read()
            if restored := already_restored(self.selection, self._options, domain, restore_state):
                self.selection = restored
                return
            if domain is not None:
                # The domain's disks are incomplete, or date from before the VM ran on another host.
                await hypervisor.undefine(domain)
                # The user may have started that domain, so its disks stay.
                restore_state = None
            await self._restore_with_fallback(lock, restore_state)
        self.download_seconds = time.monotonic() - started_at
        self._on_status("is ready to start")

    async def _restore_with_fallback(self, lock: int, earlier: RestoreState | None) -> None:
        """Download and define the VM. If its recovery point is damaged, continue with the next older one."""
        rejected: dict[str, str] = {}
        while (point := self.vm.point) is not None:
            if self.selection.skipped:
                self._warn(f"{describe_skipped(self.selection.skipped)}; falling back to {point}")
            if earlier is not None and not earlier.is_ready and earlier.point != point:
                await self._discard(earlier.folder, point, lock)
            try:
                await self._restore_point(point, lock)
                return
            except DamagedPointError as error:
                rejected[point] = error.damage
            earlier = self._storage.read()
            self.selection = await select(self._region, self.vm, self._options.point_in_time, rejected)
            if self.vm.point and list(rejected.values()).count(_MISMATCHED_TWICE) >= _MAX_UNCONFIRMED:
                raise RetryableError(
                    f"the downloads of {_MAX_UNCONFIRMED} recovery points did not match their checksums, but "
                    "the region reports no damage. Check this host's disk and memory, or choose an older "
                    f"recovery point with {point_in_time.OPTION}"
                )
        raise RetryableError(no_usable_point_message(self.vm))

    async def _restore_point(self, point: str, lock: int) -> None:
        """Raise DamagedPointError if the recovery point is at fault. Retry a corrupted download once."""
        for _ in range(2):
            try:
                result = await self._run_script(point, lock)
            except RetryableError:
                # The region refuses the script if it has found damage since the point was selected.
                await self._require_intact(point)
                raise
            if result.succeeded:
                return
            if result.mismatched:
                self._on_status("is waiting for the region to verify its disks")
                await self._region.reread(self.vm.name, point)
            if not result.missing:
                await self._require_intact(point)
            if not result.mismatched:
                raise RetryableError(result.message)
            await self._discard(str(self._storage.disk_dir(point)), point, lock, only=result.mismatched)
        raise DamagedPointError(point, _MISMATCHED_TWICE)

    async def _require_intact(self, point: str) -> None:
        if damage := await self._region.damage(self.vm.name, point):
            raise DamagedPointError(point, damage)

    async def _run_script(self, point: str, lock: int) -> script_runner.ScriptResult:
        self._on_status("is downloading its disks")
        directory = self._storage.disk_dir(point)
        overrides = {**self._options.overrides, "folder": str(directory)}
        script = await self._region.get_start_script(self.vm.name, point, overrides)
        limit = self._options.point_in_time
        restore_state = RestoreState(
            point=script.point,
            start=script.start,
            folder=str(directory),
            stopped=self.selection.stopped,
            autostart=bool(autostart(await self._region.record(self.vm.name, point))),
            point_in_time=limit if isinstance(limit, datetime) else None,
            skipped=dict(self.selection.skipped),
            disconnected=script.disconnected,
        )
        self._storage.write(restore_state)
        result = await script_runner.run(script.commands, lock=lock, until=script_runner.Stage.DEFINED)
        if result.succeeded:
            self._storage.write(replace(restore_state, is_ready=True))
        return result

    async def _discard(self, directory: str, point: str, lock: int, *, only: Sequence[str] = ()) -> None:
        record = await self._region.record(self.vm.name, point)
        await partial_downloads.discard(directory, self.vm.name, record, lock=lock, only=only)

    async def start(self) -> FailoverResult:
        """Start the VM unless it is running, and wait for it to boot. Raises one of `FAILOVER_ERRORS`."""
        async with self._storage.locked():
            domain = await self._require_domain()
            is_new, restore_state = not domain.is_on, self._storage.read()
            # Commit first, because the region knows whether the VM has failed over elsewhere since.
            was_committed = _is_committed(self.vm, domain)
            is_committed = was_committed or await self._commit(domain, restore_state)
            disconnected = restore_state.disconnected if restore_state and domain.has_link_down else ()
            if is_new and self._options.leaves_off(self.selection):
                return FailoverResult(
                    selection=self.selection,
                    state="stopped",
                    download_seconds=self.download_seconds,
                    uncommitted=not is_committed,
                    disconnected=disconnected,
                )
            autostarts = (
                restore_state is not None
                and restore_state.autostart
                and restore_state.start == domain.failover_ids[-1]
            )
            # Only after the commit, or a reboot of this host could start a second instance.
            if autostarts and is_committed and (is_new or not was_committed):
                await hypervisor.enable_autostart(domain)
            if is_new:
                self._on_status("is starting")
                await hypervisor.start(domain)
                domain = await self._require_domain()
        self._on_status("is booting")
        started_at = time.monotonic()
        responder = await hypervisor.wait_for_boot(
            domain, expected=self._options.expected_output, timeout=self._options.boot_timeout, is_new=is_new
        )
        boot_seconds = None if responder is None else time.monotonic() - started_at
        state: Outcome = "started" if responder is None else "answered"
        return FailoverResult(
            selection=self.selection,
            state=state,
            download_seconds=self.download_seconds,
            boot_seconds=boot_seconds,
            responder=responder,
            uncommitted=not is_committed,
            disconnected=disconnected,
        )

    async def _commit(self, domain: Domain, restore_state: RestoreState | None) -> bool:
        """Commit the failover. Return False if the region cannot record it and the options allow that."""
        point = None if restore_state is None else restore_state.point
        try:
            await self._region.commit_failover(self.vm.name, point, domain.failover_ids[-1])
        except CommitUnavailableError as error:
            if not self._options.allow_uncommitted:
                raise RetryableError(f"{error}. To start the VM anyway, add --allow-uncommitted") from None
            self._warn(
                f"the failover is not committed: {error}. Keep the source VM off, do not fail this VM over "
                "to another host, and run this command again when the region can record the failover"
            )
            return False
        return True

    async def _require_domain(self) -> Domain:
        if (domain := await find_restored_domain(self._storage, self.vm)) is None:
            raise RetryableError("the VM was removed from libvirt during the failover")
        return domain


async def find_restored_domain(storage: VmStorage, vm: BootOrderVm) -> Domain | None:
    """Return the domain that a failover of this VM has created on this host, if there is one."""
    failover_ids = {known.start for known in (storage.read(), vm.takeover) if known is not None}
    return match_domain(vm, await hypervisor.list_domains(), failover_ids)


def filter_vms(vms: Iterable[BootOrderVm], only: Sequence[str]) -> list[BootOrderVm]:
    """Return the VMs that match one of the patterns in `only`, or all VMs if it is empty."""
    return [each for each in vms if not only or matches_any(only, (each.name, each.called))]


def boot_groups(vms: Iterable[BootOrderVm]) -> list[list[BootOrderVm]]:
    """Return the VMs by boot group, in boot order. The VMs of one group start together."""
    ordered = sorted(vms, key=lambda each: (each.group, each.name))
    return [list(members) for _, members in groupby(ordered, key=lambda each: each.group)]


def match_domain(
    vm: BootOrderVm, domains: Iterable[Domain], failover_ids: Collection[str | None]
) -> Domain | None:
    """Return the VM's domain, if one of these failovers created it.

    Neither the name nor the failover ID is sufficient alone: a clone has the failover ID of its original.
    """
    for domain in domains:
        is_same_vm = domain.uuid == vm.uuid or domain.name == vm.called
        if is_same_vm and domain.failover_ids and domain.failover_ids[-1] in failover_ids:
            return domain
    return None


def already_restored(
    selection: Selection, options: FailoverOptions, domain: Domain | None, restore_state: RestoreState | None
) -> Selection | None:
    """Return the recovery point from which an earlier run restored the VM, or None if it must be restored.

    No I/O. Raises RetryableError if the VM cannot or may not be restored.
    """
    vm = selection.vm
    if domain is not None and is_ready(vm, domain, restore_state):
        ours = (
            restore_state
            if restore_state is not None and restore_state.start == domain.failover_ids[-1]
            else None
        )
        source = ours or vm.takeover
        if source is None:
            return selection
        same_request = ours is not None and ours.point_in_time == options.point_in_time
        if options.point_in_time is None or source.point == vm.point or same_request:
            earlier = ours or selection
            return selection.resumed_from(source.point, stopped=earlier.stopped, skipped=earlier.skipped)
        if vm.point is not None and (domain.is_on or not options.again):
            raise RetryableError(
                f"this host has already restored the VM from recovery point {source.point}. To go to "
                f"{vm.point} instead, make sure that the VM is off and add --again. Its current disks "
                "are kept"
            )
    if vm.point is None:
        raise RetryableError(no_usable_point_message(vm))
    if domain is None and vm.takeover is not None and not options.again:
        raise RetryableError(active_elsewhere_message(vm))
    return None


def no_usable_point_message(vm: BootOrderVm) -> str:
    return f"the VM has no usable recovery point: {vm.why}"


def is_ready(vm: BootOrderVm, domain: Domain, restore_state: RestoreState | None) -> bool:
    """Return whether the VM is running, or can be started from its disks on this host."""
    if _is_committed(vm, domain):
        return True
    is_complete = restore_state is not None and restore_state.is_ready
    if domain.is_on:
        # The start script may create the domain paused before its disks are complete.
        return is_complete or not domain.is_paused
    return restore_state is not None and is_complete and restore_state.point == vm.point


def _is_committed(vm: BootOrderVm, domain: Domain) -> bool:
    """Return whether the region has committed the failover to this domain."""
    return vm.takeover is not None and vm.takeover.start == domain.failover_ids[-1]


def active_elsewhere_message(vm: BootOrderVm) -> str:
    failover = vm.takeover
    assert failover is not None
    since = f"{failover.at:%Y-%m-%dT%H:%M:%SZ}"
    return (
        f"{failover.by} failed this VM over to another host at {since}. If that instance is off too, use "
        "--again"
    )


def describe_error(error: Exception) -> str:
    if isinstance(error, OSError) and error.filename:
        return escape_line(f"{error.filename}: {error.strerror}")
    return escape_line(str(error))
