"""The upgrade of an unchanged fleet repository of release 3.5.0 keeps its objects, records and data."""

import json
import os

import pytest

from tests.released.upgrade import assert_no_unreported_access, objects, run_upgrade
from tools import build

pytestmark = [pytest.mark.slow, pytest.mark.tools]


@pytest.fixture(scope="module")
def upgrade(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        # The fleet's app runs helm.
        patch.setenv("PATH", str(build.BIN), prepend=os.pathsep)
        return run_upgrade("v3_5_0/repository", tmp_path_factory.mktemp("upgrade"))


def only_object(files, kind, name):
    (manifest,) = (each for (_, key), each in objects(files).items() if (key.kind, key.name) == (kind, name))
    return manifest


def test_upgrade_deletes_nothing_restarts_only_the_runtime_and_hides_no_access(upgrade):
    assert objects(upgrade.before).keys() <= objects(upgrade.after).keys()
    assert upgrade.effects <= {"created", "patched in place"}
    assert_no_unreported_access(upgrade)


def test_upgrade_deletes_only_the_helm_records_and_warns_about_them(upgrade):
    records = {path for path in upgrade.before if path.endswith(".helm")}
    assert len(records) == 2
    assert upgrade.before.keys() - upgrade.after.keys() == records
    assert "Git history may hold credentials" in upgrade.synth_output


def test_upgrade_keeps_the_archive_of_an_upgraded_postgresql(upgrade):
    before = only_object(upgrade.before, "Cluster", "novacron-postgresql")["spec"]
    after = only_object(upgrade.after, "Cluster", "novacron-postgresql")["spec"]
    assert "novacron-postgresql-0-pg18" in json.dumps(before["plugins"])
    for field in ("imageName", "plugins"):
        assert after[field] == before[field]
    assert after["storage"] == before["storage"] | {"storageClass": "novacron-postgresql"}


@pytest.mark.parametrize(
    ("annotation", "removed"),
    [("novacron.io/delete-hook-clusters", "lab-3"), ("novacron.io/cluster-objects", "shop-batch")],
)
def test_upgrade_keeps_the_permissions_that_argo_cd_needs_to_finish_a_removal(upgrade, annotation, removed):
    before = only_object(upgrade.before, "AppProject", "novacron-lab-app-shop")
    after = only_object(upgrade.after, "AppProject", "novacron-lab-app-shop")
    record = before["metadata"]["annotations"][annotation]
    assert removed in record
    assert after["metadata"]["annotations"][annotation] == record
    assert after["spec"] == before["spec"]
