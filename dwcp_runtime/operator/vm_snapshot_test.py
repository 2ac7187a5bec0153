import asyncio
from types import SimpleNamespace

import pytest

from dwcp_runtime.operator import vm_snapshot
from dwcp_runtime.operator.decisions.conditions import HinderedError
from dwcp_runtime.operator.decisions.vm_plan import Disk, Take
from dwcp_runtime.operator.kube.client import Kube, KubeError
from tests.e2e.json_server import JsonServer
from tests.fakes import kubevirt_api

UID = "0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01"


class PlayedKube:
    """Cuts snapshots of all claims but those that are `late`."""

    def __init__(self, *late, refuses=False, error=None):
        self.late, self.refuses, self.error = late, refuses, error
        self.orders, self.snapshots = [], []

    async def create(self, _path, body):
        self.snapshots.append({**body, "metadata": {**body["metadata"], "uid": len(self.snapshots)}})
        return self.snapshots[-1]

    async def get(self, _path, _query):
        for each in self.snapshots:
            if each["spec"]["source"]["persistentVolumeClaimName"] not in self.late:
                each["status"] = {"creationTime": "now"}
            elif self.error:
                each["status"] = {"error": {"message": self.error}}
        return {"items": self.snapshots}

    async def call(self, path, _body):
        self.orders.append(path.rpartition("/")[2])
        if self.refuses:
            raise KubeError("the agent says no", status=500)


def wanted(*disks, agent=True, frozen=None):
    metadata = {"name": "db", "namespace": "shop", "uid": UID}
    conditions = [{"type": "AgentConnected", "status": "True"}] if agent else []
    status = {"conditions": conditions, **({"fsFreezeStatus": frozen} if frozen else {})}
    instance = {"metadata": metadata, "spec": {"domain": {}}, "status": status}
    about = {"apiVersion": "novacron.io/v1", "kind": "ProtectedVM", "metadata": metadata}
    return Take(
        about=about,
        machine={"metadata": metadata},
        instance=instance,
        disks=[Disk(name=each, claim={"metadata": {"name": each}, "spec": {}}) for each in disks],
        every_seconds=900,
    )


@pytest.fixture(autouse=True)
def _hasty(monkeypatch):
    monkeypatch.setattr(vm_snapshot, "FROZEN_SECONDS", 0.2)
    monkeypatch.setattr(vm_snapshot, "LOOK_SECONDS", 0.01)


async def test_all_disks_are_cut_while_the_guest_is_frozen_and_then_it_is_thawed():
    kube = PlayedKube()
    found = await vm_snapshot.take(kube, "here", wanted("root", "data"))
    assert (list(found.disks), found.host, found.not_frozen_why) == (["root", "data"], "shop.here", None)
    assert kube.orders == ["freeze", "unfreeze"]


@pytest.mark.parametrize("how", [{"agent": False}, {"refuses": True}])
async def test_disks_of_several_moments_are_no_copy_and_one_disk_is(how):
    kube = PlayedKube(refuses="refuses" in how)
    agent = how.get("agent", True)
    with pytest.raises(HinderedError, match="root, data would not be from the same point in time"):
        await vm_snapshot.take(kube, "here", wanted("root", "data", agent=agent))
    assert not kube.snapshots
    found = await vm_snapshot.take(kube, "here", wanted("root", agent=agent))
    assert found.not_frozen_why in ("the VM has no guest agent", "the agent says no")


async def test_storage_that_is_too_slow_for_a_frozen_guest_is_named_by_its_disk():
    kube = PlayedKube("data")
    with pytest.raises(HinderedError, match=r"not long enough to snapshot data \(no snapshot yet\)"):
        await vm_snapshot.take(kube, "here", wanted("root", "data"))
    assert kube.orders == ["freeze", "unfreeze"]


async def test_who_has_to_stop_thaws_the_guest_first():
    kube = PlayedKube("root")
    taking = asyncio.create_task(vm_snapshot.take(kube, "here", wanted("root")))
    while not kube.snapshots:
        await asyncio.sleep(0)
    taking.cancel()
    await asyncio.wait([taking])
    assert kube.orders == ["freeze", "unfreeze"]


async def test_a_guest_that_another_program_has_frozen_is_left_alone():
    kube = PlayedKube()
    with pytest.raises(HinderedError, match="another program"):
        await vm_snapshot.take(kube, "here", wanted("root", frozen="frozen"))
    assert not kube.orders


@pytest.mark.parametrize(
    ("error", "message"),
    [
        ("cannot find default snapshot class", "cannot snapshot disk data: cannot find default"),
        ("the object has been modified; please apply your changes", "not long enough to snapshot data"),
    ],
)
async def test_snapshot_error_thaws_the_guest_early_unless_it_is_a_write_conflict(error, message):
    kube = PlayedKube("data", error=error)
    with pytest.raises(HinderedError, match=message):
        await vm_snapshot.take(kube, "here", wanted("root", "data"))
    assert kube.orders == ["freeze", "unfreeze"]


async def test_freeze_and_unfreeze_pass_kubevirts_content_negotiation(monkeypatch):
    monkeypatch.setattr(vm_snapshot, "FROZEN_SECONDS", 30)
    actions = []

    def record(path, _body):
        actions.append(path.rpartition("/")[2])
        return {}

    with JsonServer(record, check=kubevirt_api.rejection) as server:
        client = Kube(SimpleNamespace(url=f"http://127.0.0.1:{server.port}", token=lambda: None))
        kube = PlayedKube()
        kube.call = client.call
        try:
            point = await vm_snapshot.take(kube, "here", wanted("root", "data"))
            with pytest.raises(KubeError, match="406"):
                await client.replace("/virtualmachineinstances/db/unfreeze", {})
        finally:
            await client.close()
    assert (point.not_frozen_why, actions) == (None, ["freeze", "unfreeze"])
