"""Execute `dwcp protect` for one VM: build its `Protector`, run it, and report each recovery point.

`protect_all.py` uses the same functions for each VM on the host.
"""

from __future__ import annotations

import asyncio
import json
import os
import platform
import time
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

from blake3 import blake3

from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import format_size
from dwcp_runtime.cli.shared import console, exit_codes, progress_line, watched_transfer
from dwcp_runtime.cli.shared.program import run_async, user_errors
from dwcp_runtime.cli.shared.quantities import format_duration
from dwcp_runtime.cli.shared.watched_transfer import notify
from dwcp_runtime.transport.connection.channel import describe_os_error
from dwcp_runtime.transport.connection.dial import Dial
from dwcp_runtime.transport.progress import Progress
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.errors import PermanentError, VmBusyError, VmError
from dwcp_runtime.vms.protect import certificate_renewal, proxmox, state_directory
from dwcp_runtime.vms.protect.discovery import (
    WHOLE_VM_VARIABLE,
    Exclusions,
    active_claims,
    claim_vm,
    list_local_vms,
    with_claimed_exclusions,
)
from dwcp_runtime.vms.protect.disk_source import DigestCache
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.libvirt import LibvirtVm
from dwcp_runtime.vms.protect.point_in_time import PointInTimeView, ReplicationSource
from dwcp_runtime.vms.protect.protector import (
    SYNC_ERRORS,
    Protector,
    ReplicationSettings,
    SyncCallbacks,
    SyncResult,
    error_message,
)
from dwcp_runtime.vms.protect.proxmox import ProxmoxVm
from dwcp_runtime.vms.protect.qemu import QemuVm
from dwcp_runtime.vms.protect.stopped_domain import DomainWithFinalPoint
from dwcp_runtime.vms.protect.tracking_check import Mismatch
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.state_files import TPM
from dwcp_runtime.vms.recovery_points.store_layout import encode_vm_name
from dwcp_runtime.vms.recovery_points.vm_config import excluded_disks, unreplicated_disks

PROGRESS_INTERVAL_SECONDS: Final = 300.0
"""Interval between log lines about a sync that is in progress."""


BUSY_RETRIES: Final = 30
BUSY_RETRY_INTERVAL_SECONDS: Final = 2.0

UNPROTECTED_CHECK_DELAY_SECONDS: Final = 15.0
"""When a host boots, the services that replicate its other VMs need time to start, too."""

RECENT_SYNC_SECONDS: Final = 25 * 3600.0
"""A VM counts as protected for this long after a sync, because `--once` may be run daily."""

MAX_LISTED_NAMES: Final = 20


@dataclass(frozen=True, kw_only=True)
class ProtectOptions:
    request: SendRequest
    """How recovery points are sent. Its name is the VM's name, or empty with `--all`."""
    dial: Dial
    qmp: Path | None
    interval: float | None
    """Seconds between syncs, or None to create a single recovery point."""
    keep: int | None
    """None if the VM keeps the retention that it has."""
    state_dir: Path
    as_json: bool
    once_interval: float | None = None
    """With `--once`: the seconds between two runs, if the user has specified them."""
    compare_all: bool = False
    without_tpm: bool = False
    allow_plaintext: bool = False
    excludes: Sequence[str] = ()
    """Patterns to exclude: disks for a single VM, or VMs and `NAME:DISK` with `--all`."""
    tls: Path | None = None
    """The directory with this host's certificate, which is renewed while the command runs."""

    @property
    def exclusions(self) -> Exclusions:
        """Meaningful only in the options of a single VM."""
        return Exclusions(disks=tuple(self.excludes), tpm=self.without_tpm)


def run(options: ProtectOptions) -> int:
    with user_errors(PointsError):
        digest_file = digest_file_for(options, options.request.name)
    create_state_dir(options.state_dir)
    if options.qmp is not None:
        digest_file = socket_digest_file(digest_file, options.qmp)
    elif options.interval is None and WHOLE_VM_VARIABLE not in os.environ:
        options = _with_exclusions_of_service(options)
    return run_async(_protect(options, digest_file))


def _with_exclusions_of_service(options: ProtectOptions) -> ProtectOptions:
    with user_errors(OSError):
        claims = active_claims()
    excluded = with_claimed_exclusions(
        options.exclusions, claims, vm=options.request.name, receiver=options.request.peer
    )
    return replace(options, excludes=excluded.disks, without_tpm=excluded.tpm)


