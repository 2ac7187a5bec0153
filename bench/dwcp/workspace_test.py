"""What a benchmark changes on the machine is as before when it ends."""

from pathlib import Path

import pytest

from bench.dwcp import workspace

pytestmark = pytest.mark.skipif(not workspace.TMPFS.is_dir(), reason="no tmpfs on this machine")


def _setting() -> str | None:
    path = workspace.REPORTED_ORDER
    return path.read_text() if path.exists() else None


def _mounts() -> str:
    return Path("/proc/self/mounts").read_text()


def test_files_lie_in_memory_and_nothing_is_left_even_after_an_error():
    before = _setting()
    with pytest.raises(ZeroDivisionError), workspace.memory_folder() as (folder, told):
        (folder / "file").write_bytes(b"x")
        assert ("large pages" in told) == (str(folder) in _mounts())
        assert "memory that is free" in told
        raise ZeroDivisionError
    assert not folder.exists()
    assert str(folder) not in _mounts()
    assert _setting() == before
