"""Writes `copies.tar.xz`, the recovery points of two VMs. Copy it into a checkout of 6b2d225a and run:

python -m tests.released.make_copies DIRECTORY
"""

# These imports exist only in the old release, so ruff would sort them as third-party modules.
# ruff: noqa: I001

from __future__ import annotations

import asyncio
import os
import sys
import tarfile
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

from dwcp_runtime.protect.point_sender import Protection
from dwcp_runtime.protect.protector import Protector
from dwcp_runtime.protect.protector_test import QUIET, Machine
from dwcp_runtime.recovery_points.folder import SEALED, machine, points
from dwcp_runtime.recovery_points.sealed import state_of
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from tests.fakes.transfer_ends import receiving

DB = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
WEB = "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04"
BLOCKS = 16


class Domain(Machine):
    """A libvirt domain."""

    uuid = ""

    @asynccontextmanager
    async def view(self, mark, *, since):
        async with super().view(mark, since=since) as found:
            definition = f"<domain type='kvm'><name>it</name><uuid>{self.uuid}</uuid></domain>"
            yield replace(found, hypervisor="libvirt", definition=definition)


async def make(folder: Path) -> None:
    async with receiving(folder / "received") as ends:
        for vm, uuid in (("db", DB), ("web-1", WEB)):
            domain = Domain()
            domain.disks["vda"] = bytearray(f"{vm:7}\n".encode() * (BLOCKS * MIN_BLOCK // 8))
            domain.uuid = uuid
            for _ in range(2):
                domain.write("vda", 1)
                protection = Protection(vm=vm, host="kvm-1", every_seconds=60, keep=24)
                request = SendRequest(
                    name=vm, peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0
                )
                memory = folder / "memory"
                memory.unlink(missing_ok=True)
                await Protector(domain, protection, request, ends.dial, memory, QUIET).copy()
    # The archive keeps only whole seconds of an mtime, and a recovery point records the mtimes of its disks.
    for vm in ("db", "web-1"):
        for point in points(folder / "received", vm):
            sealed = point.sealed
            for disk in sealed.disks:
                os.utime(point.disk(disk), (1, 1))
                state = state_of(point.disk(disk))
                assert state is not None
                disks = {**sealed.disks, disk: replace(sealed.disks[disk], modified=state.modified)}
                sealed = replace(sealed, disks=disks)
            (point.path / SEALED).write_bytes(sealed.write())
        assert not [each for point in points(folder / "received", vm) for each in point.damage()]
        assert machine(folder / "received", vm).is_dir()


def _nobodys(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


if __name__ == "__main__":
    place = Path(sys.argv[1])
    asyncio.run(make(place))
    with tarfile.open(Path(__file__).with_name("copies.tar.xz"), "w:xz") as archive:
        archive.add(place / "received/recovery-points", "received/recovery-points", filter=_nobodys)
