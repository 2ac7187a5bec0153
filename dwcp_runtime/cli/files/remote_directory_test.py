"""`dwcp ls`, `check`, `rm` and `send --delete`."""

import pytest

from tests.fakes.transfer_ends import image


@pytest.mark.slow
def test_what_a_receiver_has_is_listed_compared_and_removed(tmp_path, receiver, dwcp):
    here, there = tmp_path / "here", tmp_path / "there"
    (here / "in").mkdir(parents=True)
    image(here / "a", 100)
    image(here / "in/b", 9 << 20)
    assert dwcp("send", "-a", here, "{}/copy")[0] == 0
    code, lines, _ = dwcp("ls", "{}/copy", "-R")
    assert (code, [line.split()[-1] for line in lines]) == (0, ["copy/a", "copy/in", "copy/in/b"])
    assert dwcp("check", "-a", here, "{}/copy")[:2] == (0, [])
    image(there / "copy/a", 100, seed=2)
    image(there / "copy/in/new", 1)
    assert dwcp("check", here, "{}/copy")[:2] == (8, ["content    copy/a", "only there copy/in/new"])
    assert dwcp("check", here, "{}/copy", "--exclude", "a", "--exclude", "new")[:2] == (0, [])
    code, lines, said = dwcp("send", "-a", here, "{}/copy", "--delete", "-v")
    assert (code, "remove copy/in/new" in lines) == (0, True), said
    assert (there / "copy").stat().st_mtime_ns == here.stat().st_mtime_ns
    code, _, said = dwcp("rm", "{}/copy/in", "copy/gone")
    assert (code, "use -r to delete it" in said, "no such file" in said) == (2, True, True)
    for words in (["rm", "{}/copy/gone", "{}/copy/a"], ["get", "{}/copy/a", "{}/copy/a", tmp_path]):
        assert "put the host only before the first name" in dwcp(*words)[2]
        assert (there / "copy/a").exists()
    assert dwcp("rm", "-r", "{}/copy/in", "copy/a")[0] == 0
    assert receiver.published() == {}
