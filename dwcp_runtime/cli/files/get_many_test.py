"""`dwcp get` of folders and several names."""

import os

import pytest

from tests.fakes.transfer_ends import image

TIME = 10**18


def state(top):
    return {
        path.relative_to(top).as_posix(): (path.lstat().st_mode, path.lstat().st_mtime_ns)
        for path in [top, *top.rglob("*")]
    }


@pytest.mark.slow
def test_a_folder_is_got_as_it_is_and_the_same_command_brings_what_is_new(tmp_path, dwcp):
    here, there = tmp_path / "here", tmp_path / "there"
    (there / "vm/in").mkdir(parents=True)
    image(there / "vm/in/small", 100)
    image(there / "vm/large", 9 << 20)
    (there / "vm/link").symlink_to("in")
    (there / "vm/in").chmod(0o700)
    os.utime(there / "vm", ns=(TIME, TIME))
    code, lines, said = dwcp("get", "{}/vm", here, "-an")
    assert (code, len(lines), here.exists()) == (0, 4, False), said
    code, again, said = dwcp("get", "{}/vm", here, "-av")
    assert (code, again) == (0, lines), said
    assert state(here / "vm") == state(there / "vm")
    (here / "vm/mine").touch()
    image(there / "vm/in/small", 200)
    code, lines, said = dwcp("get", "{}/vm", here, "-av", "--delete")
    assert code == 0, said
    assert {f"send   {here}/vm/in/small", f"remove {here}/vm/mine"} <= set(lines)
    assert (here / "vm/large").read_bytes() == (there / "vm/large").read_bytes()
    assert {path.name for path in (here / "vm").iterdir()} == {"in", "large", "link"}


def test_several_names_go_into_a_folder_and_what_is_not_there_is_named(tmp_path, dwcp):
    here, there = tmp_path / "here", tmp_path / "there"
    (there / "in").mkdir()
    for name in ("a", "b", "in/c"):
        image(there / name, 100)
    code, _, said = dwcp("get", "{}/a", "in", "gone", here)
    assert (code, "gone: no such file" in said) == (8, True)
    assert (here / "a").read_bytes() == (there / "a").read_bytes()
    assert (here / "in/c").read_bytes() == (there / "in/c").read_bytes()
    # Without any option it may be a folder, too.
    assert dwcp("get", "{}/in", tmp_path / "other")[0] == 0
    assert (tmp_path / "other/in/c").exists()
    code, _, said = dwcp("get", "{}/gone", tmp_path / "other")
    assert (code, "no such file" in said) == (2, True)
