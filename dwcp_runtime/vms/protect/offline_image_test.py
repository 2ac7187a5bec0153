import random
import subprocess
from contextlib import suppress

import pytest

from dwcp_runtime.vms.protect import offline_image
from dwcp_runtime.vms.protect.nbd import DIRTY
from dwcp_runtime.vms.protect.offline_image import (
    Image,
    UnreadableImageError,
    backing_chain,
    bitmap_context,
    exported,
    version,
)
from dwcp_runtime.vms.protect.qcow2_header import read_header

pytestmark = pytest.mark.needs("qemu-img", "qemu-nbd")

SIZE = 1 << 20
BASE = random.Random(1).randbytes(SIZE)


def run(*command):
    subprocess.run(command, check=True, capture_output=True)


@pytest.fixture
def overlay(tmp_path, monkeypatch):
    """A qcow2 image with two bitmaps, whose header names a raw backing file by a relative path."""
    monkeypatch.setattr(offline_image, "runtime_dir", lambda: tmp_path)
    (tmp_path / "base").write_bytes(BASE)
    path = tmp_path / "top,1.qcow2"
    run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", "base", path)
    run("qemu-img", "bitmap", "--add", path, "enabled")
    run("qemu-img", "bitmap", "--add", "--disable", path, "disabled")
    return Image(path=path, format="qcow2")


def write(image):
    run("qemu-io", "-f", "qcow2", "-c", "write -P 7 64k 64k", image.path)


async def test_export_has_content_of_chain_and_dirty_bitmap(overlay):
    write(overlay)
    content = bytearray(SIZE)
    async with exported(backing_chain([overlay], is_complete=False), "enabled") as (reader, _):
        reader.read(0, memoryview(content))
        extents = list(reader.status(bitmap_context("enabled"), 0, SIZE))
    assert content == BASE[: 1 << 16] + b"\7" * (1 << 16) + BASE[2 << 16 :]
    assert [(each.start, each.length) for each in extents if each.flags & DIRTY] == [(1 << 16, 1 << 16)]


async def test_chain_that_domain_xml_ends_ignores_backing_file_in_header(overlay):
    content = bytearray(b"x" * SIZE)
    async with exported(backing_chain([overlay], is_complete=True), None) as (reader, _):
        reader.read(0, memoryview(content))
    assert content == bytes(SIZE)


async def test_export_does_not_block_writer_and_version_reveals_write(overlay):
    before = version(overlay.path)
    async with exported(backing_chain([overlay], is_complete=False), "enabled"):
        assert version(overlay.path) == before
        write(overlay)
    assert version(overlay.path) != before


async def test_export_failure_reports_error_of_qemu_nbd(overlay):
    with pytest.raises(UnreadableImageError, match="missing"):
        async with exported([overlay], "missing"):
            pass


def test_image_that_qemu_has_open_is_refused_and_its_bitmaps_are_unusable(overlay):
    assert read_header(overlay.path).bitmaps == {"enabled": True, "disabled": False}
    with subprocess.Popen(["qemu-io", overlay.path], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as writer:
        assert writer.stdout.read(1), "qemu-io prompts once it has opened the image"
        with pytest.raises(UnreadableImageError, match="open for writing"):
            version(overlay.path)
        assert read_header(overlay.path).bitmaps == {"enabled": False, "disabled": False}


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("backing_file=nbd://localhost/x,backing_fmt=raw", "not a file or block device"),
        ("backing_file=base,backing_fmt=vmdk", "neither raw nor qcow2"),
        ("backing_file={directory}/b,backing_fmt=qcow2", "more than 200 backing files"),
        ("data_file={directory}/data", "external data file"),
    ],
)
def test_unsupported_chain_is_refused(tmp_path, options, message):
    path = tmp_path / "a"
    run("qemu-img", "create", "-u", "-f", "qcow2", "-o", options.format(directory=tmp_path), path, "1M")
    (tmp_path / "b").symlink_to(path)
    with pytest.raises(UnreadableImageError, match=message):
        backing_chain([Image(path=path, format="qcow2")], is_complete=False)


def test_damaged_header_raises_only_documented_errors(overlay):
    rng, intact = random.Random(2), overlay.path.read_bytes()[:1024]
    for _ in range(300):
        damaged = bytearray(intact)
        damaged[rng.randrange(600)] = rng.randrange(256)
        with overlay.path.open("r+b") as file:
            file.write(damaged)
        with suppress(ValueError, OSError):
            read_header(overlay.path)
