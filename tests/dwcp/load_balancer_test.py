"""Agents behind a balancer that picks one of them by chance for each connection."""

import asyncio
import json
import random
import signal
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from tests.dwcp.processes import Sending, send, start, until
from tests.dwcp.proxy import Proxy

MIB = 1 << 20


class Balancer(Proxy):
    def __init__(self, ports):
        self.ports = ports
        self.chance = random.Random(17)
        super().__init__(0)

    @property
    def target(self):
        return self.chance.choice(self.ports)

    @target.setter
    def target(self, port):
        pass


class Node:
    """A node agent of us-east-1. `store`: the port of the agent that keeps what arrives; itself if None."""

    def __init__(self, folder, tls, store):
        self.folder, self.tls, self.store, self.port = folder, tls, store, 0

    async def start(self):
        lines = ["environment: test", "region: us-east-1", "peers:", "- region: eu-west-1", "  endpoint: x:1"]
        self.folder.mkdir(exist_ok=True)
        (self.folder / "dwcp.yaml").write_text("\n".join(lines))
        self.process = await start(
            *("network", "--config", str(self.folder / "dwcp.yaml"), "--tls", str(self.tls)),
            *("--data", str(self.folder / "data"), "--log", "json", "--grace", "1"),
            *("--listen", f"127.0.0.1:{self.port}", "--admin", "127.0.0.1:0"),
            *(("--store", f"127.0.0.1:{self.store}") if self.store else ()),
            program="dwcp_runtime.cli.runtime",
        )
        while (line := json.loads(await self.process.stderr.readline()))["event"] != "serving":
            pass
        self.port = line["port"]
        self.log = asyncio.ensure_future(self.process.stderr.read())

    async def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        await self.process.wait()
        await self.log


@asynccontextmanager
async def region(folder, tls, agents):
    async with AsyncExitStack() as ends:
        store = Node(folder / "store", tls, None)
        await store.start()
        ends.push_async_callback(store.stop)
        nodes = [Node(folder / f"node-{n}", tls, store.port) for n in range(agents)]
        await asyncio.gather(*(node.start() for node in nodes))
        for node in nodes:
            ends.push_async_callback(node.stop)
        balancer = Balancer([node.port for node in nodes])
        running = asyncio.ensure_future(balancer.run())
        ends.callback(balancer.close)
        ends.callback(running.cancel)
        yield store, nodes, balancer


@pytest.mark.parametrize(
    "agents",
    [
        pytest.param(1, marks=pytest.mark.long(seconds=5)),
        pytest.param(3, marks=pytest.mark.long(seconds=8)),
        pytest.param(16, marks=pytest.mark.long(seconds=40)),
    ],
)
async def test_a_transfer_through_any_agents_costs_the_bytes_of_one(tmp_path, image, here, there, agents):
    source = image(24)
    async with region(tmp_path, there, agents) as (store, nodes, balancer):
        done = await send(source, balancer.port, "vm/disk.img", "--streams", "8-8", tls=here)
        assert (done.code, done.report["resent"]) == (0, 0), done.said
        assert balancer.up < 1.05 * source.stat().st_size
        before = balancer.up
        again = await send(source, balancer.port, "vm/disk.img", tls=here)
        assert again.code == 0, again.said
        assert balancer.up - before < MIB
    assert (store.folder / "data/vm/disk.img").read_bytes() == source.read_bytes()
    assert not any((node.folder / "data").exists() for node in nodes)


@pytest.mark.long(seconds=20)
async def test_a_transfer_outlives_a_roll_out_of_all_agents_and_of_the_store(tmp_path, image, here, there):
    source = image(24)
    async with region(tmp_path, there, 2) as (store, nodes, balancer):
        sending = await Sending.start(
            source, balancer.port, "disk.img", "--rate", "50M", "--level", "0", tls=here
        )
        for turn, node in enumerate([*nodes, store], 1):
            await until(lambda turn=turn: balancer.up > turn * 5 * MIB, "bytes of the sender")
            await node.stop()
            await node.start()
        done = await sending.outcome()
        assert done.code == 0, done.said
        assert balancer.up < 1.5 * source.stat().st_size
    assert (store.folder / "data/disk.img").read_bytes() == source.read_bytes()
