"""Block devices as the source or target of a transfer, and targets on a different mount."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.dwcp.processes import receiving, send

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs permission to mount and to create devices")


@pytest.fixture
def device(tmp_path):
    """Return a function that creates a loop device of a given size in MiB."""
    devices = []

    def make(mebibytes, name="device"):
        backing_file = tmp_path / name
        with backing_file.open("wb") as file:
            file.write(os.urandom(mebibytes << 20))
        result = subprocess.run(
            ["losetup", "--find", "--show", backing_file], capture_output=True, text=True, check=False
        )
        if result.returncode:
            pytest.skip(f"no loop device is available: {result.stderr}")
        devices.append(result.stdout.strip())
        return devices[-1]

    yield make
    for path in devices:
        subprocess.run(["umount", "-q", path], check=False)
        subprocess.run(["losetup", "--detach", path], check=True)


@pytest.fixture
def receiver_dir(tmp_path):
    directory = tmp_path / "there"
    directory.mkdir()
    return directory


@pytest.mark.slow
async def test_device_is_written_only_if_the_file_fits(device, receiver_dir, image):
    target = device(4)
    (receiver_dir / "disk").symlink_to(target)
    fits, large = image(3), image(5, name="large.img")
    async with receiving(receiver_dir, "--write-devices") as receiver:
        refused = await send(large, receiver.port, "disk")
        assert refused.code == 5
        assert "nothing was written" in refused.stderr
        for _ in range(2):
            assert (await send(fits, receiver.port, "disk")).code == 0
            with Path(target).open("rb") as written:
                assert written.read(3 << 20) == fits.read_bytes()
    assert (receiver_dir / "disk").is_symlink()


@pytest.mark.slow
async def test_mounted_device_is_not_written_and_is_sent_only_if_read_only_or_forced(
    device, receiver_dir, tmp_path, image
):
    mounted = device(8)
    subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", mounted], check=True)
    mount_point = tmp_path / "mounted"
    mount_point.mkdir()
    subprocess.run(["mount", "-o", "commit=300", mounted, mount_point], check=True)
    subprocess.run(["sync", "-f", mount_point], check=True)
    (receiver_dir / "disk").symlink_to(mounted)
    async with receiving(receiver_dir, "--write-devices") as receiver:
        refused = await send(image(1), receiver.port, "disk")
        assert refused.code == 5
        assert "the device is in use" in refused.stderr
        refused = await send(mounted, receiver.port, "copy.img")
        assert refused.code == 2
        assert f"mounted read-write at {mount_point}" in refused.stderr
        assert (await send(mounted, receiver.port, "copy.img", "--force-mounted")).code == 0
        subprocess.run(["mount", "-o", "remount,ro", mount_point], check=True)
        assert (await send(mounted, receiver.port, "copy.img")).code == 0


@pytest.mark.slow
async def test_target_on_another_mount_is_refused_before_any_data_is_sent(receiver_dir, tmp_path, image):
    other, mount_point = tmp_path / "other", receiver_dir / "volume"
    other.mkdir()
    mount_point.mkdir()
    # A bind mount of the same file system is recognizable only from the kernel's mount table.
    subprocess.run(["mount", "--bind", other, mount_point], check=True)
    try:
        async with receiving(receiver_dir) as receiver:
            refused = await send(image(1), receiver.port, "volume/disk.img")
            assert refused.code == 2
            assert "a different mount" in refused.stderr
            assert refused.report["wire"] == 0
    finally:
        subprocess.run(["umount", mount_point], check=True)
