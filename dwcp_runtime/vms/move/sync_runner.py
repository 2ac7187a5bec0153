"""Creates the recovery points of a migration with `dwcp protect`, and checks that the region has them."""

from __future__ import annotations

import asyncio
import json
import os
import signal
from collections.abc import Sequence
from typing import Any, Final

from dwcp_runtime.vms.errors import PermanentError, RetryableError, VmError
from dwcp_runtime.vms.move.decision import ActiveElsewhereError
from dwcp_runtime.vms.protect.discovery import WHOLE_VM_VARIABLE
from dwcp_runtime.vms.protect.host_resources import BUSY_MESSAGE
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recovery_models import BootOrderVm

BUSY_RETRY_SECONDS: Final = 2.0


class SyncFailedError(VmError):
    """`dwcp protect` did not create a recovery point."""

    def __init__(self, reason: str, code: int) -> None:
        super().__init__(reason)
        self.code = code
        """The exit code of `dwcp protect`."""


class SyncRunner:
    """Runs `command`, a `dwcp protect` invocation that creates one recovery point and prints JSON."""

    def __init__(self, command: Sequence[str], region: RegionClient, uuid: str) -> None:
        self._command = command
        self._region = region
        self._uuid = uuid

    async def create_point(self, *, final: bool) -> str:
        """Create a recovery point, check that it is the region's latest, and return its name.

        Args:
            final: True if the guest has shut down.

        Raises:
            VmError: The sync failed, or the recovery point is not the latest.
        """
        while (result := await self._run(quiet=final))["error"] and BUSY_MESSAGE in result["error"]:
            await asyncio.sleep(BUSY_RETRY_SECONDS)
        if result["error"]:
            raise SyncFailedError(f"cannot create a recovery point: {result['error']}", result["code"])
        if result["late"]:
            raise ActiveElsewhereError(result["late"])
        point = str(result["point"])
        await self._check_newest(point)
        return point

    async def _run(self, *, quiet: bool) -> dict[str, Any]:
        process = await asyncio.create_subprocess_exec(
            *self._command,
            env={**os.environ, WHOLE_VM_VARIABLE: "1"},
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            # Hide the warning that a guest that has shut down could not be quiesced.
            stderr=asyncio.subprocess.PIPE if quiet else None,
            # Only this process receives Ctrl-C. It then terminates the child.
            start_new_session=True,
        )
        try:
            output, errors = await process.communicate()
        finally:
            if process.returncode is None:
                process.send_signal(signal.SIGTERM)
                await process.wait()
        try:
            return {"late": None, "code": process.returncode, **json.loads(output)}
        except ValueError:
            detail = errors.decode(errors="replace").strip() if errors else "see its output above"
            raise SyncFailedError(f"`dwcp protect` failed: {detail}", process.returncode or 0) from None

    async def _check_newest(self, point: str) -> None:
        """Require that the latest recovery point is `point`, or a later one with identical disks."""
        vm = await find_vm_with_point(self._region, self._uuid, point)
        if vm.point != point:
            ours = await self._region.record(vm.name, point)
            newest = None if vm.point is None else await self._region.record(vm.name, vm.point)
            if newest is None or newest.disks != ours.disks:
                raise RetryableError(
                    f"the region's latest recovery point is {vm.point}, not {point}, which this "
                    "migration created"
                )


async def find_vm_with_point(region: RegionClient, uuid: str, point: str) -> BootOrderVm:
    """Return the region's entry for the VM that has this UUID and this recovery point.

    Two hosts may each have a VM with the UUID, but only one VM has the recovery point.

    Raises:
        VmError: The region is unreachable or does not list the recovery point.
    """
    for vm in await region.list_vms():
        if vm.uuid == uuid and (vm.point == point or await _has_point(region, vm.name, point)):
            return vm
    raise PermanentError(
        f"the API does not list recovery point {point}, although the receiver accepted it. Check that "
        "--api names the receiver's region"
    )


async def _has_point(region: RegionClient, vm: str, point: str) -> bool:
    try:
        await region.record(vm, point)
    except VmError:
        return False
    return True
