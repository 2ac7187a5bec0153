"""An API over a real etcd, with a client of it."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import aiohttp
from yarl import URL

from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus_client.status import GroupStatus
from tests.fakes.consensus_agent import Agent


class Client:
    """One client of an API, with its server and agent."""

    def __init__(
        self, session: aiohttp.ClientSession, server: HttpApi, port: int, metrics_port: int, agent: Agent
    ) -> None:
        self.session = session
        self.server = server
        self.port = port
        self.base = f"http://127.0.0.1:{port}"
        self.metrics = f"http://127.0.0.1:{metrics_port}/metrics"
        self.agent = agent

    async def ask(
        self, method: str, path: str, body: bytes | None = None, **headers: str
    ) -> tuple[int, Any, Any]:
        """Status, headers, and the body: parsed where it is JSON."""
        names = {name.replace("_", "-"): value for name, value in headers.items()}
        url = URL(self.base + path, encoded=True)
        async with self.session.request(method, url, data=body, headers=names) as answer:
            content = await answer.read()
            told = json.loads(content) if answer.content_type == "application/json" and content else content
            return answer.status, answer.headers, told

    async def known(self, status: GroupStatus) -> None:
        """Let the agent say so, and the API see it."""
        self.agent.now = status
        await asyncio.sleep(0.12)


def routes() -> set[tuple[str, str]]:
    """Method and path of each that the API serves."""
    app = HttpApi(Agent(EtcdClient("http://127.0.0.1:1"))).application()
    found = {(route.method, route.resource.canonical) for route in app.router.routes() if route.resource}
    return {(method, path) for method, path in found if method != "HEAD"}


@asynccontextmanager
async def serving(url: str, *, timeout: float = 5.0, **options: float) -> AsyncIterator[Client]:
    async with EtcdClient(url, timeout=timeout) as client:
        agent = Agent(client)
        served = HttpApi(agent, **options)
        ports = await served.open("127.0.0.1", 0, 0)
        try:
            async with aiohttp.ClientSession() as session:
                yield Client(session, served, *ports, agent)
        finally:
            await served.close()
