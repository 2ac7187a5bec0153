import os
from pathlib import Path

import pytest

from dwcp_runtime.node_agent import data_directory
from dwcp_runtime.node_agent.data_directory import DataDirectory
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.process.http_error import HttpError
from tests.fakes import file_systems


@pytest.fixture
def data_dir(tmp_path):
    root = tmp_path / "data"
    (root / "vm").mkdir(parents=True)
    (root / "vm" / "disk.img").write_bytes(b"x")
    (root / ".dwcp").mkdir()
    (root / ".dwcp" / "1.part").write_bytes(b"x")
    (tmp_path / "data-other").mkdir()
    (tmp_path / "data-other" / "secret").write_bytes(b"x")
    (tmp_path / "secret").write_bytes(b"x")
    return DataDirectory(root=root)


def make_request(path, baseline=None):
    return TransferRequest(path=Path(path), name="n", endpoint="a:1", names=frozenset(), baseline=baseline)


def rejection_message(data_dir, path):
    with pytest.raises(HttpError) as caught:
        data_dir.resolve_request(make_request(path))
    assert str(data_dir.root) in caught.value.fields["allowed"]
    return str(caught.value)


def test_file_in_data_directory_resolves_by_relative_or_absolute_path(data_dir):
    disk = data_dir.root / "vm" / "disk.img"
    assert data_dir.resolve_request(make_request("vm/disk.img")).path == disk
    assert data_dir.resolve_request(make_request(disk, baseline=Path("vm/disk.img"))).baseline == disk


def test_symlink_is_allowed_only_if_its_target_is_in_data_directory(data_dir):
    (data_dir.root / "in").symlink_to("vm/disk.img")
    (data_dir.root / "out").symlink_to(data_dir.root.parent / "secret")
    (data_dir.root / "folder-out").symlink_to(data_dir.root.parent)
    (data_dir.root / "loop").symlink_to("loop")
    assert data_dir.resolve_request(make_request("in")).path == data_dir.root / "vm" / "disk.img"
    for path in ("out", "folder-out/secret", "loop"):
        rejection_message(data_dir, path)


@pytest.mark.parametrize(
    "path", ["../secret", "vm/../../secret", "/etc/passwd", "../data-other/secret", "/proc/self/environ"]
)
def test_path_outside_data_directory_is_rejected(data_dir, path):
    assert "is not allowed" in rejection_message(data_dir, path)


def test_existing_and_missing_outside_paths_get_same_error(data_dir):
    assert rejection_message(data_dir, "../secret").replace("secret", "absent") == rejection_message(
        data_dir, "../absent"
    )


def test_partial_files_directories_fifos_and_missing_files_are_rejected(data_dir):
    os.mkfifo(data_dir.root / "pipe")
    for path in (".dwcp/1.part", "vm", ".", "pipe", "absent", "a\0b"):
        rejection_message(data_dir, path)


def test_baseline_outside_data_directory_is_rejected(data_dir):
    with pytest.raises(HttpError, match="baseline"):
        data_dir.resolve_request(make_request("vm/disk.img", baseline=Path("/etc/passwd")))


def test_data_directory_may_itself_be_a_symlink(data_dir, tmp_path):
    (tmp_path / "mount").symlink_to(data_dir.root)
    linked = DataDirectory(root=tmp_path / "mount")
    assert (
        linked.resolve_request(make_request(tmp_path / "mount" / "vm" / "disk.img")).path
        == data_dir.root / "vm" / "disk.img"
    )


def test_symlink_is_neither_listed_nor_treated_as_its_target(data_dir):
    (data_dir.root / "link").symlink_to(data_dir.root / "vm" / "disk.img")
    assert [each.name for each in data_dir.files("")] == ["vm/disk.img"]
    with pytest.raises(HttpError, match="resolves through a symlink"):
        data_dir.listed_path("link")
    assert data_dir.listed_path("vm/disk.img") == data_dir.root / "vm" / "disk.img"


@pytest.mark.parametrize("link_target", ["recovery-points", ".dwcp", "."])
def test_symlink_cannot_expose_recovery_points_or_partial_files(data_dir, link_target):
    (data_dir.root / "recovery-points/web").mkdir(parents=True)
    for reserved in ("recovery-points", ".dwcp"):
        (data_dir.root / reserved / "x").write_bytes(b"x")
    (data_dir.root / "lk").symlink_to(link_target)
    inside = "lk/recovery-points" if link_target == "." else "lk"
    rejection_message(data_dir, f"{inside}/x")
    assert data_dir.destination(data_dir.root / inside / "new") is None
    assert data_dir.destination(data_dir.root / "vm/new") == ("vm", "new")


def test_listing_is_sorted_by_name_across_subdirectories(data_dir):
    names = {"vm/disk.img", "vm-1/a", "vm.img", "vm/b/c", "vm/b.c", "z", "a\nb", "vm/b-/x", "é/x"}
    for name in names:
        (data_dir.root / name).parent.mkdir(parents=True, exist_ok=True)
        (data_dir.root / name).touch()
    assert [each.name for each in data_dir.files("")] == sorted(names)
    for after in (*names, "vm", "vm/", "vm/b", "vm/b/", "vm0", "."):
        assert [each.name for each in data_dir.files(after)] == sorted(name for name in names if name > after)


def test_listing_one_page_reads_only_the_directories_it_needs(data_dir, monkeypatch):
    for number in range(30):
        (data_dir.root / f"vm{number:02}").mkdir()
        for name in "abc":
            (data_dir.root / f"vm{number:02}" / name).touch()
    monkeypatch.setattr(data_directory, "MAX_LISTED_FILES", 6)
    read, scandir = [], os.scandir
    monkeypatch.setattr(os, "scandir", lambda path: (read.append(Path(path).name), scandir(path))[1])
    assert [each.name for each in data_dir.files("vm07/b")] == [
        "vm07/c",
        *("vm08/a", "vm08/b", "vm08/c"),
        *("vm09/a", "vm09/b"),
    ]
    assert read == ["data", "vm07", "vm08", "vm09"]


def test_upload_cannot_exclude_the_vms_from_the_backup(data_dir):
    (data_dir.root / "recovery-points").mkdir(exist_ok=True)
    assert data_dir.destination(data_dir.root / ".kopiaignore") is None
    assert data_dir.destination(data_dir.root / "vm/.kopiaignore") == ("vm", ".kopiaignore")


@pytest.mark.slow
@pytest.mark.needs("fusermount")
@pytest.mark.parametrize("name", ["Recovery-Points/disk", ".DWCP/disk"])
def test_other_spelling_of_a_reserved_directory_is_hidden_and_refused(tmp_path, name):
    data_dir = DataDirectory(root=tmp_path / "data")
    with file_systems.folding(data_dir.root, "case"):
        path = data_dir.root / name
        assert data_dir.destination(path) is None
        path.parent.mkdir()
        path.write_bytes(b"x")
        assert data_dir.files("") == []
        with pytest.raises(HttpError):
            data_dir.listed_path(name)
        with pytest.raises(HttpError):
            data_dir.resolve_request(make_request(name))
