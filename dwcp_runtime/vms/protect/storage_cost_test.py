"""Tests for how much a recovery point writes and allocates in the replica store."""

import errno
import os
import shutil
import subprocess

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.receive import fragmentation, staging
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points import reflink
from dwcp_runtime.vms.recovery_points.retention import set_policy
from dwcp_runtime.vms.recovery_points.store_layout import find_newest_point, list_points
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import FakeVm, make_protector, sync_and_verify

BLOCKS = 8


@pytest.fixture
def without_reflinks(monkeypatch):
    monkeypatch.setattr(reflink, "_FICLONE", 0)


def inodes(ends, file):
    return [(point.path / file).stat().st_ino for point in list_points(ends.directory, "web-1")]


def flip_bit(path, offset, *, keep_time):
    before = path.stat()
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns + (0 if keep_time else 10**9)))


def trim(vm, blocks):
    for block in blocks:
        vm.write("vda", block)
        vm.disks["vda"][block * MIN_BLOCK : (block + 1) * MIN_BLOCK] = bytes(MIN_BLOCK)


@pytest.mark.usefixtures("without_reflinks")
async def test_unchanged_disk_is_hard_linked_and_later_changes_leave_it_intact(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK + 5)
    original = bytes(vm.disks["vda"])
    await sync_and_verify(vm, ends, tmp_path)
    await sync_and_verify(vm, ends, tmp_path)
    vm.write("vda", 3)
    await sync_and_verify(vm, ends, tmp_path)
    for file in ("vda.raw", "vda.blocks"):
        first, second, third = inodes(ends, file)
        assert first == second != third
    stored = list_points(ends.directory, "web-1")
    assert [point.disk("vda").read_bytes() for point in stored[:2]] == [original] * 2
    assert not any(point.damage() for point in stored)


@pytest.mark.usefixtures("without_reflinks")
async def test_hard_linked_disk_survives_retention_of_its_original(ends, tmp_path):
    set_policy(ends.directory, History(keep_daily=0))
    vm = FakeVm(vda=MIN_BLOCK)
    for _ in range(2):
        await sync_and_verify(vm, ends, tmp_path, keep=1)
    (point,) = list_points(ends.directory, "web-1")
    assert (point.damage(), point.disk("vda").stat().st_nlink) == ({}, 1)


@pytest.mark.usefixtures("without_reflinks")
async def test_unchanged_disk_is_copied_when_it_has_too_many_links(ends, tmp_path, monkeypatch):
    def refuse(*paths):
        raise OSError(errno.EMLINK, os.strerror(errno.EMLINK))

    vm = FakeVm(vda=MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    monkeypatch.setattr(os, "link", refuse)
    await sync_and_verify(vm, ends, tmp_path)
    assert len(set(inodes(ends, "vda.raw"))) == 2


@pytest.mark.usefixtures("without_reflinks")
async def test_disk_modified_after_it_was_linked_is_not_sealed(ends, tmp_path, monkeypatch):
    link = os.link

    def link_and_modify(source, target):
        link(source, target)
        if source.suffix == ".raw":
            flip_bit(source, 0, keep_time=False)

    vm = FakeVm(vda=MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    with monkeypatch.context() as patch:
        patch.setattr(os, "link", link_and_modify)
        with pytest.raises(DwcpError, match="vda does not match"):
            await make_protector(vm, ends, tmp_path).sync()
    assert find_newest_point(ends.directory, "web-1") is None
    await sync_and_verify(vm, ends, tmp_path)


@pytest.mark.usefixtures("without_reflinks")
async def test_flipped_bit_is_not_inherited_by_a_copied_disk(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    flip_bit(find_newest_point(ends.directory, "web-1").disk("vda"), 5 * MIN_BLOCK + 9, keep_time=True)
    vm.write("vda", 1)
    progress = (await sync_and_verify(vm, ends, tmp_path)).progress
    assert 2 * MIN_BLOCK <= progress.wire < 3 * MIN_BLOCK


@pytest.mark.parametrize("can_punch", [True, False])
async def test_trimmed_blocks_become_holes_where_the_file_system_supports_it(
    ends, tmp_path, monkeypatch, can_punch
):
    if not can_punch:
        monkeypatch.setattr(staging, "punch_hole", lambda *arguments: False)
        monkeypatch.setattr("dwcp_runtime.transport.receive.file_system.punch_hole", lambda *arguments: False)
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    trim(vm, range(1, BLOCKS))
    vm.write("vda", 0)
    vm.disks["vda"][PAGE:MIN_BLOCK] = bytes(MIN_BLOCK - PAGE)
    await sync_and_verify(vm, ends, tmp_path)
    allocated = find_newest_point(ends.directory, "web-1").disk("vda").stat().st_blocks * 512
    assert (allocated < MIN_BLOCK) == can_punch


@pytest.fixture
def xfs(tmp_path):
    """A loop-mounted XFS volume."""
    if os.geteuid() or not shutil.which("mkfs.xfs"):
        pytest.skip("needs root and xfsprogs")
    image, directory = tmp_path / "xfs.img", tmp_path / "xfs"
    directory.mkdir()
    with image.open("wb") as file:
        file.truncate(320 << 20)
    subprocess.run(["mkfs.xfs", "-q", image], check=True)
    if subprocess.run(["mount", "-o", "loop", image, directory], check=False).returncode:
        pytest.skip("cannot mount a loop device")
    yield directory
    subprocess.run(["umount", "--lazy", directory], check=True)


@pytest.mark.slow
async def test_small_writes_on_xfs_allocate_only_their_pages(xfs, tmp_path):
    def free_bytes():
        usage = os.statvfs(xfs)
        return usage.f_bfree * usage.f_frsize

    blocks = 128
    vm = FakeVm(vda=blocks * MIN_BLOCK)
    original = bytes(vm.disks["vda"])
    async with receiving(xfs / "store") as ends:
        await sync_and_verify(vm, ends, tmp_path)
        before = free_bytes()
        for block in range(blocks):
            vm.write("vda", block)
        await sync_and_verify(vm, ends, tmp_path)
        assert before - free_bytes() < 2 * blocks * PAGE
        assert list_points(ends.directory, "web-1")[0].disk("vda").read_bytes() == original


@pytest.mark.slow
async def test_fragmented_blocks_on_xfs_are_merged_when_the_disk_exceeds_its_budget(
    xfs, tmp_path, monkeypatch
):
    monkeypatch.setattr(fragmentation, "EXTENT_BUDGET", BLOCKS)
    vm, extents = FakeVm(vda=BLOCKS * MIN_BLOCK), []
    async with receiving(xfs / "store") as ends:
        for _ in range(3):
            for block in range(BLOCKS):
                vm.write("vda", block)
            await sync_and_verify(vm, ends, tmp_path)
            with find_newest_point(ends.directory, "web-1").disk("vda").open("rb") as file:
                extents.append(fragmentation.count_extents(file.fileno(), 0, BLOCKS * MIN_BLOCK))
    assert extents[2] <= BLOCKS < extents[1]
