import runpy
import shutil

import pytest
import yaml

from charts_py.contract import version
from tests.repository import ROOT, git


@pytest.fixture
def checkout(tmp_path):
    for name in ("charts_py/contract/version.py", "dwcp_runtime/pyproject.toml"):
        (tmp_path / name).parent.mkdir(parents=True)
        shutil.copy(ROOT / name, tmp_path / name)
    git(tmp_path, "init", "--quiet")
    git(tmp_path, "commit", "--quiet", "--allow-empty", "--message", "First")
    return tmp_path


def commit_record(root):
    return runpy.run_path(str(root / "charts_py/contract/version.py"))["commit_record"]()


def test_checkout_reports_its_own_commit_even_inside_a_git_hook(checkout, monkeypatch):
    expected = git(checkout, "log", "--format=%H %ct").strip()
    monkeypatch.setenv("GIT_DIR", str(checkout / "another.git"))
    assert commit_record(checkout) == expected


def test_recorded_commit_overrides_git(checkout):
    (checkout / version.COMMIT_FILE).write_text("5e5e 1000\n")
    assert commit_record(checkout) == "5e5e 1000"


def test_commit_is_unknown_inside_another_project(checkout):
    (checkout / "dwcp_runtime/pyproject.toml").unlink()
    assert commit_record(checkout) is None


def test_commit_is_unknown_without_the_git_program(checkout, monkeypatch):
    monkeypatch.setenv("PATH", str(checkout))
    assert commit_record(checkout) is None


def test_example_fleets_name_the_version_that_the_image_builder_tags():
    files = [*ROOT.glob("fleet/*.yaml"), *ROOT.glob("examples/*/fleet/*.yaml")]
    settings = [yaml.safe_load(file.read_text()) for file in files]
    assert {each["version"] for each in settings if "version" in each} == {version.VERSION}
