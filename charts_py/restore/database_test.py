from functools import partial
from types import SimpleNamespace

import pytest

from charts_py.contract import names
from charts_py.contract.settings.databases import Postgresql
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.resources.postgresql import postgresql
from charts_py.restore import database
from charts_py.restore.decisions.errors import RestoreError
from charts_py.restore.decisions.progress import Progress
from charts_py.restore.polling import poll
from tests.lab import lab

BACKUP = Backup(enabled=True, bucket=Bucket(name="backups", region="us-east-1"))


@pytest.mark.parametrize(
    ("location", "restores"), [(names.BACKUP_LOCATION, True), (names.CROSS_REGION_LOCATION, False)]
)
def test_primary_bucket_without_backups_counts_as_lost(location, restores):
    region = lab(postgresql=Postgresql(rebuilds=1), backup=BACKUP)
    progress = Progress(id="1", source=region.path, loss="cluster", keep_volumes=False, started_at=0)
    synced = {"spec": {"postgresql": {"rebuilds": 1}}}
    cluster = SimpleNamespace(
        find=lambda kind, *_: None if kind.startswith("clusters") else synced,
        now=float,
        sleep=None,
        timeout=60,
    )

    database.select(cluster, region, progress, [SimpleNamespace(location=location)])

    assert progress.restores_database == restores
    assert bool(progress.failures) != restores


@pytest.mark.parametrize(("state", "minutes"), [("running", 120), ("waiting", 30)])
def test_only_a_running_recovery_outlasts_the_timeout(state, minutes):
    region = lab(postgresql=Postgresql(rebuilds=1), backup=BACKUP)
    (live,) = (each for each in postgresql.manifests(region) if each["kind"] == "Cluster")
    pod = {"metadata": {}, "status": {"containerStatuses": [{"state": {state: {}}}]}}
    elapsed = []
    cluster = SimpleNamespace(context="lab", timeout=1800, now=lambda: sum(elapsed), sleep=elapsed.append)
    cluster.find = lambda *_: live
    cluster.items = lambda kind, *_: [pod] if kind == "pods" and cluster.now() < 90 * 60 else []
    recovery = SimpleNamespace(
        cluster=cluster,
        request=SimpleNamespace(target=region),
        progress=SimpleNamespace(restores_database=True),
        owner=SimpleNamespace(retry_until_done=partial(poll, cluster)),
    )
    with pytest.raises(RestoreError, match="no progress"):
        database.verify(recovery)
    assert cluster.now() // 60 == minutes
