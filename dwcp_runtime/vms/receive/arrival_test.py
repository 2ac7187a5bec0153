import asyncio
import os

import pytest

from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.encoding.file_blocks import file_digests
from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.wire.errors import ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points import reflink
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import find_newest_point, list_points, name_to_send
from tests.fakes.point_source import BLOCKS, PointSource
from tests.fakes.transfer_ends import image, random_bytes, receiving
from tests.harness.wait import until


@pytest.fixture(params=["shared", "copied"])
def cloning(request, monkeypatch, tmp_path):
    """Run a test with reflinks, if the file system has them, and without."""
    if request.param == "copied":
        # An invalid ioctl number fails as it does on a file system without reflinks.
        monkeypatch.setattr(reflink, "_FICLONE", 0)


async def test_incremental_sync_sends_only_changed_blocks(ends, tmp_path, cloning):
    vm = PointSource(ends, tmp_path)
    await vm.send_disk()
    assert find_newest_point(ends.directory, "web-1") is None
    await vm.send_record()
    first = vm.stored_disk
    before = first.read_bytes()
    vm.write(3)
    result = await vm.sync(changed={3, 4})
    assert result.durable - result.resumed == MIN_BLOCK
    assert vm.disk.blocks_read == {3, 4}
    assert first.read_bytes() == before != vm.stored_disk.read_bytes()


async def test_next_sync_reuses_disk_of_an_incomplete_recovery_point(ends, tmp_path):
    vm = PointSource(ends, tmp_path)
    await vm.send_disk()
    vm.write(0)
    result = await vm.sync(changed={0})
    assert result.durable - result.resumed == MIN_BLOCK


async def test_grown_disk_reuses_its_existing_blocks(ends, tmp_path, cloning):
    vm = PointSource(ends, tmp_path)
    await vm.sync()
    with vm.path.open("ab") as file:
        file.write(random_bytes(3 * MIN_BLOCK, seed=3))
    vm.digests = None
    result = await vm.sync()
    # The short block that used to be the last one has changed too.
    assert result.durable - result.resumed == 3 * MIN_BLOCK + 5


async def test_modified_block_of_the_base_is_sent_again(ends, tmp_path):
    vm = PointSource(ends, tmp_path)
    await vm.sync()
    with vm.stored_disk.open("r+b") as file:
        file.write(b"written by a VM booted from the disk")
    assert (await vm.sync()).resumed == (BLOCKS - 1) * MIN_BLOCK + 5


async def test_record_that_does_not_match_the_disks_creates_no_recovery_point(ends, tmp_path):
    vm = PointSource(ends, tmp_path)
    await vm.send_disk()
    result = await vm.send_record(digests=DigestTable(vm.digests.count))
    assert (result.code, "vda" in result.error) == (ErrorCode.ROOT_MISMATCH.label, True)
    assert find_newest_point(ends.directory, "web-1") is None


async def test_resent_record_succeeds_and_leaves_the_recovery_point_intact(ends, tmp_path):
    """A sender resends the record if the connection was lost before the confirmation arrived."""
    vm = PointSource(ends, tmp_path)
    await vm.sync()
    os.utime(vm.record_path)
    assert (await ends.send(vm.record_path, name_to_send("web-1", None))).state is State.DONE
    assert vm.stored_disk.read_bytes() == vm.path.read_bytes()


@pytest.mark.slow
async def test_concurrent_syncs_of_one_vm_from_two_hosts_never_mix_disks(ends, tmp_path, monkeypatch):
    monkeypatch.setattr(os, "fsync", lambda file: None)

    async def send_many(number):
        directory = tmp_path / f"{number}"
        directory.mkdir()
        vm = PointSource(ends, directory)
        vm.point_count = 100 * number
        for block in range(8):
            vm.write(block, seed=vm.point_count)
            await vm.send_disk()
            await vm.send_record()

    await asyncio.gather(send_many(0), send_many(1))
    assert list_points(ends.directory, "web-1")
    for point in list_points(ends.directory, "web-1"):
        (disk,) = point.record.disks
        assert disk.matches_digests(file_digests(point.disk("vda"), MIN_BLOCK))


async def test_slow_host_does_not_block_another_host_that_sends_the_same_vm(ends, tmp_path):
    """For example, the old source returns after a failover and has much to send over a slow link."""
    hosts = ("old", "new")
    vms = []
    for host in hosts:
        (tmp_path / host).mkdir()
        vms.append(PointSource(ends, tmp_path / host))
    old, new = vms
    ends.owner = owner_of("old", hosts, [hosts])
    slow = asyncio.create_task(old.send_disk(rate_limit=MIN_BLOCK))
    await until(lambda: ends.receiver.progress())
    ends.owner = owner_of("new", hosts, [hosts])
    new.write(0)
    await new.sync()
    assert not slow.done()
    slow.cancel()


@pytest.mark.parametrize("name", ["recovery-points/mine", "recovery-points/web-1/next/notes.txt"])
async def test_other_files_are_refused_in_the_recovery_points_directory(ends, tmp_path, name):
    result = await ends.send(image(tmp_path / "disk.img", 5), name)
    assert result.code == ErrorCode.BAD_NAME.label
    assert not ends.received_files()


async def test_sender_limited_to_recovery_points_cannot_store_files_or_directories(tmp_path):
    async with receiving(tmp_path / "there", only_points=True) as ends:
        vm = PointSource(ends, tmp_path)
        await vm.sync()
        for is_bundle in (False, True):
            result = await ends.send(image(tmp_path / "disk.img", 5), "disk.img", is_bundle=is_bundle)
            assert result.code == ErrorCode.UNAUTHORISED.label
        assert {name.split("/")[0] for name in ends.received_files()} == {"recovery-points"}
