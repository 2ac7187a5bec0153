"""A recovery drill against a played API server, on which a played Velero restores a pod."""

import asyncio

import pytest

from charts_py.contract import names
from charts_py.contract.processes import metrics
from charts_py.contract.processes.backup_drill import BackupDrillResult, parse
from dwcp_runtime.operator import backup_drill
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.kube.kind import BACKUPS, DRILL_PODS, DRILL_RESULTS, RESTORES
from dwcp_runtime.process.metrics import AppCollector
from tests.fakes.kubernetes import Kubernetes, refusal
from tests.operator.fake_region import operator, region, until

BACKUP = {
    "metadata": {"name": "hourly-1", "labels": {"velero.io/schedule-name": names.HOURLY_BACKUP}},
    "spec": {"storageLocation": names.BACKUP_LOCATION},
    "status": {"phase": "Completed", "startTimestamp": "1970-01-01T00:10:00Z"},
}
RESTORED = {"metadata": {"name": "restored", "labels": {"velero.io/restore-name": names.DRILL}}}
OTHER = {"metadata": {"name": "the-drill-itself", "labels": {"app": names.DRILL}}}


async def velero(server, status, meanwhile):
    """Restore whatever is ordered, and say `status` of it. `meanwhile`: answers to who looks at it."""
    while True:
        ordered = server.objects.get(RESTORES.path, {}).get(names.DRILL)
        if ordered is not None and "status" not in ordered:
            server.answers_to[RESTORES.one(names.DRILL)] += meanwhile
            await server.put(DRILL_PODS.path, RESTORED)
            await server.put(RESTORES.path, {**ordered, "status": status})
        await asyncio.sleep(0.01)


async def held(folder, *, status, backups=(BACKUP,), meanwhile=()):
    """Hold a drill at a quarter past midnight of 1970; the result, what is left, and the metrics."""
    server = Kubernetes()
    for each in backups:
        await server.put(BACKUPS.path, each)
    await server.put(DRILL_PODS.path, OTHER)
    playing = asyncio.create_task(velero(server, status, meanwhile))
    async with server.served(folder) as where:
        kube = Kube(where)
        try:
            result = await backup_drill.run(kube, clock=lambda: 900.0, look_seconds=0.01)
            last = await backup_drill.last(kube)
        finally:
            playing.cancel()
            await kube.close()
    figures = AppCollector(names.OPERATOR, lambda: backup_drill.figures(last)).collect()
    told = {metric.name: [sample.value for sample in metric.samples] for metric in figures}
    return result, server, told


async def test_a_drill_that_passed_tells_how_long_it_took_and_what_would_have_been_lost(tmp_path):
    result, server, told = await held(
        tmp_path, status={"phase": "Completed", "hookStatus": {"hooksAttempted": 1}}
    )
    assert result.passed, result.message
    assert parse(server.objects[DRILL_RESULTS.path][names.DRILL]["data"]) == result
    assert told["novacron_drill_passed"] == [1.0]
    assert told["novacron_drill_loss_seconds"] == [300.0]
    assert told["novacron_drill_recovery_seconds"] == [0.0]
    assert list(server.objects[DRILL_PODS.path]) == ["the-drill-itself"]
    assert not server.objects[RESTORES.path]


async def test_a_drill_that_failed_keeps_the_restore_for_its_logs_and_nothing_else(tmp_path):
    result, server, told = await held(tmp_path, status={"phase": "Failed", "failureReason": "no bucket"})
    assert "no bucket" in result.message
    assert told["novacron_drill_passed"] == [0.0]
    assert told["novacron_drill_recovery_seconds"] == []
    assert list(server.objects[DRILL_PODS.path]) == ["the-drill-itself"]
    assert list(server.objects[RESTORES.path]) == [names.DRILL]


async def test_an_api_server_that_is_away_for_a_moment_says_nothing_of_the_backup(tmp_path):
    whole = {"phase": "Completed", "hookStatus": {"hooksAttempted": 1}}
    away = [refusal(503, "it restarts"), refusal(429, "slow down")]
    result, _, _ = await held(tmp_path, status=whole, meanwhile=away)
    assert result.passed, result.message


async def test_without_a_backup_a_drill_fails_and_restores_nothing(tmp_path):
    result, server, _ = await held(tmp_path, status={}, backups=())
    assert "there is no completed backup" in result.message
    assert not server.objects.get(RESTORES.path)


async def test_a_restore_of_others_under_the_drills_name_stays_and_the_drill_says_so(tmp_path):
    server = Kubernetes()
    theirs = await server.put(RESTORES.path, {"metadata": {"name": names.DRILL}, "spec": {"backupName": "b"}})
    await server.put(BACKUPS.path, BACKUP)
    async with server.served(tmp_path) as where:
        kube = Kube(where)
        result = await backup_drill.run(kube, clock=lambda: 900.0, look_seconds=0.01)
        await kube.close()
    assert "was not created by a restore test" in result.message
    assert server.objects[RESTORES.path][names.DRILL] == theirs


async def test_the_leader_has_a_figure_for_each_metric_those_of_drills_where_there_are_any(tmp_path):
    async with region(tmp_path) as played:
        await played.deliver()
        last = BackupDrillResult(begun=900.0, passed=True, recovery_seconds=1.0, loss_seconds=2.0)
        await played.server.put(DRILL_RESULTS.path, {"metadata": {"name": names.DRILL}, "data": last.data()})
        async with operator(played, drills=True) as leader:
            await until(lambda: leader._figures().get(metrics.DRILL_BEGUN) == [((), 900.0)])
            await until(lambda: metrics.FOUNDED_ANEW in leader._figures())
            told = leader.figures()
            missing = [
                each.name for each in metrics.METRICS if each.app == names.OPERATOR and each not in told
            ]
            assert not missing, "say in Region.figures, in dwcp_runtime/operator/run.py, what they are now"
        async with operator(played) as other:
            await until(lambda: played.condition("Ready")[0] == "True" and other.leading)
            assert metrics.DRILL_BEGUN not in other._figures()


@pytest.mark.parametrize("data", [{}, {"begun": "yesterday", "passed": "true"}])
def test_a_config_map_that_no_drill_wrote_tells_nothing(data):
    assert parse(data) is None
