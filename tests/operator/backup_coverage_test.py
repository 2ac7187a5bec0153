"""Test the operator's check of the volumes' backups, and the permissions that it needs."""

from contextlib import asynccontextmanager

import pytest

from charts_py.contract import names
from charts_py.contract.backup_coverage.inventory import Inventory
from charts_py.contract.backup_coverage.scope import scope_data
from charts_py.contract.processes import metrics
from charts_py.resources.backup import coverage
from dwcp_runtime.operator import backup_drill
from dwcp_runtime.operator.backup_coverage import CoverageMonitor, read_coverage
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.kind import VELERO_CONFIG_MAPS
from tests.fakes.backed_up_cluster import HOST_PATH, SCOPE, BackedUpCluster
from tests.fakes.kubernetes import FakeKubernetes
from tests.harness.rbac import denied_accesses, unused_permissions
from tests.harness.wait import until
from tests.operator.fake_region import running_operator, simulated_region
from tests.restore.world import REGION

WITH_BACKUPS = {"spec": {"backup": {"enabled": True}}}
VOLUMES_PATH = "/api/v1/persistentvolumes"
LEFT_OUT = [(("shop", "on-host"), 1.0)]


async def add_objects(server):
    cluster = BackedUpCluster()
    cluster.claim("shop/on-host", HOST_PATH)
    cluster.claim("shop/new", HOST_PATH, age=1)
    cluster.claim("novacron/database", age=1, labels={"cnpg.io/cluster": names.POSTGRESQL})
    cluster.backup(cluster.claim())

    config_map = {"metadata": {"name": names.BACKUP_COVERAGE}, "data": scope_data(SCOPE)}
    await server.put(VELERO_CONFIG_MAPS.path, config_map)
    for listing in Inventory(SCOPE, now=0).listings():
        if not listing.is_optional:
            server.objects.setdefault(listing.path, {})
        for each in cluster.items(listing.resource, listing.namespace, listing.selector, listing.version):
            listing.add(await server.put(listing.path, each))


@pytest.fixture
def server():
    return FakeKubernetes()


@asynccontextmanager
async def connected(server, tmp_path):
    await add_objects(server)
    async with server.served(tmp_path) as api_server:
        client = KubeClient(api_server)
        try:
            yield client
        finally:
            await client.close()


async def test_operator_exports_left_out_volumes_once_backups_are_enabled(tmp_path):
    async with simulated_region(tmp_path) as fake:
        await fake.deliver()
        await add_objects(fake.server)
        async with running_operator(fake) as leader:
            await until(lambda: fake.condition("Ready")[0] == "True")
            assert not any(each.group == "velero.io" for each in fake.server.uses)
            await fake.change_spec(backup_enabled=True, backup_bucket={"name": "backups", "region": "eu"})
            await until(lambda: leader.metric_values()[metrics.VOLUME_NOT_BACKED_UP] == LEFT_OUT)


async def test_failed_check_keeps_the_last_result_and_its_time(server, tmp_path):
    async with connected(server, tmp_path) as kube:
        monitor = CoverageMonitor(kube, poll_seconds=0)
        server.forbidden = {VOLUMES_PATH}
        await monitor.run(WITH_BACKUPS)
        assert monitor.metric_values()[metrics.BACKUP_CHECK_TIME] == [((), 0.0)]

        server.forbidden = set()
        await monitor.run(WITH_BACKUPS)
        complete = monitor.metric_values()
        assert complete[metrics.VOLUME_NOT_BACKED_UP] == LEFT_OUT
        assert complete[metrics.BACKUP_CHECK_TIME] == [((), pytest.approx(kube.now(), abs=60))]

        server.forbidden = {VOLUMES_PATH}
        await monitor.run(WITH_BACKUPS)
        assert monitor.metric_values() == complete


async def test_change_of_the_region_does_not_repeat_the_check(server, tmp_path):
    async with connected(server, tmp_path) as kube:
        monitor = CoverageMonitor(kube)
        await monitor.run(WITH_BACKUPS)
        server.uses.clear()
        assert await monitor.run(WITH_BACKUPS) > 0
        assert not server.uses


async def test_roles_allow_exactly_the_requests_of_the_check(server, tmp_path):
    async with connected(server, tmp_path) as kube:
        await read_coverage(kube)
        roles = [each for each in coverage.manifests(REGION) if each["kind"] == "Role"]
        roles.append({"metadata": {}, "rules": coverage.CLUSTER_RULES})
        assert denied_accesses(roles, server.uses) == []
        assert list(unused_permissions(roles, server.uses)) == []


async def test_drill_names_left_out_volumes_or_says_that_it_could_not_check(server, tmp_path):
    async with connected(server, tmp_path) as kube:
        server.forbidden = {VOLUMES_PATH}
        await backup_drill.run(kube)
        result = await backup_drill.read_last_result(kube)
        assert result.volumes_not_backed_up is None
        assert "The volumes were not checked" in result.message

        server.forbidden = set()
        await backup_drill.run(kube)
        result = await backup_drill.read_last_result(kube)
        assert result.volumes_not_backed_up == ("shop/on-host",)
        assert "No recent backup has the data of shop/on-host" in result.message
