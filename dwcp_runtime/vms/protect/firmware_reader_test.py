import os

import pytest

from dwcp_runtime.vms.protect import firmware_reader
from dwcp_runtime.vms.protect.firmware_reader import (
    UnreadableError,
    collect_state,
    read_regular_file,
    read_until_stable,
)


@pytest.fixture(autouse=True)
def _no_retry_delay(monkeypatch):
    monkeypatch.setattr(firmware_reader, "RETRY_DELAY_SECONDS", 0)


def test_changing_file_is_reread_until_two_reads_agree():
    readings = iter([b"old", b"half", b"new", b"new", b"later"])
    assert read_until_stable(lambda: next(readings)) == b"new"


def test_unreadable_state_is_listed_as_missing_and_the_rest_is_collected(tmp_path):
    (tmp_path / "a").write_bytes(b"content")
    changes = iter(range(1000))
    state = collect_state(
        [
            ("a", "the first", lambda: read_regular_file(tmp_path / "a")),
            ("b", "the second", lambda: read_regular_file(tmp_path / "b")),
            ("c", "the third", lambda: b"%d" % next(changes)),
        ],
        ["the fourth: why"],
    )
    assert state.contents == {"a": b"content"}
    assert state.missing == (
        "the fourth: why",
        f"the second: {tmp_path}/b: No such file or directory",
        "the third: the data kept changing while it was being read",
    )
    assert "content" not in repr(state).replace("contents", "")


def test_symlink_fifo_and_directory_are_refused(tmp_path):
    """A user other than root can write to the TPM's directory."""
    (tmp_path / "secret").write_text("of root")
    (tmp_path / "link").symlink_to("secret")
    os.mkfifo(tmp_path / "pipe")
    for name in ("link", "pipe", "."):
        with pytest.raises(UnreadableError):
            read_regular_file(tmp_path / name)