def create_state_dir(directory: Path) -> None:
    try:
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    except OSError as error:
        raise UserError(
            f"cannot write to {directory}: {describe_os_error(error)}; pass another directory with --state"
        ) from error


def digest_file_for(options: ProtectOptions, vm: str) -> Path:
    """Return the path of the VM's block digest file. Raise PointsError for an invalid VM name."""
    return state_directory.digest_file(options.state_dir, vm, options.request.peer)


def socket_digest_file(digest_file: Path, socket: Path) -> Path:
    """Return the digest file of the VM behind a QMP socket.

    A VM behind another socket may have the same name.
    """
    return digest_file.with_name(f"{digest_file.name}@{blake3(bytes(socket.absolute())).hexdigest(4)}")


async def _protect(options: ProtectOptions, digest_file: Path) -> int:
    reporter = ProtectReporter(options.request.name, as_json=options.as_json)
    protector = create_protector(options, digest_file, reporter)
    work = asyncio.ensure_future(
        protector.run(options.interval) if options.interval else _sync_once(protector)
    )
    with ExitStack() as stack:
        if options.interval and options.qmp is None:
            stack.enter_context(
                registered_as_protected(
                    options.request.name, options.request.peer, options.state_dir, options.exclusions
                )
            )
        try:
            await watch(work, options, lambda: [protector])
        except SYNC_ERRORS as error:
            return reporter.fail(error)
    if reporter.is_diverged and not work.cancelled():
        return exit_codes.PARTIAL
    return final_exit_code(work, options)


async def watch(
    work: Awaitable[object], options: ProtectOptions, running: Callable[[], Sequence[Protector]]
) -> None:
    """Wait for `work`, while renewing this host's certificate and showing the `running` syncs' progress.

    Raises any of the `SYNC_ERRORS` that `work` raises.
    """

    def progress() -> Iterator[Progress]:
        return (current for each in running() if (current := each.progress()))

    def periodic_lines() -> str:
        # These lines are for logs, because the initial sync of a large VM may take a day.
        long_running = [each for each in progress() if each.elapsed >= PROGRESS_INTERVAL_SECONDS]
        due = [
            each
            for each in long_running
            if each.elapsed % PROGRESS_INTERVAL_SECONDS < watched_transfer.LINE_INTERVAL_SECONDS
        ]
        return "\n".join(map(progress_line.line, due))

    async with certificate_renewal.auto_renew(options.tls, options.dial, options.request.peer, notify):
        await watched_transfer.watch(
            work,
            bar=lambda width: next((progress_line.bar(each, width=width) for each in progress()), ""),
            line=periodic_lines,
        )


async def _sync_once(protector: Protector) -> None:
    """Create one recovery point.

    Retry while the VM is busy, because a service's sync usually finishes soon.
    """
    for _ in range(BUSY_RETRIES):
        with suppress(VmBusyError):
            await protector.sync()
            return
        await asyncio.sleep(BUSY_RETRY_INTERVAL_SECONDS)
    await protector.sync()


def final_exit_code(work: asyncio.Future[Any], options: ProtectOptions) -> int:
    if work.cancelled():
        return exit_codes.STOPPED if options.interval else exit_codes.INTERRUPTED
    return exit_codes.OK


def create_protector(options: ProtectOptions, digest_file: Path, reporter: ProtectReporter) -> Protector:
    """Return the protector of the VM that `options.request` names."""
    interval = options.interval or options.once_interval
    return Protector(
        _create_disk_source(options, FinalPoint(digest_file, force=options.compare_all)),
        ReplicationSettings(
            vm=options.request.name,
            host=platform.node(),
            every_seconds=round(interval) if interval else None,
            keep=options.keep,
        ),
        options.request,
        dial=options.dial,
        digest_path=digest_file,
        callbacks=SyncCallbacks(
            on_start=reporter.on_started,
            on_complete=reporter.on_completed,
            on_retry=reporter.on_retry if options.interval else reporter.on_failure,
            on_mismatch=reporter.on_mismatch,
            on_notice=reporter.on_notice,
        ),
        compare_all=options.compare_all,
    )


