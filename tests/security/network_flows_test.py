"""The programs send exactly the HTTP requests that the contract lists in `FLOWS`.

The generated policies deny all other requests, so the list must match what the programs do.
"""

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
from charts_py.contract.access.flows import (
    API,
    CONSENSUS,
    DWCP,
    FLOWS,
    OPERATOR,
    STORE,
    AllowedRequest,
    Workload,
)
from dwcp_runtime.api.region.status_collector import ComponentAddresses, StatusCollector
from dwcp_runtime.consensus.decisions.peer_map import PeerAddress
from dwcp_runtime.consensus.observe import fetch_agent_status
from dwcp_runtime.consensus_client import ConsensusClient
from dwcp_runtime.operator.pod_client import PodClient
from dwcp_runtime.process.options import Address
from tests import worker
from tests.fakes.consensus_api import serving
from tests.fakes.http_server import serve_app
from tests.fakes.real_etcd import Etcd, etcd, start_etcd, tools
from tests.fakes.regional_api import ADMIN, running_api

__all__ = ["etcd", "start_etcd", "tools"]

HOST = "127.0.0.1"


class RequestRecorder:
    """A server that records requests. It responds with an empty JSON object, or proxies to `upstream`."""

    def __init__(self, upstream: str | None = None, *, drop_path: str | None = None) -> None:
        self.requests: set[tuple[str, str]] = set()
        self._upstream = upstream
        """The URL of the server that handles the requests, if any."""
        self._drop_path = drop_path
        """The first response for this path is dropped."""
        self.port = 0

    @asynccontextmanager
    async def listening(self, host: str = HOST, number: int = 0) -> AsyncIterator["RequestRecorder"]:
        async def handle(request: web.Request) -> web.Response:
            self.requests.add((request.method, request.path))
            return (
                web.json_response({})
                if self._upstream is None
                else await self._forward(request, self._upstream)
            )

        app = web.Application()
        app.router.add_route("*", "/{path:.*}", handle)
        async with serve_app(app, host, number) as self.port:
            yield self

    async def _forward(self, request: web.Request, upstream: str) -> web.StreamResponse:
        url = URL(upstream + request.raw_path, encoded=True)
        async with (
            aiohttp.ClientSession() as session,
            session.request(request.method, url, data=await request.read()) as upstream_response,
        ):
            if request.path == self._drop_path and request.transport is not None:
                self._drop_path = None
                request.transport.abort()
            response = web.StreamResponse(status=upstream_response.status, headers=upstream_response.headers)
            await response.prepare(request)
            async for chunk in upstream_response.content.iter_any():
                await response.write(chunk)
            return response


def declared_requests(source: Workload, target: Workload) -> tuple[AllowedRequest, ...]:
    (flow,) = (flow for flow in FLOWS if (flow.source, flow.target) == (source, target))
    return flow.requests


def assert_matches_contract(recorder: RequestRecorder, declared: tuple[AllowedRequest, ...]) -> None:
    """Assert that every request is in the contract, and that every entry of the contract was requested."""
    allowed = {(method, ask.path) for ask in declared for method in ask.methods}
    used = {
        request: {each for each in allowed if each[0] == request[0] and fnmatchcase(request[1], each[1])}
        for request in recorder.requests
    }
    assert not [request for request, matches in used.items() if not matches]
    assert set().union(*used.values()) == allowed


@pytest.mark.slow
def test_api_requests_to_agents_and_consensus_match_the_contract(etcd: Etcd) -> None:
    async def scenario() -> None:
        async with (
            serving(etcd.client_url) as real,
            # A client that loses the response to its transaction then checks whether it took effect.
            RequestRecorder(real.base, drop_path=http_paths.CONSENSUS_TRANSACTIONS).listening() as member,
            RequestRecorder().listening() as agent,
            RequestRecorder().listening() as store,
        ):
            places = ComponentAddresses(
                consensus=Address(host=HOST, port=member.port),
                members=Address(host=HOST, port=member.port),
                agents=(Address(host=HOST, port=agent.port),),
            )
            asker = StatusCollector(places)
            await asker.collect()
            await asker.close()
            # One server runs the jobs and the other stands by. Wait until the first has renewed its lease.
            async with (
                running_api(store.port, member=member.port),
                running_api(store.port, member=member.port) as api,
            ):
                await api.request("/v1/replications/1")
                while "PUT" not in {method for method, _ in member.requests}:
                    await asyncio.sleep(0.1)
                job = {"image": "disk.img", "region": "lab-2"}
                await api.request("/v1/replications", "POST", ADMIN.token, job)
            # The client reads a lease only after a recovery has changed the cluster's ID.
            async with (
                ConsensusClient([f"http://{HOST}:{member.port}"]) as client,
                await client.lease() as lease,
            ):
                assert await lease._revision_of("api/lock") is None
        assert_matches_contract(member, declared_requests(API, CONSENSUS))
        assert_matches_contract(agent, declared_requests(API, DWCP))

    asyncio.run(scenario())


def test_api_requests_to_the_replica_store_match_the_contract() -> None:
    job = {"image": "disk.img", "region": "lab-2"}

    async def scenario() -> None:
        async with RequestRecorder().listening() as store, running_api(store.port) as api:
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
                await api.request(path, method, ADMIN.token)
            await api.request("/v1/replications", "POST", ADMIN.token, job)
            as_admin = {"Authorization": f"Bearer {ADMIN.token}"}
            for path in ("/v1/vms/x/points/y/z", "/v1/images/x/content"):
                await api.client.head(api.base + path, headers=as_admin)
            async with RequestRecorder().listening() as member:
                parts = (Address(host=HOST, port=each.port) for each in (member, store))
                asker = StatusCollector(
                    ComponentAddresses(consensus=next(parts), members=None, agents=(), store=next(parts))
                )
                await asker.collect()
                await asker.close()
        assert_matches_contract(store, declared_requests(API, STORE))

    asyncio.run(scenario())


async def no_certificate() -> ssl.SSLContext:
    raise AssertionError("no request should need a certificate")


def test_operator_requests_to_consensus_match_the_contract() -> None:
    address = f"{worker.network()}.1"
    pod = {"metadata": {"name": f"{names.CONSENSUS}-0"}, "status": {"podIP": address}}

    async def scenario() -> None:
        async with RequestRecorder().listening(address, ports.CONSENSUS_HTTP.number) as member:
            agents = PodClient(no_certificate)
            await agents.reports([pod])
            await agents.set_desired_voters(pod, 3)
            await agents.close()
        assert_matches_contract(member, declared_requests(OPERATOR, CONSENSUS))

    asyncio.run(scenario())


def test_requests_between_consensus_members_match_the_contract() -> None:
    async def scenario() -> None:
        async with RequestRecorder().listening() as member, aiohttp.ClientSession() as session:
            peer = PeerAddress(
                name=f"{names.CONSENSUS}-1",
                ordinal=1,
                host=HOST,
                peer_port=0,
                client_port=0,
                http_port=member.port,
                metrics_port=0,
            )
            await fetch_agent_status(peer, session)
        assert_matches_contract(member, declared_requests(CONSENSUS, CONSENSUS))

    asyncio.run(scenario())
