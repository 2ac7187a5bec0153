"""Failover from members that accept connections but never respond, as a frozen process does."""

import asyncio
import itertools
from contextlib import AsyncExitStack, aclosing, asynccontextmanager, suppress

import pytest

from dwcp_runtime.consensus_client import ConsensusClient, NotDoneError, UnknownOutcomeError, member_pool
from tests.fakes.consensus_api import serving
from tests.fakes.consensus_statuses import HEALTHY, NO_QUORUM


@pytest.fixture(autouse=True)
def short_timeouts(monkeypatch):
    monkeypatch.setattr(member_pool, "READ_STALL_SECONDS", 1.0)
    monkeypatch.setattr(member_pool, "WATCH_IDLE_TIMEOUT_SECONDS", 1.0)
    monkeypatch.setattr(member_pool, "PROBE_DELAY_SECONDS", 0.2)
    monkeypatch.setattr(member_pool.random, "randrange", lambda _: 0)


class Pod:
    """Relays connections to a member. While it is frozen, it records the requests instead."""

    def __init__(self, member):
        self.member = member
        self.frozen = False
        self.swallowed: list[str] = []

    def swallowed_besides_probes(self) -> list[str]:
        return [line for line in self.swallowed if not line.startswith("GET /status")]

    async def relay(self, reader, writer):
        upstream_reader, upstream_writer = await asyncio.open_connection("127.0.0.1", self.member.port)
        await asyncio.gather(self._copy(reader, upstream_writer), self._copy(upstream_reader, writer))

    async def _copy(self, reader, writer):
        with suppress(ConnectionError):
            while data := await reader.read(1 << 16):
                if not self.frozen:
                    writer.write(data)
                elif data.startswith((b"GET ", b"POST ", b"PUT ")):
                    self.swallowed.append(data.splitlines()[0].decode())
        writer.close()


@asynccontextmanager
async def cluster(etcd, *, service: list[int] | None = None, **options):
    """Yield a client and three pods.

    With `service`, the client has one URL, whose connections lead to the pods with these numbers in turn.
    """
    async with AsyncExitStack() as stack:
        members = [serving(etcd.client_url, quiet_seconds=0.1) for _ in range(3)]
        pods = [Pod(await stack.enter_async_context(member)) for member in members]
        turns = itertools.cycle(service or ())
        relays = [lambda *ends: pods[next(turns)].relay(*ends)] if service else [pod.relay for pod in pods]
        urls = []
        for relay in relays:
            server = await stack.enter_async_context(await asyncio.start_server(relay, "127.0.0.1", 0))
            urls.append(f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}")
        yield await stack.enter_async_context(ConsensusClient(urls, **options)), pods


@pytest.mark.slow
async def test_concurrent_requests_do_not_return_to_a_silent_member(etcd):
    async with cluster(etcd) as (client, pods):
        pods[0].frozen = True
        for _ in range(3):
            assert await asyncio.gather(*map(client.get, "abc")) == [None] * 3
        assert len(pods[0].swallowed_besides_probes()) == 3


@pytest.mark.slow
async def test_write_is_not_sent_to_a_silent_member_while_the_others_elect_a_leader(etcd):
    async with cluster(etcd) as (client, pods):
        pods[1].frozen = True
        for pod in (pods[0], pods[2]):
            await pod.member.set_status(NO_QUORUM)
        writing = asyncio.create_task(client.put("a", b""))
        async with asyncio.timeout(10):
            while len(pods[1].swallowed) < 2:
                await asyncio.sleep(0.02)
        await pods[2].member.set_status(HEALTHY)
        await writing
        assert pods[1].swallowed_besides_probes() == []


@pytest.mark.slow
async def test_client_returns_to_a_member_that_has_recovered_if_the_others_are_silent(etcd):
    async with cluster(etcd) as (client, pods):
        pods[0].frozen = True
        await client.get("a")
        pods[0].frozen, pods[1].frozen, pods[2].frozen = False, True, True
        assert await client.get("a") is None


@pytest.mark.slow
async def test_watch_leaves_a_silent_member_and_takes_the_requests_with_it(etcd):
    async with cluster(etcd) as (client, pods):
        start = await client.put("a", b"1")
        pods[0].frozen = True
        await pods[1].member.request("PUT", "/v1/keys/a", b"2")
        async with aclosing(client.watch("a", after=start)) as watch:
            assert (await anext(watch)).put[0].value == b"2"
        await client.put("a", b"3")
        assert len(pods[0].swallowed_besides_probes()) == 1


async def test_closing_a_watch_does_not_move_requests_to_another_member(etcd):
    async with cluster(etcd) as (client, pods):
        pods[1].frozen = pods[2].frozen = True
        revision = await client.put("a", b"")
        async with aclosing(client.watch("a", after=revision - 1)) as watch:
            await anext(watch)
        await client.get("a")
        assert pods[1].swallowed == pods[2].swallowed == []


@pytest.mark.slow
async def test_client_of_a_service_abandons_all_its_connections_to_a_silent_pod(etcd):
    async with cluster(etcd, service=[0, 0, 0, 0, 1], seconds=3) as (client, pods):
        await asyncio.gather(*map(client.get, "abc"))
        pods[0].frozen = True
        with pytest.raises(UnknownOutcomeError):
            await client.put("a", b"1")
        await client.put("a", b"2")
        assert len(pods[0].swallowed_besides_probes()) == 1


@pytest.mark.slow
async def test_concurrent_writes_avoid_a_silent_pod_that_the_service_still_chooses(etcd):
    async with cluster(etcd, service=[0, 1, 2]) as (client, pods):
        pods[0].frozen = True
        await client.get("a")
        await asyncio.gather(*(client.put(key, b"") for key in "abcdef"))
        assert pods[0].swallowed_besides_probes() == ["GET /v1/keys/a HTTP/1.1"]


async def test_client_of_a_service_leaves_a_pod_without_quorum(etcd):
    async with cluster(etcd, service=[0, 1]) as (client, pods):
        await pods[0].member.set_status(NO_QUORUM)
        await client.put("a", b"")


@pytest.mark.slow
async def test_request_ends_at_its_deadline_if_every_member_is_silent(etcd):
    async with cluster(etcd, seconds=1.5) as (client, pods), asyncio.timeout(10):
        for pod in pods:
            pod.frozen = True
        with pytest.raises(NotDoneError, match="did not respond"):
            await client.get("a")
        with pytest.raises(NotDoneError):
            await client.put("a", b"")
