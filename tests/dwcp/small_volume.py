"""A small ext4 file system for tests that fill the replica store."""

import os
import shutil
import subprocess

import pytest

MIB = 1 << 20


@pytest.fixture
def volume(tmp_path):
    """Mount an ext4 file system that has space for three recovery points of 8 MiB, but not for four."""
    image, mount = tmp_path / "ext4.img", tmp_path / "volume"
    mount.mkdir()
    image.touch()
    os.truncate(image, 32 * MIB)
    if not shutil.which("mkfs.ext4"):
        pytest.skip("needs mkfs.ext4")
    subprocess.run(["mkfs.ext4", "-q", "-m0", "-b4096", "-N256", "-O^has_journal", image], check=True)
    if subprocess.run(["mount", "-o", "loop", image, mount], capture_output=True, check=False).returncode:
        pytest.skip("needs permission to mount a loop device")
    yield mount
    subprocess.run(["umount", "-l", mount], check=True)
