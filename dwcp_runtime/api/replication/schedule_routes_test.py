import asyncio

from dwcp_runtime.transport.progress import State
from tests.fakes.regional_api import ADMIN, region
from tests.fakes.transfer_engine import FakeEngine

WISH = {"image": "disk.img", "region": "lab-2", "every": 3600, "keep": 2}


async def test_an_image_is_copied_by_a_schedule_which_tells_how_its_newest_run_went(tmp_path, etcd):
    engine = FakeEngine()
    async with region(tmp_path, etcd, engine) as place:
        status, headers, made = await place.ask("/v1/schedules", "POST", ADMIN.token, WISH)
        assert (status, made["runs"], made["last"]) == (201, 0, None)
        while not engine.sent:
            await asyncio.sleep(0.02)
        assert engine.sent[0].order.name == "disk.img.1"
        engine.sent[0].end(State.FAILED, code="no-space")
        while (found := (await place.ask(headers["Location"]))[2])["last"]["state"] != "failed":
            await asyncio.sleep(0.02)
        assert (found["runs"], found["last"]["code"]) == (1, "no-space")
        assert found["next"] > made["next"]
        assert (await place.ask("/v1/schedules"))[2] == {"schedules": [found]}

        status, _, told = await place.ask("/v1/schedules", "POST", ADMIN.token, WISH)
        assert (status, told["allowed"]) == (409, f"another name, or DELETE {headers['Location']} first")
        assert (await place.ask(headers["Location"], "DELETE", ADMIN.token))[0] == 204
        for method in ("GET", "DELETE"):
            assert (await place.ask(headers["Location"], method, ADMIN.token))[0] == 404
        for wrong in ({"every": 59}, {"keep": 0}, {"image": "x"}, {"region": "lab-9"}):
            answer = await place.ask("/v1/schedules", "POST", ADMIN.token, {**WISH, **wrong})
            assert (answer[0], answer[2]["error"].split(":")[0]) == (400, next(iter(wrong)))
