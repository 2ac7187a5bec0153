import asyncio
import socket
from contextlib import AsyncExitStack, asynccontextmanager, closing
from datetime import UTC, datetime
from itertools import chain

import pytest
from aiohttp import web

from dwcp_runtime.api.region import status_collector
from dwcp_runtime.api.region.region_summary import AgentStatus, QueryFailure, summarize
from dwcp_runtime.api.region.status_collector import ComponentAddresses, StatusCollector
from dwcp_runtime.consensus_client.status import ClusterStatus
from dwcp_runtime.process.options import Address
from tests.fakes.consensus_statuses import HEALTHY, NO_QUORUM
from tests.fakes.http_server import serve_app
from tests.fakes.region_services import catch_all_app, member, node_agent
from tests.worker import port

SHORT_TIMEOUT_SECONDS = 0.5
"""Only for components that never respond. One that does respond may need longer on a busy host."""


def address(port_number, host="127.0.0.1"):
    return Address(host=host, port=port_number)


async def collect(components, timeout_seconds=20.0):
    collector = StatusCollector(components, timeout_seconds=timeout_seconds)
    try:
        return await collector.collect()
    finally:
        await collector.close()


@pytest.fixture
@asynccontextmanager
async def stack():
    """An exit stack that keeps servers running until the test ends."""
    async with AsyncExitStack() as stack:
        yield stack


async def test_collects_the_status_of_consensus_and_an_agent(tmp_path, stack):
    (tmp_path / "disk.img").write_bytes(b"x")
    consensus = await stack.enter_async_context(member(HEALTHY))
    agent = await stack.enter_async_context(node_agent(tmp_path, "disk.img"))
    statuses = await collect(ComponentAddresses(consensus=address(consensus), agents=(address(agent),)))
    assert statuses.consensus.leader == "b"
    (agent_status,) = statuses.agents.values()
    assert [each.region for each in agent_status.links] == ["lab-2"]
    assert [(each.name, each.state) for each in agent_status.transfers] == [("disk.img", "running")]


def fake_dns(monkeypatch, name, *addresses):
    """Make `name` resolve to `addresses`, or fail if there are none. Other names resolve as usual."""
    loop = asyncio.get_running_loop()
    real_getaddrinfo = loop.getaddrinfo

    async def fake_getaddrinfo(host, port, **options):
        results = [
            await real_getaddrinfo(each, port, **options) for each in (addresses if host == name else [host])
        ]
        if not results:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return list(chain.from_iterable(results))

    monkeypatch.setattr(loop, "getaddrinfo", fake_getaddrinfo)


async def test_every_address_of_a_dns_name_is_queried_as_an_agent(tmp_path, monkeypatch, stack):
    port_number = await stack.enter_async_context(node_agent(tmp_path))
    await stack.enter_async_context(node_agent(tmp_path, host="127.0.0.2", number=port_number))
    fake_dns(monkeypatch, "agents", "127.0.0.2", "127.0.0.1", "127.0.0.3")
    statuses = await collect(
        ComponentAddresses(consensus=address(port()), members=None, agents=(address(port_number, "agents"),))
    )
    reachable = {
        name.partition(":")[0]: isinstance(each, AgentStatus) for name, each in statuses.agents.items()
    }
    assert reachable == {"127.0.0.1": True, "127.0.0.2": True, "127.0.0.3": False}


async def test_dual_stack_agent_is_counted_once(tmp_path, monkeypatch, stack):
    port_number = await stack.enter_async_context(node_agent(tmp_path))
    fake_dns(monkeypatch, "agents", "::1", "127.0.0.1")
    local = address(port_number, "agents")
    statuses = await collect(ComponentAddresses(consensus=address(port()), members=None, agents=(local,)))
    assert list(statuses.agents) == [f"127.0.0.1:{port_number}"]


