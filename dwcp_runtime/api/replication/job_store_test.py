"""Writes of jobs and schedules that arrive late, against a real etcd."""

import asyncio
from contextlib import asynccontextmanager

from dwcp_runtime.api.replication.job_store import OPEN_PREFIX
from dwcp_runtime.api.replication.replication_worker import LEADER_KEY, ReplicationWorker
from dwcp_runtime.transport.progress import State
from tests.fakes.consensus_api import serving
from tests.fakes.delaying_proxy import Fault, delaying_proxy
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, running_api
from tests.fakes.transfer_engine import FakeEngine

JOB = {"image": "disk.img", "region": "lab-2"}
SCHEDULE = {**JOB, "every": 3600, "keep": 2}


@asynccontextmanager
async def api_behind_proxy(directory, etcd, engine):
    (directory / "disk.img").touch()
    async with (
        asyncio.timeout(60),
        serving(etcd.client_url) as member,
        delaying_proxy(member.base) as proxy,
        node_agent(directory, engine=engine) as store,
        running_api(store, member=proxy.port, run_worker=False) as api,
    ):
        yield api, proxy


async def test_delayed_creation_does_not_reopen_a_finished_job(tmp_path, etcd):
    engine = FakeEngine()
    async with api_behind_proxy(tmp_path, etcd, engine) as (api, proxy):
        client = api.orders.client()
        proxy.faults = [Fault()]
        assert (await api.request("/v1/replications", "POST", ADMIN.token, JOB))[0] == 201
        worker = ReplicationWorker(api.orders, api.store, api.clocks, name="")
        token = await client.put(LEADER_KEY, b"")
        await worker.advance(token)
        engine.sent[0].end(State.FAILED, code="no-space")
        while (await client.list(OPEN_PREFIX)).entries:
            await worker.advance(token)
        assert await proxy.deliver() == [412]


async def test_busy_destination_is_not_a_refusal_while_an_attempt_is_unconfirmed(tmp_path, etcd):
    async with api_behind_proxy(tmp_path, etcd, FakeEngine()) as (api, proxy):
        await api.request("/v1/replications", "POST", ADMIN.token, JOB)
        proxy.faults = [Fault()]
        status, _, body = await api.request("/v1/replications", "POST", ADMIN.token, JOB)
        assert (status, "may have succeeded" in body["allowed"]) == (503, True)


async def test_delayed_creation_does_not_bring_back_a_deleted_schedule(tmp_path, etcd):
    async with api_behind_proxy(tmp_path, etcd, FakeEngine()) as (api, proxy):
        proxy.faults = [Fault()]
        assert (await api.request("/v1/schedules", "POST", ADMIN.token, SCHEDULE))[0] == 503
        _, headers, _ = await api.request("/v1/schedules", "POST", ADMIN.token, SCHEDULE)
        assert (await api.request(headers["Location"], "DELETE", ADMIN.token))[0] == 204
        assert await proxy.deliver() == [412]


async def test_delayed_deletion_does_not_delete_a_later_schedule(tmp_path, etcd):
    async with api_behind_proxy(tmp_path, etcd, FakeEngine()) as (api, proxy):
        _, headers, _ = await api.request("/v1/schedules", "POST", ADMIN.token, SCHEDULE)
        proxy.faults = [Fault()]
        await api.request(headers["Location"], "DELETE", ADMIN.token)
        await api.request(headers["Location"], "DELETE", ADMIN.token)
        assert (await api.request("/v1/schedules", "POST", ADMIN.token, SCHEDULE))[0] == 201
        assert await proxy.deliver() == [412]
