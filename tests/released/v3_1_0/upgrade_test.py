"""The upgrade of an unchanged fleet repository of release 3.1.0 deletes nothing and hides no new access."""

import json
import shutil

import pytest

from charts_py.fleet.read import read_fleet
from charts_py.output.generator_version import VERSION_FILE, newer_version
from tests.fakes.waivers import paste_waiver
from tests.in_process_cli import novacron_output
from tests.released.data import unpack
from tests.released.upgrade import assert_no_unreported_access, objects, run_upgrade
from tests.repository import Repository


@pytest.fixture
def released(tmp_path):
    return unpack("v3_1_0/repository", tmp_path)


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    return run_upgrade("v3_1_0/repository", tmp_path_factory.mktemp("upgrade"))


def test_minimum_version_is_readable(released):
    recorded = (released / VERSION_FILE).read_text()
    assert (newer_version(recorded, "3.0.0"), newer_version(recorded, "3.1.0")) == ("3.1.0", None)


def test_images_directory_without_yaml_files_is_still_ignored(released):
    dockerfile = released / "fleet/images/web/build/Dockerfile"
    dockerfile.parent.mkdir(parents=True)
    dockerfile.write_text("FROM scratch\n")
    read_fleet(released / "fleet")


@pytest.mark.slow
def test_upgrade_keeps_every_object_and_drops_only_the_source_map(upgrade):
    assert upgrade.before.keys() - upgrade.after.keys() == {"generated/lab/lab-1/app.sources"}
    assert objects(upgrade.before).keys() - objects(upgrade.after).keys() == set()
    assert upgrade.effects == {"patched in place"}


@pytest.mark.slow
def test_explain_names_the_same_line_of_the_app_before_and_after_the_upgrade(upgrade, released):
    before = novacron_output(Repository(root=released), "explain", "lab.lab-1")
    assert "fleet/app/main.py" in before
    assert novacron_output(upgrade.repository, "explain", "lab.lab-1") == before.replace("3.1.0", "3.7.0")


@pytest.mark.slow
def test_upgrade_changes_no_access_without_a_reported_danger(upgrade):
    assert_no_unreported_access(upgrade)


@pytest.mark.slow
def test_upgraded_repository_is_up_to_date(upgrade):
    result = upgrade.repository.novacron("synth", "--check")
    assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.slow
def test_dangers_of_the_upgrade_can_be_waived(upgrade, tmp_path):
    repository = Repository(root=shutil.copytree(upgrade.repository.root, tmp_path / "copy", symlinks=True))
    fail_on = ("diff", "HEAD", "--synth-check", "success", "--fail-on")
    assert repository.novacron(*fail_on, "danger").returncode == 1
    paste_waiver(repository.root, json.loads(repository.novacron(*fail_on, "warning", "--json").stdout))
    diff = repository.novacron(*fail_on, "warning")
    assert diff.returncode == 0, diff.stdout + diff.stderr
