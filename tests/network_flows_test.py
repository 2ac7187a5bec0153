"""The contract says who asks whom for what, and policies refuse the rest: so it must be what programs ask."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from fnmatch import fnmatchcase

import aiohttp
import pytest
from aiohttp import web
from yarl import URL

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.access.flows import API, CONSENSUS, DWCP, FLOWS, OPERATOR, STORE, Ask, Workload
from dwcp_runtime.api.region.status_collector import Asker, Places
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress
from dwcp_runtime.consensus.observe import agent_report
from dwcp_runtime.operator.pod_client import PodClient
from dwcp_runtime.process.options import Address
from tests import worker
from tests.fakes.consensus_api import serving
from tests.fakes.real_etcd import Etcd, etcd, start_etcd, tools
from tests.fakes.region_services import served
from tests.fakes.regional_api import ADMIN, opened

__all__ = ["etcd", "start_etcd", "tools"]

HOST = "127.0.0.1"


class Heard:
    """What a port was asked. It answers everything with an empty object."""

    def __init__(self, of: str | None = None, *, loses: str | None = None) -> None:
        self.requests: set[tuple[str, str]] = set()
        self._of = of
        """What answers in its place."""
        self._loses = loses
        """The first answer of this path never arrives."""
        self.port = 0

    @asynccontextmanager
    async def listening(self, host: str = HOST, number: int = 0) -> AsyncIterator["Heard"]:
        async def answer(request: web.Request) -> web.Response:
            self.requests.add((request.method, request.path))
            return web.json_response({}) if self._of is None else await self._handed_on(request, self._of)

        app = web.Application()
        app.router.add_route("*", "/{path:.*}", answer)
        async with served(app, host, number) as self.port:
            yield self

    async def _handed_on(self, request: web.Request, of: str) -> web.StreamResponse:
        url = URL(of + request.raw_path, encoded=True)
        async with (
            aiohttp.ClientSession() as session,
            session.request(request.method, url, data=await request.read()) as told,
        ):
            if request.path == self._loses and request.transport is not None:
                self._loses = None
                request.transport.abort()
            answer = web.StreamResponse(status=told.status, headers=told.headers)
            await answer.prepare(request)
            async for piece in told.content.iter_any():
                await answer.write(piece)
            return answer


def asks(source: Workload, target: Workload) -> tuple[Ask, ...]:
    (flow,) = (flow for flow in FLOWS if (flow.source, flow.target) == (source, target))
    return flow.asks


def assert_same(heard: Heard, said: tuple[Ask, ...]) -> None:
    """Everything that was asked is in the contract, and everything in the contract was asked."""
    allowed = {(method, ask.path) for ask in said for method in ask.methods}
    used = {
        request: {each for each in allowed if each[0] == request[0] and fnmatchcase(request[1], each[1])}
        for request in heard.requests
    }
    assert not [request for request, by in used.items() if not by]
    assert set().union(*used.values()) == allowed


@pytest.mark.slow
def test_the_api_asks_agents_how_they_are_and_members_for_its_orders_too(etcd: Etcd) -> None:
    async def whole() -> None:
        async with (
            serving(etcd.client_url) as real,
            # Whoever doesn't hear whether his key was made asks what the lease has.
            Heard(real.base, loses=http_paths.CONSENSUS_TRANSACTIONS).listening() as member,
            Heard().listening() as agent,
            Heard().listening() as store,
        ):
            places = Places(
                consensus=Address(host=HOST, port=member.port),
                members=Address(host=HOST, port=member.port),
                agents=(Address(host=HOST, port=agent.port),),
            )
            asker = Asker(places)
            await asker.ask()
            await asker.close()
            # One of them does the orders and the other waits, until the first has kept its lease once.
            async with opened(store.port, member=member.port), opened(store.port, member=member.port) as api:
                await api.ask("/v1/replications/1")
                while "PUT" not in {method for method, _ in member.requests}:
                    await asyncio.sleep(0.1)
                order = {"image": "disk.img", "region": "lab-2"}
                await api.ask("/v1/replications", "POST", ADMIN.token, order)
        assert_same(member, asks(API, CONSENSUS))
        assert_same(agent, asks(API, DWCP))

    asyncio.run(whole())


def test_the_api_asks_the_store_for_files_and_transfers() -> None:
    order = {"image": "disk.img", "region": "lab-2"}

    async def whole() -> None:
        async with Heard().listening() as store, opened(store.port) as api:
            for method, path in (
                ("GET", "/v1/images"),
                ("GET", "/v1/images/disk.img"),
                ("DELETE", "/v1/images/disk.img"),
                ("PUT", "/v1/images/disk.img/content"),
                ("GET", "/v1/replications"),
                ("GET", "/v1/replications/1"),
                ("DELETE", "/v1/replications/1"),
                ("GET", "/v1/vms"),
                ("GET", "/v1/vms/x"),
                ("DELETE", "/v1/vms/x"),
                ("POST", "/v1/vms/x/takeover"),
            ):
                await api.ask(path, method, ADMIN.token)
            await api.ask("/v1/replications", "POST", ADMIN.token, order)
            as_admin = {"Authorization": f"Bearer {ADMIN.token}"}
            for path in ("/v1/vms/x/points/y/z", "/v1/images/x/content"):
                await api.client.head(api.base + path, headers=as_admin)
            async with Heard().listening() as member:
                parts = (Address(host=HOST, port=each.port) for each in (member, store))
                asker = Asker(Places(consensus=next(parts), members=None, agents=(), store=next(parts)))
                await asker.ask()
                await asker.close()
        assert_same(store, asks(API, STORE))

    asyncio.run(whole())


async def no_certificate() -> ssl.SSLContext:
    raise AssertionError("nobody has asked for one")


def test_the_operator_asks_members_how_they_are_and_says_how_many_are_to_vote() -> None:
    address = f"{worker.network()}.1"
    pod = {"metadata": {"name": f"{names.CONSENSUS}-0"}, "status": {"podIP": address}}

    async def whole() -> None:
        async with Heard().listening(address, ports.CONSENSUS_HTTP.number) as member:
            agents = PodClient(no_certificate)
            await agents.reports([pod])
            await agents.want_voters(pod, 3)
            await agents.close()
        assert_same(member, asks(OPERATOR, CONSENSUS))

    asyncio.run(whole())


def test_members_ask_each_other_how_they_are() -> None:
    async def whole() -> None:
        async with Heard().listening() as member, aiohttp.ClientSession() as session:
            peer = PeerAddress(
                name=f"{names.CONSENSUS}-1",
                ordinal=1,
                host=HOST,
                peer_port=0,
                client_port=0,
                http_port=member.port,
                metrics_port=0,
            )
            await agent_report(peer, session)
        assert_same(member, asks(CONSENSUS, CONSENSUS))

    asyncio.run(whole())
