"""Execute `dwcp failover`: select the recovery points, start the VMs in boot order, and print the results.

The same code runs a real failover, a test failover (`--drill`) and a dry run.
"""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from charts_py.contract.program.terminal import escape_line
from charts_py.contract.program.wording import align_columns
from dwcp_runtime.cli.shared import console, exit_codes, watched_transfer
from dwcp_runtime.cli.shared.quantities import format_duration
from dwcp_runtime.vms.errors import PermanentError, RetryableError, TokenRejectedError, VmError
from dwcp_runtime.vms.protect.host_resources import run_if_killed
from dwcp_runtime.vms.protect.virsh import PROGRAM
from dwcp_runtime.vms.recover import hypervisor
from dwcp_runtime.vms.recover.drill import DrillVm, drill_environment
from dwcp_runtime.vms.recover.failover import (
    FAILOVER_ERRORS,
    FailoverOptions,
    FailoverResult,
    VmFailover,
    boot_groups,
    describe_error,
    filter_vms,
)
from dwcp_runtime.vms.recover.preflight import MAX_CONCURRENT_CHECKS, check_host
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recover.sandbox_boot import RESPONDER_LABELS
from dwcp_runtime.vms.recover.selection import (
    Selection,
    describe_skipped,
    resolve_conflicts,
    select,
    skipped_as_json,
)
from dwcp_runtime.vms.recovery_models import BootOrderVm

SKIPPED_BY_STRICT: Final = "skipped because a VM in an earlier group failed and --strict is set"
_NOT_STARTED_NOTE: Final = "restored but not started, because it was shut off at its recovery point"


@dataclass(frozen=True, kw_only=True)
class RecoverOptions:
    api: str
    token: str
    only: tuple[str, ...]
    settings: FailoverOptions
    parallelism: int
    strict: bool
    dry_run: bool
    scratch: Path | None
    """The directory for the disks of a test failover, or None for a real failover."""
    as_json: bool
    needs_confirmation: bool
    """Whether the user still has to confirm at the terminal that the source VMs are off."""


def run(options: RecoverOptions) -> int:
    try:
        if options.scratch is None and (reason := _host_problem(options.settings.images_dir)):
            return console.fail(f"dwcp: {reason}")
        if options.needs_confirmation and not _confirm_sources_off(
            asyncio.run(_fetch_selections(options)), options.settings
        ):
            return console.fail("dwcp: nothing was started")
        return asyncio.run(recover(options))
    except VmError as error:
        return _report_failure(error)
    except OSError as error:
        return console.fail(escape_line(f"dwcp: {error.filename}: {error.strerror}"))


def _host_problem(images: Path) -> str | None:
    """Return why libvirt cannot start VMs on this host, or None.

    Raises:
        OSError: The `images` directory cannot be created.
    """
    if shutil.which(PROGRAM) is None:
        return (
            f"{PROGRAM} is not installed; run this command on the host that will run the VMs (Debian "
            "packages: libvirt-daemon-system and libvirt-clients)"
        )
    # On a new host, libvirt's default directory may not exist yet.
    images.mkdir(mode=0o711, parents=True, exist_ok=True)
    if not os.access(images, os.W_OK):
        return f"cannot write to {images}; run this command as root, or pass another directory with --folder"
    return None


def _report_failure(error: VmError) -> int:
    console.err(escape_line(f"dwcp: {error}"))
    codes = {TokenRejectedError: exit_codes.REFUSED, PermanentError: exit_codes.PARTIAL}
    return codes.get(type(error), exit_codes.UNREACHABLE)


async def _fetch_selections(options: RecoverOptions) -> list[Selection]:
    async with RegionClient(options.api, options.token) as region:
        return await _select_points(region, options)


async def _select_points(region: RegionClient, options: RecoverOptions) -> list[Selection]:
    """Select a recovery point for each requested VM. Raise `VmError` if no VM matches."""
    slots = asyncio.Semaphore(MAX_CONCURRENT_CHECKS)

    async def select_point(vm: BootOrderVm) -> Selection:
        async with slots:
            return await select(region, vm, options.settings.point_in_time)

    if vms := filter_vms(await region.list_vms(), options.only):
        selections = await asyncio.gather(*map(select_point, vms))
        # Each VM of a test failover has a QEMU of its own, so names and UUIDs cannot conflict.
        return selections if options.scratch is not None else resolve_conflicts(selections)
    filter_note = f" that match {' or '.join(options.only)}" if options.only else ""
    raise RetryableError(f"{options.api} has no recovery points for any VMs{filter_note}")


