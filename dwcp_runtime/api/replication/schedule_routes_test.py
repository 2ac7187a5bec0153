"""The `/v1/schedules` routes, against a real etcd."""

import asyncio
from datetime import UTC, datetime

from msgspec.structs import replace

from dwcp_runtime.api.http.bodies import to_json
from dwcp_runtime.api.replication.job_store import SCHEDULES_PREFIX
from dwcp_runtime.transport.progress import State
from tests.fakes.regional_api import ADMIN, running_region
from tests.fakes.transfer_engine import FakeEngine

SCHEDULE_REQUEST = {"image": "disk.img", "region": "lab-2", "every": 3600, "keep": 2}


async def test_schedule_runs_reports_its_last_result_and_can_be_deleted(tmp_path, etcd):
    engine = FakeEngine()
    async with running_region(tmp_path, etcd, engine) as api:
        status, headers, created = await api.request("/v1/schedules", "POST", ADMIN.token, SCHEDULE_REQUEST)
        assert (status, created["runs"], created["last"]) == (201, 0, None)
        while not engine.sent:
            await asyncio.sleep(0.02)
        assert engine.sent[0].request.name == "disk.img.1"
        engine.sent[0].end(State.FAILED, code="no-space")
        while (schedule := (await api.request(headers["Location"]))[2])["last"]["state"] != "failed":
            await asyncio.sleep(0.02)
        assert (schedule["runs"], schedule["last"]["code"]) == (1, "no-space")
        assert schedule["next"] > created["next"]
        assert (await api.request("/v1/schedules"))[2] == {"schedules": [schedule]}

        status, _, body = await api.request("/v1/schedules", "POST", ADMIN.token, SCHEDULE_REQUEST)
        assert (status, body["allowed"]) == (409, f"another name, or DELETE {headers['Location']} first")
        assert (await api.request(headers["Location"], "DELETE", ADMIN.token))[0] == 204
        for method in ("GET", "DELETE"):
            assert (await api.request(headers["Location"], method, ADMIN.token))[0] == 404
        for invalid in ({"every": 59}, {"keep": 0}, {"image": "x"}, {"region": "lab-9"}):
            response = await api.request(
                "/v1/schedules", "POST", ADMIN.token, {**SCHEDULE_REQUEST, **invalid}
            )
            assert (response[0], response[2]["error"].split(":")[0]) == (400, next(iter(invalid)))


async def test_run_after_a_failed_one_writes_the_same_replica(tmp_path, etcd):
    (tmp_path / "disk.img").touch()
    engine = FakeEngine()
    async with running_region(tmp_path, etcd, engine) as api, asyncio.timeout(30):
        _, _, created = await api.request("/v1/schedules", "POST", ADMIN.token, SCHEDULE_REQUEST)
        for run, state in enumerate((State.FAILED, State.DONE, State.DONE)):
            while len(engine.sent) <= run:
                await asyncio.sleep(0.02)
            # The next run is due before this one ends.
            due = replace(await api.orders.get_schedule(created["id"]), next=datetime.now(UTC))
            await api.orders.client().put(SCHEDULES_PREFIX + due.id, to_json(due))
            engine.sent[run].end(state, code="no-space" if state is State.FAILED else None)
        assert [each.request.name for each in engine.sent[:3]] == ["disk.img.1", "disk.img.1", "disk.img.2"]
