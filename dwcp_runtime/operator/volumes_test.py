import pytest

from charts_py.contract import names
from dwcp_runtime.operator.caches import Caches
from dwcp_runtime.operator.kube.client import KubeClient, KubeError
from dwcp_runtime.operator.kube.kind import PVCS, REGIONS, STATEFUL_SETS
from dwcp_runtime.operator.volumes import VolumeReconciler
from tests.fakes.kubernetes import FakeKubernetes

PVC = names.consensus_claim(f"{names.CONSENSUS}-0")


def pvc(size):
    spec = {"storageClassName": "fast", "resources": {"requests": {"storage": size}}}
    return {"metadata": {"name": PVC}, "spec": spec, "status": {"phase": "Bound"}}


async def test_expansion_does_not_overwrite_a_concurrent_larger_request(tmp_path):
    cluster = FakeKubernetes()
    spec = {"dwcp": {"enabled": False}, "consensus": {"volume": {"size": "20Gi"}}}
    await cluster.put(REGIONS.path, {"metadata": {"name": "us"}, "spec": spec})
    await cluster.put(STATEFUL_SETS.path, {"metadata": {"name": names.CONSENSUS}, "spec": {"replicas": 1}})
    await cluster.put(PVCS.path, pvc("10Gi"))

    class RacingReconciler(VolumeReconciler):
        async def _allows_expansion(self, name):
            await cluster.put(PVCS.path, pvc("50Gi"))
            await caches.pvcs.read()
            return True

    async with cluster.served(tmp_path) as server:
        kube = KubeClient(server)
        caches = Caches(kube, lambda _: None, environment="lab", region="us")
        for informer in (caches.regions, caches.stateful_set, caches.pvcs):
            await informer.read()
        with pytest.raises(KubeError) as refused:
            await RacingReconciler(caches).run()
        await kube.close()
    assert refused.value.is_conflict
    assert cluster.objects[PVCS.path][PVC]["spec"]["resources"]["requests"]["storage"] == "50Gi"
