import os
from pathlib import Path

import pytest

from dwcp_runtime.node_agent import data_directory
from dwcp_runtime.node_agent.data_directory import DataFolder
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.process.http_error import HttpError


@pytest.fixture
def folder(tmp_path):
    root = tmp_path / "data"
    (root / "vm").mkdir(parents=True)
    (root / "vm" / "disk.img").write_bytes(b"x")
    (root / ".dwcp").mkdir()
    (root / ".dwcp" / "1.part").write_bytes(b"x")
    (tmp_path / "data-other").mkdir()
    (tmp_path / "data-other" / "secret").write_bytes(b"x")
    (tmp_path / "secret").write_bytes(b"x")
    return DataFolder(root=root)


def order(path, baseline=None):
    return TransferRequest(path=Path(path), name="n", endpoint="a:1", names=frozenset(), baseline=baseline)


def refused(folder, path):
    with pytest.raises(HttpError) as caught:
        folder.placed(order(path))
    assert str(folder.root) in caught.value.fields["allowed"]
    return str(caught.value)


def test_files_below_the_folder_may_be_sent_by_relative_and_absolute_path(folder):
    disk = folder.root / "vm" / "disk.img"
    assert folder.placed(order("vm/disk.img")).path == disk
    assert folder.placed(order(disk, baseline=Path("vm/disk.img"))).baseline == disk


def test_a_link_inside_the_folder_is_judged_by_where_it_leads(folder):
    (folder.root / "in").symlink_to("vm/disk.img")
    (folder.root / "out").symlink_to(folder.root.parent / "secret")
    (folder.root / "folder-out").symlink_to(folder.root.parent)
    (folder.root / "loop").symlink_to("loop")
    assert folder.placed(order("in")).path == folder.root / "vm" / "disk.img"
    for path in ("out", "folder-out/secret", "loop"):
        refused(folder, path)


@pytest.mark.parametrize(
    "path", ["../secret", "vm/../../secret", "/etc/passwd", "../data-other/secret", "/proc/self/environ"]
)
def test_nothing_outside_may_be_sent(folder, path):
    assert "is not allowed" in refused(folder, path)


def test_what_is_there_outside_and_what_is_not_get_the_same_words(folder):
    assert refused(folder, "../secret").replace("secret", "absent") == refused(folder, "../absent")


def test_half_arrived_files_folders_pipes_and_missing_files_may_not_be_sent(folder):
    os.mkfifo(folder.root / "pipe")
    for path in (".dwcp/1.part", "vm", ".", "pipe", "absent", "a\0b"):
        refused(folder, path)


def test_the_baseline_is_held_to_the_same_folder(folder):
    with pytest.raises(HttpError, match="baseline"):
        folder.placed(order("vm/disk.img", baseline=Path("/etc/passwd")))


def test_a_folder_that_is_itself_behind_a_link_works(folder, tmp_path):
    (tmp_path / "mount").symlink_to(folder.root)
    linked = DataFolder(root=tmp_path / "mount")
    assert (
        linked.placed(order(tmp_path / "mount" / "vm" / "disk.img")).path == folder.root / "vm" / "disk.img"
    )


def test_a_link_is_not_taken_for_the_file_that_it_leads_to(folder):
    (folder.root / "link").symlink_to(folder.root / "vm" / "disk.img")
    assert [each.name for each in folder.files("")] == ["vm/disk.img"]
    with pytest.raises(HttpError, match="resolves through a symlink"):
        folder.stored("link")
    assert folder.stored("vm/disk.img") == folder.root / "vm" / "disk.img"


@pytest.mark.parametrize("leads", ["recovery-points", ".dwcp", "."])
def test_no_link_opens_copies_of_machines_or_what_has_half_arrived(folder, leads):
    (folder.root / "recovery-points/web").mkdir(parents=True)
    for own in ("recovery-points", ".dwcp"):
        (folder.root / own / "x").write_bytes(b"x")
    (folder.root / "lk").symlink_to(leads)
    inside = "lk/recovery-points" if leads == "." else "lk"
    refused(folder, f"{inside}/x")
    assert folder.place(folder.root / inside / "new") is None
    assert folder.place(folder.root / "vm/new") == ("vm", "new")


def test_files_of_all_folders_come_in_the_order_of_their_names(folder):
    names = {"vm/disk.img", "vm-1/a", "vm.img", "vm/b/c", "vm/b.c", "z", "a\nb", "vm/b-/x", "é/x"}
    for name in names:
        (folder.root / name).parent.mkdir(parents=True, exist_ok=True)
        (folder.root / name).touch()
    assert [each.name for each in folder.files("")] == sorted(names)
    for after in (*names, "vm", "vm/", "vm/b", "vm/b/", "vm0", "."):
        assert [each.name for each in folder.files(after)] == sorted(name for name in names if name > after)


def test_a_page_of_a_large_folder_looks_at_no_more_than_its_own_files(folder, monkeypatch):
    for number in range(30):
        (folder.root / f"vm{number:02}").mkdir()
        for name in "abc":
            (folder.root / f"vm{number:02}" / name).touch()
    monkeypatch.setattr(data_directory, "MOST_LISTED", 6)
    read, scandir = [], os.scandir
    monkeypatch.setattr(os, "scandir", lambda path: (read.append(Path(path).name), scandir(path))[1])
    assert [each.name for each in folder.files("vm07/b")] == [
        "vm07/c",
        *("vm08/a", "vm08/b", "vm08/c"),
        *("vm09/a", "vm09/b"),
    ]
    assert read == ["data", "vm07", "vm08", "vm09"]
