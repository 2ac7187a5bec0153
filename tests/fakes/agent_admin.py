"""An agent's real admin port over a fake engine, and a client of it."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
from prometheus_client import CollectorRegistry

from charts_py.contract.settings.dwcp import AgentConfig, Peer
from dwcp_runtime.node_agent.admin import Admin
from dwcp_runtime.node_agent.admin_access import Access
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.request_store import RequestStore
from dwcp_runtime.node_agent.transfers import Transfers
from tests.fakes.transfer_engine import FakeEngine

PEERS = Peers.of(
    AgentConfig(environment="lab", region="lab-1", peers=(Peer(region="lab-2", endpoint="two:8888"),))
)
ORDER = {"path": "disk.img", "name": "disk.img", "peer": "lab-2"}


class Place:
    """It has one file, and takes orders from its own machine unless `access` says otherwise."""

    def __init__(self, root: Path) -> None:
        (root / "disk.img").write_bytes(b"x")
        self.engine = FakeEngine()
        self.transfers = Transfers(self.engine, RequestStore(root))
        self.access = Access()
        self.admin = Admin(
            self.transfers,
            CollectorRegistry(),
            root,
            peers=lambda: PEERS,
            access=lambda: self.access,
            links=lambda: [{"region": "lab-2"}],
        )

    async def ask(self, method: str, path: str, **options: Any) -> tuple[int, Any]:
        async with self.client.request(method, path, **options) as answer:
            self.headers = answer.headers
            return answer.status, await (answer.json() if "json" in answer.content_type else answer.text())

    async def start(self) -> str:
        status, entry = await self.ask("POST", "/transfers", json=ORDER)
        assert status == 201
        return str(entry["id"])


@asynccontextmanager
async def opened(root: Path) -> AsyncIterator[Place]:
    place = Place(root)
    await place.admin.open("127.0.0.1", 0)
    async with aiohttp.ClientSession(f"http://127.0.0.1:{place.admin.port}") as place.client:
        try:
            yield place
        finally:
            await place.transfers.cut(timeout=1)
            await place.admin.close()
