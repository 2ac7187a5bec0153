import pytest

from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.resources.postgresql import postgresql
from charts_py.restore.decisions.database_plan import Situation, decide
from tests.lab import lab

BEFORE, BACKUP, AFTER = (f"2026-03-01T{hour}:00:00Z" for hour in (10, 11, 12))
WINDOW = {"lastSuccessfulBackupTime": BEFORE}
STORE = {"status": {"serverRecoveryWindow": {f"novacron-postgresql-{each}": WINDOW for each in (0, 1)}}}


def region(rebuilds, restore_to=None):
    backup = Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1"))
    return lab(postgresql=Postgresql(rebuilds=rebuilds, restore_to=restore_to), backup=backup)


def cluster(rebuilds, created, *, started=True, archives=True):
    (live,) = (each for each in postgresql.manifests(region(rebuilds)) if each["kind"] == "Cluster")
    live["metadata"]["creationTimestamp"] = created
    if started:
        condition = {"type": "ContinuousArchiving", "status": str(archives)}
        live["status"] = {"currentPrimary": "novacron-postgresql-1", "conditions": [condition]}
    return live


def plan(rebuilds, live, *, store=STORE, bucket=True, restore_to=None):
    return decide(
        Situation(
            region=region(rebuilds, restore_to),
            live=live,
            object_store=store,
            is_bucket_available=bucket,
            recovery_point=BACKUP,
        )
    )


@pytest.mark.parametrize("rebuilds", [0, 1])
def test_surviving_database_is_replaced_only_if_rebuilds_increases_by_one(rebuilds):
    live = cluster(rebuilds, BEFORE)
    assert [plan(rebuilds + step, live).action for step in range(3)] == ["keep", "replace", "fail"]


@pytest.mark.parametrize("created", [BEFORE, AFTER])
def test_empty_replacement_is_a_failure_until_rebuilds_increases(created):
    live = cluster(0, created, archives=False)
    assert plan(0, live).action == "fail"
    assert plan(1, live, store=None).action == "replace"


def test_new_cluster_restores_the_database_only_with_rebuilds():
    assert plan(0, None).action == "fail"
    assert plan(1, None).action == "await"
    assert plan(1, cluster(1, AFTER, started=False)).action == "await"


def test_cluster_that_never_started_is_replaced_when_rebuilds_is_corrected():
    assert plan(1, cluster(2, AFTER, started=False)).action == "replace"


def test_database_is_not_deleted_for_an_archive_that_lacks_the_data():
    assert "no base backup" in plan(1, cluster(0, BEFORE), store=None).reason
    assert "created after the backup" in plan(1, cluster(0, AFTER)).reason


@pytest.mark.parametrize("archives", [True, False])
def test_archive_from_before_a_move_replaces_the_database_only_for_a_point_in_time(archives):
    live = cluster(0, BEFORE, archives=archives)
    live["spec"]["plugins"][0]["parameters"]["barmanObjectName"] = "novacron-postgresql-cross-region"
    assert plan(1, live, store={}, restore_to=BEFORE).action == "replace"
    result = plan(1, live, store={})
    assert (result.action, "lacks its latest data" in result.reason) == ("fail", True)


def test_lost_bucket_is_named_and_deletes_no_database():
    survivor = cluster(0, BEFORE, archives=False)
    assert plan(0, survivor, bucket=False).action == "keep"
    for live in (None, survivor, cluster(1, AFTER, started=False)):
        result = plan(1, live, bucket=False)
        assert (result.action, "backup.bucket" in result.reason) == ("fail", True)
