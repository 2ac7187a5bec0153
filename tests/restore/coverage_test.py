"""Test which volumes count as backed up, and how `doctor` and a restore's confirmation report the others."""

import time
from dataclasses import replace

import pytest

from charts_py.contract import labels, names
from charts_py.contract.backup_coverage.decision import State, classify
from charts_py.contract.backup_coverage.inventory import Inventory
from charts_py.contract.backup_coverage.records import Backup
from charts_py.contract.backup_coverage.scope import scope_data
from charts_py.contract.region import Region
from charts_py.contract.settings.add_ons import AddOns
from charts_py.doctor.backup_coverage import check_alerts, check_volumes
from charts_py.resources.monitoring import monitoring
from charts_py.restore.coverage import missing_data_reason, read_listings
from charts_py.restore.decisions.inventory import BackupContents
from tests.fakes.backed_up_cluster import CSI, HOST_PATH, LOCAL, SCOPE, BackedUpCluster
from tests.restore.model.objects import make
from tests.restore.terminal import Terminal
from tests.restore.world import REGION

EXCLUDED = {labels.NO_BACKUP: "true"}
SNAPSHOT_POD = {"namespace": "novacron", "name": f"{names.CONSENSUS_BACKUP}-5d-x"}


@pytest.fixture
def cluster():
    return BackedUpCluster()


def coverage(cluster):
    inventory = Inventory(SCOPE, time.time())
    read_listings(cluster, inventory.listings())
    return classify(inventory)


def only(cluster):
    (volume,) = coverage(cluster)
    return volume


@pytest.mark.parametrize(
    ("claim", "source", "problem", "advice"),
    [
        ("shop/data", HOST_PATH, "hostPath", "defaultVolumeType=local"),
        ("shop/data", LOCAL, "no file system backup", "keep a pod running"),
        ("shop/data", LOCAL | {"volumeMode": "Block"}, "block mode", "volumeMode: Filesystem"),
        ("shop/data", {"csi": {"driver": "nfs"}}, "nfs has no VolumeSnapshotClass", "create one"),
        ("shop/data", CSI, "skipped it", "EnableCSI"),
        ("blog/data", CSI, "no schedule", "add blog to backup.namespaces"),
    ],
)
def test_completed_backup_without_an_upload_leaves_the_volume_out(cluster, claim, source, problem, advice):
    cluster.claim(claim, source)
    cluster.backup()
    volume = only(cluster)
    assert volume.state is State.LEFT_OUT
    assert problem in volume.summary and advice in volume.cause.advice


@pytest.mark.parametrize(
    ("backup", "summary"),
    [
        ({}, "in the last backup"),
        ({"phase": "PartiallyFailed"}, "in the last backup"),
        ({"phase": "Failed"}, "in no recent backup: the backup backup-10 failed"),
        ({"phase": "Finalizing"}, "not backed up yet"),
        ({"upload": "Canceled"}, "in no recent backup: its upload in backup-10 failed"),
        ({"age": 125}, "in no recent backup: the last backup, backup-125, is too old"),
        ({"spec": {"storageLocation": names.copies_location("us")}}, "not backed up yet"),
    ],
)
def test_only_a_completed_upload_in_a_recent_restorable_backup_counts(cluster, backup, summary):
    cluster.backup(cluster.claim(), **backup)
    assert only(cluster).summary == summary


def test_rarer_schedule_keeps_a_backup_recent_for_longer(cluster):
    cluster.schedule["spec"]["schedule"] = "0 */6 * * *"
    cluster.backup(cluster.claim(), age=400)
    assert only(cluster).state is State.BACKED_UP


def test_advice_names_no_hourly_schedule_if_the_region_has_only_a_cross_region_bucket(cluster):
    cluster.schedule["metadata"]["name"] = names.CROSS_REGION_BACKUP
    cluster.claim()
    assert names.HOURLY_BACKUP not in only(cluster).cause.advice


def test_schedule_of_a_team_covers_its_namespace(cluster):
    template = {"includedNamespaces": ["bl*"]}
    cluster.add("schedules", "blog", spec={"schedule": "@daily", "template": template})
    cluster.backup(cluster.claim("blog/data"), age=900, spec=template)
    cluster.backup()
    assert only(cluster).summary == "in the last backup"


