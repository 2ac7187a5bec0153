"""Test failover of many VMs: boots them together under QEMU from their recovery points, then discards them.

No failover is committed in the region, and its recovery points do not change. The VMs run in a temporary
network namespace, where they can reach each other and nothing else.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from dwcp_runtime.process.parent_death import die_with_parent
from dwcp_runtime.vms.errors import PermanentError, RetryableError, StartFailedError
from dwcp_runtime.vms.hardware import DefinitionError
from dwcp_runtime.vms.recover import sandbox_boot
from dwcp_runtime.vms.recover.failover import FailoverOptions, FailoverResult, no_usable_point_message
from dwcp_runtime.vms.recover.preflight import Requirements, combine_requirements
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recover.sandbox_boot import LocalPoint
from dwcp_runtime.vms.recover.selection import Selection
from dwcp_runtime.vms.recovery_points.store_layout import encode_vm_name
from dwcp_runtime.vms.start.targets import source_hardware


def plan_taps(nics: Mapping[str, Sequence[str]]) -> tuple[Mapping[str, Sequence[str]], Sequence[str]]:
    """Return each VM's tap devices, and the `ip` commands that create them. No I/O.

    `nics` has the network of each of a VM's interfaces. Every network gets one bridge.
    """
    bridges: dict[str, str] = {}
    taps: dict[str, list[str]] = {}
    commands = []
    for vm, networks in nics.items():
        taps[vm] = []
        for network in networks:
            if network not in bridges:
                bridges[network] = f"net{len(bridges)}"
                commands.append(f"link add {bridges[network]} type bridge")
                commands.append(f"link set {bridges[network]} up")
            tap = f"tap{sum(map(len, taps.values()))}"
            taps[vm].append(tap)
            commands += [f"tuntap add {tap} mode tap", f"link set {tap} master {bridges[network]} up"]
    return taps, commands


@asynccontextmanager
async def isolated_network(commands: Iterable[str]) -> AsyncIterator[Sequence[str]]:
    """Create a network namespace, and yield the prefix that runs a command in it. Raises PermanentError."""
    script = "\n".join(["set -e", *(f"ip {each}" for each in commands), "echo made", "exec cat"])
    try:
        # The namespace is anonymous, so it disappears with its last process.
        holder = await asyncio.create_subprocess_exec(
            *("unshare", "--net", "sh", "-c", script),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            preexec_fn=die_with_parent(os.getpid()),
            start_new_session=True,
        )
    except FileNotFoundError:
        raise PermanentError("unshare is not installed (Debian: util-linux)") from None
    assert holder.stdout is not None
    assert holder.stderr is not None
    try:
        if await holder.stdout.readline() != b"made\n":
            errors = (await holder.stderr.read()).decode(errors="replace").strip().splitlines()
            raise PermanentError(
                "cannot create the isolated test network: "
                f"{errors[-1] if errors else 'no reason was given'}. This requires root and `ip` (Debian: "
                "iproute2)"
            )
        yield ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
    finally:
        if holder.returncode is None:
            holder.kill()
        await holder.wait()


@dataclass(frozen=True, kw_only=True)
class DrillEnvironment:
    """The directory and the network that the VMs of a drill share."""

    directory: Path
    """Holds the VMs' disks and everything that they write."""
    command_prefix: Sequence[str]
    """The prefix that runs a command in the drill's network namespace."""
    taps: Mapping[str, Sequence[str]]
    exit_stack: AsyncExitStack
    """Stops the VMs when it is closed."""
    options: FailoverOptions


@asynccontextmanager
async def drill_environment(
    region: RegionClient, selections: Sequence[Selection], directory: Path, options: FailoverOptions
) -> AsyncIterator[DrillEnvironment]:
    """Set up a drill for all VMs that have a recovery point.

    Raises:
        VmError: This host lacks the memory or the disk space for them.
    """
    needs, networks = {}, {}
    for selection in selections:
        vm = selection.vm
        if vm.point is None:
            continue
        # The VM's own `DrillVm` reports these errors, so that the other VMs are still tested.
        with suppress(DefinitionError, RetryableError, StartFailedError):
            record = await region.record(vm.name, vm.point)
            vm_hardware = source_hardware(record)
            networks[vm.name] = [nic.network for nic in vm_hardware.nics]
            disk_space = await region.qcow2_size(vm.name, vm.point, record)
            memory = 0 if options.leaves_off(selection) else vm_hardware.memory_mib << 20
            needs[vm.name] = Requirements(memory=memory, disk_space=disk_space)
    if missing := combine_requirements(needs, directory):
        raise PermanentError(f"this host lacks {'; '.join(missing)}. Use --only to test fewer VMs")
    taps, ip_commands = plan_taps(networks)
    async with isolated_network(ip_commands) as command_prefix, AsyncExitStack() as stack:
        yield DrillEnvironment(
            directory=directory,
            command_prefix=command_prefix,
            taps=taps,
            exit_stack=stack,
            options=options,
        )


class DrillVm:
    """One VM of a drill: first `restore` its disks, then `start` it."""

    def __init__(
        self,
        region: RegionClient,
        environment: DrillEnvironment,
        selection: Selection,
        on_status: Callable[[str], None],
    ) -> None:
        self._region = region
        self._environment = environment
        self.selection = selection
        self.vm = selection.vm
        self._on_status = on_status
        self._directory = environment.directory / encode_vm_name(self.vm.name)
        self._local_point: LocalPoint | None = None
        self.download_seconds: float | None = None

    async def restore(self) -> None:
        name, point = self.vm.name, self.vm.point
        if point is None:
            raise RetryableError(no_usable_point_message(self.vm))
        record = await self._region.record(name, point)
        sandbox_boot.check_prerequisites(record, with_tpm=True)
        started_at = time.monotonic()
        self._on_status("is downloading its disks")
        self._directory.mkdir(mode=0o700)
        self._local_point = await self._region.download(
            name, point, record, self._directory, lambda count: None
        )
        self.download_seconds = time.monotonic() - started_at
        self._on_status("is ready to start")

    async def start(self) -> FailoverResult:
        """Boot the VM. It keeps running until the drill's environment is closed."""
        assert self._local_point is not None
        environment, options = self._environment, self._environment.options
        if options.leaves_off(self.selection):
            return FailoverResult(
                selection=self.selection, state="stopped", download_seconds=self.download_seconds
            )
        self._on_status("is booting")
        boot = await environment.exit_stack.enter_async_context(
            sandbox_boot.boot_in_sandbox(
                self._local_point,
                self._directory,
                expected=options.expected_output,
                timeout=options.boot_timeout,
                taps=environment.taps.get(self.vm.name, ()),
                command_prefix=environment.command_prefix,
            )
        )
        return FailoverResult(
            selection=self.selection,
            state="answered",
            download_seconds=self.download_seconds,
            boot_seconds=boot.seconds,
            responder=boot.responder,
        )
