from dwcp_runtime.operator.events import record_event
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.kube.kind import EVENTS
from tests.fakes.kubernetes import FakeKubernetes


async def test_events_are_deduplicated_per_object_uid(tmp_path):
    server = FakeKubernetes()
    async with server.served(tmp_path) as api_server:
        kube = KubeClient(api_server)
        for uid in ("1", "1", "2"):
            resource = {"kind": "NovaCronRegion", "metadata": {"name": "us", "uid": uid}}
            await record_event(kube, resource, "Ready", "all is well", dedup_key="the same")
        await kube.close()
    uids = [each["involvedObject"]["uid"] for each in server.objects[EVENTS.path].values()]
    assert uids == ["1", "2"]
