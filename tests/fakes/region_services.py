"""The real HTTP servers of a consensus member and a node agent on loopback, with state that the test sets."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from aiohttp import web
from prometheus_client import CollectorRegistry

from charts_py.contract.settings.dwcp import Recovery
from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.node_agent.admin import AdminServer
from dwcp_runtime.node_agent.admin_access import AccessPolicy
from dwcp_runtime.node_agent.links import describe_links
from dwcp_runtime.node_agent.request_store import RequestStore
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.node_agent.transfer_stats import TransferStats
from dwcp_runtime.node_agent.transfers import TransferManager
from tests.fakes.agent_admin import PEERS
from tests.fakes.consensus_agent import FakeAgent
from tests.fakes.http_server import serve_app
from tests.fakes.transfer_engine import FakeEngine
from tests.worker import port

DEFAULT_RECOVERY = Recovery()

STORE_TOKEN_FILE = Path(__file__).with_name("store_token.txt")
STORE_TOKEN = STORE_TOKEN_FILE.read_text().strip()


@asynccontextmanager
async def member(status: ClusterStatus) -> AsyncIterator[int]:
    """Serve the HTTP API of a member with this status, and yield its port."""
    # Reporting the status does not query etcd, so none has to run.
    async with EtcdClient(f"http://127.0.0.1:{port()}", timeout=1.0) as unused_etcd:
        agent = FakeAgent(unused_etcd)
        agent.current_status = status
        async with serve_app(HttpApi(agent).application()) as number:
            yield number


@asynccontextmanager
async def node_agent(
    directory: Path,
    *names: str,
    host: str = "127.0.0.1",
    number: int = 0,
    token: str | None = STORE_TOKEN,
    engine: FakeEngine | None = None,
    recovery: Recovery = DEFAULT_RECOVERY,
) -> AsyncIterator[int]:
    """Serve the admin API of an agent that is sending the files `names` to lab-2, and yield its port.

    The agent accepts changes with `token`, or from localhost if that is None.
    """
    engine = engine or FakeEngine()
    transfers = TransferManager(engine, RequestStore(directory))
    server = AdminServer(
        transfers,
        CollectorRegistry(),
        directory,
        peers=lambda: PEERS,
        access=lambda: AccessPolicy(token=token),
        links=lambda: describe_links(PEERS, {}, {}, TransferStats(regions={"two:8888": "lab-2"}), 1500),
        recovery=lambda: recovery,
    )
    await server.open(host, number)
    try:
        for name in names:
            transfers.start(
                TransferRequest(
                    path=directory / name, name=name, endpoint="two:8888", names=frozenset(), region="lab-2"
                )
            )
        yield server.port
    finally:
        await transfers.interrupt(timeout=1)
        await server.close()


def catch_all_app(make_response: Callable[[], web.Response]) -> web.Application:
    """Return an application that gives the same response to every request."""

    async def handler(_request: web.Request) -> web.Response:
        return make_response()

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handler)
    return app