def _create_disk_source(options: ProtectOptions, final: FinalPoint) -> ReplicationSource:
    """Return the VM's adapter for its hypervisor: plain QEMU, Proxmox VE or libvirt."""
    vm, receiver = options.request.name, options.request.peer
    key = state_directory.bitmap_key(vm, receiver)
    if options.qmp is not None:
        return QemuVm(
            path=options.qmp,
            key=key,
            scratch=options.state_dir,
            allow_plaintext=options.allow_plaintext,
            final=final,
        )
    if proxmox.is_proxmox_host():
        return ProxmoxVm(
            vm,
            key=key,
            scratch=options.state_dir,
            excluded_disks=options.excludes,
            allow_plaintext=options.allow_plaintext,
        )
    running = LibvirtVm(
        vm,
        key=key,
        excluded_disks=options.excludes,
        exclude_tpm=options.without_tpm,
        allow_plaintext=options.allow_plaintext,
        known_keys=lambda: state_directory.bitmap_keys(options.state_dir, receiver),
    )
    return DomainWithFinalPoint(running, final)


class ProtectReporter:
    """Prints the replication events of one VM. A persistent condition is reported only when it begins."""

    def __init__(self, vm: str, *, as_json: bool) -> None:
        self._vm = vm
        self._as_json = as_json
        self._last_diverged_message: str | None = None
        self._retention_fits = True
        self._reported_notices: Sequence[str] = ()

    @property
    def is_diverged(self) -> bool:
        """Whether the receiver has set the last recovery point aside, so that no failover would use it."""
        return self._last_diverged_message is not None

    def on_started(self, view: PointInTimeView, memory: DigestCache) -> None:
        persistent = list(_persistent_notices(view))
        notices = [
            *_sync_notices(view, memory),
            *(each for each in persistent if each not in self._reported_notices),
        ]
        self._reported_notices = persistent
        for each in notices:
            self.on_notice(each)

    def on_notice(self, message: str) -> None:
        notify(f"{self._vm}: {message}")

    def on_mismatch(self, mismatch: Mismatch) -> None:
        notify(f"{self._vm}: warning: {mismatch}")

    def on_completed(self, result: SyncResult) -> None:
        record = result.record
        diverged_note = "" if result.diverged_reason is None else " but was stored as diverged"
        notify(
            f"{record.vm}: recovery point {record.point_name} is complete{diverged_note}: "
            f"{format_size(result.dirty_bytes)} compared, {format_size(result.progress.wire)} sent, "
            f"replication lag {result.age:.1f} s"
        )
        divergence = None if result.diverged_reason is None else diverged_message(result.diverged_reason)
        if divergence != self._last_diverged_message and divergence is not None:
            notify(f"{record.vm}: {divergence}")
        self._last_diverged_message = divergence
        cost = result.retention_cost
        fits = cost is None or cost.fits
        if cost is not None and (fits or self._retention_fits):
            notify(f"{record.vm}: {'' if fits else 'warning: '}{cost.describe(format_size)}")
        self._retention_fits = fits
        self._print_json(
            point=record.point_name,
            instant=record.instant.isoformat(timespec="milliseconds"),
            age=round(result.age, 3),
            seconds=round(result.seconds, 3),
            stopped=record.stopped,
            frozen=record.frozen,
            not_frozen_why=record.not_frozen_why,
            disks={disk.name: disk.size for disk in record.disks},
            left_out=excluded_disks(record),
            compared=result.dirty_bytes,
            sent=result.progress.wire,
            late=divergence,
            error=None,
        )

    def on_retry(self, reason: str, delay: float) -> None:
        notify(f"{self._vm}: no recovery point created: {reason}; retrying in {format_duration(delay)}")
        self._print_json(point=None, error=reason)

    def on_failure(self, reason: str, _delay: float = 0) -> None:
        notify(f"{self._vm}: no recovery point created: {reason}")
        self._print_json(point=None, error=reason)

    def fail(self, error: Exception) -> int:
        self.on_failure(error_message(error))
        return exit_code_for(error)

    def _print_json(self, **fields: Any) -> None:
        if self._as_json:
            console.out(json.dumps({"vm": self._vm, **fields}))


def exit_code_for(error: Exception) -> int:
    """Return the exit code for one of the `SYNC_ERRORS`."""
    if isinstance(error, DwcpError):
        return exit_codes.for_error(error)
    return exit_codes.BAD_INPUT if isinstance(error, PermanentError) else exit_codes.UNREACHABLE


def diverged_message(reason: str) -> str:
    """Return the receiver's reason for storing a recovery point as diverged, with advice on what to do."""
    return (
        f"{reason}, so the writes of this instance will be lost. Shut down this instance and stop "
        "replicating it. To keep this instance instead, stop the other one and send DELETE to "
        "/v1/vms/NAME/takeover in the receiver's region"
    )


