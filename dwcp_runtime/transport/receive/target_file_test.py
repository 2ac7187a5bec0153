import os
import socket
import stat
from pathlib import Path

import pytest

from dwcp_runtime.transport.receive.journal import Journal
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

AS_ROOT = pytest.mark.skipif(os.geteuid() != 0, reason="needs permission to change file ownership")


@pytest.fixture
def publish(tmp_path):
    """Return a function that publishes a small file and returns its path."""
    part = tmp_path / "a.part"
    part.write_bytes(b"whole")
    journal = Journal(tmp_path / "a.journal", "a")

    def work(*parts, mode=0o640):
        target = TargetFile(tmp_path, parts, tmp_path / "a.done")
        with part.open("rb") as file:
            target.publish(part, file.fileno(), mode, journal, b"")
        return target.path

    yield work
    journal.close()


@pytest.fixture
def refusal_message(tmp_path):
    """Return a function that asserts that a destination is refused, and returns the message."""

    def work(*parts, **options):
        with pytest.raises(DwcpError) as failure:
            TargetFile(tmp_path, parts, tmp_path / "a.done", **options)
        assert failure.value.code is ErrorCode.BAD_NAME
        assert failure.value.message.startswith("/".join(parts))
        return failure.value.message

    return work


def test_deep_path_needs_no_extra_file_descriptors(publish, monkeypatch):
    files, rename, during = Path("/proc/self/fd"), os.rename, []
    before = len(list(files.iterdir()))

    def counting_rename(*args, **options):
        during.append(len(list(files.iterdir())))
        rename(*args, **options)

    monkeypatch.setattr(os, "rename", counting_rename)
    assert publish(*"a" * 100).read_bytes() == b"whole"
    # The file itself and its parent directory.
    assert during == [before + 2]


def test_symlink_within_the_directory_is_followed_and_kept(publish, tmp_path):
    (tmp_path / "store").mkdir()
    (tmp_path / "images").symlink_to("store")
    (tmp_path / "store" / "disk.img").symlink_to("real.img")
    publish("images", "disk.img")
    assert (tmp_path / "store" / "disk.img").is_symlink()
    assert (tmp_path / "store" / "real.img").read_bytes() == b"whole"


def test_symlink_to_outside_or_to_internal_files_is_refused(refusal_message, tmp_path):
    (tmp_path / "out").symlink_to(tmp_path.parent / "other")
    (tmp_path / "own").symlink_to(".dwcp")
    assert "points outside the receiver's directory" in refusal_message("out")
    assert "points outside the receiver's directory" in refusal_message("out", "disk.img")
    assert "receiver's internal files" in refusal_message("own", "x")


def test_non_regular_file_is_not_replaced(refusal_message, tmp_path):
    os.mkfifo(tmp_path / "pipe")
    (tmp_path / "loop").symlink_to("loop")
    (tmp_path / "folder").mkdir()
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(tmp_path / "socket"))
    assert "a pipe" in refusal_message("pipe")
    assert "a socket" in refusal_message("socket")
    assert "a dangling symlink" in refusal_message("loop")
    assert "a directory" in refusal_message("folder")


@AS_ROOT
def test_device_nodes_are_not_replaced(refusal_message, tmp_path):
    os.mknod(tmp_path / "null", stat.S_IFCHR | 0o600, os.makedev(1, 3))
    os.mknod(tmp_path / "disk", stat.S_IFBLK | 0o600, os.makedev(7, 250))
    assert "a character device" in refusal_message("null")
    assert "a character device" in refusal_message("null", write_devices=True)
    assert "--write-devices" in refusal_message("disk")


@AS_ROOT
def test_replaced_file_keeps_its_owner_and_permissions(publish, tmp_path):
    old = tmp_path / "disk.img"
    old.write_bytes(b"old")
    os.chown(old, 64055, 104)
    old.chmod(0o660)
    status = publish("disk.img", mode=0o444).stat()
    assert (status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode)) == (64055, 104, 0o660)


def test_new_file_gets_the_senders_permissions_minus_the_umask(publish):
    before = os.umask(0o027)
    try:
        assert stat.S_IMODE(publish("disk.img", mode=0o666).stat().st_mode) == 0o640
    finally:
        os.umask(before)


@AS_ROOT
def test_new_file_inherits_the_group_of_a_setgid_directory(publish, tmp_path):
    (tmp_path / "shared").mkdir()
    os.chown(tmp_path / "shared", -1, 104)
    (tmp_path / "shared").chmod(0o2775)
    assert publish("shared", "disk.img").stat().st_gid == 104
