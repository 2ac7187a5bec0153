"""Execute `dwcp move`: run the preflight checks and the `Migrator`, and report each step.

After a failure or an interruption, the command reports where the VM runs, or how to find out.
"""

from __future__ import annotations

import asyncio
import json
import os
import shlex
import signal
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from charts_py.contract import path_checks
from charts_py.contract.access import http_paths
from charts_py.contract.program.exit_code import ExitCode
from charts_py.contract.program.terminal import escape_line
from dwcp_runtime.cli.shared import console, exit_codes, watched_transfer
from dwcp_runtime.cli.shared.quantities import format_duration
from dwcp_runtime.cli.vms import move_exit_codes
from dwcp_runtime.process.http_client import child_path
from dwcp_runtime.vms.errors import PermanentError, TokenRejectedError, VmError
from dwcp_runtime.vms.move.decision import (
    ActiveElsewhereError,
    ManualCheckRequiredError,
    MigrationIncompleteError,
    MigrationState,
    SourceState,
    Step,
)
from dwcp_runtime.vms.move.migrator import MigrationStateFile, Migrator
from dwcp_runtime.vms.move.source import SourceHost, exclusive_disks
from dwcp_runtime.vms.move.ssh import Ssh
from dwcp_runtime.vms.move.sync_runner import SyncFailedError, SyncRunner, find_vm_with_point
from dwcp_runtime.vms.move.target import TargetHost
from dwcp_runtime.vms.protect import host_encryption
from dwcp_runtime.vms.protect.domain import parse_domain
from dwcp_runtime.vms.protect.host_resources import exclusive_lock
from dwcp_runtime.vms.protect.libvirt import mark_dm_crypt
from dwcp_runtime.vms.recover.region_client import RegionClient

PROGRESS_INTERVAL_SECONDS: Final = 60.0
"""Interval at which the current step is reported again."""

_PASSED_THROUGH_CODES: Final = (
    exit_codes.BAD_INPUT,
    exit_codes.REFUSED,
    exit_codes.NO_SPACE,
    exit_codes.PROTOCOL,
)

_SOURCE_STATE_MESSAGES = {
    SourceState.RUNNING: "The VM is running on this host",
    SourceState.STARTED_PAUSED: (
        "The VM is not running on this host: it was started paused, so that its disks can be read"
    ),
    SourceState.SUSPENDED: "The VM is paused on this host",
    SourceState.OFF: "The VM is shut off on this host",
    SourceState.SAVED: "The VM is shut off on this host, with a saved memory state",
}


@dataclass(frozen=True, kw_only=True)
class MoveOptions:
    vm: str
    receiver: str
    protect_command: tuple[str, ...]
    """The `dwcp protect` command that creates one recovery point."""
    api: str
    token: str
    target_api: str | None
    target_host: str | None
    reprotect_receiver: str | None
    shutdown_timeout: float
    force_off: bool
    target_dir: str
    overrides: Mapping[str, str]
    state_dir: Path
    allow_plaintext: bool
    dry_run: bool
    as_json: bool


def run(options: MoveOptions) -> int:
    if os.geteuid() != 0:
        return console.fail("dwcp: run this command as root on the VM's host")
    return asyncio.run(_Migration(options).run_with_progress())


