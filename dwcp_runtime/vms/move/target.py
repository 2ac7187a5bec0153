"""Inspect, start and undefine the VM on the target host of a migration.

The target's libvirt is the source of truth: a domain that is not defined there cannot be started.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from xml.etree import ElementTree

from dwcp_runtime.vms.errors import PermanentError, RetryableError, VmError
from dwcp_runtime.vms.move import scripts
from dwcp_runtime.vms.move.decision import MigrationState, TargetState
from dwcp_runtime.vms.move.ssh import Ssh
from dwcp_runtime.vms.move.sync_runner import find_vm_with_point
from dwcp_runtime.vms.recover.region_client import RegionClient, StartScript
from dwcp_runtime.vms.recover.script_runner import ScriptResult, Stage, parse_result
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.vm_config import FailoverIds, failover_ids_in_domain
from dwcp_runtime.vms.start.start_script import EXIT_AFTER_CHECKS, EXIT_BEFORE_START


@dataclass(frozen=True, kw_only=True)
class TargetDomain:
    """The domain that the target's libvirt has under the VM's UUID."""

    is_off: bool
    never_ran: bool
    definition: str


@dataclass(kw_only=True)
class TargetHost:
    """Controls the VM on the target host over SSH. Every method may raise VmError."""

    ssh: Ssh
    region: RegionClient
    uuid: str
    definition: str
    """The domain XML of the VM on the source."""
    directory: str
    """The directory for the VM's disks on the target."""
    overrides: Mapping[str, str]
    """Query parameters for the region's start script, such as the network."""
    reprotect_to: str | None
    """The receiver to which the target replicates the VM after the migration."""
    dry_run: bool
    """True if the target must not be changed."""
    moved_aside_to: str | None = None
    """The directory to which an earlier instance of the VM was moved."""
    differences: Sequence[str] = ()
    """Descriptions of how the VM will differ on the target."""
    protect_service: str | None = None
    """The service that replicates the VM from the target."""

    @property
    def name(self) -> str:
        return self.ssh.target

    @property
    def _scripts(self) -> scripts.TargetScripts:
        return scripts.TargetScripts(directory=self.directory, uuid=self.uuid)

    async def state(self, failover_id: str) -> TargetState:
        """Return the state of the instance that has this failover ID."""
        domain = await self._inspect()
        if domain is None or failover_id not in failover_ids_in_domain(domain.definition):
            return TargetState.ABSENT
        if not domain.is_off:
            return TargetState.RUNNING
        return TargetState.READY if domain.never_ran else TargetState.OFF

    async def check(self) -> None:
        """Run the checks that need no recovery point. Raises PermanentError if a prerequisite is missing."""
        if missing := (await self._check_prerequisites(None, 0)).missing:
            raise self._missing_error(missing)

    async def _check_prerequisites(self, record: Record | None, size: int) -> ScriptResult:
        return parse_result(*await self.ssh.run(self._scripts.prerequisites(record, size, self.reprotect_to)))

    def _missing_error(self, missing: Sequence[str]) -> PermanentError:
        return PermanentError(f"{self.name} lacks:" + "".join(f"\n- {each}" for each in missing))

    async def preflight(self, point: str) -> None:
        """Check that the target can start this recovery point.

        Raises PermanentError if it lacks something.
        """
        vm, script, record = await self._fetch_start_script(point, EXIT_AFTER_CHECKS)
        await self._remove_previous_instance(record)
        prerequisites = await self._check_prerequisites(
            record, await self.region.qcow2_size(vm, point, record)
        )
        result = await self._run_start_script(script.commands, until=Stage.CHECKED)
        # A planned migration can wait until the target has a network that keeps the VM isolated.
        networks = ["a network that can isolate the VM: use --network NAME"] if script.disconnected else []
        if missing := [*prerequisites.missing, *result.missing, *networks]:
            raise self._missing_error(missing)
        if not result.succeeded:
            raise RetryableError(self._failure_message(result))
        self.differences = [
            *map(str, script.differences),
            *(f"not restored: {each}" for each in script.lost),
        ]

    async def prepare(self, point: str) -> str:
        """Download the disks and define the VM on the target, without starting it. Return its failover ID."""
        _, script, record = await self._fetch_start_script(point, EXIT_BEFORE_START)
        await self._remove_previous_instance(record)
        await self._run_checked(self._scripts.claim(record))
        result = await self._run_start_script(script.commands, until=Stage.DEFINED)
        if not result.succeeded:
            raise RetryableError(self._failure_message(result))
        await self._run_checked(self._scripts.record_disks(record))
        return script.start

    async def start(self) -> None:
        await self._run_checked(self._scripts.start())

    async def discard(self) -> None:
        """Remove an instance that has never run, so that it can no longer be started."""
        await self._run_checked(self._scripts.discard())

    async def finish(self, migration: MigrationState) -> None:
        """Commit the failover in the region, restore autostart, and reprotect the VM."""
        vm = await find_vm_with_point(self.region, self.uuid, migration.point)
        try:
            await self.region.commit_failover(vm.name, migration.point, migration.start)
        except VmError as error:
            raise RetryableError(f"cannot commit the failover in the region: {error}") from error
        if migration.autostart:
            await self._run_checked(f"virsh autostart {self.uuid} > /dev/null")
        if self.reprotect_to is not None:
            name = ElementTree.fromstring(self.definition).findtext("name", "")
            self.protect_service = (
                await self._run_checked(scripts.install_protect_service(name, self.reprotect_to))
            ).strip()

    async def _fetch_start_script(self, point: str, required_stage: str) -> tuple[str, StartScript, Record]:
        """Return the region's name for the VM, its start script, and the recovery point's record.

        The script must support stopping at `required_stage`.
        """
        vm = (await find_vm_with_point(self.region, self.uuid, point)).name
        overrides = {**self.overrides, "folder": self.directory}
        script = await self.region.get_start_script(vm, point, overrides)
        if required_stage not in script.commands:
            raise PermanentError(
                "the region's version does not support planned migration. Upgrade the region"
            )
        return vm, script, await self.region.record(vm, point)

    async def _run_start_script(self, commands: str, *, until: Stage) -> ScriptResult:
        api = f"API={shlex.quote(self.ssh.api)}"
        commands = re.sub("^API=.*$", lambda _: api, commands, count=1, flags=re.MULTILINE)
        return parse_result(*await self.ssh.run(f"export UNTIL={until}\n{commands}", with_api=True))

    async def _remove_previous_instance(self, record: Record) -> None:
        """Undefine an existing instance of the VM on the target if it is an ancestor or has never run."""
        domain = await self._inspect(record)
        if domain is None:
            return
        if self.dry_run:
            raise PermanentError(
                f"{self.name} already has a VM with this UUID, so a dry run cannot check any further"
            )
        if not domain.is_off:
            raise PermanentError(
                f"the VM is also running on {self.name} (split brain). Stop the instance that you do not "
                "want to keep"
            )
        if domain.never_ran:
            await self._run_checked(f"virsh undefine --keep-nvram {self.uuid}")
        elif is_older(failover_ids_in_domain(domain.definition), failover_ids_in_domain(self.definition)):
            self.moved_aside_to, script = self._scripts.move_aside(domain.definition, record)
            await self._run_checked(script)
        else:
            raise PermanentError(
                f"{self.name} already has a VM with this UUID, and it is not an earlier instance of this "
                f"VM. If you no longer need it, run this there: virsh undefine {self.uuid}"
            )

    async def _inspect(self, record: Record | None = None) -> TargetDomain | None:
        code, text = await self.ssh.run(self._scripts.state(record))
        head, begin, definition = text.partition("<domain")
        if code:
            raise PermanentError(f"cannot query libvirt on {self.name}: {parse_result(code, text).message}")
        if head.startswith("absent"):
            return None
        return TargetDomain(
            is_off=head.startswith(("shut off", "crashed")),
            never_ran="never ran" in head,
            definition=begin + definition,
        )

    async def _run_checked(self, script: str) -> str:
        code, text = await self.ssh.run(script)
        if code:
            raise RetryableError(self._failure_message(parse_result(code, text)))
        return text

    def _failure_message(self, result: ScriptResult) -> str:
        return f"{self.name}{' lacks' if result.missing else ''}: {result.message}"


def is_older(theirs: FailoverIds, ours: FailoverIds) -> bool:
    """Return whether the instance with the failover IDs `theirs` is an ancestor of the one with `ours`.

    If neither has a failover ID, they may be unrelated.
    """
    return theirs[-1] in ours if theirs else bool(ours)