def test_upload_of_an_earlier_claim_with_the_same_name_does_not_count(cluster):
    claim = cluster.claim(age=30)
    cluster.backup(claim, age=60)
    claim["metadata"]["uid"] = "recreated"
    assert only(cluster).state is State.NEW
    cluster.backup()
    assert only(cluster).state is State.LEFT_OUT


def test_old_claim_that_was_bound_after_the_last_backup_is_new(cluster):
    cluster.claim(bound=5)
    cluster.backup()
    assert only(cluster).state is State.NEW


def test_claim_does_not_stay_new_after_its_namespace_left_the_schedule(cluster):
    cluster.backup(age=500, spec={"includedNamespaces": ["novacron", "blog"]})
    cluster.claim("blog/data", age=100)
    cluster.backup()
    assert only(cluster).state is State.LEFT_OUT


def test_backup_of_another_namespace_is_not_the_last_backup_of_a_claim(cluster):
    cluster.backup(cluster.claim(), age=60)
    cluster.backup(spec={"includedNamespaces": ["blog"]})
    assert only(cluster).state is State.BACKED_UP


@pytest.mark.parametrize("plural", ["persistentvolumeclaims", "persistentvolumes", "namespaces"])
def test_label_excludes_a_volume(cluster, plural):
    cluster.claim()
    cluster.backup()
    for each in cluster.objects[plural]:
        each["metadata"]["labels"] = EXCLUDED
    assert only(cluster).state is State.EXCLUDED


def test_unbound_claims_and_foreign_namespaces_are_ignored(cluster):
    cluster.claim("foreign/data")
    cluster.claim()["status"]["phase"] = "Pending"
    assert coverage(cluster) == []


@pytest.mark.parametrize(
    ("hooks", "phase", "age", "state"),
    [
        (1, "Completed", 100, State.COVERED),
        (0, "Completed", 100, State.LEFT_OUT),
        (1, "Failed", 100, State.LEFT_OUT),
        (1, "Completed", 5, State.NEW),
    ],
)
def test_etcd_member_is_covered_only_by_a_fresh_snapshot(cluster, hooks, phase, age, state):
    cluster.claim("novacron/data-novacron-consensus-0", HOST_PATH, age=age)
    cluster.upload(cluster.backup(hookStatus={"hooksAttempted": hooks}), "", phase, SNAPSHOT_POD)
    assert only(cluster).state is state


@pytest.mark.parametrize(
    ("has_archiver", "condition", "state"),
    [(True, "True", State.COVERED), (True, "False", State.LEFT_OUT), (False, "True", State.LEFT_OUT)],
)
def test_postgresql_is_covered_only_while_it_archives(cluster, has_archiver, condition, state):
    cluster.claim("novacron/novacron-postgresql-1", labels=EXCLUDED | {"cnpg.io/cluster": names.POSTGRESQL})
    status = {"conditions": [{"type": "ContinuousArchiving", "status": condition}]}
    cluster.add(
        "clusters", names.POSTGRESQL, spec={"plugins": [{"isWALArchiver": has_archiver}]}, status=status
    )
    cluster.backup()
    assert only(cluster).state is state
    assert has_archiver or "set backup.bucket" in only(cluster).cause.advice


@pytest.mark.parametrize(("completed", "state"), [(2, State.UNVERIFIED), (1, State.LEFT_OUT)])
def test_count_of_native_snapshots_is_no_proof(cluster, completed, state):
    cluster.claim(source={"awsElasticBlockStore": {}})
    cluster.backup(volumeSnapshotsAttempted=2, volumeSnapshotsCompleted=completed)
    assert only(cluster).state is state


def test_available_volume_that_could_capture_the_temporary_claim_is_named_in_advance(cluster):
    cluster.backup(cluster.claim())
    cluster.volume("reserved", "Available", claimRef={"name": "later"})
    cluster.volume("small", "Available", capacity={"storage": "1Mi"})
    cluster.volume("other", "Available", storageClassName="other")
    assert only(cluster).cause is None

    cluster.volume("survivor", "Available")
    assert only(cluster).state is State.BACKED_UP
    assert only(cluster).summary.endswith("Available PersistentVolume survivor")


def test_only_the_uploads_of_recent_backups_are_read(cluster):
    claims = [cluster.claim(f"shop/data-{number}") for number in range(20)]
    for hour in range(168):
        cluster.backup(*claims, age=10 + 60 * hour)
    assert {each.state for each in coverage(cluster)} == {State.BACKED_UP}
    assert cluster.served_uploads == 2 * len(claims)


