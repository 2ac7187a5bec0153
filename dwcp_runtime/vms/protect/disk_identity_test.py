import os
from dataclasses import replace

import pytest

from dwcp_runtime.vms.protect.disk_identity import (
    Layer,
    bitmap_name,
    fingerprint,
    inspect_process,
    is_bitmap_of,
)


@pytest.fixture
def base(tmp_path):
    path = tmp_path / "base.qcow2"
    path.write_bytes(b"old")
    return path


def fingerprint_in_run(run, path, *, opened=None, is_backing=True):
    """The fingerprint of an image while this process, in the role of QEMU, has `opened` (or `path`) open."""
    with (opened or path).open("rb"):
        qemu = replace(inspect_process(os.getpid()), run_id=run)
        return fingerprint([Layer(source=str(path), path=str(path), is_backing=is_backing)], qemu)


def overwrite(path):
    """Change the content, but keep the inode, the size and the mtime."""
    before = path.stat()
    # File systems have coarse clocks.
    while path.stat().st_ctime_ns == before.st_ctime_ns:
        path.write_bytes(b"new")
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


def test_unchanged_backing_file_keeps_its_fingerprint_across_restarts(base):
    assert fingerprint_in_run("first", base) == fingerprint_in_run("second", base)


def test_rebase_changes_the_fingerprint(base):
    other = base.with_name("other.qcow2")
    other.write_bytes(b"new")
    assert fingerprint_in_run("first", base) != fingerprint_in_run("first", other)


def test_overwritten_backing_file_changes_the_fingerprint(base):
    before = fingerprint_in_run("first", base)
    overwrite(base)
    assert fingerprint_in_run("first", base) != before


def test_write_to_the_top_image_keeps_the_fingerprint_but_replacing_it_does_not(base):
    before = fingerprint_in_run("first", base, is_backing=False)
    overwrite(base)
    assert fingerprint_in_run("first", base, is_backing=False) == before
    base.rename(base.with_name("old"))
    base.write_bytes(b"new")
    assert fingerprint_in_run("first", base, is_backing=False) != before


def test_backing_file_replaced_under_a_running_vm_changes_the_fingerprint_at_the_next_start(base):
    old = base.rename(base.with_name("old"))
    base.write_bytes(b"new")
    assert fingerprint_in_run("first", base, opened=old) != fingerprint_in_run("second", base)


@pytest.mark.parametrize("path", [None, "/dev/null", "/does/not/exist"])
def test_backing_image_that_is_not_a_file_is_trusted_only_within_one_run(path):
    layers = [Layer(source="base", path=path)]
    with open(os.devnull, "rb"):  # noqa: PTH123
        qemu = inspect_process(os.getpid())
    assert fingerprint(layers, qemu) == fingerprint(layers, inspect_process(os.getpid()))
    assert fingerprint(layers, qemu) != fingerprint(layers, replace(qemu, run_id="second"))


def test_backing_image_of_an_unknown_process_is_never_trusted(base):
    layers = [Layer(source="base", path=str(base))]
    assert fingerprint(layers, inspect_process(None)) != fingerprint(layers, inspect_process(None))
    assert fingerprint([], inspect_process(None)) == fingerprint([], inspect_process(None))


def test_bitmap_name_differs_between_disks_and_from_the_name_that_earlier_releases_used():
    checkpoint_id = "dwcp-0a1b2c3d-20261226T042209.000001"
    name = bitmap_name(checkpoint_id, "vdb", "1f")
    assert (
        len(
            {
                checkpoint_id,
                name,
                bitmap_name(checkpoint_id, "vdc", "1f"),
                bitmap_name(checkpoint_id, "vdb", "2f"),
            }
        )
        == 4
    )
    assert is_bitmap_of(name, "vdb")
    assert not is_bitmap_of(name, "vdc")
    assert not is_bitmap_of(checkpoint_id, "vdb")
