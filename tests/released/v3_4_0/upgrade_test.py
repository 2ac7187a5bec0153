"""The upgrade of an unchanged fleet repository of release 3.4.0 keeps its objects and its data."""

import json

import pytest

from tests.released.upgrade import assert_no_unreported_access, objects, run_upgrade

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    return run_upgrade("v3_4_0/repository", tmp_path_factory.mktemp("upgrade"))


def test_upgrade_deletes_nothing_restarts_only_the_runtime_and_hides_no_access(upgrade):
    assert objects(upgrade.before).keys() <= objects(upgrade.after).keys()
    assert upgrade.effects <= {"created", "patched in place"}
    assert_no_unreported_access(upgrade)


def test_upgrade_keeps_the_image_and_the_archive_of_postgresql(upgrade):
    before, after = objects(upgrade.before), objects(upgrade.after)
    (cluster,) = (key for key in before if key[1].kind == "Cluster" and key[1].namespace == "novacron")
    for field in ("imageName", "plugins"):
        assert after[cluster]["spec"][field] == before[cluster]["spec"][field]
    storage = before[cluster]["spec"]["storage"] | {"storageClass": "novacron-postgresql"}
    assert after[cluster]["spec"]["storage"] == storage


def test_init_adds_the_lock_and_recognizes_the_old_workflow(upgrade):
    created = json.loads(upgrade.repository.novacron("init", "--json").stdout)["created"]
    assert {"constraints.txt", "renovate.json"} <= set(created)
    assert not [path for path in created if path.startswith(".github")]
