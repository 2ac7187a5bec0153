"""Small real file systems for tests that fill the replica store."""

import errno
import os
import shutil
import subprocess
from contextlib import contextmanager

import pytest

MIB = 1 << 20

_FORMATS = {
    "ext4": (32 * MIB, ["mkfs.ext4", "-q", "-m0", "-b4096", "-N256", "-O^has_journal"]),
    "xfs": (300 * MIB, ["mkfs.xfs", "-q"]),
}


@contextmanager
def mounted(directory, file_system):
    """Mount a new file system at `directory`. Its image is `directory` with the suffix `.img`."""
    size, mkfs = _FORMATS[file_system]
    image = directory.with_suffix(".img")
    directory.mkdir(exist_ok=True)
    image.touch()
    os.truncate(image, size)
    if not shutil.which(mkfs[0]):
        pytest.skip(f"needs {mkfs[0]}")
    subprocess.run([*mkfs, image], check=True)
    if subprocess.run(["mount", "-o", "loop", image, directory], capture_output=True, check=False).returncode:
        pytest.skip("needs permission to mount a loop device")
    try:
        yield directory
    finally:
        subprocess.run(["umount", "-l", directory], capture_output=True, check=False)
        image.unlink()


def fill(directory):
    """Use up the file system of `directory`, down to the last block and file."""
    filler = directory / "filler"
    filler.mkdir(exist_ok=True)
    for size in (16 * MIB, MIB, 64 << 10, 4096):
        with pytest.raises(OSError) as failure:
            while True:
                with (filler / os.urandom(8).hex()).open("wb") as file:
                    os.posix_fallocate(file.fileno(), 0, size)
        assert failure.value.errno == errno.ENOSPC
    return filler


def remount(directory, mode):
    subprocess.run(["mount", "-o", f"remount,{mode}", directory], check=True)


@contextmanager
def frozen(directory):
    """Block every write to the file system of `directory`, as a lost NFS server does."""
    subprocess.run(["fsfreeze", "--freeze", directory], check=True)
    try:
        yield
    finally:
        subprocess.run(["fsfreeze", "--unfreeze", directory], check=True)


@pytest.fixture
def volume(tmp_path):
    """Mount an ext4 file system that has space for three recovery points of 8 MiB, but not for four."""
    with mounted(tmp_path / "volume", "ext4") as directory:
        yield directory
