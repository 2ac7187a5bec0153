import asyncio
import json
import random
import time
from contextlib import asynccontextmanager
from typing import Any

import pytest
import trustme

from charts_py.contract.processes import agent_memory
from charts_py.contract.processes import metrics as contract
from charts_py.contract.settings.dwcp import AgentConfig, Amst, History, Networking
from dwcp_runtime.encoding.page_index import MAX_PAGES
from dwcp_runtime.encoding.shared_indexes import SHARED
from dwcp_runtime.node_agent.agent import Agent, AgentOptions
from dwcp_runtime.node_agent.config import load_config
from dwcp_runtime.node_agent.transfer_engine import NotTakenError, TransferEngine
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.transport.progress import State
from dwcp_runtime.vms.recovery_points.retention import told
from tests.fakes.transfer_agent import LOOPBACK, alive, ask, issue, metric

CONTENT = bytes(range(256)) * 4096 * 3 + bytes(1 << 20) + b"end"
NAME = "vm/disk.img"
ORDER = {"path": "disk.img", "name": NAME, "peer": "lab-2"}


class Region:
    """One real agent with its own certificate, folder and ports."""

    def __init__(self, root, authority, name, peer, endpoint):
        self.data = root / name
        self.data.mkdir()
        self.config = root / f"{name}.yaml"
        self.write(name, peer, endpoint)
        tls = issue(authority, root / f"{name}-tls", f"{name}.lab.dwcp.novacron.io")
        self.options = AgentOptions(
            config=self.config, listen=LOOPBACK, admin=LOOPBACK, tls=tls, data=self.data, grace=60.0
        )
        self.restart()

    def restart(self):
        """Put another agent in the place of the one that has ended."""
        self.agent = Agent(self.options, load_config(self.config))

    def write(self, name, peer, endpoint, more=""):
        text = f"environment: lab\nregion: {name}\npeers:\n- {{region: {peer}, endpoint: '{endpoint}'}}\n"
        self.config.write_text(text + more)

    @asynccontextmanager
    async def alive(self):
        async with alive(self.agent):
            self.endpoint = f"127.0.0.1:{self.agent.dwcp_port.port}"
            yield

    async def ask(self, method, path, **options):
        return (await ask(self.agent.admin.port, method, path, **options))[1]

    async def to_the_end(self, order):
        started = await self.ask("POST", "/transfers", json=order)
        assert "id" in started, started
        text = await self.ask("GET", f"/transfers/{started['id']}/events")
        found: dict[str, Any] = json.loads(text.strip().rpartition("data: ")[2])
        return found


@asynccontextmanager
async def two(root):
    authority = trustme.CA()
    there = Region(root, authority, "lab-2", "lab-1", "127.0.0.1:9")
    async with there.alive():
        here = Region(root, authority, "lab-1", "lab-2", there.endpoint)
        (here.data / "disk.img").write_bytes(CONTENT)
        async with here.alive():
            yield here, there


async def test_a_file_goes_from_one_agent_to_another_and_both_tell_of_it(tmp_path):
    async with two(tmp_path) as (here, there):
        last = await here.to_the_end(ORDER)
        assert (last["state"], last["durable"], last["error"]) == ("done", len(CONTENT), None)
        assert (there.data / "vm" / "disk.img").read_bytes() == CONTENT
        (arrived,) = (await there.ask("GET", "/transfers"))["transfers"]
        assert (arrived["direction"], arrived["state"], arrived["peer"]) == ("in", "done", "lab-1")
        for region, direction, peer in ((here, "out", "lab-2"), (there, "in", "lab-1")):
            text = await region.ask("GET", "/metrics")
            series = f'{contract.TRANSFERS.name}{{code="",direction="{direction}",outcome="done"}}'
            assert metric(text, series) == 1
            labels = f'{{direction="{direction}",peer="{peer}"}}'
            assert metric(text, contract.FILE_BYTES.name + labels) == len(CONTENT)


@pytest.mark.slow
async def test_a_copy_tells_which_version_of_what_it_is_as_long_as_nobody_changes_it(tmp_path):
    async with two(tmp_path) as (here, there):
        (original,) = (await here.ask("GET", "/files"))["files"]
        assert original["source"] is None
        last = await here.to_the_end(ORDER)
        version = {key: original[key] for key in ("name", "modified", "tag")}
        assert last["version"] == version and last["begun"] < last["ended"]
        (arrived,) = (await there.ask("GET", "/transfers"))["transfers"]
        assert arrived["version"] == version
        for copy in (
            (await there.ask("GET", "/files"))["files"][0],
            await there.ask("GET", f"/files/{NAME}"),
        ):
            assert copy["source"] == {"peer": "lab-1", **version}
        with (there.data / NAME).open("ab") as file:
            file.write(b"more")
        assert (await there.ask("GET", f"/files/{NAME}"))["source"] is None


@pytest.mark.slow
async def test_an_order_says_what_the_copy_may_take_the_place_of(tmp_path):
    async with two(tmp_path) as (here, there):
        (there.data / "vm").mkdir()
        (there.data / NAME).write_bytes(b"newer")
        tag = (await there.ask("GET", f"/files/{NAME}"))["tag"]
        for guard in ({}, {"replaces": "nothing"}, {"replaces": "1-2-3"}):
            last = await here.to_the_end({**ORDER, **guard})
            assert (last["state"], last["code"]) == ("failed", "precondition"), guard
        assert (there.data / NAME).read_bytes() == b"newer"
        assert (await here.to_the_end({**ORDER, "replaces": tag}))["state"] == "done"


