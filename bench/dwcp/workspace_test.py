"""Tests that the benchmark undoes its changes to the computer."""

from pathlib import Path

import pytest

from bench.dwcp import workspace

pytestmark = pytest.mark.skipif(not workspace.TMPFS.is_dir(), reason="this computer has no tmpfs")


def _page_reporting_order() -> str | None:
    path = workspace.PAGE_REPORTING_ORDER
    return path.read_text() if path.exists() else None


def _mounts() -> str:
    return Path("/proc/self/mounts").read_text()


def test_tmpfs_directory_is_removed_and_settings_are_restored_after_an_error():
    before = _page_reporting_order()
    with pytest.raises(ZeroDivisionError), workspace.tmpfs_directory() as (directory, description):
        (directory / "file").write_bytes(b"x")
        assert ("large pages" in description) == (str(directory) in _mounts())
        assert "memory that is free" in description
        raise ZeroDivisionError
    assert not directory.exists()
    assert str(directory) not in _mounts()
    assert _page_reporting_order() == before
