"""The delivery operator changes nothing in a region whose version is too old."""

import pytest

from charts_py.contract import labels, names
from charts_py.contract.version import VERSION
from dwcp_runtime.operator.kube import kind
from tests.harness.wait import until
from tests.operator.hub_harness import HubHarness, fake_clusters, short_intervals

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def intervals():
    with short_intervals():
        yield


async def test_old_version_is_refused_with_the_fix_and_deployed_after_it(tmp_path):
    hub = HubHarness("hub")
    async with fake_clusters(tmp_path, 1) as [(cluster, credentials)], hub.running(tmp_path):
        empty = cluster.content()
        await hub.apply("us", version="3.0.0")
        await until(lambda: hub.ready()[1] == "VersionUnsupported")
        assert f"set spec.version to {VERSION}" in hub.ready()[2]

        await hub.register("us", credentials)
        await hub.apply("us", version="3.6.0")
        await until(lambda: "3.6.0 is older" in hub.ready()[2])
        assert cluster.content() == empty

        await hub.apply("us", version=VERSION)
        await until(lambda: hub.ready()[0] == "True")


async def test_region_that_runs_an_old_workload_is_not_upgraded(tmp_path):
    hub = HubHarness("hub")
    async with fake_clusters(tmp_path, 1) as [(cluster, credentials)]:
        async with hub.running(tmp_path):
            await hub.deploy("us", credentials)
        path = kind.DAEMON_SETS.object_path(names.DWCP)
        agents = cluster.objects[path]
        agents["metadata"]["labels"][labels.VERSION] = "3.6.0"
        cluster.put(path, agents)
        before = cluster.content()

        await hub.apply("us", version="9.0.0")
        async with hub.running(tmp_path):
            await until(lambda: hub.ready()[1] == "VersionUnsupported")
        assert "the region runs 3.6.0" in hub.ready()[2]
        assert cluster.content() == before
