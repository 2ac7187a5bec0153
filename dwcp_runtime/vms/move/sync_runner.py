"""Has copies made by `dwcp protect`, and sees that the region goes on from them."""

from __future__ import annotations

import asyncio
import json
import signal
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from dwcp_runtime.api.models.recovery import Machine
from dwcp_runtime.vms.errors import MachineError, NeverError, NotNowError
from dwcp_runtime.vms.move.decision import ElsewhereError
from dwcp_runtime.vms.protect.host_resources import BUSY
from dwcp_runtime.vms.recover.region_client import Region

PAUSE_SECONDS: Final = 2.0


class CopyError(MachineError):
    """No copy was made."""

    def __init__(self, why: str, code: int) -> None:
        super().__init__(why)
        self.code = code
        """The exit code of `dwcp protect`."""


class ProtectCopies:
    """`command` is a `dwcp protect` that makes one copy and tells of it in JSON."""

    def __init__(self, command: Sequence[str], region: Region, uuid: str) -> None:
        self._command = command
        self._region = region
        self._uuid = uuid
        self._keep: tuple[str, ...] | None = None

    async def make(self, *, last: bool) -> str:
        """A copy, which the region has as its newest one now. `last` says that it is off. MachineError."""
        if self._keep is None:
            self._keep = await self._as_before()
        while (told := await self._run(quiet=last))["error"] and BUSY in told["error"]:
            await asyncio.sleep(PAUSE_SECONDS)
        if told["error"]:
            raise CopyError(f"cannot create a recovery point: {told['error']}", told["code"])
        if told["late"]:
            raise ElsewhereError(told["late"])
        point = str(told["point"])
        await self._check_newest(point)
        return point

    async def _run(self, *, quiet: bool) -> dict[str, Any]:
        process = await asyncio.create_subprocess_exec(
            *self._command,
            *(self._keep or ()),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            # A machine that is off has nothing that could be frozen, and it would say so.
            stderr=asyncio.subprocess.PIPE if quiet else None,
            # Ctrl-C is for this process, which ends the other one.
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
            said = errors.decode(errors="replace").strip() if errors else "see its output above"
            raise CopyError(f"`dwcp protect` failed: {said}", process.returncode or 0) from None

    async def _as_before(self) -> tuple[str, ...]:
        """The receiver keeps as many copies as the newest one says, and removes the others."""
        with suppress(MachineError):
            known = [each for each in await self._region.machines() if each.uuid == self._uuid and each.point]
            if len(known) == 1 and known[0].point:
                return ("--keep", str((await self._region.record(known[0].name, known[0].point)).keep))
        return ()

    async def _check_newest(self, point: str) -> None:
        """Another run may have copied the same disks since."""
        found = await machine_with(self._region, self._uuid, point)
        if found.point != point:
            ours = await self._region.record(found.name, point)
            newest = None if found.point is None else await self._region.record(found.name, found.point)
            if newest is None or newest.disks != ours.disks:
                raise NotNowError(
                    f"the region's latest recovery point is {found.point}, not {point}, which this "
                    "migration created"
                )


async def machine_with(region: Region, uuid: str, point: str) -> Machine:
    """The machine as the region calls it. Two hosts may each have one with this UUID: only one has the copy.
    MachineError."""
    for each in await region.machines():
        if each.uuid == uuid and (each.point == point or await _has(region, each.name, point)):
            return each
    raise NeverError(
        f"the API does not list recovery point {point}, although the receiver accepted it. Check that "
        "--api names the receiver's region"
    )


async def _has(region: Region, vm: str, point: str) -> bool:
    try:
        await region.record(vm, point)
    except MachineError:
        return False
    return True