async def test_replica_store_is_queried_once_and_its_dns_failure_does_not_hide_agents(
    tmp_path, monkeypatch, stack
):
    agent = address(await stack.enter_async_context(node_agent(tmp_path)))
    both = address(await stack.enter_async_context(node_agent(tmp_path)))
    statuses = await collect(
        ComponentAddresses(consensus=address(port()), members=None, agents=(agent, both), store=both)
    )
    assert [type(each) for each in statuses.agents.values()] == [AgentStatus, AgentStatus]
    fake_dns(monkeypatch, "store")
    missing = address(9101, "store")
    statuses = await collect(
        ComponentAddresses(consensus=address(port()), members=None, agents=(agent,), store=missing)
    )
    assert statuses.agents["store"] == QueryFailure(reason="store: name or service not known", is_store=True)
    assert len(statuses.agents) == 2


async def test_unreachable_replica_store_is_named_with_its_own_runbook():
    agent, store = address(port()), address(port())
    statuses = await collect(
        ComponentAddresses(consensus=address(port()), members=None, agents=(agent,), store=store)
    )
    runbooks = summarize(statuses, region="a", environment="b", seen_at=datetime.now(UTC)).runbooks
    assert "dwcp-down" in runbooks[f"agent {agent} is unavailable: connection refused"]
    assert "store-away" in runbooks[f"the replica store at {store} is unavailable: connection refused"]


async def test_members_are_queried_directly_when_none_is_ready(stack):
    alone = await stack.enter_async_context(member(NO_QUORUM))
    statuses = await collect(ComponentAddresses(consensus=address(port()), members=address(alone), agents=()))
    assert not statuses.consensus.quorum.held
    assert statuses.agents is None, "the region is configured without agents"


async def test_unresponsive_component_times_out():
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        start = asyncio.get_running_loop().time()
        port_number = silent.getsockname()[1]
        components = ComponentAddresses(
            consensus=address(port_number), members=None, agents=(address(port_number),)
        )
        statuses = await collect(components, SHORT_TIMEOUT_SECONDS)
        assert statuses.consensus == QueryFailure(reason="no response within 0.5 s")
        assert asyncio.get_running_loop().time() - start < 3 * SHORT_TIMEOUT_SECONDS


async def test_unresponsive_component_gets_a_shorter_timeout_next_time():
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        target = address(silent.getsockname()[1])
        collector = StatusCollector(
            ComponentAddresses(consensus=address(port()), members=None, agents=(target,)), timeout_seconds=1.0
        )
        durations = []
        for _ in range(2):
            start = asyncio.get_running_loop().time()
            await collector.collect()
            durations.append(asyncio.get_running_loop().time() - start)
        await collector.close()
        assert durations[0] >= 1.0 > durations[1]


async def test_slow_component_gets_the_full_timeout_again_after_an_interval(monkeypatch, stack):
    monkeypatch.setattr(status_collector, "FULL_TIMEOUT_INTERVAL_SECONDS", 0.5)
    delays = iter([1.5])

    async def slow_status(_request):
        await asyncio.sleep(next(delays, 0.6))
        return web.json_response({"name": "a", "phase": "running"})

    app = web.Application()
    app.router.add_get("/status", slow_status)
    target = address(await stack.enter_async_context(serve_app(app)))
    collector = StatusCollector(
        ComponentAddresses(consensus=target, members=None, agents=()), timeout_seconds=1.2
    )
    result_types = [type((await collector.collect()).consensus) for _ in range(4)]
    await collector.close()
    assert result_types[0] is QueryFailure
    assert ClusterStatus in result_types


@pytest.mark.parametrize(
    ("make_response", "reason"),
    [
        (lambda: web.Response(status=500), "/status returned HTTP 500"),
        (lambda: web.Response(status=302, headers={"Location": "/"}), "/status returned HTTP 302"),
        (lambda: web.Response(text="hello"), "cannot parse the response to /status"),
        (lambda: web.json_response({"name": "a"}), "cannot parse the response to /status: "),
        (lambda: web.Response(body=b" " * (5 << 20)), "the response to /status has more than"),
    ],
)
async def test_invalid_consensus_response_is_reported_with_its_reason(make_response, reason, stack):
    port_number = await stack.enter_async_context(serve_app(catch_all_app(make_response)))
    statuses = await collect(ComponentAddresses(consensus=address(port_number), members=None, agents=()))
    assert statuses.consensus.reason.startswith(reason)