def doctor(cluster):
    """The namespace `blog` is only in the generated manifests, as that of a cdk8s app is."""
    region = Region(environment="production", name="eu", cluster="eu", version="3.7.0")
    generated = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "blog"}}]
    return {row.name: row for row in check_volumes(region, generated, cluster, {"items": []})}


def test_doctor_fails_for_missing_volumes_and_warns_about_those_that_only_the_last_backup_lacks(cluster):
    cluster.claim("blog/data")
    cluster.claim("shop/idle", LOCAL)
    cluster.claim("shop/new", age=1)
    cluster.backup(cluster.claim("shop/earlier"), age=70)
    cluster.backup(cluster.claim("shop/data"))

    rows = doctor(cluster)
    failed = [name for name, row in rows.items() if row.known and not row.ok]
    assert failed == ["backup of blog/data", "backup of shop/idle"]
    assert "no running pod mounts it" in rows["backup of shop/idle"].found
    assert rows["backup of shop/earlier"].found.startswith("missing from the last backup")
    assert rows["backup of shop/new"].warning and rows["volume backups"].warning
    assert "backup of shop/data" not in rows


def test_doctor_does_not_fail_before_the_first_backup_or_sync(cluster):
    cluster.claim("blog/data")
    assert all(row.warning for row in doctor(cluster).values())
    cluster.backup()
    cluster.objects["schedules"].clear()
    assert [(row.found, row.known) for row in doctor(cluster).values()] == [("not synced yet", False)]


def test_doctor_does_not_pass_a_check_that_could_not_run(cluster):
    assert doctor(cluster)["volume backups"].ok
    cluster.forbidden = "persistentvolumeclaims"
    assert [(row.found, row.ok) for row in doctor(cluster).values()] == [("not checked", False)]


def test_doctor_names_excluded_volumes_and_a_backup_with_errors(cluster):
    cluster.claim("shop/cache")["metadata"]["labels"] = EXCLUDED
    cluster.backup(cluster.claim("shop/data"), phase="PartiallyFailed")
    rows = doctor(cluster)
    assert rows["PVC shop/cache"].found == "excluded from backups on purpose"
    assert rows["last backup"].found == "backup-10 is PartiallyFailed"


def test_doctor_warns_if_nothing_would_alert():
    def advice(region, manifests):
        return "".join(row.advice for row in check_alerts(region, manifests))

    monitored = replace(REGION, monitoring=replace(REGION.monitoring, prometheus=True))
    unmonitored = replace(REGION, monitoring=replace(REGION.monitoring, prometheus=False))
    rules = monitoring.manifests(monitored)
    assert advice(monitored, rules) == ""
    assert "prometheus: true" in advice(unmonitored, [])
    assert "PrometheusRule" in advice(monitored, [])
    assert "receiver" in advice(replace(monitored, add_ons=AddOns()), rules)


def test_confirmation_names_only_the_live_volumes_that_the_backup_lacks(world, capsys):
    world.create(make("ConfigMap", f"velero/{names.BACKUP_COVERAGE}", data=scope_data(SCOPE)))
    # The backup has this volume, so the restore replaces it despite the new label.
    world.patch(world.objects["persistentvolumeclaims"]["shop/uploads"], metadata={"labels": EXCLUDED})
    Terminal(world).restore()
    lines = [each for each in capsys.readouterr().err.splitlines() if each.startswith("No data in")]
    assert [line.split(": ")[1] for line in lines] == ["PVC blog/uploads"]


@pytest.mark.parametrize(
    ("stored", "included", "reason"),
    [
        ({"shop/data": {"status": {"phase": "Bound"}}}, "shop", "Velero skipped its volume"),
        ({}, "novacron", "the backup's filters exclude it"),
        ({}, "shop", "bound to its volume after the backup started"),
    ],
)
def test_replacement_of_a_lost_claim_is_explained_by_what_the_backup_saw(cluster, stored, included, reason):
    cluster.claim(age=1)
    cluster.backup(spec={"includedNamespaces": ["novacron", included]})
    (backup,) = map(Backup.of, cluster.objects["backups"])
    contents = BackupContents(objects={"persistentvolumeclaims": stored}, volumes=[])
    assert reason in missing_data_reason(only(cluster), backup, contents)
