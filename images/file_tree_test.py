import io
import tarfile

import zstandard

from images import file_tree

TREE = {
    "usr": file_tree.directory(),
    "usr/share": file_tree.directory(),
    "usr/share/man": file_tree.directory(),
    "usr/share/man/bash.1": file_tree.file(b"page"),
    "usr/bin/bash": file_tree.file(b"code"),
    "var/empty": file_tree.directory(),
}


def test_removing_the_last_file_removes_its_directories():
    remaining = file_tree.without(TREE, lambda path: path.endswith(".1"))
    assert list(remaining) == ["usr", "usr/bin/bash", "var/empty"]


def test_parent_directories_are_added_and_sorted_before_their_files():
    assert list(file_tree.with_parent_directories(TREE)) == [
        *("usr", "usr/bin", "usr/bin/bash", "usr/share", "usr/share/man", "usr/share/man/bash.1"),
        *("var", "var/empty"),
    ]


LAYER_TREE = {
    "usr/bin/sh": file_tree.link("bash"),
    "usr/bin/bash": file_tree.file(b"code", mode=0o755),
    "tmp": file_tree.directory(0o1777),
}


def members(packed):
    with tarfile.open(fileobj=io.BytesIO(packed)) as archive:
        return archive.getmembers()


def test_pack_is_reproducible_regardless_of_input_order():
    packed = file_tree.pack(LAYER_TREE)
    assert file_tree.pack(dict(reversed(LAYER_TREE.items()))) == packed
    assert file_tree.compress(packed) == file_tree.compress(packed)


def test_pack_records_no_timestamps_or_owners():
    metadata = {
        (each.mtime, each.uid, each.gid, each.uname, each.gname)
        for each in members(file_tree.pack(LAYER_TREE))
    }
    assert metadata == {(0, 0, 0, "", "")}


def test_pack_writes_directories_before_their_contents_and_keeps_modes():
    headers = members(file_tree.pack(LAYER_TREE))
    assert [each.name for each in headers] == ["tmp", "usr", "usr/bin", "usr/bin/bash", "usr/bin/sh"]
    assert [oct(each.mode) for each in headers] == ["0o1777", "0o755", "0o755", "0o755", "0o777"]


def test_zstd_window_fits_the_memory_limit_of_container_engines():
    packed = file_tree.pack({"big": file_tree.file(bytes(range(256)) * 100_000)})
    parameters = zstandard.get_frame_parameters(file_tree.compress(packed))
    assert parameters.window_size <= 8 * 1024 * 1024
