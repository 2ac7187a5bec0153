import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from dwcp_runtime.transport import removal
from dwcp_runtime.transport.path_confinement import PathRefusedError
from dwcp_runtime.transport.receive import remover
from dwcp_runtime.transport.receive.bundle_paths import BundlePaths
from dwcp_runtime.transport.receive.replace_guard import RENAME_LOCK


@pytest.fixture
def root(tmp_path):
    (tmp_path / "old/in").mkdir(parents=True)
    (tmp_path / "old/in/a").write_bytes(b"a")
    (tmp_path / "old/link").symlink_to("/")
    return tmp_path.resolve()


def remove(directory, expected_digest=None):
    paths = BundlePaths(directory)
    try:
        return remover.remove(paths, ("old",), (directory / "old").lstat(), expected_digest=expected_digest)
    finally:
        paths.close()


def test_directory_is_removed_only_if_its_listing_is_unchanged(root):
    listing_digest = removal.digest(["in", "in/a", "link"])
    (root / "old/in/new").write_bytes(b"new")
    with pytest.raises(PathRefusedError, match="nothing in it was removed"):
        remove(root, listing_digest)
    (root / "old/in/new").unlink()
    assert remove(root, listing_digest) == 4
    assert not (root / "old").exists()


def test_file_created_during_removal_is_kept(root, monkeypatch):
    unlink = os.unlink

    def unlink_and_create(name, **kwargs):
        unlink(name, **kwargs)
        (root / "old/in/new").touch()

    monkeypatch.setattr(os, "unlink", unlink_and_create)
    with pytest.raises(OSError, match="not empty"):
        remove(root)
    assert (root / "old/in/new").exists()


def test_rename_waits_for_the_rename_lock(root):
    new, dir_fd = root / "new", os.open(root, os.O_RDONLY)
    new.write_bytes(b"new")
    with ThreadPoolExecutor() as threads:
        with RENAME_LOCK:
            renaming = threads.submit(remover.rename_into_place, new, "name", dir_fd)
            with pytest.raises(TimeoutError):
                renaming.result(0.1)
            assert not (root / "name").exists()
        renaming.result()
    os.close(dir_fd)
    assert (root / "name").read_bytes() == b"new"
