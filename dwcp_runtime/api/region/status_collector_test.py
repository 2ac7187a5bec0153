import asyncio
import socket
from contextlib import AsyncExitStack, asynccontextmanager, closing
from itertools import chain

import pytest
from aiohttp import web

from dwcp_runtime.api.region import status_collector
from dwcp_runtime.api.region.region_summary import AgentAnswer, NoAnswer
from dwcp_runtime.api.region.status_collector import Asker, Places
from dwcp_runtime.consensus_client.status import GroupStatus
from dwcp_runtime.process.options import Address
from tests.fakes.consensus_statuses import ALONE, STEADY
from tests.fakes.region_services import answering, member, node_agent, served
from tests.worker import port

SECONDS = 0.5
"""For what never answers. What does answer may need longer on a busy machine."""


def place(number, host="127.0.0.1"):
    return Address(host=host, port=number)


async def asked(places, seconds=20.0):
    asker = Asker(places, part_seconds=seconds)
    try:
        return await asker.ask()
    finally:
        await asker.close()


@pytest.fixture
@asynccontextmanager
async def parts():
    """Whatever a test enters here is there until its end."""
    async with AsyncExitStack() as parts:
        yield parts


async def test_a_member_and_an_agent_tell_how_they_are(tmp_path, parts):
    (tmp_path / "disk.img").write_bytes(b"x")
    consensus = await parts.enter_async_context(member(STEADY))
    agent = await parts.enter_async_context(node_agent(tmp_path, "disk.img"))
    answers = await asked(Places(consensus=place(consensus), agents=(place(agent),)))
    assert answers.consensus.leader == "b"
    (told,) = answers.agents.values()
    assert [each.region for each in told.links] == ["lab-2"]
    assert [(each.name, each.state) for each in told.transfers] == [("disk.img", "running")]


def resolve(monkeypatch, name, *addresses):
    """From now on `name` has these addresses, or there is none of that name; others have their own."""
    loop = asyncio.get_running_loop()
    others = loop.getaddrinfo

    async def played(host, port, **wanted):
        found = [await others(each, port, **wanted) for each in (addresses if host == name else [host])]
        if not found:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return list(chain.from_iterable(found))

    monkeypatch.setattr(loop, "getaddrinfo", played)


async def test_every_address_behind_a_name_is_an_agent(tmp_path, monkeypatch, parts):
    number = await parts.enter_async_context(node_agent(tmp_path))
    await parts.enter_async_context(node_agent(tmp_path, host="127.0.0.2", number=number))
    resolve(monkeypatch, "agents", "127.0.0.2", "127.0.0.1", "127.0.0.3")
    answers = await asked(Places(consensus=place(port()), members=None, agents=(place(number, "agents"),)))
    reachable = {
        name.partition(":")[0]: isinstance(each, AgentAnswer) for name, each in answers.agents.items()
    }
    assert reachable == {"127.0.0.1": True, "127.0.0.2": True, "127.0.0.3": False}


async def test_an_agent_with_an_address_of_each_family_is_one_agent(tmp_path, monkeypatch, parts):
    number = await parts.enter_async_context(node_agent(tmp_path))
    resolve(monkeypatch, "agents", "::1", "127.0.0.1")
    local = place(number, "agents")
    answers = await asked(Places(consensus=place(port()), members=None, agents=(local,)))
    assert list(answers.agents) == [f"127.0.0.1:{number}"]


async def test_the_store_is_asked_once_beside_the_agents_and_takes_none_along(tmp_path, monkeypatch, parts):
    agent = place(await parts.enter_async_context(node_agent(tmp_path)))
    both = place(await parts.enter_async_context(node_agent(tmp_path)))
    answers = await asked(Places(consensus=place(port()), members=None, agents=(agent, both), store=both))
    assert [type(each) for each in answers.agents.values()] == [AgentAnswer, AgentAnswer]
    resolve(monkeypatch, "store")
    gone = place(9101, "store")
    answers = await asked(Places(consensus=place(port()), members=None, agents=(agent,), store=gone))
    assert answers.agents["store"] == NoAnswer(reason="store: name or service not known")
    assert len(answers.agents) == 2


async def test_without_a_ready_member_the_one_that_knows_most_tells_why(parts):
    alone = await parts.enter_async_context(member(ALONE))
    answers = await asked(Places(consensus=place(port()), members=place(alone), agents=()))
    assert not answers.consensus.quorum.held
    assert answers.agents is None, "it is to have none"


async def test_a_part_that_says_nothing_is_not_waited_for():
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        start = asyncio.get_running_loop().time()
        number = silent.getsockname()[1]
        places = Places(consensus=place(number), members=None, agents=(place(number),))
        answers = await asked(places, SECONDS)
        assert answers.consensus == NoAnswer(reason="no response within 0.5 s")
        assert asyncio.get_running_loop().time() - start < 3 * SECONDS


async def test_a_part_that_said_nothing_is_given_less_time_until_it_answers():
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        where = place(silent.getsockname()[1])
        asker = Asker(Places(consensus=place(port()), members=None, agents=(where,)), part_seconds=1.0)
        times = []
        for _ in range(2):
            start = asyncio.get_running_loop().time()
            await asker.ask()
            times.append(asyncio.get_running_loop().time() - start)
        await asker.close()
        assert times[0] >= 1.0 > times[1]


async def test_a_part_that_is_only_slow_is_heard_again_after_a_silence(monkeypatch, parts):
    monkeypatch.setattr(status_collector, "AGAIN_SECONDS", 0.5)
    delays = iter([1.5])

    async def late(_request):
        await asyncio.sleep(next(delays, 0.6))
        return web.json_response({"name": "a", "phase": "running"})

    app = web.Application()
    app.router.add_get("/status", late)
    where = place(await parts.enter_async_context(served(app)))
    asker = Asker(Places(consensus=where, members=None, agents=()), part_seconds=1.2)
    answers = [type((await asker.ask()).consensus) for _ in range(4)]
    await asker.close()
    assert answers[0] is NoAnswer
    assert GroupStatus in answers


@pytest.mark.parametrize(
    ("answer", "reason"),
    [
        (lambda: web.Response(status=500), "/status returned HTTP 500"),
        (lambda: web.Response(status=302, headers={"Location": "/"}), "/status returned HTTP 302"),
        (lambda: web.Response(text="hello"), "cannot parse the response to /status"),
        (lambda: web.json_response({"name": "a"}), "cannot parse the response to /status: "),
        (lambda: web.Response(body=b" " * (5 << 20)), "the response to /status has more than"),
    ],
)
async def test_something_else_that_answers_there_is_told_from_a_member(answer, reason, parts):
    number = await parts.enter_async_context(served(answering(answer)))
    answers = await asked(Places(consensus=place(number), members=None, agents=()))
    assert answers.consensus.reason.startswith(reason)
