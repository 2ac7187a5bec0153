import pytest

from charts_py.contract import names
from dwcp_runtime.operator.caches import Caches
from dwcp_runtime.operator.kube.client import Kube, KubeError
from dwcp_runtime.operator.kube.kind import CLAIMS, REGIONS, STATEFUL_SETS
from dwcp_runtime.operator.volumes import Volumes
from tests.fakes.kubernetes import Kubernetes

CLAIM = names.consensus_claim(f"{names.CONSENSUS}-0")


def claim(size):
    spec = {"storageClassName": "fast", "resources": {"requests": {"storage": size}}}
    return {"metadata": {"name": CLAIM}, "spec": spec, "status": {"phase": "Bound"}}


async def test_a_volume_for_which_somebody_asks_for_more_at_the_same_time_gets_that(tmp_path):
    cluster = Kubernetes()
    spec = {"dwcp": {"enabled": False}, "consensus": {"volume": {"size": "20Gi"}}}
    await cluster.put(REGIONS.path, {"metadata": {"name": "us"}, "spec": spec})
    await cluster.put(STATEFUL_SETS.path, {"metadata": {"name": names.CONSENSUS}, "spec": {"replicas": 1}})
    await cluster.put(CLAIMS.path, claim("10Gi"))

    class MeanwhileChanged(Volumes):
        async def _can_grow(self, name):
            await cluster.put(CLAIMS.path, claim("50Gi"))
            await caches.claims.read()
            return True

    async with cluster.served(tmp_path) as server:
        kube = Kube(server)
        caches = Caches(kube, lambda _: None, environment="lab", region="us")
        for informer in (caches.regions, caches.stateful_set, caches.claims):
            await informer.read()
        with pytest.raises(KubeError) as refused:
            await MeanwhileChanged(caches).run()
        await kube.close()
    assert refused.value.outrun
    assert cluster.objects[CLAIMS.path][CLAIM]["spec"]["resources"]["requests"]["storage"] == "50Gi"
