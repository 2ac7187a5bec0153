import os

import pytest

from dwcp_runtime.transport.query import remote_listing
from dwcp_runtime.transport.receive.staging import stage_path


@pytest.fixture
def root(tmp_path):
    for name in (".dwcp/incoming", "recovery-points/web", "in", "out"):
        (tmp_path / name).mkdir(parents=True)
    for name in (".dwcp/x", "recovery-points/web/x", "in/a", "in/b"):
        (tmp_path / name).write_bytes(b"abc")
    (tmp_path / "in/link").symlink_to(tmp_path.parent)
    return tmp_path.resolve()


def list_names(directory, *names, deep=True):
    refusals = []
    listed = [
        entry[0]
        for entry in remote_listing.list_entries(directory, names, refusals, deep=deep, digests=False)
    ]
    return listed, refusals


def test_reserved_directories_are_neither_listed_nor_removed(root):
    assert list_names(root) == (["in", "in/a", "in/b", "in/link", "out"], [])
    reserved = [".dwcp/x", ".dwcp", "recovery-points", "recovery-points/web/x", "", "in/../.dwcp"]
    listed, refused = list_names(root, *reserved[:-2])
    assert (listed, len(refused)) == ([], 4)
    refusals = []
    assert remote_listing.remove(root, reserved, refusals, deep=True) == 0
    assert [name for name, _ in refusals] == reserved
    assert (root / ".dwcp/x").exists()
    assert (root / "recovery-points/web/x").exists()


def test_symlink_out_of_the_root_is_removed_but_never_followed(root):
    listed, refused = list_names(root, "in/link", "in/link/other")
    assert (listed, len(refused)) == ([], 2)
    assert remote_listing.remove(root, ["in/link"], [], deep=True) == 1
    assert not os.path.lexists(root / "in/link")
    assert root.exists()


def test_non_utf8_names_are_listed_and_removed(root):
    (root / os.fsdecode(b"out/caf\xe9")).touch()
    (name,), _ = list_names(root, "out")
    assert (remote_listing.remove(root, [name], [], deep=False), list_names(root, "out")) == (1, ([], []))


def test_refused_removal_keeps_the_partial_transfer_of_a_recovery_point(root):
    name, refusals = "recovery-points/web/next/vda.raw", []
    part, journal = (stage_path(root, name).with_suffix(suffix) for suffix in (".part", ".journal"))
    part.touch()
    journal.touch()
    assert remote_listing.remove(root, [name], refusals, deep=False) == 0
    assert (len(refusals), part.exists(), journal.exists()) == (1, True, True)
