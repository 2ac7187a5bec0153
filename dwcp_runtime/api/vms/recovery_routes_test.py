from contextlib import asynccontextmanager

import pytest

from charts_py.contract.settings.dwcp import Recovery, RecoveryGroup
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, opened

ORDER = Recovery(order=(RecoveryGroup(machines=("db",)),))


@pytest.fixture
@asynccontextmanager
async def place(tmp_path):
    async with node_agent(tmp_path, recovery=ORDER) as store, opened(store) as found:
        yield found


async def test_the_region_tells_in_which_order_its_machines_are_started(tmp_path, place):
    store = PointStore(tmp_path)
    for vm in ("a", "db"):
        store.seal(vm=vm)
    store.bring(vm="recovery")
    _, _, told = await place.ask("/v1/recovery", token=ADMIN.token)
    assert [(each["group"], each["name"]) for each in told["machines"]] == [
        (1, "db"),
        (2, "a"),
        (2, "recovery"),
    ]
    _, _, page = await place.ask("/v1/recovery", token=ADMIN.token, Accept="text/plain")
    assert page.splitlines()[0] == "VMs in boot order: 3"
    # The marks of starts are for nobody who may only look.
    assert (await place.ask("/v1/recovery"))[0] == 403


async def test_the_region_tells_of_the_last_drill_and_of_the_last_that_held(place):
    async def ended(answered):
        order = {"machines": 3, "answered": answered, "seconds": 90}
        status, _, told = await place.ask("/v1/recovery/drill", "POST", ADMIN.token, order)
        assert (status, told["by"], told["answered"]) == (200, "ann", answered)
        _, _, page = await place.ask("/v1/vms", Accept="text/plain")
        return told, page.splitlines()[-1]

    _, page = await ended(2)
    assert page.endswith(", 2 of 3 VMs booted; no test has passed yet")
    held, page = await ended(3)
    assert held["held"] == held["at"]
    assert page.endswith(", 3 of 3 VMs booted within 90 s")
    told, page = await ended(1)
    assert (told["held"], (await place.ask("/v1/vms"))[2]["drill"]) == (held["at"], told)
    for wrong in ({}, {"machines": -1, "answered": 0, "seconds": 1}, []):
        assert (await place.ask("/v1/recovery/drill", "POST", ADMIN.token, wrong))[0] == 400
