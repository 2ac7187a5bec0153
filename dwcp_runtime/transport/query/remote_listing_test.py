import os

import pytest

from dwcp_runtime.transport.query import remote_listing


@pytest.fixture
def folder(tmp_path):
    for name in (".dwcp/incoming", "recovery-points/web", "in", "out"):
        (tmp_path / name).mkdir(parents=True)
    for name in (".dwcp/x", "recovery-points/web/x", "in/a", "in/b"):
        (tmp_path / name).write_bytes(b"abc")
    (tmp_path / "in/link").symlink_to(tmp_path.parent)
    return tmp_path.resolve()


def listed(folder, *names, deep=True):
    refusals = []
    found = [entry[0] for entry in remote_listing.entries(folder, names, refusals, deep=deep, digests=False)]
    return found, refusals


def test_what_belongs_to_the_receiver_is_neither_listed_nor_removed(folder):
    assert listed(folder) == (["in", "in/a", "in/b", "in/link", "out"], [])
    own = [".dwcp/x", ".dwcp", "recovery-points", "recovery-points/web/x", "", "in/../.dwcp"]
    found, refused = listed(folder, *own[:-2])
    assert (found, len(refused)) == ([], 4)
    refusals = []
    assert remote_listing.remove(folder, own, refusals, deep=True) == 0
    assert [name for name, _ in refusals] == own
    assert (folder / ".dwcp/x").exists()
    assert (folder / "recovery-points/web/x").exists()


def test_a_link_out_of_the_folder_is_removed_and_never_followed(folder):
    found, refused = listed(folder, "in/link", "in/link/other")
    assert (found, len(refused)) == ([], 2)
    assert remote_listing.remove(folder, ["in/link"], [], deep=True) == 1
    assert not os.path.lexists(folder / "in/link")
    assert folder.exists()


def test_names_that_are_no_text_are_listed_and_removed(folder):
    (folder / os.fsdecode(b"out/caf\xe9")).touch()
    (name,), _ = listed(folder, "out")
    assert (remote_listing.remove(folder, [name], [], deep=False), listed(folder, "out")) == (1, ([], []))
