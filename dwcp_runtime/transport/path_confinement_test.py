import os
import subprocess

import pytest

from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.path_confinement import PathRefusedError


@pytest.fixture
def root(tmp_path):
    directory = tmp_path.resolve() / "served"
    for name in (".dwcp", "recovery-points/web", "photos/in"):
        (directory / name).mkdir(parents=True)
        (directory / name / "file").write_bytes(b"x")
    (tmp_path / "secret").write_bytes(b"x")
    return directory


@pytest.mark.parametrize(
    ("link", "target", "name"),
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
def test_symlink_to_reserved_or_outside_path_is_refused(root, link, target, name):
    (root / link).symlink_to(target)
    with pytest.raises(PathRefusedError):
        path_confinement.resolve_within(root, name.split("/"))


def test_symlinks_within_the_root_are_followed(root):
    (root / "lk").symlink_to("photos/in")
    assert path_confinement.resolve_within(root, ["lk", "file"]) == ("photos", "in", "file")
    (root / "lk-2").symlink_to(".")
    assert path_confinement.resolve_within(root, ["lk-2"]) == ()


@pytest.mark.parametrize("name", ["Recovery-Points", "recovery-points.", ".DWCP", "cachedir.tag"])
@pytest.mark.parametrize("existing", ["neither", "reserved", "similar", "both"])
def test_similar_name_is_not_reserved_where_the_file_system_distinguishes_it(tmp_path, name, existing):
    if existing in ("reserved", "both"):
        for reserved in path_confinement.RESERVED_NAMES:
            (tmp_path / reserved).mkdir()
    if existing in ("similar", "both"):
        (tmp_path / name).mkdir()
    before = sorted(tmp_path.rglob("*"))
    assert not path_confinement.is_reserved(tmp_path, (name,))
    path_confinement.check_keeps_backup(tmp_path, (name,))
    assert sorted(tmp_path.rglob("*")) == before


@pytest.mark.skipif(os.geteuid() != 0, reason="requires root to mount")
def test_bind_mount_of_reserved_directory_is_reserved(root):
    command = ["mount", "--bind", root / "recovery-points", root / "photos/in"]
    if subprocess.run(command, capture_output=True, check=False).returncode:
        pytest.skip("nothing can be mounted here")
    try:
        assert path_confinement.is_reserved(root, ("photos", "in", "web"))
    finally:
        subprocess.run(["umount", root / "photos/in"], check=True)


def test_check_open_refuses_a_file_swapped_for_a_symlink(root):
    path = root / "photos/in/file"
    with path.open("rb") as file:
        path_confinement.check_open(path_confinement.ServedDirectory(root), file.fileno(), str(path))
    path.unlink()
    path.symlink_to(root / "recovery-points/web/file")
    with path.open("rb") as file, pytest.raises(PathRefusedError):
        path_confinement.check_open(path_confinement.ServedDirectory(root), file.fileno(), str(path))