class _Migration:
    """One run of `dwcp move`, with the state that its messages need."""

    def __init__(self, options: MoveOptions) -> None:
        self._options = options
        self._source = SourceHost(
            options.vm, shutdown_timeout=options.shutdown_timeout, force=options.force_off
        )
        self._step_message = "running preflight checks"
        self._step_started = time.monotonic()
        self._off_since: float | None = None
        self._journal: MigrationStateFile | None = None
        self._target: TargetHost | None = None

    async def run_with_progress(self) -> int:
        work = asyncio.ensure_future(self._run())
        # If the terminal hangs up, cancel cleanly, so that the VM is not left shut off.
        if signal.getsignal(signal.SIGHUP) is not signal.SIG_IGN:
            asyncio.get_running_loop().add_signal_handler(signal.SIGHUP, work.cancel)
        reporting = asyncio.ensure_future(self._report_periodically())
        try:
            await watched_transfer.watch(work, bar=lambda width: "", line=lambda: "", quiet=True)
        except (VmError, OSError) as error:
            reason = f"{error.filename}: {error.strerror}" if isinstance(error, OSError) else str(error)
            self._report(f"{reason}. {await self._describe_state(error)}".strip())
            self._print_json(runs=None, point=None, error=reason)
            return exit_code_for(error)
        finally:
            reporting.cancel()
        if work.cancelled():
            self._report(f"interrupted. {await self._describe_state()}")
            return exit_codes.INTERRUPTED
        return move_exit_codes.OK

    async def _run(self) -> None:
        options = self._options
        uuid = await self._source.uuid()
        options.state_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        try:
            async with RegionClient(options.api, options.token) as region:
                with exclusive_lock(f"move-{uuid}", "another dwcp move is already migrating this VM"):
                    self._journal = MigrationStateFile(options.state_dir, uuid)
                    await self._move(self._journal, region, uuid)
        finally:
            if self._target is not None and self._target.moved_aside_to:
                self._report(
                    f"the VM's earlier files on {self._target.name} were moved to "
                    f"{self._target.moved_aside_to}"
                )

    async def _move(self, journal: MigrationStateFile, region: RegionClient, uuid: str) -> None:
        options, definition = self._options, await self._source.definition()
        if options.target_host is not None:
            self._target = TargetHost(
                ssh=Ssh(options.target_host, options.api, options.target_api),
                region=region,
                uuid=uuid,
                definition=definition,
                directory=options.target_dir,
                overrides=options.overrides,
                reprotect_to=options.reprotect_receiver,
                dry_run=options.dry_run,
            )
        # After an interrupted migration the VM may be off. Skip the checks then: everything from here on must
        # be able to get it running again.
        if options.dry_run or journal.read() is None:
            await self._preflight(region, uuid, definition)
        if options.dry_run:
            self._report_differences()
            self._report("all preflight checks passed")
            self._print_json(runs=None, point=None)
            return
        replication = SyncRunner(options.protect_command, region, uuid)
        mover = Migrator(
            source=self._source,
            target=self._target,
            sync_runner=replication,
            state_file=journal,
            on_step=self._on_step,
        )
        point = await mover.run()
        if self._target is None:
            name = (await find_vm_with_point(region, uuid, point)).name
            start = start_command(options.api, name, point)
            self._report(
                f"the VM is shut off and fully replicated to {options.receiver}. To start it, run this on "
                f"the target host: {start}"
            )
        else:
            self._report_success(self._target)
        files = [file for file in exclusive_disks(definition) if path_checks.is_file(Path(file))]
        remove = remove_command(options.vm, files)
        self._report(f"the old disks remain on this host. When you no longer need them, run: {remove}")
        self._print_json(runs=options.target_host, point=point)

    async def _preflight(self, region: RegionClient, uuid: str, definition: str) -> None:
        """Run the checks that are possible before the VM is affected in any way."""
        host_encryption.require_permission(
            mark_dm_crypt(parse_domain(definition)).encrypted_disks, is_allowed=self._options.allow_plaintext
        )
        known = [each for each in await region.list_vms() if each.uuid == uuid and each.point]
        if (target := self._target) is not None:
            await (target.preflight(str(known[0].point)) if len(known) == 1 else target.check())

    def _report_differences(self) -> None:
        if self._target is not None:
            for difference in self._target.differences:
                self._report(f"on {self._target.name}: {difference}")

    def _report_success(self, target: TargetHost) -> None:
        off_since = self._off_since
        self._report(
            f"running on {target.name}"
            + (f" after a downtime of {format_duration(time.monotonic() - off_since)}" if off_since else "")
        )
        if target.protect_service:
            self._report(
                f"{target.protect_service} now replicates the VM from the target host to "
                f"{self._options.reprotect_receiver}"
            )
        else:
            protect = shlex.join(["dwcp", "protect", self._options.vm])
            self._report(
                "the VM is unprotected. To replicate it to its original region, run this on the target "
                f"host: {protect} HOST"
            )

    def _on_step(self, step: Step) -> None:
        options = self._options
        messages = {
            Step.SYNC: f"replicating the running VM to {options.receiver}",
            Step.PREFLIGHT: f"checking prerequisites on {options.target_host}",
            Step.SHUT_DOWN: f"shutting down (timeout: {format_duration(options.shutdown_timeout)})",
            Step.FINAL_SYNC: "shut off; replicating the last changes",
            Step.PREPARE: f"transferring the VM to {options.target_host}",
            Step.START_TARGET: f"starting on {options.target_host}",
        }
        if step is Step.SHUT_DOWN:
            self._report_differences()
        if step is Step.START_PAUSED:
            self._off_since = time.monotonic()
        if step in messages:
            self._step_message, self._step_started = messages[step], time.monotonic()
            self._report(self._step_message)

    async def _report_periodically(self) -> None:
        while True:
            await asyncio.sleep(PROGRESS_INTERVAL_SECONDS)
            self._report(
                f"{self._step_message} ({format_duration(time.monotonic() - self._step_started)} elapsed)"
            )

    async def _describe_state(self, error: Exception | None = None) -> str:
        """Return a sentence that says where the VM runs, or how to find out."""
        if isinstance(error, MigrationIncompleteError):
            return "Run the command again"
        source_state, record = None, None
        with suppress(VmError):
            source_state = await self._source.state()
        if self._journal is None:
            return (
                ""
                if source_state is None
                else describe_vm_location(self._options.vm, source_state, None, Path())
            )
        with suppress(VmError, OSError):
            record = self._journal.read()
        return describe_vm_location(self._options.vm, source_state, record, self._journal.path)

    def _report(self, text: str) -> None:
        first, *more = f"dwcp: {self._options.vm}: {text}".split("\n")
        console.err("\n".join(map(escape_line, (first, *more))))

    def _print_json(self, *, runs: str | None, point: str | None, error: str | None = None) -> None:
        if self._options.as_json:
            downtime = None if self._off_since is None else round(time.monotonic() - self._off_since, 1)
            result = {"vm": self._options.vm, "runs": runs, "point": point, "off": downtime, "error": error}
            console.out(json.dumps(result))


