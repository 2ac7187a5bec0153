"""Execute `dwcp protect --all`, in which one process replicates all VMs on its host."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from typing import Final

from charts_py.contract.program.exit_code import INTERNAL_ERROR
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.cli.shared.program import run_async, user_errors
from dwcp_runtime.cli.shared.single_run import AlreadyRunningError
from dwcp_runtime.cli.shared.watched_transfer import notify
from dwcp_runtime.cli.vms import protect_run
from dwcp_runtime.cli.vms.protect_run import ProtectOptions, ProtectReporter, abbreviate_names
from dwcp_runtime.vms.errors import NoDisksError, VmBusyError, VmUnavailableError
from dwcp_runtime.vms.protect import proxmox
from dwcp_runtime.vms.protect.discovery import (
    LocalVm,
    active_claims,
    claim_vm,
    excluded_disk_patterns,
    is_excluded,
    list_local_vms,
    receiver_id,
    unmatched_patterns,
)
from dwcp_runtime.vms.protect.final_point import FinalPoint
from dwcp_runtime.vms.protect.host_protector import MAX_ACTIVE_SYNCS, HostProtector
from dwcp_runtime.vms.protect.host_resources import exclusive_lock, limit_malloc_arenas
from dwcp_runtime.vms.protect.protector import SYNC_ERRORS, Protector, error_message
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import encode_vm_name

EXIT_CODES_BY_SEVERITY: Final = (
    INTERNAL_ERROR,
    exit_codes.BAD_INPUT,
    exit_codes.REFUSED,
    exit_codes.PROTOCOL,
    exit_codes.NO_SPACE,
    exit_codes.VERIFICATION_FAILED,
    exit_codes.UNREACHABLE,
)
"""Most severe first, which means least likely to be fixed by a retry."""

MAX_THREADS: Final = 500
"""The pool creates threads only on demand."""

EXCLUDED_BY_PATTERN: Final = "matched by --except"


def run(options: ProtectOptions) -> int:
    protect_run.create_state_dir(options.state_dir)
    receiver = options.request.peer
    reason = f"another dwcp protect --all is already replicating this host's VMs to {receiver}"
    limit_malloc_arenas()
    with ExitStack() as stack:
        with user_errors(VmBusyError, into=AlreadyRunningError), user_errors(OSError):
            stack.enter_context(exclusive_lock(f"all-{receiver_id(receiver)}", reason))
        return run_async(_protect(options))


async def _protect(options: ProtectOptions) -> int:
    host: HostProtector
    diverged: set[str] = set()

    @contextmanager
    def protecting(vm: LocalVm) -> Iterator[Protector]:
        vm_options = _options_for_vm(options, vm.name, lambda: len(host.running()))
        with claim_vm(vm.name, options.request.peer, by_name=False, exclusions=vm_options.exclusions):
            digest_file = protect_run.digest_file_for(options, vm.name)
            reporter = ProtectReporter(vm.name, as_json=options.as_json)
            yield protect_run.create_protector(vm_options, digest_file, reporter)
            if reporter.is_diverged:
                diverged.add(vm.name)

    # Use a large pool, because a thread that waits for unresponsive storage is blocked until the storage
    # returns.
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(MAX_THREADS))
    host = HostProtector(discover=VmSelector(options).select, open_protector=protecting, report=notify)
    work = asyncio.ensure_future(host.run(options.interval) if options.interval else host.sync_all())
    try:
        await protect_run.watch(work, options, host.running)
    except SYNC_ERRORS as error:
        notify(f"no recovery points created: {error_message(error)}")
        return protect_run.exit_code_for(error)
    if work.cancelled() or options.interval:
        return protect_run.final_exit_code(work, options)
    return most_severe_exit_code(work.result().values()) or (
        exit_codes.PARTIAL if diverged else exit_codes.OK
    )


def most_severe_exit_code(errors: Iterable[Exception | None]) -> int:
    """Return the exit code of one run over many VMs.

    A VM that is unavailable or has no disks is not a failure.
    """
    codes = {
        protect_run.exit_code_for(each)
        for each in errors
        if each is not None and not isinstance(each, VmUnavailableError | NoDisksError)
    }
    return next((each for each in EXIT_CODES_BY_SEVERITY if each in codes), max(codes, default=exit_codes.OK))


def _options_for_vm(options: ProtectOptions, vm: str, count_syncs: Callable[[], int]) -> ProtectOptions:
    """Return the options for one VM.

    The user's rate and stream limits are shared among all concurrent syncs.
    """
    request = options.request
    low, high = request.streams

    def rate() -> int | None:
        total = request.current_rate_limit()
        return total and max(1, total // max(1, count_syncs()))

    return replace(
        options,
        request=replace(
            request,
            name=vm,
            streams=(max(1, low // MAX_ACTIVE_SYNCS), max(1, high // MAX_ACTIVE_SYNCS)),
            current_rate_limit=rate,
        ),
        excludes=excluded_disk_patterns(vm, options.excludes),
    )


class VmSelector:
    """Selects the VMs to replicate, and reports which VMs it skips and why."""

    def __init__(self, options: ProtectOptions) -> None:
        self._options = options
        self._patterns = options.excludes
        self._receiver = options.request.peer
        self._reported: dict[str, str] | None = None
        """The reason for each skipped VM, by name. None before the first selection."""

    async def select(self) -> list[LocalVm]:
        vms = await list_local_vms()
        receiver = receiver_id(self._receiver)
        separately_protected = {
            each.vm for each in active_claims() if each.by_name and each.receiver == receiver
        }
        skipped = {
            each.name: reason for each in vms if (reason := self._skip_reason(each, separately_protected))
        }
        chosen = [each for each in vms if each.name not in skipped]
        if self._reported is None:
            names = [each.name for each in chosen if each.running]
            notify(
                f"replicating the running VMs on this host to {self._receiver}: "
                f"{abbreviate_names(names) or 'none yet'}"
            )
            for each in unmatched_patterns(self._patterns, [vm.name for vm in vms]):
                notify(f"--except {each} matches no VM on this host")
            unreported = skipped
        else:
            # Do not report new VMs that match a pattern: patterns exist to exclude VMs that come and go.
            unreported = {
                name: reason
                for name, reason in skipped.items()
                if reason != EXCLUDED_BY_PATTERN and self._reported.get(name) != reason
            }
        for reason in sorted(set(unreported.values())):
            notify(
                f"skipping {abbreviate_names([name for name in unreported if unreported[name] == reason])}: "
                f"{reason}"
            )
        self._reported = skipped
        return chosen

    def _skip_reason(self, vm: LocalVm, separately_protected: Collection[str]) -> str | None:
        """Return why the VM is not replicated, or None if it is."""
        name = vm.name
        if is_excluded(name, self._patterns):
            return EXCLUDED_BY_PATTERN
        if name in separately_protected:
            return "already replicated to this receiver by a separate dwcp protect"
        try:
            encode_vm_name(name)
        except PointsError as error:
            return str(error)
        if vm.running:
            return None
        if proxmox.is_proxmox_host():
            return "shut off, and Proxmox VE VMs can be replicated only while they run"
        if not FinalPoint(protect_run.digest_file_for(self._options, name)).was_replicated(vm.uuid):
            # It may be a stale definition of a VM that runs elsewhere, so an administrator has to decide.
            return (
                "shut off since before replication began. To replicate such a VM, run "
                f"`dwcp protect NAME {self._receiver} --once`"
            )
        return None
