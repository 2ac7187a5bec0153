import asyncio
from types import SimpleNamespace

import pytest

from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.protect import scratch_space
from dwcp_runtime.vms.protect.scratch_space import MIN_FREE_BYTES, ScratchFile, guard, require_space

MIB = 1 << 20


def allocated(directory):
    return sum(path.stat().st_blocks * 512 for path in directory.iterdir())


@pytest.fixture
def volume(tmp_path, monkeypatch):
    """A volume that has `spare` bytes more than the minimum while `tmp_path` is empty."""
    state = SimpleNamespace(spare=12 * MIB)

    def disk_usage(_):
        return SimpleNamespace(free=MIN_FREE_BYTES + state.spare - allocated(tmp_path))

    monkeypatch.setattr(scratch_space.shutil, "disk_usage", disk_usage)
    return state


def create_files(directory, *names):
    for name in names:
        (directory / name).write_bytes(b"x" * 10_000)
    return [ScratchFile(path=directory / name, max_size=5 * MIB) for name in names]


def test_reserve_is_preallocated_once_without_changing_the_file_size(tmp_path, volume):
    files = create_files(tmp_path, "vda", "vdb")
    require_space(tmp_path, files)
    require_space(tmp_path, files)
    assert [file.path.stat().st_size for file in files] == [10_000, 10_000]
    assert allocated(tmp_path) >= 10 * MIB


def test_nothing_is_reserved_unless_the_reserves_of_all_disks_fit(tmp_path, volume):
    with pytest.raises(RetryableError, match="less than 2 GiB"):
        require_space(tmp_path, create_files(tmp_path, "vda", "vdb", "vdc"))
    assert allocated(tmp_path) < MIB


def test_second_vm_cannot_use_the_reserve_of_the_first(tmp_path, volume):
    first = create_files(tmp_path, "web-vda", "web-vdb")
    require_space(tmp_path, first)
    with pytest.raises(RetryableError, match="too little free space"):
        require_space(tmp_path, create_files(tmp_path, "db-vda"))
    require_space(tmp_path, first)


async def test_guard_ends_the_snapshot_and_replaces_the_error_of_its_readers(tmp_path, volume):
    ended = asyncio.Event()

    async def end_snapshot():
        ended.set()

    async def read():
        async with asyncio.timeout(30), guard(tmp_path, (), end_snapshot):
            volume.spare = -1
            await ended.wait()
            raise OSError("the export is gone")

    with pytest.raises(RetryableError, match="too little free space"):
        await read()
    assert ended.is_set()
