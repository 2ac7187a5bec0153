from pathlib import Path

import pytest

from charts_py.contract.program.user_error import UserError
from tests.fakes.crd_schemas import Upstreams, crd_with_spec


@pytest.fixture
def upstreams(tmp_path):
    fixture = Upstreams(tmp_path)
    fixture.release(
        crd_with_spec({"type": "string"}),
        crd_with_spec({"type": "integer"}, "Gadget"),
        kinds=["Widget", "Gadget"],
    )
    return fixture


def test_second_update_changes_nothing(upstreams):
    upstreams.update()
    before = upstreams.files()
    assert not upstreams.update()
    assert upstreams.files() == before


def test_update_deletes_the_schema_of_a_kind_removed_from_the_lock_file(upstreams):
    upstreams.update()
    upstreams.release(crd_with_spec({"type": "string"}), kinds=["Widget"])
    assert upstreams.update().removed == ("example.com/gadget_v1.json",)
    assert list(upstreams.files()) == ["example.com/widget_v1.json"]


def test_update_keeps_user_schemas(upstreams):
    user_schema = upstreams.schemas / "acme.example/machine_v1.json"
    user_schema.parent.mkdir()
    user_schema.write_text("{}")
    for _ in range(2):
        assert upstreams.update().removed == ()
    assert user_schema.read_text() == "{}"


def test_update_refuses_to_replace_a_schema_that_it_did_not_write(upstreams):
    user_schema = upstreams.schemas / "example.com/widget_v1.json"
    user_schema.parent.mkdir()
    user_schema.write_text("{}")
    with pytest.raises(UserError, match=r"widget_v1\.json already exists"):
        upstreams.update()
    assert upstreams.files() == {"example.com/widget_v1.json": b"{}"}


def test_check_reports_differences_and_writes_nothing(upstreams):
    assert len(upstreams.update(check=True).added) == 2
    assert upstreams.files() == {}
    upstreams.update()
    (upstreams.schemas / "example.com/widget_v1.json").write_text("{}")
    assert upstreams.update(check=True).changed == ("example.com/widget_v1.json",)
    assert upstreams.files()["example.com/widget_v1.json"] == b"{}"


def test_kind_missing_from_the_release_is_an_error_and_nothing_is_written(upstreams):
    upstreams.release(crd_with_spec({"type": "string"}), kinds=["Widget", "Gizmo"])
    with pytest.raises(UserError, match=r"not serve example\.com/v1 Gizmo.*Widget\.example\.com"):
        upstreams.update()
    assert upstreams.files() == {}


def test_failed_write_keeps_the_old_schema_and_leaves_no_temporary_file(upstreams, monkeypatch):
    upstreams.update()
    before = upstreams.files()
    upstreams.release(crd_with_spec({"type": "boolean"}), kinds=["Widget"])

    def raise_disk_full(*args):
        raise OSError("no space left on device")

    monkeypatch.setattr(Path, "replace", raise_disk_full)
    with pytest.raises(OSError, match="no space"):
        upstreams.update()
    assert upstreams.files() == before
