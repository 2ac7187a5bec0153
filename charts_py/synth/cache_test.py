import os
import time
from pathlib import Path

import pytest

from charts_py.synth.cache import has_edited_app, is_up_to_date, record_up_to_date, write_cache_file


def test_cache_file_is_replaced_without_leaving_a_temporary_file(tmp_path: Path) -> None:
    for content in (b"long content", b"new"):
        write_cache_file(tmp_path / "new" / "folder" / "known.json", content)

    assert [path.read_bytes() for path in (tmp_path / "new" / "folder").iterdir()] == [b"new"]


def test_unwritable_cache_directory_is_ignored(tmp_path: Path) -> None:
    (tmp_path / "file").write_bytes(b"")

    write_cache_file(tmp_path / "file" / "known.json", b"new")


def test_fleet_edit_invalidates_the_cache_until_it_is_reverted(tmp_path):
    file = tmp_path / "fleet/lab.yaml"
    file.parent.mkdir()
    file.write_text("a: 1\n")
    assert not is_up_to_date(tmp_path)
    record_up_to_date(tmp_path)
    assert is_up_to_date(tmp_path)
    file.write_text("a: 2\n")
    assert not is_up_to_date(tmp_path)
    file.write_text("a: 1\n")
    assert is_up_to_date(tmp_path)


@pytest.mark.parametrize("indirect", ["symlink", "kustomization"])
def test_fleet_with_external_inputs_is_never_considered_up_to_date(tmp_path, indirect):
    (tmp_path / "fleet").mkdir()
    if indirect == "symlink":
        (tmp_path / "fleet/shop").symlink_to(tmp_path)
    else:
        (tmp_path / "fleet/kustomization.yaml").touch()
    record_up_to_date(tmp_path)
    assert not is_up_to_date(tmp_path)


@pytest.mark.parametrize(
    ("path", "is_edit"),
    [("app/chart/values.yaml", True), ("app/__pycache__/main.pyc", False), ("lab.yaml", False)],
)
def test_only_a_newer_source_file_of_the_app_counts_as_an_edit(tmp_path, path, is_edit):
    file = tmp_path / "fleet" / path
    file.parent.mkdir(parents=True)
    file.touch()
    assert not has_edited_app(tmp_path)
    record_up_to_date(tmp_path)
    assert not has_edited_app(tmp_path)
    os.utime(file, (0, time.time() + 10))
    assert has_edited_app(tmp_path) == is_edit