def _confirm_sources_off(selections: Sequence[Selection], settings: FailoverOptions) -> bool:
    """Print the plan, and return whether the user confirms that the source VMs are off."""
    console.err("\n".join(plan_table(selections, settings)))
    console.err(
        "\nThe source VMs must be shut down, or cut off from power and network. Two running instances of a "
        "VM would have the same addresses, and their data would diverge.\nAre all source VMs off? Type "
        "yes: ",
        end="",
    )
    return sys.stdin.readline().strip().lower() == "yes"


async def recover(options: RecoverOptions) -> int:
    """Run the failover while showing its progress, and return the exit code."""
    failover = _Failover(options)
    work = asyncio.ensure_future(failover.run_and_report())
    await watched_transfer.watch(
        work, bar=lambda width: failover.status_line()[:width], line=failover.status_line
    )
    return exit_codes.INTERRUPTED if work.cancelled() else work.result()


class _Failover:
    """One run of `dwcp failover`, with the state that its progress line shows."""

    def __init__(self, options: RecoverOptions) -> None:
        self._options = options
        self._started = time.monotonic()
        self._activities: dict[str, str] = {}
        """The current activity of each VM, by name."""
        self._total = 0
        self._finished = 0

    async def run_and_report(self) -> int:
        """Run the failover, print the results, and return the exit code."""
        try:
            return await self._run()
        except VmError as error:
            return _report_failure(error)

    async def _run(self) -> int:
        options = self._options
        async with RegionClient(options.api, options.token) as region:
            selections = await _select_points(region, options)
            self._total = len(selections)
            for selection in selections:
                if selection.clock_warning:
                    watched_transfer.notify(f"{selection.vm.name}: warning: {selection.clock_warning}")
            if options.scratch is None:
                # A libvirt failure affects all VMs, so report it once.
                try:
                    await hypervisor.list_domains()
                except FAILOVER_ERRORS as error:
                    return console.fail(f"dwcp: cannot query libvirt: {describe_error(error)}")
            if options.dry_run:
                return self._print_dry_run(selections, await check_host(region, options.settings, selections))
            if options.scratch is not None:
                return await self._drill(region, selections, options.scratch)
            return self._print_results(
                await self._start_all(selections, partial(self._create_recovery, region)), "running"
            )

    def _create_recovery(self, region: RegionClient, selection: Selection) -> VmFailover:
        name = selection.vm.name
        return VmFailover(
            region,
            self._options.settings,
            selection,
            on_status=partial(self._set_activity, name),
            warn=lambda message: watched_transfer.notify(f"{name}: warning: {message}"),
        )

    async def _start_all(
        self, selections: Sequence[Selection], create_job: Callable[[Selection], VmFailover | DrillVm]
    ) -> list[FailoverResult]:
        """Fetch the disks of several VMs at a time, and start the VMs group by group as their disks arrive.

        A VM that fails does not block the others. With `strict`, the groups after its own are not started.
        """
        slots = asyncio.Semaphore(self._options.parallelism)

        async def fetch(job: VmFailover | DrillVm) -> None:
            async with slots:
                await job.restore()

        def failed(job: VmFailover | DrillVm, reason: str) -> FailoverResult:
            return FailoverResult(
                selection=job.selection, state="failed", download_seconds=job.download_seconds, error=reason
            )

        async def start(job: VmFailover | DrillVm, fetched: asyncio.Task[None]) -> FailoverResult:
            try:
                await fetched
                attempt = await job.start()
            except FAILOVER_ERRORS as error:
                attempt = failed(job, describe_error(error))
            self._report_attempt(attempt)
            return attempt

        # Slots are granted in request order, so the disks are fetched in boot order.
        all_groups = [
            [(job := create_job(each), asyncio.create_task(fetch(job))) for each in group]
            for group in _in_boot_order(selections)
        ]
        outcomes: list[FailoverResult] = []
        try:
            for group in all_groups:
                if self._options.strict and any(each.state == "failed" for each in outcomes):
                    outcomes += [failed(job, SKIPPED_BY_STRICT) for job, _ in group]
                else:
                    outcomes += await asyncio.gather(*(start(*each) for each in group))
        finally:
            tasks = [fetched for group in all_groups for _, fetched in group]
            for each in tasks:
                each.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        return outcomes

    async def _drill(self, region: RegionClient, selections: Sequence[Selection], scratch: Path) -> int:
        options = self._options
        with (
            TemporaryDirectory(prefix="dwcp-drill-", dir=scratch) as name,
            run_if_killed(["rm", "-rf", name]),
        ):
            async with drill_environment(region, selections, Path(name), options.settings) as drill_site:
                outcomes = await self._start_all(
                    selections,
                    lambda each: DrillVm(region, drill_site, each, partial(self._set_activity, each.vm.name)),
                )
                seconds = time.monotonic() - self._started
        code = self._print_results(outcomes, "booted")
        # Only a test of all VMs at their latest recovery points shows that a failover would work today.
        if not options.only and options.settings.point_in_time is None:
            booted = sum(each.state == "answered" and each.is_as_requested for each in outcomes)
            tested = booted + sum(not each.is_as_requested for each in outcomes)
            await region.report_drill(vm_count=tested, booted_count=booted, seconds=seconds)
        return code

    def _set_activity(self, name: str, activity: str) -> None:
        self._activities[name] = activity

    def _report_attempt(self, attempt: FailoverResult) -> None:
        name = attempt.vm.name
        self._activities.pop(name, None)
        self._finished += 1
        watched_transfer.notify(f"{name}: {describe_attempt(attempt)}")

    def status_line(self) -> str:
        elapsed = format_duration(time.monotonic() - self._started)
        activities = ", ".join(f"{name} {activity}" for name, activity in self._activities.items())
        return escape_line(
            f"dwcp: {self._finished} of {self._total} VMs finished after "
            f"{elapsed}{activities and f'; {activities}'}"
        )

    def _print_results(self, outcomes: Sequence[FailoverResult], verb: str) -> int:
        seconds = time.monotonic() - self._started
        counts = Counter(each.state for each in outcomes)
        if self._options.as_json:
            result = {"seconds": round(seconds, 1), "machines": [attempt_as_json(each) for each in outcomes]}
            console.out(json.dumps(result))
        else:
            console.out("\n".join(outcomes_table(outcomes)))
            started = len(outcomes) - counts["failed"] - counts["stopped"]
            stopped_note = (
                f"; {counts['stopped']} left off (use --boot-stopped to start them)"
                if counts["stopped"]
                else ""
            )
            restored = [each.selection for each in outcomes if each.state != "failed"]
            console.out(
                f"{started} of {len(outcomes)} VMs {verb} after {format_duration(seconds)}{stopped_note}"
                f"{_fallback_note(restored)}"
            )
        return exit_codes.OK if all(each.is_as_requested for each in outcomes) else exit_codes.PARTIAL

    def _print_dry_run(self, selections: Sequence[Selection], missing: Mapping[str, Sequence[str]]) -> int:
        if not self._options.as_json:
            console.out("\n".join(plan_table(selections, self._options.settings)))
        if self._options.as_json:
            missing_json = [
                {"what": requirement, "machines": list(names)} for requirement, names in missing.items()
            ]
            names = [each.vm.name for each in selections]
            plan = [_selection_as_json(each) for each in selections]
            console.out(json.dumps({"machines": names, "missing": missing_json, "plan": plan}))
        elif missing:
            console.out(
                "\n".join(
                    (
                        "Missing:",
                        *(
                            escape_line(f"- {abbreviate_names(names)}: {requirement}")
                            for requirement, names in missing.items()
                        ),
                    )
                )
            )
        else:
            console.out(
                f"this host meets the requirements of all {len(selections)} VMs{_fallback_note(selections)}"
            )
        return exit_codes.PARTIAL if missing or any(each.skipped for each in selections) else exit_codes.OK


