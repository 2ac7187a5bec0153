"""The `/v1/recovery` routes: the boot order and the results of test failovers."""

from contextlib import asynccontextmanager

import pytest

from charts_py.contract.settings.dwcp import Recovery, RecoveryGroup
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, running_api

BOOT_ORDER = Recovery(order=(RecoveryGroup(machines=("db",)),))


@pytest.fixture
@asynccontextmanager
async def api(tmp_path):
    async with node_agent(tmp_path, recovery=BOOT_ORDER) as store, running_api(store) as server:
        yield server


async def test_boot_order_lists_vms_by_group_and_requires_admin(tmp_path, api):
    store = PointStore(tmp_path)
    for vm in ("a", "db"):
        store.seal(vm=vm)
    store.stage(vm="recovery")
    _, _, body = await api.request("/v1/recovery", token=ADMIN.token)
    assert [(each["group"], each["name"]) for each in body["machines"]] == [
        (1, "db"),
        (2, "a"),
        (2, "recovery"),
    ]
    _, _, text = await api.request("/v1/recovery", token=ADMIN.token, Accept="text/plain")
    assert text.splitlines()[0] == "VMs in boot order: 3"
    # Readers must not see failover IDs.
    assert (await api.request("/v1/recovery"))[0] == 403


async def test_drill_result_shows_the_last_run_and_the_last_pass(api):
    async def report_drill(booted):
        result = {"machines": 3, "answered": booted, "seconds": 90}
        status, _, body = await api.request("/v1/recovery/drill", "POST", ADMIN.token, result)
        assert (status, body["by"], body["answered"]) == (200, "ann", booted)
        _, _, text = await api.request("/v1/vms", Accept="text/plain")
        return body, text.splitlines()[-1]

    _, text = await report_drill(2)
    assert text.endswith(", 2 of 3 VMs booted; no test has passed yet")
    passed, text = await report_drill(3)
    assert passed["held"] == passed["at"]
    assert text.endswith(", 3 of 3 VMs booted within 90 s")
    body, text = await report_drill(1)
    assert (body["held"], (await api.request("/v1/vms"))[2]["drill"]) == (passed["at"], body)
    for invalid in ({}, {"machines": -1, "answered": 0, "seconds": 1}, []):
        assert (await api.request("/v1/recovery/drill", "POST", ADMIN.token, invalid))[0] == 400
