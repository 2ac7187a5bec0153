"""An unreadable input is an error. If it counted as deleted, Argo CD would prune its objects."""

import os
from contextlib import contextmanager
from pathlib import Path

import pytest

from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_sources
from charts_py.generated_files.access_grants import recorded_grants
from charts_py.renderers.tree import working_tree

NOBODY = 65534


@pytest.fixture(autouse=True)
def repository(tmp_path, monkeypatch):
    """Work with relative paths, because only the owner may enter the parents of `tmp_path`."""
    monkeypatch.chdir(tmp_path)
    Path("fleet").mkdir()
    Path("fleet/lab.yaml").write_text("environment: lab\nruntime: false\nregions: [{name: east}]\n")


@contextmanager
def without_access(directory):
    Path(directory).mkdir(parents=True, exist_ok=True)
    for path in (Path(), *Path().rglob("*")):
        if not path.is_symlink():
            path.chmod(0o755)
    Path(directory).chmod(0)
    user = os.geteuid()
    os.seteuid(user or NOBODY)  # Permissions do not apply to root.
    try:
        yield
    finally:
        os.seteuid(user)
        Path(directory).chmod(0o755)


@pytest.mark.parametrize(
    "directory", ["fleet", "fleet/app", "fleet/images/shop", "fleet/overrides/core", "fleet/manifests/lab"]
)
def test_unreadable_directory_is_a_fleet_error(directory):
    with without_access(directory), pytest.raises(FleetError, match=f"{directory}.*Permission denied"):
        read_sources(Path("fleet"))


@pytest.mark.parametrize("name", ["images", "overrides", "manifests", "app", "app/main.py"])
@pytest.mark.parametrize("target", ["private/input", "missing", "loop"])
def test_symlink_that_cannot_be_followed_is_a_fleet_error(name, target):
    link = Path("fleet", name)
    link.parent.mkdir(exist_ok=True)
    link.symlink_to(link.name if target == "loop" else os.path.relpath(target, link.parent))
    with without_access("private"), pytest.raises(FleetError, match=str(link)):
        read_sources(Path("fleet"))


def test_unreadable_records_are_not_mistaken_for_no_grants():
    directory = "generated/lab/east/core/app"
    with without_access(directory), pytest.raises(PermissionError, match=directory):
        list(recorded_grants(Path(), "lab/east"))


def test_unreadable_chart_is_not_left_out_of_the_working_tree():
    with without_access("charts/shop"), pytest.raises(PermissionError, match="charts/shop"):
        working_tree(Path())