def _sync_notices(view: PointInTimeView, memory: DigestCache) -> Iterator[str]:
    """Yield the notices that apply to this sync only."""
    tracked = [each for each in view.disks if each.supports_bitmaps]
    changes_unknown = [each.name for each in tracked if each.dirty_context is None]
    is_offline = view.check_unchanged is not None
    if view.stopped or is_offline:
        yield "the VM is not running; creating its final recovery point"
    if memory.checkpoint_id is None:
        yield "starting the initial sync of all disks"
        if view.hypervisor == "libvirt" and tracked and not is_offline:
            yield (
                "before you run `virsh snapshot-revert`, delete the VM's checkpoints that start with "
                "dwcp-; otherwise the revert fails and leaves the VM shut off"
            )
    elif changes_unknown:
        yield (
            f"the changed blocks of {', '.join(changes_unknown)} are unknown, for example after a restart, "
            "an upgrade, or a change of disk or backing file. Reading all blocks and sending those that "
            "differ"
        )


def _persistent_notices(view: PointInTimeView) -> Iterator[str]:
    """Yield the notices that apply to every recovery point of the VM."""
    replicated = frozenset(each.name for each in view.disks)
    if excluded := unreplicated_disks(view.hypervisor, view.definition, replicated):
        yield f"excluding disk{'s' * (len(excluded) > 1)} {', '.join(excluded)}"
    if untracked := [each.name for each in view.disks if not each.supports_bitmaps]:
        reason = (
            "libvirt tracks changed blocks only on writable qcow2 disks, and not on those with `compat: 0.10`"
            if view.hypervisor == "libvirt"
            else "the writes of other VMs to a shared disk are not tracked"
        )
        yield f"every sync reads {', '.join(untracked)} in full, because {reason}"
    if view.not_frozen_reason:
        yield (
            "recovery points are only crash-consistent, because the file systems were not quiesced: "
            f"{view.not_frozen_reason}"
        )
    for each in view.firmware_state.missing:
        yield f"recovery points do not include {each}"
    if TPM in view.firmware_state.contents:
        yield (
            "recovery points include the TPM state, so anyone who can read them can unlock TPM-bound "
            "disks. Store them on an encrypted volume, or exclude the TPM state with --without-tpm"
        )


@contextmanager
def registered_as_protected(
    vm: str, receiver: str, state_dir: Path, exclusions: Exclusions
) -> Iterator[None]:
    """Register that this process replicates the VM, so that other `dwcp protect` processes can see it.

    After a delay, warn once about running VMs that no process replicates.
    """
    with ExitStack() as stack:
        with suppress(OSError):
            stack.enter_context(claim_vm(vm, receiver, by_name=True, exclusions=exclusions))
        warning_task = asyncio.ensure_future(_warn_about_unprotected(receiver, state_dir))
        stack.callback(warning_task.cancel)
        yield


async def _warn_about_unprotected(receiver: str, state_dir: Path) -> None:
    await asyncio.sleep(UNPROTECTED_CHECK_DELAY_SECONDS)
    with suppress(VmError, OSError):
        names = [each.name for each in await list_local_vms() if each.running]
        unprotected_names = find_unprotected(names, {each.vm for each in active_claims()}, state_dir)
        if unprotected_names:
            notify(
                f"these running VMs are not replicated: {abbreviate_names(unprotected_names)}; to replicate "
                f"every VM, run `dwcp protect --all {receiver}`"
            )


def find_unprotected(names: Sequence[str], protected: Collection[str], state_dir: Path) -> list[str]:
    """Return the VMs that no process replicates now, and that have no recent sync in this state directory."""
    return [each for each in names if each not in protected and not _synced_recently(each, state_dir)]


def _synced_recently(vm: str, state_dir: Path) -> bool:
    with suppress(PointsError):
        digest_files = state_dir.glob(f"{encode_vm_name(vm)}@*")
        return any(each.stat().st_mtime > time.time() - RECENT_SYNC_SECONDS for each in digest_files)
    return False


def abbreviate_names(names: Sequence[str]) -> str:
    more = len(names) - MAX_LISTED_NAMES
    return ", ".join(names[:MAX_LISTED_NAMES]) + (f" and {more} others" if more > 0 else "")
