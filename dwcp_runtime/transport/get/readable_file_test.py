import os

import pytest

from dwcp_runtime.transport.get.readable_file import readable_file
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode


@pytest.fixture
def root(tmp_path):
    """Create a served directory with regular files, symlinks, a FIFO and internal files."""
    directory = tmp_path / "served"
    (directory / "vm").mkdir(parents=True)
    (directory / "vm" / "disk.img").write_bytes(b"disk")
    (directory / "latest").symlink_to("vm/disk.img")
    (directory / ".dwcp").mkdir()
    (directory / ".dwcp" / "stage").write_bytes(b"own")
    (directory / "own").symlink_to(".dwcp/stage")
    (tmp_path / "secret").write_bytes(b"secret")
    (directory / "out").symlink_to("../secret")
    (directory / "outside").symlink_to("..")
    (directory / "circle").symlink_to("circle")
    os.mkfifo(directory / "pipe")
    return directory


@pytest.mark.parametrize("name", ["vm/disk.img", "latest"])
def test_file_is_readable_directly_or_through_a_symlink_within_the_root(root, name):
    assert readable_file(root, name) == (root / "vm" / "disk.img").resolve()


def test_root_may_be_a_symlink(root, tmp_path):
    (tmp_path / "link").symlink_to(root)
    assert readable_file(tmp_path / "link", "latest").read_bytes() == b"disk"


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("missing", "does not exist"),
        ("vm/disk.img/x", "does not exist"),
        ("circle", "does not exist"),
        ("vm", "it is a directory"),
        ("pipe", "not a regular file"),
        ("out", "points outside"),
        ("outside/secret", "points outside"),
        ("outside", "points outside"),
        ("own", "the receiver's internal files"),
        (".dwcp/stage", "is reserved for the receiver"),
        ("../secret", "not a valid destination name"),
        ("/etc/passwd", "not a valid destination name"),
        ("vm/", "not a valid destination name"),
    ],
)
def test_other_names_are_rejected_with_the_reason(root, name, reason):
    with pytest.raises(DwcpError, match=reason) as refused:
        readable_file(root, name)
    assert refused.value.code is ErrorCode.BAD_NAME
