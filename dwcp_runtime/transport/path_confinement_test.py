import os
import subprocess

import pytest

from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.path_confinement import RefusedError


@pytest.fixture
def folder(tmp_path):
    folder = tmp_path.resolve() / "served"
    for name in (".dwcp", "recovery-points/web", "photos/in"):
        (folder / name).mkdir(parents=True)
        (folder / name / "file").write_bytes(b"x")
    (tmp_path / "secret").write_bytes(b"x")
    return folder


@pytest.mark.parametrize(
    ("link", "leads", "name"),
    [
        ("lk", "recovery-points", "lk"),
        ("lk", "recovery-points", "lk/web/file"),
        ("lk", ".", "lk/recovery-points/web"),
        ("lk", ".", "lk/.dwcp"),
        ("photos/lk", "../photos/../recovery-points/web", "photos/lk/new"),
        ("lk", ".dwcp", "lk/new"),
        ("lk", "..", "lk/secret"),
    ],
)
def test_no_link_leads_to_what_is_the_receivers_or_lies_outside(folder, link, leads, name):
    (folder / link).symlink_to(leads)
    with pytest.raises(RefusedError):
        path_confinement.lead(folder, name.split("/"))


def test_links_that_stay_in_the_folder_are_followed(folder):
    (folder / "lk").symlink_to("photos/in")
    assert path_confinement.lead(folder, ["lk", "file"]) == ("photos", "in", "file")
    (folder / "lk-2").symlink_to(".")
    assert path_confinement.lead(folder, ["lk-2"]) == ()


def test_another_spelling_of_the_same_folder_is_that_folder(folder, monkeypatch):
    assert not path_confinement.is_own(folder, ("Recovery-Points",))
    # As a file system does it that takes both cases for one.
    stat = os.stat
    monkeypatch.setattr(os, "stat", lambda path, **more: stat(str(path).lower(), **more))
    lower = folder.parent / "served"
    assert path_confinement.is_own(lower, ("Recovery-Points", "web"))
    (folder / "recovery-points").rename(folder / "gone")
    for name in ("Recovery-Points", "recovery-point\N{LATIN SMALL LETTER LONG S}", "re\u200dcovery-points"):
        assert path_confinement.is_own(lower, (name,))
    assert not path_confinement.is_own(lower, ("Photos",))


@pytest.mark.skipif(os.geteuid() != 0, reason="needs the right to mount")
def test_a_mount_of_the_same_folder_is_that_folder(folder):
    command = ["mount", "--bind", folder / "recovery-points", folder / "photos/in"]
    if subprocess.run(command, capture_output=True, check=False).returncode:
        pytest.skip("nothing can be mounted here")
    try:
        assert path_confinement.is_own(folder, ("photos", "in", "web"))
    finally:
        subprocess.run(["umount", folder / "photos/in"], check=True)


def test_a_file_is_judged_by_where_it_lies_when_it_is_open(folder):
    path = folder / "photos/in/file"
    with path.open("rb") as file:
        path_confinement.check_open(folder, file.fileno(), str(path))
    path.unlink()
    path.symlink_to(folder / "recovery-points/web/file")
    with path.open("rb") as file, pytest.raises(RefusedError):
        path_confinement.check_open(folder, file.fileno(), str(path))
