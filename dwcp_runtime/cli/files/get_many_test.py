"""Tests of `dwcp get` with directories and several names."""

import os

import pytest

from tests.fakes.transfer_ends import image

MTIME_NS = 10**18


def modes_and_mtimes(root):
    return {
        path.relative_to(root).as_posix(): (path.lstat().st_mode, path.lstat().st_mtime_ns)
        for path in [root, *root.rglob("*")]
    }


@pytest.mark.slow
def test_get_archive_mirrors_directory_and_rerun_applies_changes(tmp_path, dwcp):
    local, remote = tmp_path / "here", tmp_path / "there"
    (remote / "vm/in").mkdir(parents=True)
    image(remote / "vm/in/small", 100)
    image(remote / "vm/large", 9 << 20)
    (remote / "vm/link").symlink_to("in")
    (remote / "vm/in").chmod(0o700)
    os.utime(remote / "vm", ns=(MTIME_NS, MTIME_NS))
    code, lines, stderr = dwcp("get", "{}/vm", local, "-an")
    assert (code, len(lines), local.exists()) == (0, 4, False), stderr
    code, real_lines, stderr = dwcp("get", "{}/vm", local, "-av")
    assert (code, real_lines) == (0, lines), stderr
    assert modes_and_mtimes(local / "vm") == modes_and_mtimes(remote / "vm")
    (local / "vm/mine").touch()
    image(remote / "vm/in/small", 200)
    code, lines, stderr = dwcp("get", "{}/vm", local, "-av", "--delete")
    assert code == 0, stderr
    assert {f"send   {local}/vm/in/small", f"remove {local}/vm/mine"} <= set(lines)
    assert (local / "vm/large").read_bytes() == (remote / "vm/large").read_bytes()
    assert {path.name for path in (local / "vm").iterdir()} == {"in", "large", "link"}


def test_get_several_names_into_directory_and_report_missing_ones(tmp_path, dwcp):
    local, remote = tmp_path / "here", tmp_path / "there"
    (remote / "in").mkdir()
    for name in ("a", "b", "in/c"):
        image(remote / name, 100)
    code, _, stderr = dwcp("get", "{}/a", "in", "gone", local)
    assert (code, "gone: no such file" in stderr) == (8, True)
    assert (local / "a").read_bytes() == (remote / "a").read_bytes()
    assert (local / "in/c").read_bytes() == (remote / "in/c").read_bytes()
    # A single name without any options may also be a directory.
    assert dwcp("get", "{}/in", tmp_path / "other")[0] == 0
    assert (tmp_path / "other/in/c").exists()
    code, _, stderr = dwcp("get", "{}/gone", tmp_path / "other")
    assert (code, "no such file" in stderr) == (2, True)
