from dwcp_runtime.operator.events import tell
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.kube.kind import EVENTS
from tests.fakes.kubernetes import Kubernetes


async def test_what_was_told_of_an_object_is_told_again_of_the_next_one_with_its_name(tmp_path):
    server = Kubernetes()
    async with server.served(tmp_path) as where:
        kube = Kube(where)
        for uid in ("1", "1", "2"):
            about = {"kind": "NovaCronRegion", "metadata": {"name": "us", "uid": uid}}
            await tell(kube, about, "Ready", "all is well", once="the same")
        await kube.close()
    told = [each["involvedObject"]["uid"] for each in server.objects[EVENTS.path].values()]
    assert told == ["1", "2"]
