import errno
import os
import stat
import subprocess
import tempfile
from contextlib import closing
from mmap import mmap
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.encoding.digest_table import DigestTable
from dwcp_runtime.transport.send.file_source import FileSource
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK


@pytest.fixture
def sparse(tmp_path):
    """Open a file of eight full blocks and a short one, with data only in blocks 2 and 5."""
    path = tmp_path / "disk.img"
    with path.open("wb") as file:
        for index in (2, 5):
            file.seek(index * MIN_BLOCK)
            file.write(b"x" * MIN_BLOCK)
        file.truncate(8 * MIN_BLOCK + 17)
    source = FileSource(path)
    yield source
    source.close()


def test_is_hole_agrees_with_the_runs_of_holes(sparse):
    assert list(sparse.holes(MIN_BLOCK)) == [(0, 2), (3, 2), (6, 3)]
    lengths = [MIN_BLOCK] * 8 + [17]
    holes = [sparse.is_hole(index * MIN_BLOCK, length) for index, length in enumerate(lengths)]
    assert holes == [True, True, False, True, True, False, True, True, True]


def changed(source, sent=None):
    """Return whether the source detects that it was modified."""
    try:
        source.check_unchanged(sent or DigestTable(), MIN_BLOCK)
    except DwcpError as error:
        assert error.code is ErrorCode.SOURCE_CHANGED
        return True
    return False


@pytest.fixture
def mapped(tmp_path):
    """Create `disk.img` and map it into memory."""
    path = tmp_path / "disk.img"
    path.write_bytes(bytes(1 << 20))
    with path.open("r+b") as file, mmap(file.fileno(), 0) as mapping:
        yield mapping


def test_write_through_an_existing_mmap_is_detected(tmp_path, mapped):
    # The page is dirty when the source is opened. Without a sync, the next write to it would go unnoticed.
    mapped[0] = 1
    with closing(FileSource(tmp_path / "disk.img")) as source:
        assert not changed(source)
        mapped[0] = 2
        assert changed(source)


def test_write_through_an_mmap_on_tmpfs_is_detected():
    blocks = [b"x" * MIN_BLOCK, bytes(MIN_BLOCK)]
    sent = DigestTable.from_digests(b"".join(map(digest, blocks)))
    with tempfile.NamedTemporaryFile(dir="/dev/shm") as file:
        file.truncate(2 * MIN_BLOCK)
        with mmap(file.fileno(), 0) as mapping:
            mapping[:MIN_BLOCK] = blocks[0]
            with closing(FileSource(Path(file.name))) as source:
                assert not changed(source, sent)
                mapping[0] = 2
                assert changed(source, sent)


def writing_during_syncs(monkeypatch, mapped, times):
    """Simulate a writer that writes between each sync and the following `fstat`."""
    sync, remaining = os.fsync, list(range(times))

    def sync_then_write(file):
        sync(file)
        if remaining:
            mapped[0] = 10 + remaining.pop()

    monkeypatch.setattr(os, "fsync", sync_then_write)


def test_write_during_open_does_not_hide_a_later_write(tmp_path, mapped, monkeypatch):
    writing_during_syncs(monkeypatch, mapped, 2)
    with closing(FileSource(tmp_path / "disk.img")) as source:
        assert not changed(source)
        mapped[0] = 1
        assert changed(source)


def test_constantly_written_source_counts_as_changed(tmp_path, mapped, monkeypatch):
    writing_during_syncs(monkeypatch, mapped, 100)
    with closing(FileSource(tmp_path / "disk.img")) as source:
        monkeypatch.undo()
        assert changed(source)


def test_write_immediately_after_another_write_is_detected(tmp_path):
    path = tmp_path / "disk.img"
    for _ in range(20):
        path.write_bytes(b"old")
        with closing(FileSource(path)) as source:
            path.write_bytes(b"new")
            assert changed(source)


@pytest.mark.parametrize("flags", [os.ST_RDONLY, 0])
def test_file_system_without_fsync_is_accepted_only_if_read_only(tmp_path, monkeypatch, flags):
    path = tmp_path / "disk.img"
    path.write_bytes(b"data")
    monkeypatch.setattr(os, "fsync", Mock(side_effect=OSError(errno.EINVAL, "Invalid argument")))
    monkeypatch.setattr(os, "fstatvfs", lambda file: SimpleNamespace(f_flag=flags))
    if flags:
        source = FileSource(path)
        assert not changed(source)
        source.close()
    else:
        with pytest.raises(DwcpError, match="Invalid argument"):
            FileSource(path)


@pytest.mark.skipif(os.geteuid() != 0, reason="requires root to create devices")
@pytest.mark.parametrize("written", ["node", "behind"])
def test_write_to_a_device_through_another_node_or_its_backing_file_is_detected(tmp_path, written):
    (tmp_path / "behind").write_bytes(bytes(1 << 20))
    os.utime(tmp_path / "behind", (0, 0))
    result = subprocess.run(
        ["losetup", "--find", "--show", tmp_path / "behind"], capture_output=True, text=True, check=False
    )
    if result.returncode:
        pytest.skip(f"no loop device is available: {result.stderr}")
    device = Path(result.stdout.strip())
    try:
        os.mknod(tmp_path / "node", stat.S_IFBLK | 0o600, device.stat().st_rdev)
        source = FileSource(device)
        assert not changed(source)
        with (tmp_path / written).open("r+b") as other:
            other.write(b"x")
        assert changed(source)
        source.close()
    finally:
        subprocess.run(["losetup", "--detach", device], check=True)
