"""The real regional API on a free port, with backends that the test chooses, and an HTTP client."""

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
from dwcp_runtime.api.application import build_routes
from dwcp_runtime.api.auth.guard import Guard
from dwcp_runtime.api.auth.refused_requests import RefusedRequest
from dwcp_runtime.api.auth.tokens import Role, issue_token, parse_record
from dwcp_runtime.api.http.bodies import Representations
from dwcp_runtime.api.replica_store import ReplicaStoreClient
from dwcp_runtime.api.replication.job_store import JobStore
from dwcp_runtime.api.replication.replication_worker import ReplicationWorker
from dwcp_runtime.api.server import ServerOptions, ShutdownEvent, serve_until_shutdown
from dwcp_runtime.api.serving.middleware import Middleware
from dwcp_runtime.api.serving.processes import listen_sockets
from dwcp_runtime.api.serving.shared_metrics import SharedMetrics
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.options import Address
from tests.fakes.consensus_api import serving
from tests.fakes.real_etcd import Etcd
from tests.fakes.region_services import STORE_TOKEN_FILE, node_agent
from tests.fakes.transfer_engine import FakeEngine
from tests.worker import port

READER, ADMIN = issue_token("ci", Role.READER), issue_token("ann", Role.ADMIN)
KNOWN_TOKENS = {"ci": parse_record(READER.line), "ann": parse_record(ADMIN.line)}
SIGN_ON = SignOn(proxy="sign-on", readers=("staff",), admins=("on-call",))
OPTIONS = ServerOptions(region="lab-1", environment="lab", leave_seconds=0, drain_seconds=2)
NOWHERE = Path("/nowhere/token")


class ApiHarness:
    """The components of a running API server, and a client for it."""

    def __init__(
        self,
        store: int | None,
        store_token: Path,
        store_seconds: float,
        member: int | None,
        clock_offset: float,
    ) -> None:
        self.board = SharedMetrics(1)
        self.refused: list[RefusedRequest] = []
        self.forms: Callable[[], Representations] = lambda: Representations({"region": "lab-1"}, "lab-1\n")
        store_address = None if store is None else Address(host="127.0.0.1", port=store)
        self.clocks = Clocks("this server", local_clock=lambda: time.time() + clock_offset)
        self.store = ReplicaStoreClient(
            store_address, token_file=store_token, clocks=self.clocks, timeout_seconds=store_seconds
        )
        self.known = dict(KNOWN_TOKENS)
        consensus = Address(host="127.0.0.1", port=member or port())
        seconds = 0.3 if member is None else 5.0
        self.orders = JobStore(consensus, tls=NOWHERE, clocks=self.clocks, timeout_seconds=seconds)
        routes = build_routes(self._region, self.store, self.orders, region_name=OPTIONS.region)
        guard = Guard(
            lambda: self.known,
            self.refused.append,
            now=self.clocks.now_datetime,
            store_token=store_token,
            sign_on=SIGN_ON,
        )
        self.leaving = ShutdownEvent()
        self.front = Middleware(routes, guard, self.board.for_process(0), self.leaving.is_set)

    async def _region(self) -> Representations:
        return self.forms()

    async def request(
        self,
        path: str,
        method: str = "GET",
        token: str | None = READER.token,
        body: object = None,
        **headers: str,
    ) -> tuple[int, Any, Any]:
        """Send a request without normalizing its path, and return the status, headers and body."""
        all_headers = headers if token is None else {"Authorization": f"Bearer {token}", **headers}
        async with self.client.request(
            method, URL(f"{self.base}{path}", encoded=True), headers=all_headers, json=body
        ) as response:
            text = await response.text()
            return (
                response.status,
                response.headers,
                json.loads(text) if response.content_type == "application/json" else text,
            )


@asynccontextmanager
async def running_api(
    store: int | None = None,
    store_token: Path = STORE_TOKEN_FILE,
    *,
    store_seconds: float = 20.0,
    member: int | None = None,
    run_worker: bool = True,
    clock_offset: float = 0.0,
) -> AsyncIterator[ApiHarness]:
    """Run an API server.

    Args:
        store: The admin port of the replica store.
        store_token: The file with the token for the replica store.
        store_seconds: The timeout for requests to the replica store.
        member: The HTTP port of a consensus member.
        run_worker: Whether the server also runs replication jobs. This requires `member`.
        clock_offset: How many seconds the server's clock is ahead.
    """
    harness = ApiHarness(store, store_token, store_seconds, member, clock_offset)
    worker = ReplicationWorker(harness.orders, harness.store, harness.clocks, name="test", poll_seconds=0.05)
    worker_task = asyncio.create_task(worker.run() if run_worker and member is not None else asyncio.sleep(0))
    (socket,) = listen_sockets("127.0.0.1", 0, 1)
    harness.base = f"http://127.0.0.1:{socket.getsockname()[1]}"
    server_task = asyncio.create_task(serve_until_shutdown(harness.leaving, harness.front, socket, OPTIONS))
    try:
        async with aiohttp.ClientSession() as harness.client:
            yield harness
    finally:
        harness.leaving.set()
        await server_task
        worker_task.cancel()
        await asyncio.wait([worker_task])
        await harness.orders.close()
        await harness.store.close()


@asynccontextmanager
async def running_region(
    directory: Path, etcd: Etcd | None = None, engine: FakeEngine | None = None, *, run_worker: bool = True
) -> AsyncIterator[ApiHarness]:
    """Run an API server and a replica store with two disk images that it can send to lab-2.

    Without `etcd`, consensus is unreachable.
    """
    (directory / "vm").mkdir()
    for image in ("disk.img", "vm/a b.img"):
        (directory / image).touch()
    async with AsyncExitStack() as stack, asyncio.timeout(120):
        member = None if etcd is None else (await stack.enter_async_context(serving(etcd.client_url))).port
        store = await stack.enter_async_context(node_agent(directory, engine=engine))
        yield await stack.enter_async_context(running_api(store, member=member, run_worker=run_worker))
