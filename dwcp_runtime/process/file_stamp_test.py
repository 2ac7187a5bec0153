import os
from pathlib import Path

from dwcp_runtime.process.file_stamp import stamp


def test_replacement_with_same_size_and_mtime_changes_stamp(tmp_path):
    path, other = tmp_path / "a", tmp_path / "b"
    for file in (path, other):
        file.write_text("same")
        os.utime(file, ns=(1, 1))
    before = stamp([path])
    assert stamp([path]) == before
    other.rename(path)
    assert stamp([path]) != before


def test_missing_file_and_invalid_name_have_stamp_none(tmp_path):
    assert stamp([tmp_path / "none", Path("a\0b")]) == (None, None)