def exit_code_for(error: Exception) -> ExitCode:
    if isinstance(error, SyncFailedError):
        return next((each for each in _PASSED_THROUGH_CODES if each == error.code), move_exit_codes.TRY_AGAIN)
    if isinstance(error, TokenRejectedError):
        return exit_codes.REFUSED
    if isinstance(error, MigrationIncompleteError):
        return move_exit_codes.UNFINISHED
    if isinstance(error, (ManualCheckRequiredError, ActiveElsewhereError)):
        return move_exit_codes.MANUAL_CHECK_REQUIRED
    if isinstance(error, (PermanentError, OSError)):
        return move_exit_codes.PREREQUISITE_MISSING
    return move_exit_codes.TRY_AGAIN


def describe_vm_location(
    vm: str, source_state: SourceState | None, record: MigrationState | None, record_path: Path
) -> str:
    """Return a sentence that says where the VM runs after a failed migration, or how to find out.

    `source_state` is None if libvirt does not respond. `record_path` is the file that holds `record`.
    """
    if record is None or not record.given:
        return (
            f"Check whether the VM is running on this host: virsh domstate {shlex.quote(vm)}"
            if source_state is None
            else _SOURCE_STATE_MESSAGES[source_state]
        )
    check_command = shlex.join(["ssh", record.to or "", "virsh", "domstate", vm])
    return (
        f"Check whether the VM is running on the target host: {check_command}. Then run the command again "
        f"with --to {record.to}. If the VM can never run there again, delete {record_path} and start the VM "
        "on this host"
    )


def start_command(api: str, name: str, point: str) -> str:
    """Return the command that starts the VM on another host. It contains no secret."""
    url = f"{api.rstrip('/')}{child_path(http_paths.API_VMS, name)}/start?for=libvirt&point={point}"
    return f"curl -fsS -H @me {shlex.quote(url)} -H 'Accept: text/plain' | sh"


def remove_command(vm: str, files: Sequence[str]) -> str:
    """Return the command that removes the VM's definition and disks from the source host."""
    remove = shlex.join(["virsh", "undefine", "--nvram", "--checkpoints-metadata", vm])
    return f"{remove} && {shlex.join(['rm', *files])}" if files else remove
