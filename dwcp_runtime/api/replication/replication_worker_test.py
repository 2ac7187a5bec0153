import asyncio
import random
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest

from dwcp_runtime.api.replication import replication_worker
from dwcp_runtime.api.replication.job_store import ReplicationStore
from dwcp_runtime.api.replication.replication_worker import LEADER, ReplicationWorker
from dwcp_runtime.consensus_client import ConflictError, NotDoneError
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.options import Address
from dwcp_runtime.transport.progress import State
from tests.fakes.consensus_api import serving
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, NOWHERE, opened, region
from tests.fakes.transfer_engine import FakeEngine

ORDERS, KILLS = 30, 100


class KilledError(Exception):
    """Nothing more is done by this worker."""


class Mortal:
    """Something of which one request, the `left`th, is the death of who asks: before it is sent, or after it
    took effect."""

    def __init__(self, of, life):
        self._of, self._life = of, life

    def __getattr__(self, name):
        async def call(*words, **more):
            self._life.left -= 1
            if self._life.left == 0 and self._life.before:
                raise KilledError
            found = await getattr(self._of, name)(*words, **more)
            if self._life.left == 0:
                raise KilledError
            return found

        return call


@pytest.mark.long(seconds=20)
async def test_workers_that_are_killed_at_random_points_lose_no_order_and_do_none_twice(tmp_path, etcd):
    chance = random.Random(7)
    for number in range(ORDERS):
        (tmp_path / f"{number}.img").touch()
    engine = FakeEngine()
    # It takes orders and does none.
    async with region(tmp_path, etcd, engine, works=False) as place:

        async def lead(left=-1, *, before=True):
            """A worker that has so many requests left, and its token."""
            life = SimpleNamespace(left=left, before=before)
            client, store = Mortal(place.orders.client(), life), Mortal(place.store, life)
            token = await place.orders.client().put(LEADER, b"")
            return ReplicationWorker(
                SimpleNamespace(client=lambda: client), store, place.clocks, name=""
            ), token

        paused, old = await lead()
        ended: set[int] = set()
        for kill in range(KILLS):
            if kill < ORDERS:
                order = {"image": f"{kill}.img", "region": "lab-2"}
                assert (await place.ask("/v1/replications", "POST", ADMIN.token, order))[0] == 201
            worker, token = await lead(chance.randint(1, 12), before=chance.random() < 0.5)
            with suppress(KilledError):
                await worker.advance(token)
            with suppress(ConflictError):
                await paused.advance(old)
            if chance.random() < 0.2:
                paused, old = await lead()
            for number, sent in enumerate(engine.sent):
                if number not in ended and chance.random() < 0.3:
                    ended.add(number)
                    sent.end()
            await asyncio.sleep(0)
        last, token = await lead()
        while any(
            each["state"] != "done" for each in (await place.ask("/v1/replications"))[2]["replications"]
        ):
            for sent in engine.sent:
                sent.end()
            await last.advance(token)
        assert sorted(sent.order.name for sent in engine.sent) == sorted(
            f"{number}.img" for number in range(ORDERS)
        )
        assert len((await place.ask("/v1/replications"))[2]["replications"]) == ORDERS


async def test_a_server_that_ends_leaves_the_orders_to_the_next_at_once(tmp_path, etcd):
    (tmp_path / "disk.img").touch()
    engine = FakeEngine()
    async with serving(etcd.client_url) as member, node_agent(tmp_path, engine=engine) as store:
        async with opened(store, member=member.port), opened(store, member=member.port) as second:
            # Who does the orders is known.
            while await second.orders.client().get(LEADER) is None:
                await asyncio.sleep(0.02)
        # Less than the lease of one that is gone without a word would last.
        async with opened(store, member=member.port) as third, asyncio.timeout(14):
            order = {"image": "disk.img", "region": "lab-2"}
            _, headers, _ = await third.ask("/v1/replications", "POST", ADMIN.token, order)
            while not engine.sent:
                await asyncio.sleep(0.02)
            engine.sent[0].end()
            while (await third.ask(headers["Location"]))[2]["state"] != "done":
                await asyncio.sleep(0.02)


@pytest.mark.parametrize("wrong", ["gives", "does"])
async def test_an_order_is_done_though_one_api_server_has_another_day(tmp_path, etcd, wrong):
    (tmp_path / "disk.img").touch()
    engine = FakeEngine()
    order = {"image": "disk.img", "region": "lab-2"}
    days = {"gives": (-500, 0), "does": (0, 500)}[wrong]
    given, does = (86400.0 * each for each in days)
    async with (
        serving(etcd.client_url) as member,
        node_agent(tmp_path, engine=engine) as store,
        opened(store, member=member.port, works=False, ahead=given) as first,
        opened(store, member=member.port, ahead=does) as second,
    ):
        _, headers, _ = await first.ask("/v1/replications", "POST", ADMIN.token, order)
        _, _, schedule = await first.ask(
            "/v1/schedules", "POST", ADMIN.token, {**order, "name": "nightly", "every": 3600}
        )
        async with asyncio.timeout(20):
            while len(engine.sent) < 2:
                assert (await second.ask(headers["Location"]))[2]["state"] != "failed"
                await asyncio.sleep(0.02)
        _, _, after_it = await second.ask(f"/v1/schedules/{schedule['id']}")
        assert datetime.fromisoformat(after_it["next"]) - datetime.now(UTC) <= timedelta(hours=1)
        (problem,) = (first if wrong == "gives" else second).clocks.problems()
        assert "500 days" in problem


async def test_orders_that_ended_long_ago_are_forgotten_with_their_keys(tmp_path, etcd, monkeypatch):
    engine, told = FakeEngine(), list[int]()
    async with region(tmp_path, etcd, engine, works=False) as place:
        order = {"image": "disk.img", "region": "lab-2"}
        once = {"Idempotency-Key": "a"}
        await place.ask("/v1/replications", "POST", ADMIN.token, order, **once)
        later = await place.orders.client().put("api/orders/open/f", b'{"of": "a later version"}')
        worker = ReplicationWorker(place.orders, place.store, place.clocks, name="", failing=told.append)
        token = await place.orders.client().put(LEADER, b"")
        await worker.advance(token)
        engine.sent[0].end(State.FAILED, code="no-space")
        await asyncio.sleep(0.1)
        await worker.advance(token)
        await worker.clean_up(token)
        monkeypatch.setattr(replication_worker, "KEPT_FOR", timedelta())
        await worker.clean_up(token)
        await worker.clean_up(token)
        assert told == [1, 1, 0]
        left = (await place.orders.client().list("api/")).entries
        assert {key: left[key].revision for key in left} == {LEADER: token, "api/orders/open/f": later}


def test_without_its_certificate_the_group_is_away(tmp_path):
    group = ReplicationStore(Address(host="127.0.0.1", port=1), tls=tmp_path, clocks=Clocks(""))
    with pytest.raises(NotDoneError, match=r"tls\.crt"):
        group.client()
    assert ReplicationStore(Address(host="127.0.0.1", port=1), tls=NOWHERE, clocks=Clocks("")).client()
