import shutil
import time

import pytest

from charts_py.synth.app_record import is_unchanged_since_app_run, record_app_run
from tests.repository import git


@pytest.fixture
def fleet(tmp_path):
    top = tmp_path / "top"
    for path in (
        "shared.py",
        "infra/fleet/app/main.py",
        "infra/fleet/app/local.env",
        "infra/generated/a.yaml",
    ):
        (top / path).parent.mkdir(parents=True, exist_ok=True)
        (top / path).write_text("1")
    (top / ".gitignore").write_text("*.env\n")
    git(top, "init", "-q")
    return top / "infra"


@pytest.mark.parametrize(
    "path", ["fleet/app/main.py", "fleet/app/local.env", "../shared.py", "generated/a.yaml", "fleet/new.yaml"]
)
def test_record_survives_staging_but_no_edit(fleet, path):
    record_app_run(fleet, time.time_ns())
    git(fleet, "add", "--all")
    assert is_unchanged_since_app_run(fleet)

    (fleet / path).write_text("22")
    assert not is_unchanged_since_app_run(fleet)


def test_input_that_changes_during_the_run_prevents_the_record(fleet):
    record_app_run(fleet, (fleet / "fleet/app/main.py").stat().st_ctime_ns)
    assert not is_unchanged_since_app_run(fleet)


def test_record_from_another_checkout_proves_nothing(fleet, tmp_path):
    record_app_run(fleet, time.time_ns())
    shutil.copytree(fleet.parent, tmp_path / "other")
    assert not is_unchanged_since_app_run(tmp_path / "other/infra")


def test_linked_directory_prevents_the_record(fleet, tmp_path):
    (fleet / "fleet/app/library").symlink_to(tmp_path)
    record_app_run(fleet, time.time_ns())
    assert not is_unchanged_since_app_run(fleet)
