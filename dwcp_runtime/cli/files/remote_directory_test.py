"""Tests of `dwcp ls`, `check`, `rm` and `send --delete` against a receiver."""

import pytest

from tests.fakes.transfer_ends import image


@pytest.mark.slow
def test_remote_files_are_listed_compared_and_removed(tmp_path, receiver, dwcp):
    local, remote = tmp_path / "here", tmp_path / "there"
    (local / "in").mkdir(parents=True)
    image(local / "a", 100)
    image(local / "in/b", 9 << 20)
    assert dwcp("send", "-a", local, "{}/copy")[0] == 0
    code, lines, _ = dwcp("ls", "{}/copy", "-R")
    assert (code, [line.split()[-1] for line in lines]) == (0, ["copy/a", "copy/in", "copy/in/b"])
    assert dwcp("check", "-a", local, "{}/copy")[:2] == (0, [])
    image(remote / "copy/a", 100, seed=2)
    image(remote / "copy/in/new", 1)
    assert dwcp("check", local, "{}/copy")[:2] == (8, ["content    copy/a", "only there copy/in/new"])
    assert dwcp("check", local, "{}/copy", "--exclude", "a", "--exclude", "new")[:2] == (0, [])
    code, lines, stderr = dwcp("send", "-a", local, "{}/copy", "--delete", "-v")
    assert (code, "remove copy/in/new" in lines) == (0, True), stderr
    assert (remote / "copy").stat().st_mtime_ns == local.stat().st_mtime_ns
    code, _, stderr = dwcp("rm", "{}/copy/in", "copy/gone")
    assert (code, "use -r to delete it" in stderr, "no such file" in stderr) == (2, True, True)
    for argv in (["rm", "{}/copy/gone", "{}/copy/a"], ["get", "{}/copy/a", "{}/copy/a", tmp_path]):
        assert "put the host only before the first name" in dwcp(*argv)[2]
        assert (remote / "copy/a").exists()
    assert dwcp("rm", "-r", "{}/copy/in", "copy/a")[0] == 0
    assert receiver.received_files() == {}
