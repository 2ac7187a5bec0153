"""An in-memory VM with changed block tracking, and helpers that replicate it to a real receiver."""

import asyncio
from contextlib import asynccontextmanager, nullcontext
from datetime import UTC, datetime

from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.protect.nbd import ALLOCATION, DIRTY, Extent, NbdError
from dwcp_runtime.vms.protect.point_in_time import DiskView, FirmwareState, PointInTimeView
from dwcp_runtime.vms.protect.protector import (
    Protector,
    ReplicationSettings,
    SyncCallbacks,
)
from dwcp_runtime.vms.recovery_points.store_layout import (
    find_newest_point,
)
from tests.fakes.transfer_ends import random_bytes

BLOCKS = 20
CHANGES = "changes"


class FakeDiskReader:
    """Stands in for an NBD connection to a point-in-time view of a disk."""

    def __init__(self, vm, content, written):
        self.vm, self.content, self.written = vm, content, written
        self.size = len(content)

    def read(self, offset, into):
        if offset // MIN_BLOCK == self.vm.failing_block:
            raise NbdError("the scratch file is full")
        self.vm.blocks_read.add(offset // MIN_BLOCK)
        into[:] = self.content[offset : offset + len(into)]

    def status(self, context, start, length):
        if context == ALLOCATION:
            yield Extent(start, length, 0)
        else:
            for block in sorted(self.written):
                if start <= block * MIN_BLOCK < start + length:
                    yield Extent(block * MIN_BLOCK, min(MIN_BLOCK, self.size - block * MIN_BLOCK), DIRTY)


class FakeVm:
    """A VM with disks of random bytes, and a set of dirty blocks for each checkpoint."""

    def __init__(self, uuid=None, **disks):
        self.uuid = uuid
        self.disks = {name: bytearray(random_bytes(size)) for name, size in disks.items()}
        self.bitmaps = {}
        self.blocks_read = set()
        self.view_count = 0
        self.open_views = 0
        self.failing_block = None
        self.off = False
        self.firmware_state = FirmwareState()
        self.final = None
        """Set this to a `FinalPoint` to shut the VM off."""

    def write(self, disk, block):
        self.disks[disk][block * MIN_BLOCK] ^= 1
        for written in self.bitmaps.values():
            written.setdefault(disk, set()).add(block)

    def resize(self, disk, size):
        """Like QEMU, mark nothing, and forget the dirty blocks beyond the new end."""
        self.disks[disk] = self.disks[disk][:size].ljust(size, b"\0")
        for written in self.bitmaps.values():
            written[disk] = {block for block in written.get(disk, ()) if block * MIN_BLOCK < size}

    @asynccontextmanager
    async def view(self, checkpoint_id, *, since):
        if self.off:
            raise RetryableError("the VM is off")
        self.view_count += 1
        self.blocks_read = set()
        known = self.bitmaps.get(since)
        self.bitmaps = {checkpoint_id: {}} | ({since: known} if known is not None else {})
        disk_views = [
            DiskView(
                name=name,
                connections=(FakeDiskReader(self, bytes(content), (known or {}).get(name, set())),),
                dirty_context=CHANGES if known is not None else None,
            )
            for name, content in self.disks.items()
        ]
        view = PointInTimeView(
            uuid=self.uuid,
            timestamp=datetime.now(UTC),
            disks=tuple(disk_views),
            hypervisor="qemu",
            definition="[]",
            not_frozen_reason=None,
            wait_for_abort=asyncio.Event().wait,
            firmware_state=self.firmware_state,
            stopped=self.final is not None,
        )
        with self.final.once(self.uuid, str(hash(repr(self.disks)))) if self.final else nullcontext():
            self.open_views += 1
            try:
                yield view
            finally:
                self.open_views -= 1


QUIET = SyncCallbacks(
    on_start=lambda view, memory: None, on_complete=lambda result: None, on_retry=lambda reason, delay: None
)


def make_protector(source, ends, tmp_path, *, vm="web-1", keep=3, reports=QUIET, dial=None, **request):
    return Protector(
        source,
        ReplicationSettings(vm=vm, host="kvm-1", every_seconds=60, keep=keep),
        SendRequest(
            **{
                "name": "web-1",
                "peer": "there",
                "needs": Capability.POINTS,
                "block_size": MIN_BLOCK,
                "retry_timeout": 1,
                "level": 0,
                **request,
            }
        ),
        dial=dial or ends.dial,
        digest_path=tmp_path / "memory",
        callbacks=reports,
    )


async def sync_and_verify(vm, ends, tmp_path, **options):
    """Run one sync, and assert that the recovery point matches the VM's disks."""
    result = await make_protector(vm, ends, tmp_path, **options).sync()
    for disk, content in vm.disks.items():
        assert find_newest_point(ends.directory, "web-1").disk(disk).read_bytes() == content
    return result
