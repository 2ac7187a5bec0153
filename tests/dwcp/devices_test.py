"""Targets that are no new file: devices, mounts, files of others. And sources that are devices."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.dwcp.processes import receiving, send

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs the right to mount and to make devices")


@pytest.fixture
def device(tmp_path):
    """Makes block devices of some MiB, each with a file behind it."""
    made = []

    def make(mebibytes, name="device"):
        behind = tmp_path / name
        with behind.open("wb") as file:
            file.write(os.urandom(mebibytes << 20))
        done = subprocess.run(
            ["losetup", "--find", "--show", behind], capture_output=True, text=True, check=False
        )
        if done.returncode:
            pytest.skip(f"no loop device can be had: {done.stderr}")
        made.append(done.stdout.strip())
        return made[-1]

    yield make
    for each in made:
        subprocess.run(["umount", "-q", each], check=False)
        subprocess.run(["losetup", "--detach", each], check=True)


@pytest.fixture
def folder(tmp_path):
    made = tmp_path / "there"
    made.mkdir()
    return made


@pytest.mark.slow
async def test_a_device_is_written_only_by_a_file_that_fits(device, folder, image):
    target = device(4)
    (folder / "disk").symlink_to(target)
    fits, large = image(3), image(5, name="large.img")
    async with receiving(folder, "--write-devices") as receiver:
        refused = await send(large, receiver.port, "disk")
        assert refused.code == 5
        assert "nothing was written" in refused.said
        for _ in range(2):
            assert (await send(fits, receiver.port, "disk")).code == 0
            with Path(target).open("rb") as written:
                assert written.read(3 << 20) == fits.read_bytes()
    assert (folder / "disk").is_symlink()


@pytest.mark.slow
async def test_a_device_that_is_mounted_is_neither_written_nor_sent(device, folder, tmp_path, image):
    mounted = device(8)
    subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", mounted], check=True)
    place = tmp_path / "mounted"
    place.mkdir()
    subprocess.run(["mount", "-o", "commit=300", mounted, place], check=True)
    subprocess.run(["sync", "-f", place], check=True)
    (folder / "disk").symlink_to(mounted)
    async with receiving(folder, "--write-devices") as receiver:
        refused = await send(image(1), receiver.port, "disk")
        assert refused.code == 5
        assert "the device is in use" in refused.said
        refused = await send(mounted, receiver.port, "copy.img")
        assert refused.code == 2
        assert f"mounted read-write at {place}" in refused.said
        assert (await send(mounted, receiver.port, "copy.img", "--force-mounted")).code == 0
        subprocess.run(["mount", "-o", "remount,ro", place], check=True)
        assert (await send(mounted, receiver.port, "copy.img")).code == 0


@pytest.mark.slow
async def test_a_folder_that_is_another_mount_is_refused_before_anything_arrives(folder, tmp_path, image):
    other, place = tmp_path / "other", folder / "volume"
    other.mkdir()
    place.mkdir()
    # The same file system: only the kernel's list of mounts tells.
    subprocess.run(["mount", "--bind", other, place], check=True)
    try:
        async with receiving(folder) as receiver:
            refused = await send(image(1), receiver.port, "volume/disk.img")
            assert refused.code == 2
            assert "a different mount" in refused.said
            assert refused.report["wire"] == 0
    finally:
        subprocess.run(["umount", place], check=True)
