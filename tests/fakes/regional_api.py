"""The API server on a free port, over what a test says, and a client of it."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
from yarl import URL

from charts_py.contract.settings.workloads import SignOn
from dwcp_runtime.api.application import application
from dwcp_runtime.api.auth.guard import Guard
from dwcp_runtime.api.auth.refused_requests import Refused
from dwcp_runtime.api.auth.tokens import Role, make, parse
from dwcp_runtime.api.http.bodies import Forms
from dwcp_runtime.api.replica_store import Store
from dwcp_runtime.api.replication.job_store import ReplicationStore
from dwcp_runtime.api.replication.replication_worker import ReplicationWorker
from dwcp_runtime.api.server import Leaving, ServerOptions, answer_until
from dwcp_runtime.api.serving.middleware import Front
from dwcp_runtime.api.serving.processes import listening
from dwcp_runtime.api.serving.shared_metrics import Board
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.options import Address
from tests.fakes.consensus_api import serving
from tests.fakes.real_etcd import Etcd
from tests.fakes.region_services import node_agent
from tests.fakes.transfer_engine import FakeEngine
from tests.worker import port

READER, ADMIN = make("ci", Role.READER), make("ann", Role.ADMIN)
KNOWN = {"ci": parse(READER.line), "ann": parse(ADMIN.line)}
SIGN_ON = SignOn(proxy="sign-on", readers=("staff",), admins=("on-call",))
OPTIONS = ServerOptions(region="lab-1", environment="lab", leave_seconds=0, drain_seconds=2)
NOWHERE = Path("/nowhere/token")


class Place:
    """A real server on a free port, and a client of it."""

    def __init__(
        self,
        store: int | None,
        store_token: Path,
        store_seconds: float,
        member: int | None,
        ahead: float,
    ) -> None:
        self.board = Board(1)
        self.refused: list[Refused] = []
        self.forms: Callable[[], Forms] = lambda: Forms({"region": "lab-1"}, "lab-1\n")
        where = None if store is None else Address(host="127.0.0.1", port=store)
        self.clocks = Clocks("this server", own=lambda: time.time() + ahead)
        self.store = Store(where, token=store_token, clocks=self.clocks, seconds=store_seconds)
        self.known = dict(KNOWN)
        consensus = Address(host="127.0.0.1", port=member or port())
        seconds = 0.3 if member is None else 5.0
        self.orders = ReplicationStore(consensus, tls=NOWHERE, clocks=self.clocks, seconds=seconds)
        routes = application(self._region, self.store, self.orders, name=OPTIONS.region)
        guard = Guard(
            lambda: self.known,
            self.refused.append,
            now=self.clocks.moment,
            store_token=store_token,
            sign_on=SIGN_ON,
        )
        self.leaving = Leaving()
        self.front = Front(routes, guard, self.board.part(0), self.leaving.is_set)

    async def _region(self) -> Forms:
        return self.forms()

    async def ask(
        self,
        path: str,
        method: str = "GET",
        token: str | None = READER.token,
        body: object = None,
        **headers: str,
    ) -> tuple[int, Any, Any]:
        """Status, headers and content of the answer. A path is sent as it is written."""
        given = headers if token is None else {"Authorization": f"Bearer {token}", **headers}
        async with self.client.request(
            method, URL(f"{self.base}{path}", encoded=True), headers=given, json=body
        ) as answer:
            text = await answer.text()
            return (
                answer.status,
                answer.headers,
                json.loads(text) if answer.content_type == "application/json" else text,
            )


@asynccontextmanager
async def opened(
    store: int | None = None,
    store_token: Path = NOWHERE,
    *,
    store_seconds: float = 20.0,
    member: int | None = None,
    works: bool = True,
    ahead: float = 0.0,
) -> AsyncIterator[Place]:
    """A server whose store has its HTTP on this port, and whose consensus has a member on that one. Then it
    does orders, too, unless `works` is False. Its clock is so many seconds `ahead`."""
    place = Place(store, store_token, store_seconds, member, ahead)
    worker = ReplicationWorker(place.orders, place.store, place.clocks, name="test", turn_seconds=0.05)
    working = asyncio.create_task(worker.run() if works and member is not None else asyncio.sleep(0))
    (socket,) = listening("127.0.0.1", 0, 1)
    place.base = f"http://127.0.0.1:{socket.getsockname()[1]}"
    serving = asyncio.create_task(answer_until(place.leaving, place.front, socket, OPTIONS))
    try:
        async with aiohttp.ClientSession() as place.client:
            yield place
    finally:
        place.leaving.set()
        await serving
        working.cancel()
        await asyncio.wait([working])
        await place.orders.close()
        await place.store.close()


@asynccontextmanager
async def region(
    folder: Path, etcd: Etcd | None = None, engine: FakeEngine | None = None, *, works: bool = True
) -> AsyncIterator[Place]:
    """A region whose store may send two images to lab-2. Without an etcd its consensus is away."""
    (folder / "vm").mkdir()
    for image in ("disk.img", "vm/a b.img"):
        (folder / image).touch()
    async with AsyncExitStack() as ending, asyncio.timeout(120):
        member = None if etcd is None else (await ending.enter_async_context(serving(etcd.client_url))).port
        store = await ending.enter_async_context(node_agent(folder, engine=engine))
        yield await ending.enter_async_context(opened(store, member=member, works=works))