async def test_an_endpoint_that_answers_as_nobody_we_know_gets_not_a_byte_of_the_file(tmp_path):
    async with two(tmp_path) as (here, there):
        # The agent there still knows lab-1; only we have been told of other peers.
        here.write("lab-1", "lab-3", there.endpoint)
        await here.agent.reload(asked=True)
        for target in ({"peer": "lab-3"}, {"endpoint": there.endpoint}):
            order = {"path": "disk.img", "name": "disk.img", **target}
            last = await here.to_the_end(order)
            assert (last["state"], last["code"]) == ("failed", "unauthorised")
            assert "correct the endpoint" in last["error"]
        assert not (there.data / "disk.img").exists()
        assert (await there.ask("GET", "/transfers"))["transfers"] == []


async def test_a_running_agent_hears_what_its_store_keeps_from_now_on(tmp_path):
    region = Region(tmp_path, trustme.CA(), "lab-1", "lab-2", "127.0.0.1:9")
    async with region.alive():
        region.write("lab-1", "lab-2", "127.0.0.1:9", "history: {keepDaily: 3, keepWeekly: 2}\n")
        await region.agent.reload()
        assert told(region.data) == History(keep_daily=3, keep_weekly=2)


async def test_a_peer_that_is_no_longer_listed_is_told_so_and_sends_nothing(tmp_path):
    async with two(tmp_path) as (here, there):
        there.write("lab-2", "lab-9", "127.0.0.1:9")
        await there.agent.reload(asked=True)
        last = await here.to_the_end(ORDER)
        assert (last["state"], last["code"]) == ("failed", "unauthorised")


def config(most=4, **networking):
    amst = Amst(min_streams=1, max_streams=most)
    return AgentConfig(environment="lab", region="lab-1", amst=amst, networking=Networking(**networking))


@pytest.fixture
@asynccontextmanager
async def engine(tmp_path):
    """One that nobody listens to, with four streams."""
    engine = TransferEngine(config(), tmp_path, None)
    yield engine
    engine.incoming.close()


@pytest.fixture
def order(tmp_path):
    return TransferRequest(path=tmp_path / "disk.img", name="n", endpoint="127.0.0.1:9", names=frozenset())


async def test_a_transfer_that_is_cancelled_before_it_runs_ends_all_the_same(engine, order):
    order.path.write_bytes(b"x")
    outgoing = engine.send(order)
    assert outgoing.progress().elapsed == 0.0
    outgoing.cancel()
    assert (await outgoing.run()).state is State.CANCELLED


async def test_the_streams_of_all_transfers_stay_within_the_agents_and_come_back(engine, order):
    sent = [engine.send(order) for _ in range(4)]
    with pytest.raises(NotTakenError, match="all 4 streams"):
        engine.send(order)
    assert (await sent[0].run()).state is State.FAILED  # there is no file
    engine.send(order)


async def test_a_transfer_that_would_get_too_little_of_the_agents_rate_is_refused(engine, order):
    engine.configure(config(agent_rate_limit=1_500_000))
    for _ in range(2):
        engine.send(order)
    with pytest.raises(NotTakenError, match=r"1500000 bit/s .* 2 concurrent transfers; wait"):
        engine.send(order)


async def test_the_baselines_of_all_transfers_stay_within_what_an_agent_may_take(engine):
    assert SHARED.most == agent_memory.BASELINE_PAGES < MAX_PAGES


@pytest.mark.slow
async def test_all_transfers_of_an_agent_together_keep_to_its_rate(tmp_path):
    size, rate = 3_000_000, 32_000_000
    async with two(tmp_path) as (here, there):
        for name in ("a", "b", "c"):
            (here.data / name).write_bytes(random.Random(name).randbytes(size))
        here.write("lab-1", "lab-2", there.endpoint, f"networking: {{agentRateLimit: {rate}}}\n")
        await here.agent.reload(asked=True)
        begun = time.monotonic()
        orders = [{"path": name, "name": name, "peer": "lab-2"} for name in ("a", "b", "c")]
        ended = await asyncio.gather(*map(here.to_the_end, orders))
        seconds = time.monotonic() - begun
        assert [each["state"] for each in ended] == ["done"] * 3
        # The first one may have all of it until the others begin.
        assert 3 * size * 8 / seconds < 1.5 * rate


@pytest.mark.slow
async def test_the_next_agent_with_the_data_folder_goes_on_with_what_was_cut(tmp_path):
    authority = trustme.CA()
    there = Region(tmp_path, authority, "lab-2", "lab-1", "127.0.0.1:9")
    async with there.alive():
        here = Region(tmp_path, authority, "lab-1", "lab-2", there.endpoint)
        content = random.Random(1).randbytes(6 << 20)
        (here.data / "disk.img").write_bytes(content)
        here.write("lab-1", "lab-2", there.endpoint, "networking: {rateLimit: 16000000}\n")
        here.restart()
        async with here.alive():
            started = await here.ask("POST", "/transfers", json=ORDER)
            path = f"/transfers/{started['id']}"
            while (await here.ask("GET", path))["durable"] < 1 << 20:
                await asyncio.sleep(0.05)
        cut = here.agent.transfers.get(started["id"])
        here.restart()
        async with here.alive():
            while (last := await here.ask("GET", path)).get("state") != "done":
                await asyncio.sleep(0.05)
    assert cut is not None and cut.progress.code == "shutdown"
    assert last["resumed"] >= 1 << 20
    assert (there.data / "vm" / "disk.img").read_bytes() == content
