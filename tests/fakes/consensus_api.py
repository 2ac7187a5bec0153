"""A consensus member's HTTP API over a real etcd and a fake agent, with an HTTP client."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

import aiohttp
from yarl import URL

from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus_client import ConsensusClient
from dwcp_runtime.consensus_client.status import ClusterStatus
from tests.fakes.consensus_agent import FakeAgent


class ConsensusApiHarness:
    """A running HTTP API, its fake agent, and a client session."""

    def __init__(
        self, session: aiohttp.ClientSession, server: HttpApi, port: int, metrics_port: int, agent: FakeAgent
    ) -> None:
        self.session = session
        self.server = server
        self.port = port
        self.base = f"http://127.0.0.1:{port}"
        self.metrics = f"http://127.0.0.1:{metrics_port}/metrics"
        self.agent = agent

    async def request(
        self, method: str, path: str, body: bytes | None = None, **headers: str
    ) -> tuple[int, Any, Any]:
        """Send a request, and return the status, headers and body. A JSON body is parsed."""
        http_headers = {name.replace("_", "-"): value for name, value in headers.items()}
        url = URL(self.base + path, encoded=True)
        async with self.session.request(method, url, data=body, headers=http_headers) as response:
            content = await response.read()
            parsed = (
                json.loads(content) if response.content_type == "application/json" and content else content
            )
            return response.status, response.headers, parsed

    async def set_status(self, status: ClusterStatus) -> None:
        """Set the agent's status, and wait until the API has seen it."""
        self.agent.current_status = status
        await asyncio.sleep(0.12)


def routes() -> set[tuple[str, str]]:
    """Return the method and path of every route of the API."""
    app = HttpApi(FakeAgent(EtcdClient("http://127.0.0.1:1"))).application()
    pairs = {(route.method, route.resource.canonical) for route in app.router.routes() if route.resource}
    return {(method, path) for method, path in pairs if method != "HEAD"}


@asynccontextmanager
async def serving(url: str, *, timeout: float = 5.0, **options: float) -> AsyncIterator[ConsensusApiHarness]:
    """Serve the API on free loopback ports, backed by the etcd at `url`."""
    async with EtcdClient(url, timeout=timeout) as client:
        agent = FakeAgent(client)
        server = HttpApi(agent, **options)
        ports = await server.open("127.0.0.1", 0, 0)
        try:
            async with aiohttp.ClientSession() as session:
                yield ConsensusApiHarness(session, server, *ports, agent)
        finally:
            await server.close()


@asynccontextmanager
async def connected_client(etcd, members: int = 1, **options):
    """Yield a client and its API servers, which are all backed by one etcd."""
    async with AsyncExitStack() as stack:
        served = [await stack.enter_async_context(serving(etcd.client_url)) for _ in range(members)]
        client = ConsensusClient([item.base for item in served], **options)
        yield await stack.enter_async_context(client), served
