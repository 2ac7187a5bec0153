import pytest

from charts_py.contract.labels import RECOVERING
from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.resources.backup import locations, password
from charts_py.resources.postgresql import postgresql
from tests.fakes.reviewed_change import REGION, manifest, ratings
from tests.lab import lab

DELETED, CHANGED = {"danger data-deleted"}, {"warning backups-kept-differently"}


def object_store(policy):
    spec = {"retentionPolicy": policy} if policy else {}
    return manifest("ObjectStore.barmancloud.cnpg.io", "archive", {"spec": spec})


def cluster(policy):
    backup = {"barmanObjectStore": {"destinationPath": "s3://shop"}, **object_store(policy)["spec"]}
    return manifest("Cluster.postgresql.cnpg.io", "shop", {"spec": {"backup": backup}})


@pytest.mark.parametrize("archive", [object_store, cluster])
@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("30d", "4w", DELETED),
        (None, "12m", DELETED),
        ("30d", "1m", CHANGED),
        ("30d", None, CHANGED),
    ],
)
def test_shorter_retention_of_a_postgresql_archive_deletes_data(archive, old, new, expected):
    assert ratings([archive(old)], [archive(new)]) == expected


def test_retention_of_a_first_archive_deletes_nothing():
    assert ratings([manifest("Cluster.postgresql.cnpg.io", "shop", "spec: {}")], [cluster("7d")]) == CHANGED


def test_end_of_a_recovery_resumes_the_retention_without_a_danger():
    def core(recovering):
        backup = Backup(enabled=True, bucket=Bucket(name="backups", region="one"), recovering=recovering)
        region = lab(backup=backup, postgresql=Postgresql())
        return [*postgresql.manifests(region), *locations.manifests(region)]

    during, after = core(True), core(None)
    (store,) = (each for each in during if each["kind"] == "ObjectStore")
    assert RECOVERING not in str(store)  # 3.7.0 does not mark it, and an upgrade can end its recovery.
    assert ratings({f"{REGION}/core": during}, {f"{REGION}/core": after}, "ObjectStore") == CHANGED

    unlimited = [store if each["kind"] == "ObjectStore" else each for each in after]
    assert ratings({f"{REGION}/core": unlimited}, {f"{REGION}/core": after}, "ObjectStore") == DELETED


def test_password_policy_warns_only_in_a_region_that_already_has_backups():
    schedule = manifest("Schedule.velero.io", "hourly", {"spec": {"template": {}}}, namespace="velero")
    after = [schedule, *password.manifests()]
    assert "warning backups-end" in ratings([schedule], after)
    assert "warning backups-end" not in ratings([], after)
