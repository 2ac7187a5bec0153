import os

import pytest

from dwcp_runtime.vms.protect import firmware_reader
from dwcp_runtime.vms.protect.firmware_reader import UnreadableError, file, kept, steady


@pytest.fixture(autouse=True)
def _no_pauses(monkeypatch):
    monkeypatch.setattr(firmware_reader, "PAUSE_SECONDS", 0)


def test_what_is_written_to_meanwhile_is_read_until_it_stays_the_same():
    readings = iter([b"old", b"half", b"new", b"new", b"later"])
    assert steady(lambda: next(readings)) == b"new"


def test_what_cannot_be_read_is_named_and_the_rest_is_kept(tmp_path):
    (tmp_path / "a").write_bytes(b"content")
    changes = iter(range(1000))
    found = kept(
        [
            ("a", "the first", lambda: file(tmp_path / "a")),
            ("b", "the second", lambda: file(tmp_path / "b")),
            ("c", "the third", lambda: b"%d" % next(changes)),
        ],
        ["the fourth: why"],
    )
    assert found.contents == {"a": b"content"}
    assert found.missing == (
        "the fourth: why",
        f"the second: {tmp_path}/b: No such file or directory",
        "the third: the data kept changing while it was being read",
    )
    assert "content" not in repr(found).replace("contents", "")


def test_nothing_but_a_plain_file_is_read(tmp_path):
    """Who may write to the folder of a TPM is not root."""
    (tmp_path / "secret").write_text("of root")
    (tmp_path / "link").symlink_to("secret")
    os.mkfifo(tmp_path / "pipe")
    for name in ("link", "pipe", "."):
        with pytest.raises(UnreadableError):
            file(tmp_path / name)
