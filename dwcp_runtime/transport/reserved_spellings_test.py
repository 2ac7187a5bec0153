"""Tests that every guard of a reserved name also holds for the file system's other spellings of it."""

import pytest

from dwcp_runtime.transport import path_confinement
from dwcp_runtime.transport.get.readable_file import readable_directory, readable_file
from dwcp_runtime.transport.path_confinement import PathRefusedError
from dwcp_runtime.transport.query import remote_listing
from dwcp_runtime.transport.receive.target_file import TargetFile
from dwcp_runtime.transport.wire.errors import DwcpError
from tests.fakes import file_systems

pytestmark = [pytest.mark.slow, pytest.mark.needs("fusermount")]

_EXFAT = pytest.mark.needs("losetup", "mkfs.exfat", "mount.exfat-fuse")

spellings = pytest.mark.parametrize(
    ("root", "respell"),
    [pytest.param("exfat", str.upper, marks=_EXFAT), ("case", str.title), ("dots", "{}..".format)],
    indirect=["root"],
)


@pytest.fixture
def root(request, tmp_path):
    path = tmp_path.resolve() / "served"
    with file_systems.exfat(path) if request.param == "exfat" else file_systems.folding(path, request.param):
        yield path


def listed(root, *names):
    return [entry[0] for entry in remote_listing.list_entries(root, names, [], deep=True, digests=False)]


@spellings
@pytest.mark.parametrize("reserved", sorted(path_confinement.RESERVED_NAMES))
@pytest.mark.parametrize("is_listed_respelled", [False, True])
def test_other_spelling_cannot_be_listed_read_written_or_removed(
    root, respell, reserved, is_listed_respelled
):
    other = respell(reserved)
    stored = other if is_listed_respelled else reserved
    (root / stored).mkdir()
    (root / stored / "disk").write_text("sealed")
    assert path_confinement.listed_name(root, reserved) == stored
    assert listed(root) == listed(root, other, f"{other}/disk") == []
    with pytest.raises(DwcpError, match="is reserved"):
        readable_file(root, f"{other}/disk")
    with pytest.raises(DwcpError, match="is reserved"):
        readable_directory(root, other)
    with pytest.raises(DwcpError, match="is reserved"):
        TargetFile(root, (other, "disk"), root / "done")
    assert remote_listing.remove(root, [f"{other}/disk", other], [], deep=True) == 0
    assert (root / reserved / "disk").read_text() == "sealed"


@spellings
def test_other_spelling_is_reserved_before_the_directory_exists(root, respell):
    for reserved in path_confinement.RESERVED_NAMES:
        assert path_confinement.is_reserved(root, (respell(reserved), "new"))
    assert not path_confinement.is_reserved(root, (respell("photos"),))
    assert list(root.iterdir()) == []


@spellings
def test_other_spelling_of_a_backup_control_file_is_refused(root, respell):
    (root / "recovery-points").mkdir()
    with pytest.raises(PathRefusedError):
        path_confinement.check_keeps_backup(root, (respell(".kopiaignore"),))


@pytest.mark.parametrize("root", ["case"], indirect=True)
def test_symlinks_do_not_expose_another_spelling(root):
    (root / "data/points").mkdir(parents=True)
    (root / "recovery-points").symlink_to("data/points")
    (root / "internal").symlink_to(".DWCP")
    (root / "top").symlink_to(".")
    for name in ("internal/new", "Recovery-Points/vm", "DATA/Points/vm"):
        with pytest.raises(PathRefusedError):
            path_confinement.resolve_within(root, name.split("/"))
    assert path_confinement.resolve_within(root, ["DATA", "other"]) == ("DATA", "other")
    assert remote_listing.remove(root, ["Recovery-Points", "top/Recovery-Points"], [], deep=True) == 0
