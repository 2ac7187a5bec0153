"""Replica store capacity, target RPO and retention cost in the responses of `/v1/vms`."""

import os
import re
import shutil
from datetime import UTC, datetime

import pytest

from dwcp_runtime.vms.recovery_points import retention
from dwcp_runtime.vms.recovery_points.capacity import VolumeUsage
from tests.fakes.point_store import PointStore

MIB = 1 << 20


@pytest.fixture
def store(tmp_path, monkeypatch):
    monkeypatch.setattr(retention, "supports_reflinks", lambda directory: False)
    return PointStore(tmp_path)


def seal_now(store, vm, **fields):
    now = datetime.now(UTC).replace(microsecond=0)
    store.seal(vm=vm, disks={"vda": os.urandom(MIB)}, instant=now, every_seconds=300, **fields)


async def test_list_and_vm_show_capacity_and_target_rpo(api, store):
    seal_now(store, "web-1")
    usage = shutil.disk_usage(store.directory)
    for path, target in (("/v1/vms", r" \d+ s +5 min "), ("/v1/vms/web-1", r"old \(target RPO: 5 min\)")):
        capacity = (await api.request(path))[2]["capacity"]
        assert capacity["used"] + capacity["free"] == pytest.approx(usage.used + usage.free, rel=0.01)
        _, _, text = await api.request(path, Accept="text/plain")
        assert re.search(r"^Replica store: .+B used, .+B free$", text, re.MULTILINE)
        assert re.search(target, text)


async def test_retention_that_cannot_fit_is_a_problem_unless_the_vm_is_stopped(api, store, monkeypatch):
    usage = VolumeUsage(used=3 * MIB, free=10 * MIB)
    monkeypatch.setattr("dwcp_runtime.vms.recovery_points.capacity.volume_usage", lambda path: usage)
    seal_now(store, "fits", keep=3)
    seal_now(store, "large", keep=24)
    seal_now(store, "stopped", keep=24, stopped=True)
    fits, large, stopped = (await api.request("/v1/vms"))[2]["vms"]
    assert (fits["retention"]["required_bytes"] // MIB, fits["remarks"], fits["runbook"]) == (4, [], None)
    assert "retaining 3 needs up to 4" in (await api.request("/v1/vms/fits", Accept="text/plain"))[2]
    assert large["remarks"] == [large["retention"]["summary"]]
    assert re.match("retention does not fit: .* use `--keep 9` or lower", large["remarks"][0])
    assert large["runbook"].endswith("pods.md#novacronvolumespace")
    assert (stopped["retention"], stopped["newest"]["stopped"]) == (None, True)
    assert stopped["remarks"] == ["stopped on its host, so no further recovery point is due"]
