import pytest

from dwcp_runtime.cli.shared.target import map_remote_names, parse_target


@pytest.mark.parametrize(
    ("text", "name"), [("h/a", "a"), ("h/a/b", "a/b"), ("h/", "disk.img"), ("h/vm/", "vm/disk.img")]
)
def test_target_ending_in_slash_gets_the_default_name(text, name):
    assert parse_target(text, default_name="disk.img")[1] == name


@pytest.mark.parametrize(
    ("paths", "name", "expected"),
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
def test_single_path_gets_the_name_and_several_paths_go_into_the_directory(paths, name, expected):
    assert map_remote_names(paths, name) == list(zip(paths, expected, strict=True))


def test_two_paths_with_the_same_remote_name_are_rejected():
    with pytest.raises(ValueError, match=r"a/disk\.img and b/disk\.img would both be stored as vm/disk\.img"):
        map_remote_names(["a/disk.img", "b/disk.img"], "vm/")
