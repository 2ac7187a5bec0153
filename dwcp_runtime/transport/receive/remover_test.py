import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from dwcp_runtime.transport import removal
from dwcp_runtime.transport.path_confinement import RefusedError
from dwcp_runtime.transport.receive import remover
from dwcp_runtime.transport.receive.bundle_paths import Places
from dwcp_runtime.transport.receive.replace_guard import PLACING


@pytest.fixture
def there(tmp_path):
    (tmp_path / "old/in").mkdir(parents=True)
    (tmp_path / "old/in/a").write_bytes(b"a")
    (tmp_path / "old/link").symlink_to("/")
    return tmp_path.resolve()


def remove(folder, only=None):
    places = Places(folder)
    try:
        return remover.remove(places, ("old",), (folder / "old").lstat(), only=only)
    finally:
        places.close()


def test_a_folder_goes_if_just_that_is_in_it_what_was_seen(there):
    seen = removal.digest(["in", "in/a", "link"])
    (there / "old/in/new").write_bytes(b"new")
    with pytest.raises(RefusedError, match="nothing in it was removed"):
        remove(there, seen)
    (there / "old/in/new").unlink()
    assert remove(there, seen) == 4
    assert not (there / "old").exists()


def test_what_comes_while_a_folder_is_removed_stays(there, monkeypatch):
    unlink = os.unlink

    def meanwhile(name, **more):
        unlink(name, **more)
        (there / "old/in/new").touch()

    monkeypatch.setattr(os, "unlink", meanwhile)
    with pytest.raises(OSError, match="not empty"):
        remove(there)
    assert (there / "old/in/new").exists()


def test_nothing_gets_a_name_while_a_guarded_file_is_given_one(there):
    new, folder = there / "new", os.open(there, os.O_RDONLY)
    new.write_bytes(b"new")
    with ThreadPoolExecutor() as threads:
        with PLACING:
            giving = threads.submit(remover.give_name, new, "name", folder)
            with pytest.raises(TimeoutError):
                giving.result(0.1)
            assert not (there / "name").exists()
        giving.result()
    os.close(folder)
    assert (there / "name").read_bytes() == b"new"