def _fallback_note(selections: Iterable[Selection]) -> str:
    names = [each.vm.name for each in selections if each.skipped]
    return escape_line(f"; fallback to an older recovery point: {abbreviate_names(names)}") if names else ""


def abbreviate_names(names: Sequence[str]) -> str:
    """Join VM names. If there are more than five, list four and count the rest."""
    return ", ".join(names) if len(names) <= 5 else f"{', '.join(names[:4])} and {len(names) - 4} more"


def describe_attempt(attempt: FailoverResult) -> str:
    if attempt.state == "failed":
        return f"failed: {attempt.error}"
    if attempt.state == "stopped":
        return _NOT_STARTED_NOTE
    if attempt.boot_seconds is None:
        return "running, but it has no console or guest agent to confirm that it has booted"
    return (
        f"running: {RESPONDER_LABELS[attempt.responder or 'console']} responded {attempt.boot_seconds:.1f} "
        "s after the start"
    )


def outcomes_table(outcomes: Iterable[FailoverResult]) -> list[str]:
    header = ("GROUP", "NAME", "RECOVERY POINT", "AGE", "DOWNLOAD TIME", "BOOT TIME", "NOTE")
    rows = [
        (
            str(each.vm.group),
            escape_line(each.vm.name),
            escape_line(each.vm.point or "-"),
            _format_optional_duration(each.vm.age),
            _format_optional_duration(each.download_seconds),
            _format_optional_duration(each.boot_seconds),
            _attempt_notes(each),
        )
        for each in outcomes
    ]
    return align_columns([header, *rows])


