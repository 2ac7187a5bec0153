import asyncio
import random
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from dwcp_runtime.api.replication import replication_worker
from dwcp_runtime.api.replication.job_store import JobStore
from dwcp_runtime.api.replication.replication_worker import LEADER_KEY, ReplicationWorker
from dwcp_runtime.consensus_client import ConflictError, NotDoneError
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.options import Address
from dwcp_runtime.transport.progress import State
from tests.fakes.consensus_api import serving
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, NOWHERE, running_api, running_region
from tests.fakes.transfer_engine import FakeEngine

JOBS, KILLS = 30, 100


class KilledError(Exception):
    """Simulates a crash of the worker."""


class CrashingProxy:
    """Forwards calls to `target`, and raises KilledError on call number `life.left`.

    It raises before the call if `life.before` is true, and otherwise after the call has taken effect.
    """

    def __init__(self, target, life):
        self._target, self._life = target, life

    def __getattr__(self, name):
        async def call(*args, **kwargs):
            self._life.left -= 1
            if self._life.left == 0 and self._life.before:
                raise KilledError
            result = await getattr(self._target, name)(*args, **kwargs)
            if self._life.left == 0:
                raise KilledError
            return result

        return call


@pytest.mark.long(seconds=20)
async def test_randomly_killed_workers_run_every_job_exactly_once(tmp_path, etcd):
    rng = random.Random(7)
    for number in range(JOBS):
        (tmp_path / f"{number}.img").touch()
    engine = FakeEngine()
    # This server accepts jobs but runs no worker.
    async with running_region(tmp_path, etcd, engine, run_worker=False) as api:

        async def lead(left=-1, *, before=True):
            """Return a new leader that crashes on request number `left`, and its fencing token."""
            life = SimpleNamespace(left=left, before=before)
            client, store = CrashingProxy(api.orders.client(), life), CrashingProxy(api.store, life)
            token = await api.orders.client().put(LEADER_KEY, b"")
            return ReplicationWorker(
                SimpleNamespace(client=lambda: client), store, api.clocks, name=""
            ), token

        paused, stale_token = await lead()
        ended: set[int] = set()
        for kill in range(KILLS):
            if kill < JOBS:
                request = {"image": f"{kill}.img", "region": "lab-2"}
                assert (await api.request("/v1/replications", "POST", ADMIN.token, request))[0] == 201
            worker, token = await lead(rng.randint(1, 12), before=rng.random() < 0.5)
            with suppress(KilledError):
                await worker.advance(token)
            with suppress(ConflictError):
                await paused.advance(stale_token)
            if rng.random() < 0.2:
                paused, stale_token = await lead()
            for number, sent in enumerate(engine.sent):
                if number not in ended and rng.random() < 0.3:
                    ended.add(number)
                    sent.end()
            await asyncio.sleep(0)
        last, token = await lead()
        while any(
            each["state"] != "done" for each in (await api.request("/v1/replications"))[2]["replications"]
        ):
            for sent in engine.sent:
                sent.end()
            await last.advance(token)
        assert sorted(sent.request.name for sent in engine.sent) == sorted(
            f"{number}.img" for number in range(JOBS)
        )
        assert len((await api.request("/v1/replications"))[2]["replications"]) == JOBS


async def test_leadership_passes_to_the_next_server_immediately_on_shutdown(tmp_path, etcd):
    (tmp_path / "disk.img").touch()
    engine = FakeEngine()
    async with serving(etcd.client_url) as member, node_agent(tmp_path, engine=engine) as store:
        async with running_api(store, member=member.port), running_api(store, member=member.port) as second:
            # Wait until a leader is elected.
            while await second.orders.client().get(LEADER_KEY) is None:
                await asyncio.sleep(0.02)
        # The timeout is shorter than the lease of a leader that crashed.
        async with running_api(store, member=member.port) as third, asyncio.timeout(14):
            request = {"image": "disk.img", "region": "lab-2"}
            _, headers, _ = await third.request("/v1/replications", "POST", ADMIN.token, request)
            while not engine.sent:
                await asyncio.sleep(0.02)
            engine.sent[0].end()
            while (await third.request(headers["Location"]))[2]["state"] != "done":
                await asyncio.sleep(0.02)


@pytest.mark.parametrize("skewed", ["creator", "worker"])
async def test_jobs_run_although_one_api_server_has_a_skewed_clock(tmp_path, etcd, skewed):
    (tmp_path / "disk.img").touch()
    engine = FakeEngine()
    request = {"image": "disk.img", "region": "lab-2"}
    days = {"creator": (-500, 0), "worker": (0, 500)}[skewed]
    creator_skew, worker_skew = (86400.0 * each for each in days)
    async with (
        serving(etcd.client_url) as member,
        node_agent(tmp_path, engine=engine) as store,
        running_api(store, member=member.port, run_worker=False, clock_offset=creator_skew) as first,
        running_api(store, member=member.port, clock_offset=worker_skew) as second,
    ):
        _, headers, _ = await first.request("/v1/replications", "POST", ADMIN.token, request)
        _, _, schedule = await first.request(
            "/v1/schedules", "POST", ADMIN.token, {**request, "name": "nightly", "every": 3600}
        )
        async with asyncio.timeout(20):
            while len(engine.sent) < 2:
                assert (await second.request(headers["Location"]))[2]["state"] != "failed"
                await asyncio.sleep(0.02)
        _, _, updated = await second.request(f"/v1/schedules/{schedule['id']}")
        assert datetime.fromisoformat(updated["next"]) - datetime.now(UTC) <= timedelta(hours=1)
        (problem,) = (first if skewed == "creator" else second).clocks.problems()
        assert "500 days" in problem


async def test_cleanup_deletes_old_finished_jobs_and_their_idempotency_keys(tmp_path, etcd, monkeypatch):
    engine, failing_counts = FakeEngine(), list[int]()
    async with running_region(tmp_path, etcd, engine, run_worker=False) as api:
        request = {"image": "disk.img", "region": "lab-2"}
        headers = {"Idempotency-Key": "a"}
        await api.request("/v1/replications", "POST", ADMIN.token, request, **headers)
        later = await api.orders.client().put("api/orders/open/f", b'{"of": "a later version"}')
        worker = ReplicationWorker(
            api.orders, api.store, api.clocks, name="", report_failing=failing_counts.append
        )
        token = await api.orders.client().put(LEADER_KEY, b"")
        await worker.advance(token)
        engine.sent[0].end(State.FAILED, code="no-space")
        await asyncio.sleep(0.1)
        await worker.advance(token)
        await worker.clean_up(token)
        monkeypatch.setattr(replication_worker, "FINISHED_JOB_RETENTION", timedelta())
        await worker.clean_up(token)
        await worker.clean_up(token)
        assert failing_counts == [1, 1, 0]
        remaining = (await api.orders.client().list("api/")).entries
        assert {key: remaining[key].revision for key in remaining} == {
            LEADER_KEY: token,
            "api/orders/open/f": later,
        }


def test_consensus_is_unavailable_until_the_certificate_exists(tmp_path):
    job_store = JobStore(Address(host="127.0.0.1", port=1), tls=tmp_path, clocks=Clocks(""))
    with pytest.raises(NotDoneError, match=r"tls\.crt"):
        job_store.client()
    assert JobStore(Address(host="127.0.0.1", port=1), tls=NOWHERE, clocks=Clocks("")).client()
