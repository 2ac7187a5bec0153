import os
import stat
from dataclasses import replace

import pytest
import trustme

from dwcp_runtime.process import tls_files
from dwcp_runtime.process.tls_context import TlsDirectory, TlsFilesError, load
from tests.fakes.transfer_agent import write_certificate

NAMES = ["ca.crt", "tls.crt", "tls.key"]


@pytest.fixture(scope="session")
def make_files(tmp_path_factory):
    ca = trustme.CA()

    def make():
        return tls_files.read(write_certificate(ca, tmp_path_factory.mktemp("tls"), "kvm-1.example"))

    return make


def visible_names(directory):
    return sorted(path.name for path in directory.iterdir() if not path.name.startswith("."))


def test_written_files_are_complete_and_readable_only_by_owner(tmp_path, make_files):
    directory, first = tmp_path / "new" / "tls", make_files()
    tls_files.write(directory, first)
    assert visible_names(directory) == NAMES
    assert tls_files.read(directory) == first
    assert stat.S_IMODE(directory.stat().st_mode) == 0o700
    assert {stat.S_IMODE((directory / name).stat().st_mode) for name in NAMES} == {0o600}


def test_reader_never_sees_key_with_wrong_certificate_during_replacement(tmp_path, make_files, monkeypatch):
    directory, old, new = tmp_path, make_files(), make_files()
    for name, content in zip(("tls.crt", "tls.key", "ca.crt"), vars(old).values(), strict=True):
        (directory / name).write_bytes(content)
    (directory / "tls.key").chmod(0o640)
    observed, original_replace = [], os.replace

    def replace_and_read(self, target):
        original_replace(self, target)
        load(directory)
        observed.append(tls_files.read(directory))

    monkeypatch.setattr("pathlib.Path.replace", replace_and_read)
    tls_files.write(directory, new)
    monkeypatch.undo()
    assert observed[-1] == new
    assert set(observed) == {old, new}
    assert stat.S_IMODE((directory / "tls.key").stat().st_mode) == 0o640
    # Only one version directory and its symlink remain.
    assert len([path for path in directory.iterdir() if path.name.startswith("..")]) == 2


def test_unusable_new_files_leave_directory_unchanged(tmp_path, make_files):
    old, new = make_files(), make_files()
    tls_files.write(tmp_path, old)
    before = sorted(tmp_path.iterdir())
    with pytest.raises(TlsFilesError, match=r"^the new tls.key cannot be used: it does not match"):
        tls_files.write(tmp_path, replace(new, key=old.key))
    assert sorted(tmp_path.iterdir()) == before
    assert tls_files.read(tmp_path) == old


def test_running_process_reloads_new_files_without_warning(tmp_path, make_files):
    tls_files.write(tmp_path, make_files())
    warnings = []
    directory = TlsDirectory(tmp_path, warn=warnings.append)
    before = directory.contexts()
    tls_files.write(tmp_path, make_files())
    assert directory.contexts() is not before
    assert warnings == []
