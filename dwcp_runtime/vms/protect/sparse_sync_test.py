"""A sync that compares all blocks costs as much as the disk has data, however large the disk is."""

import asyncio
import random
from contextlib import asynccontextmanager
from datetime import UTC, datetime

import pytest

from dwcp_runtime.encoding import file_blocks
from dwcp_runtime.transport.receive.staging import Staging
from dwcp_runtime.transport.send.file_state import FileState
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.limits import MAX_ENTRIES, MIN_BLOCK
from dwcp_runtime.vms.protect.nbd import ALLOCATION, DIRTY, ZERO, Extent
from dwcp_runtime.vms.protect.point_in_time import DiskView, PointInTimeView
from dwcp_runtime.vms.receive import arrival
from dwcp_runtime.vms.recovery_points.store_layout import find_newest_point, list_points
from tests.fakes.transfer_ends import random_bytes, receiving
from tests.fakes.vm import make_protector


class SparseVm:
    """A VM with one thin disk. It is also the disk's reader, so it must not change during a sync."""

    def __init__(self, blocks, block_size, *, tail=0):
        self.blocks, self.block_size, self.size = blocks, block_size, blocks * block_size + tail
        self.data, self.dirty, self.writes, self.tracks_changes = {}, set(), 0, True

    def write(self, block, content=None):
        self.writes += 1
        self.data[block] = content or random_bytes(self.block_size, seed=self.writes)
        self.dirty.add(block)

    def trim(self, block):
        self.data.pop(block, None)
        self.dirty.add(block)

    def read(self, offset, into):
        into[:] = self.data.get(offset // self.block_size, bytes(len(into)))[: len(into)]

    def status(self, context, start, length):
        position, end = start, start + length
        for block in sorted(self.data if context == ALLOCATION else self.dirty):
            first, last = block * self.block_size, min(end, (block + 1) * self.block_size)
            if start <= first < end:
                if first > position:
                    yield Extent(position, first - position, ZERO if context == ALLOCATION else 0)
                yield Extent(first, last - first, 0 if context == ALLOCATION else DIRTY)
                position = last
        if position < end:
            yield Extent(position, end - position, ZERO if context == ALLOCATION else 0)

    @asynccontextmanager
    async def view(self, checkpoint_id, *, since):
        context = "changes" if since and self.tracks_changes else None
        yield PointInTimeView(
            uuid=None,
            timestamp=datetime.now(UTC),
            disks=(DiskView(name="vda", connections=(self,), dirty_context=context),),
            hypervisor="qemu",
            definition="[]",
            not_frozen_reason=None,
            wait_for_abort=asyncio.Event().wait,
        )
        self.dirty = set()


def damage_first_block(ends):
    with list_points(ends.directory, "web-1")[-1].disk("vda").open("r+b") as file:
        file.write(b"damage")


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["repair", "too many runs", "lost bitmap"])
async def test_full_comparison_of_a_thin_disk_does_no_work_per_hole_block(ends, tmp_path, monkeypatch, cause):
    vm, channels, calls = SparseVm(1 << 18, MIN_BLOCK), [], []
    for block in (0, 1000, vm.blocks - 1):
        vm.write(block)
    await make_protector(vm, ends, tmp_path).sync()
    match cause:
        case "repair":
            damage_first_block(ends)
        case "too many runs":
            for run in range(MAX_ENTRIES + 1):
                vm.trim(2000 + 2 * run)
        case _:
            vm.tracks_changes = False
    vm.write(5000)

    async def dial(plan):
        channels.append(await ends.dial(plan))
        return channels[-1]

    def counted(function):
        return lambda *arguments: (calls.append(None), function(*arguments))[1]

    monkeypatch.setattr(FileState, "confirm", counted(FileState.confirm))
    monkeypatch.setattr(file_blocks, "zero_digest", counted(file_blocks.zero_digest))
    result = await make_protector(vm, ends, tmp_path, dial=dial).sync()
    assert result.progress.wire < 3 * MIN_BLOCK
    # One digest for each block would be 6 MiB.
    assert sum(each.bytes_in for each in channels) < 100_000
    assert len(calls) < 100
    with list_points(ends.directory, "web-1")[-1].disk("vda").open("rb") as disk:
        for block, content in vm.data.items():
            disk.seek(block * MIN_BLOCK)
            assert disk.read(MIN_BLOCK) == content


@pytest.mark.slow
async def test_full_comparison_stores_the_source_content(tmp_path):
    vm, choose, before = SparseVm(12, MIN_BLOCK, tail=5), random.Random(1), []
    async with receiving(tmp_path / "store") as ends:
        for step in range(8):
            for block in choose.sample(range(vm.blocks + 1), 6):
                if choose.random() < 0.4:
                    vm.trim(block)
                else:
                    vm.write(block, choose.choice([None, bytes(MIN_BLOCK)]))
            vm.tracks_changes = step % 2 == 1
            vm.write(0)
            if vm.tracks_changes:
                damage_first_block(ends)
            result = await make_protector(vm, ends, tmp_path).sync()
            expected = b"".join(vm.data.get(block, bytes(MIN_BLOCK)) for block in range(vm.blocks + 1))
            assert find_newest_point(ends.directory, "web-1").disk("vda").read_bytes() == expected[: vm.size]
            now = [expected[at : min(vm.size, at + MIN_BLOCK)] for at in range(0, vm.size, MIN_BLOCK)]
            assert result.progress.resumed == sum(len(a) for a, b in zip(now, before, strict=False) if a == b)
            before = now


async def test_sync_after_a_failed_initial_sync_requests_space_only_for_data(ends, tmp_path, monkeypatch):
    def fail(*_):
        raise PermissionError

    vm, requested = SparseVm(4096, MIN_BLOCK), []
    vm.write(1000)
    with monkeypatch.context() as patch, pytest.raises(DwcpError):
        patch.setattr(arrival._DiskTarget, "open", fail)
        await make_protector(vm, ends, tmp_path).sync()
    vm.dirty = set()
    monkeypatch.setattr(Staging, "remaining_space_needed", lambda _, stored: requested.append(stored) or 0)
    await make_protector(vm, ends, tmp_path).sync()
    assert max(requested) == MIN_BLOCK
