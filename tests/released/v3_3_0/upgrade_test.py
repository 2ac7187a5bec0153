"""The upgrade of an unchanged fleet repository of release 3.3.0 keeps its objects and its records."""

import re

import pytest

from tests.released.upgrade import assert_no_unreported_access, objects, run_upgrade

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    return run_upgrade("v3_3_0/repository", tmp_path_factory.mktemp("upgrade"))


def handovers(files):
    records = set()
    for path, content in files.items():
        for value in re.findall(r'"novacron.io/handover": "(.*)"', content.decode()):
            records.add((path, value))
    return records


def test_upgrade_deletes_nothing_restarts_only_the_runtime_and_hides_no_access(upgrade):
    assert objects(upgrade.before).keys() <= objects(upgrade.after).keys()
    assert upgrade.effects <= {"patched in place"}
    assert_no_unreported_access(upgrade)


def test_upgrade_keeps_the_handovers_and_the_count_of_forgotten_removals(upgrade):
    assert {value for _, value in handovers(upgrade.before)} >= {"adopted", "released"}
    assert handovers(upgrade.after) == handovers(upgrade.before)
    assert upgrade.after["argocd/forgotten.txt"].split()[-1] == b"1"


@pytest.mark.parametrize(("region", "tag"), [("lab-1", b"8.17.0"), ("lab-2", b"8.18.0")])
def test_upgrade_keeps_the_image_of_each_region(upgrade, region, tag):
    (path,) = (path for path in upgrade.after if f"/{region}/" in path and "/CronJob.batch_reports_" in path)
    assert b"quay.io/curl/curl:" + tag in upgrade.after[path]