def _in_boot_order(selections: Iterable[Selection]) -> list[list[Selection]]:
    by_vm = {each.vm: each for each in selections}
    return [[by_vm[vm] for vm in group] for group in boot_groups(by_vm)]


def plan_table(selections: Iterable[Selection], settings: FailoverOptions) -> list[str]:
    """Return a table of the VMs that are about to start, in boot order."""
    rows = [
        (
            str(each.vm.group),
            escape_line(each.vm.name),
            escape_line(each.vm.point or "-"),
            _format_optional_duration(each.vm.age),
            _notes(each, each.vm.why, "was shut off and stays off" if settings.leaves_off(each) else None),
        )
        for group in _in_boot_order(selections)
        for each in group
    ]
    return align_columns([("GROUP", "NAME", "RECOVERY POINT", "AGE", "NOTE"), *rows])


def _format_optional_duration(value: float | None) -> str:
    return "-" if value is None else format_duration(value)


def _attempt_notes(attempt: FailoverResult) -> str:
    remarks = {
        "failed": f"FAILED: {attempt.error}",
        "started": "boot not confirmed: no console or guest agent",
        "stopped": _NOT_STARTED_NOTE,
    }
    return _notes(
        attempt.selection,
        remarks.get(attempt.state),
        "FAILOVER NOT COMMITTED" if attempt.uncommitted else None,
        *(f"not restored: {each}" for each in attempt.disconnected),
    )


def _notes(selection: Selection, *notes: str | None) -> str:
    has_fallback = selection.skipped and selection.vm.point is not None
    fallback = describe_skipped(selection.skipped) if has_fallback else None
    return escape_line("; ".join(filter(None, (*notes, fallback, selection.clock_warning))) or "-")


def _selection_as_json(selection: Selection) -> dict[str, object]:
    vm = selection.vm
    return {
        "vm": vm.name,
        "group": vm.group,
        "point": vm.point,
        "age": vm.age,
        "stopped": selection.stopped,
        "skipped": skipped_as_json(selection.skipped),
        "clock_warning": selection.clock_warning,
    }


def attempt_as_json(attempt: FailoverResult) -> dict[str, object]:
    return {
        **_selection_as_json(attempt.selection),
        "state": attempt.state,
        "got": None if attempt.download_seconds is None else round(attempt.download_seconds, 3),
        "answered": None if attempt.boot_seconds is None else round(attempt.boot_seconds, 3),
        "by": attempt.responder,
        "error": attempt.error,
        "uncommitted": attempt.uncommitted,
        "disconnected": list(attempt.disconnected),
    }
