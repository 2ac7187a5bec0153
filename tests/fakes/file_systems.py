"""Mount real file systems that ignore case or normalization, or that refuse to change attributes."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import pytest

_DEBIAN_PYTHON = "/usr/bin/python3"
_TIMEOUT_SECONDS = 30


@contextmanager
def folding(mount_point: Path, rule: str) -> Iterator[None]:
    """Mount `folding_fuse.py` with one of its rules."""
    if subprocess.run([_DEBIAN_PYTHON, "-I", "-c", "import fusepy"], capture_output=True).returncode:
        pytest.skip("needs fusepy: apt-get install python3-fusepy")
    program = Path(__file__).with_name("folding_fuse.py")
    with _mounted([_DEBIAN_PYTHON, "-I", program, rule, _backing(mount_point)], mount_point):
        yield


@contextmanager
def bindfs(mount_point: Path, *options: str) -> Iterator[None]:
    with _mounted(["bindfs", "-f", "--no-allow-other", *options, _backing(mount_point)], mount_point):
        yield


@contextmanager
def exfat(mount_point: Path) -> Iterator[None]:
    if os.geteuid() != 0 or not Path("/dev/loop-control").exists():
        pytest.skip("needs root to set up a loop device")
    image = mount_point.with_suffix(".img")
    image.touch()
    os.truncate(image, 64 << 20)
    _run("mkfs.exfat", image)
    device = _run("losetup", "--find", "--show", image).strip()
    try:
        # The option -d keeps the driver in the foreground.
        with _mounted(["mount.exfat-fuse", "-d", device], mount_point):
            yield
    finally:
        _run("losetup", "--detach", device)


def _backing(mount_point: Path) -> Path:
    directory = mount_point.with_suffix(".backing")
    directory.mkdir()
    return directory


@contextmanager
def _mounted(command: Sequence[str | Path], mount_point: Path) -> Iterator[None]:
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        pytest.skip("needs access to /dev/fuse")
    mount_point.mkdir()
    log = mount_point.with_suffix(".log")
    with log.open("wb") as output:
        driver = subprocess.Popen([*command, mount_point], stdout=output, stderr=output)
    try:
        deadline = time.monotonic() + _TIMEOUT_SECONDS
        while not mount_point.is_mount():
            assert driver.poll() is None and time.monotonic() < deadline, log.read_text()
            time.sleep(0.01)
        try:
            yield
        finally:
            _run("fusermount", "-u", "-z", mount_point)
    finally:
        driver.kill()
        driver.wait()


def _run(*command: str | Path) -> str:
    return subprocess.run(
        command, check=True, capture_output=True, text=True, timeout=_TIMEOUT_SECONDS
    ).stdout
