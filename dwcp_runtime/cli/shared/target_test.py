import pytest

from dwcp_runtime.cli.shared.target import names_there, target


@pytest.mark.parametrize(
    ("text", "name"), [("h/a", "a"), ("h/a/b", "a/b"), ("h/", "disk.img"), ("h/vm/", "vm/disk.img")]
)
def test_a_target_that_ends_in_a_slash_takes_the_files_own_name(text, name):
    assert target(text, default_name="disk.img")[1] == name


@pytest.mark.parametrize(
    ("paths", "name", "there"),
    [
        (["photos"], "backup", ["backup"]),
        (["photos"], "backup/", ["backup/photos"]),
        (["photos"], "", ["photos"]),
        (["photos/"], "backup", ["backup"]),
        (["photos/"], "backup/", ["backup"]),
        (["photos/"], "", [""]),
        (["."], "backup/", ["backup"]),
        (["a.img", "in/photos", "notes/"], "backup", ["backup/a.img", "backup/photos", "backup"]),
        (["a.img", "/srv/b.img"], "backup/vm/", ["backup/vm/a.img", "backup/vm/b.img"]),
    ],
)
def test_one_path_gets_the_name_and_several_go_into_the_folder(paths, name, there):
    assert names_there(paths, name) == list(zip(paths, there, strict=True))


def test_two_files_of_one_name_do_not_replace_each_other():
    with pytest.raises(ValueError, match=r"a/disk\.img and b/disk\.img would both be stored as vm/disk\.img"):
        names_there(["a/disk.img", "b/disk.img"], "vm/")
