"""The status of a region tells how its store reaches other regions."""

from contextlib import asynccontextmanager

from aiohttp import web

from charts_py.contract import names
from charts_py.contract.access import http_paths, ports
from charts_py.contract.settings.dwcp import AgentConfig, Peer
from dwcp_runtime.node_agent.links import Reach, links
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.transfer_stats import Ledger
from dwcp_runtime.operator import links as asking
from dwcp_runtime.operator.kube import kind
from tests.fakes.http_server import served
from tests.operator.fake_region import operator, region, until

PEERS = Peers.of(
    AgentConfig(
        environment="example", region="local", peers=(Peer(region="far", endpoint="far.example:8888"),)
    )
)


@asynccontextmanager
async def store(played, reached):
    """Its admin port, and its pod. reached: what it has found, by region."""

    async def tell(_request):
        return web.json_response({"links": links(PEERS, {}, reached, Ledger(), 1500)})

    app = web.Application()
    app.add_routes([web.get(http_paths.DWCP_LINKS, tell)])
    address = f"{played.group.network}.99"
    metadata = {"name": f"{names.DWCP_STORE}-0"}
    ready = [{"type": "Ready", "status": "True"}]
    await played.server.put(
        kind.PODS.path, {"metadata": metadata, "status": {"podIP": address, "conditions": ready}}
    )
    async with served(app, address, ports.DWCP_ADMIN.number):
        yield


async def test_a_region_tells_whether_its_store_reaches_the_others(tmp_path, monkeypatch):
    monkeypatch.setattr(asking, "LOOK_SECONDS", 0.1)

    def told(played):
        return (played.find(kind.REGIONS, "local").get("status") or {}).get("links")

    reached = {"far": Reach(rtt=0.08)}
    async with region(tmp_path) as played:
        await played.deliver()
        async with operator(played):
            async with store(played, reached):
                up = {"region": "far", "connected": True, "roundTripMicroseconds": 80000}
                await until(lambda: told(played) == [up])
                reached["far"] = Reach(reason="connection refused")
                down = {"region": "far", "connected": False, "message": "connection refused"}
                await until(lambda: told(played) == [down])
            silent = f"the replica store {names.DWCP_STORE}-0 is not responding"
            await until(lambda: told(played) == [{"region": "far", "message": silent}])
