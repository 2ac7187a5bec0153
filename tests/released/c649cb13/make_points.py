"""Writes the recovery points of `points.tar.xz`. `make.sh` runs this with the modules of the release.

python make_points.py DIRECTORY
"""

# These imports exist only in the old release, so ruff would sort them as third-party modules.
# ruff: noqa: I001

from __future__ import annotations

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from dwcp_runtime.machines.protect.protector import Protection, Protector
from dwcp_runtime.machines.protect.protector_test import QUIET, Machine
from dwcp_runtime.machines.protect.view import Kept, View
from dwcp_runtime.machines.recovery_points import held_drill
from dwcp_runtime.machines.recovery_points.definition import Starts, into_domain
from dwcp_runtime.machines.recovery_points.folder import SEALED, handles, points
from dwcp_runtime.machines.recovery_points.identity import owner_of
from dwcp_runtime.machines.recovery_points.machines import take_over
from dwcp_runtime.machines.recovery_points.record import state_of
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import receiving

HOSTS: Final = ("kvm-1.example", "kvm-2.example")
DB: Final = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
OTHER_DB: Final = "0e2f6a77-1c3b-4d5e-8a90-b1c2d3e4f506"
WEB: Final = "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04"
FAILOVER_ID: Final = "0123456789abcdef0123456789abcdef"


def disk(label: str) -> bytes:
    return f"{label:15}\n".encode() * MIN_BLOCK


class Domain(Machine):
    """A libvirt domain with UEFI variables, whose disk repeats `label`."""

    def __init__(self, uuid: str, label: str, failovers: Starts = ()) -> None:
        super().__init__(uuid)
        self.disks["vda"] = bytearray(disk(label))
        self.kept = Kept(contents={"nvram": b"UEFI variables"})
        self._definition = into_domain(f"<domain type='kvm'><uuid>{uuid}</uuid></domain>", failovers)

    @asynccontextmanager
    async def view(self, mark: str, *, since: str | None) -> AsyncIterator[View]:
        async with super().view(mark, since=since) as view:
            yield replace(view, hypervisor="libvirt", definition=self._definition)


async def replicate(directory: Path, host: str, vm: str, domain: Domain) -> int:
    """Create a recovery point in `directory`/received, and return the number of bytes that were sent."""
    # web-1 fails over between the two hosts, so they form a group for it.
    owner = owner_of(host, HOSTS, [HOSTS] if vm == "web-1" else ())
    async with receiving(directory / "received", owner=owner) as ends:
        protection = Protection(vm=vm, host=host, every_seconds=60, keep=24)
        request = SendRequest(name=vm, peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0)
        state = directory / f"{vm}@{host}.state"
        return (await Protector(domain, protection, request, ends.dial, state, QUIET).copy()).progress.wire


async def make(directory: Path) -> None:
    received, now = directory / "received", datetime.now(UTC)
    await replicate(directory, HOSTS[0], "db", Domain(DB, "db"))
    await replicate(directory, HOSTS[1], "db", Domain(OTHER_DB, "other db"))
    await replicate(directory, HOSTS[0], "web-1", Domain(WEB, "before"))
    take_over(received, "web-1", by="ann", point=None, now=now, start=FAILOVER_ID)
    await replicate(directory, HOSTS[1], "web-1", Domain(WEB, "after", (FAILOVER_ID,)))
    await replicate(directory, HOSTS[0], "web-1", Domain(WEB, "diverged"))
    held_drill.note(received, at=now, by="ann", machines=3, answered=3, seconds=42.0)
    # The archive sets every mtime to 0, and a recovery point records the mtimes of its disks.
    for point in (point for vm in handles(received) for point in points(received, vm)):
        os.utime(point.disk("vda"), (0, 0))
        state = state_of(point.disk("vda"))
        assert state is not None
        disks = {"vda": replace(point.sealed.disks["vda"], modified=state.modified)}
        (point.path / SEALED).write_bytes(replace(point.sealed, disks=disks).write())


if __name__ == "__main__":
    asyncio.run(make(Path(sys.argv[1])))
