import errno
import os
import stat
import subprocess
from contextlib import closing
from mmap import mmap
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport.send.file_source import Source
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK


@pytest.fixture
def sparse(tmp_path):
    """Data in blocks 2 and 5 of eight blocks and a bit."""
    path = tmp_path / "disk.img"
    with path.open("wb") as file:
        for index in (2, 5):
            file.seek(index * MIN_BLOCK)
            file.write(b"x" * MIN_BLOCK)
        file.truncate(8 * MIN_BLOCK + 17)
    source = Source(path)
    yield source
    source.close()


def test_a_block_is_a_hole_exactly_where_the_runs_of_holes_say_so(sparse):
    assert list(sparse.holes(MIN_BLOCK)) == [(0, 2), (3, 2), (6, 3)]
    lengths = [MIN_BLOCK] * 8 + [17]
    holes = [sparse.is_hole(index * MIN_BLOCK, length) for index, length in enumerate(lengths)]
    assert holes == [True, True, False, True, True, False, True, True, True]


def changed(source):
    """Whether the source says that it was written to."""
    try:
        source.check_unchanged(DigestTable(), MIN_BLOCK)
    except DwcpError as error:
        assert error.code is ErrorCode.SOURCE_CHANGED
        return True
    return False


@pytest.fixture
def mapped(tmp_path):
    """A mapping of `disk.img`."""
    path = tmp_path / "disk.img"
    path.write_bytes(bytes(1 << 20))
    with path.open("r+b") as file, mmap(file.fileno(), 0) as mapping:
        yield mapping


def test_a_write_through_a_mapping_that_was_there_before_is_seen(tmp_path, mapped):
    # The page is dirty when the source is opened: without a sync its next write would go unnoticed.
    mapped[0] = 1
    with closing(Source(tmp_path / "disk.img")) as source:
        assert not changed(source)
        mapped[0] = 2
        assert changed(source)


def writing_during_syncs(monkeypatch, mapped, times):
    """A writer whose writes fall between the sync of a file and the look at it."""
    sync, left = os.fsync, list(range(times))

    def meanwhile(file):
        sync(file)
        if left:
            mapped[0] = 10 + left.pop()

    monkeypatch.setattr(os, "fsync", meanwhile)


def test_a_page_that_is_written_to_while_the_source_is_opened_hides_no_later_write(
    tmp_path, mapped, monkeypatch
):
    writing_during_syncs(monkeypatch, mapped, 2)
    with closing(Source(tmp_path / "disk.img")) as source:
        assert not changed(source)
        mapped[0] = 1
        assert changed(source)


def test_a_source_that_is_written_to_all_the_time_counts_as_changed(tmp_path, mapped, monkeypatch):
    writing_during_syncs(monkeypatch, mapped, 100)
    with closing(Source(tmp_path / "disk.img")) as source:
        monkeypatch.undo()
        assert changed(source)


def test_a_write_at_once_after_another_one_is_seen(tmp_path):
    path = tmp_path / "disk.img"
    for _ in range(20):
        path.write_bytes(b"old")
        with closing(Source(path)) as source:
            path.write_bytes(b"new")
            assert changed(source)


@pytest.mark.parametrize("flags", [os.ST_RDONLY, 0])
def test_a_file_system_without_sync_is_read_if_nobody_can_write_to_it(tmp_path, monkeypatch, flags):
    path = tmp_path / "disk.img"
    path.write_bytes(b"data")
    monkeypatch.setattr(os, "fsync", Mock(side_effect=OSError(errno.EINVAL, "Invalid argument")))
    monkeypatch.setattr(os, "fstatvfs", lambda file: SimpleNamespace(f_flag=flags))
    if flags:
        source = Source(path)
        assert not changed(source)
        source.close()
    else:
        with pytest.raises(DwcpError, match="Invalid argument"):
            Source(path)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs the right to make devices")
def test_a_write_to_a_device_through_another_node_is_seen(tmp_path):
    (tmp_path / "behind").write_bytes(bytes(1 << 20))
    made = subprocess.run(
        ["losetup", "--find", "--show", tmp_path / "behind"], capture_output=True, text=True, check=False
    )
    if made.returncode:
        pytest.skip(f"no loop device can be had: {made.stderr}")
    device = Path(made.stdout.strip())
    try:
        os.mknod(tmp_path / "node", stat.S_IFBLK | 0o600, device.stat().st_rdev)
        source = Source(device)
        assert not changed(source)
        with (tmp_path / "node").open("r+b") as other:
            other.write(b"x")
        assert changed(source)
        source.close()
    finally:
        subprocess.run(["losetup", "--detach", device], check=True)
