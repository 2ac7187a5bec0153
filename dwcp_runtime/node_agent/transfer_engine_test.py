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
from dwcp_runtime.node_agent.transfer_engine import TransferEngine, TransferNotAcceptedError
from dwcp_runtime.node_agent.transfer_request import TransferRequest
from dwcp_runtime.transport.progress import State
from dwcp_runtime.vms.recovery_points.retention import effective_policy
from tests.fakes.transfer_agent import LOOPBACK, admin_request, metric, running_agent, write_certificate

CONTENT = bytes(range(256)) * 4096 * 3 + bytes(1 << 20) + b"end"
NAME = "vm/disk.img"
REQUEST = {"path": "disk.img", "name": NAME, "peer": "lab-2"}


class Region:
    """A real agent with its own certificate, data directory and ports."""

    def __init__(self, root, ca, name, peer, endpoint):
        self.data = root / name
        self.data.mkdir()
        self.config = root / f"{name}.yaml"
        self.write_config(name, peer, endpoint)
        tls = write_certificate(ca, root / f"{name}-tls", f"{name}.lab.dwcp.novacron.io")
        self.options = AgentOptions(
            config=self.config, listen=LOOPBACK, admin=LOOPBACK, tls=tls, data=self.data, grace=60.0
        )
        self.restart()

    def restart(self):
        """Replace the stopped agent with a new one."""
        self.agent = Agent(self.options, load_config(self.config))

    def write_config(self, name, peer, endpoint, extra=""):
        text = f"environment: lab\nregion: {name}\npeers:\n- {{region: {peer}, endpoint: '{endpoint}'}}\n"
        self.config.write_text(text + extra)

    @asynccontextmanager
    async def alive(self):
        async with running_agent(self.agent):
            self.endpoint = f"127.0.0.1:{self.agent.dwcp_port.port}"
            yield

    async def request(self, method, path, **options):
        return (await admin_request(self.agent.admin.port, method, path, **options))[1]

    async def run_transfer(self, body):
        started = await self.request("POST", "/transfers", json=body)
        assert "id" in started, started
        text = await self.request("GET", f"/transfers/{started['id']}/events")
        last_event: dict[str, Any] = json.loads(text.strip().rpartition("data: ")[2])
        return last_event


@asynccontextmanager
async def two_regions(root):
    ca = trustme.CA()
    target = Region(root, ca, "lab-2", "lab-1", "127.0.0.1:9")
    async with target.alive():
        source = Region(root, ca, "lab-1", "lab-2", target.endpoint)
        (source.data / "disk.img").write_bytes(CONTENT)
        async with source.alive():
            yield source, target


async def test_file_is_transferred_between_agents_and_reported_by_both(tmp_path):
    async with two_regions(tmp_path) as (source, target):
        last = await source.run_transfer(REQUEST)
        assert (last["state"], last["durable"], last["error"]) == ("done", len(CONTENT), None)
        assert (target.data / "vm" / "disk.img").read_bytes() == CONTENT
        (arrived,) = (await target.request("GET", "/transfers"))["transfers"]
        assert (arrived["direction"], arrived["state"], arrived["peer"]) == ("in", "done", "lab-1")
        for region, direction, peer in ((source, "out", "lab-2"), (target, "in", "lab-1")):
            text = await region.request("GET", "/metrics")
            series = f'{contract.TRANSFERS.name}{{code="",direction="{direction}",outcome="done"}}'
            assert metric(text, series) == 1
            labels = f'{{direction="{direction}",peer="{peer}"}}'
            assert metric(text, contract.FILE_BYTES.name + labels) == len(CONTENT)


@pytest.mark.slow
async def test_received_file_reports_its_source_version_until_it_is_modified(tmp_path):
    async with two_regions(tmp_path) as (source, target):
        (original,) = (await source.request("GET", "/files"))["files"]
        assert original["source"] is None
        last = await source.run_transfer(REQUEST)
        version = {key: original[key] for key in ("name", "modified", "tag")}
        assert last["version"] == version and last["begun"] < last["ended"]
        (arrived,) = (await target.request("GET", "/transfers"))["transfers"]
        assert arrived["version"] == version
        for replica in (
            (await target.request("GET", "/files"))["files"][0],
            await target.request("GET", f"/files/{NAME}"),
        ):
            assert replica["source"] == {"peer": "lab-1", **version}
        with (target.data / NAME).open("ab") as file:
            file.write(b"more")
        assert (await target.request("GET", f"/files/{NAME}"))["source"] is None


@pytest.mark.slow
async def test_replaces_precondition_protects_existing_file(tmp_path):
    async with two_regions(tmp_path) as (source, target):
        (target.data / "vm").mkdir()
        (target.data / NAME).write_bytes(b"newer")
        tag = (await target.request("GET", f"/files/{NAME}"))["tag"]
        for guard in ({}, {"replaces": "nothing"}, {"replaces": "1-2-3"}):
            last = await source.run_transfer({**REQUEST, **guard})
            assert (last["state"], last["code"]) == ("failed", "precondition"), guard
        assert (target.data / NAME).read_bytes() == b"newer"
        assert (await source.run_transfer({**REQUEST, "replaces": tag}))["state"] == "done"


async def test_nothing_is_sent_to_endpoint_with_unexpected_certificate(tmp_path):
    async with two_regions(tmp_path) as (source, target):
        # The target still allows lab-1. Only the source's peer list changes.
        source.write_config("lab-1", "lab-3", target.endpoint)
        await source.agent.reload(force=True)
        for destination in ({"peer": "lab-3"}, {"endpoint": target.endpoint}):
            body = {"path": "disk.img", "name": "disk.img", **destination}
            last = await source.run_transfer(body)
            assert (last["state"], last["code"]) == ("failed", "unauthorised")
            assert "correct the endpoint" in last["error"]
        assert not (target.data / "disk.img").exists()
        assert (await target.request("GET", "/transfers"))["transfers"] == []


async def test_config_reload_updates_retention_policy(tmp_path):
    region = Region(tmp_path, trustme.CA(), "lab-1", "lab-2", "127.0.0.1:9")
    async with region.alive():
        region.write_config("lab-1", "lab-2", "127.0.0.1:9", "history: {keepDaily: 3, keepWeekly: 2}\n")
        await region.agent.reload()
        assert effective_policy(region.data) == History(keep_daily=3, keep_weekly=2)


async def test_removed_peer_is_rejected_as_unauthorised(tmp_path):
    async with two_regions(tmp_path) as (source, target):
        target.write_config("lab-2", "lab-9", "127.0.0.1:9")
        await target.agent.reload(force=True)
        last = await source.run_transfer(REQUEST)
        assert (last["state"], last["code"]) == ("failed", "unauthorised")


def config(max_streams=4, **networking):
    amst = Amst(min_streams=1, max_streams=max_streams)
    return AgentConfig(environment="lab", region="lab-1", amst=amst, networking=Networking(**networking))


@pytest.fixture
@asynccontextmanager
async def engine(tmp_path):
    """An engine with four streams and no listening port."""
    engine = TransferEngine(config(), tmp_path, None)
    yield engine
    engine.incoming.close()


@pytest.fixture
def transfer_request(tmp_path):
    return TransferRequest(path=tmp_path / "disk.img", name="n", endpoint="127.0.0.1:9", names=frozenset())


async def test_transfer_cancelled_before_run_finishes_as_cancelled(engine, transfer_request):
    transfer_request.path.write_bytes(b"x")
    outgoing = engine.send(transfer_request)
    assert outgoing.progress().elapsed == 0.0
    outgoing.cancel()
    assert (await outgoing.run()).state is State.CANCELLED


async def test_stream_limit_rejects_extra_transfer_until_one_finishes(engine, transfer_request):
    sent = [engine.send(transfer_request) for _ in range(4)]
    with pytest.raises(TransferNotAcceptedError, match="all 4 streams"):
        engine.send(transfer_request)
    assert (await sent[0].run()).state is State.FAILED  # there is no file
    engine.send(transfer_request)


async def test_transfer_is_rejected_if_its_bandwidth_share_would_be_too_small(engine, transfer_request):
    engine.configure(config(agent_rate_limit=1_500_000))
    for _ in range(2):
        engine.send(transfer_request)
    with pytest.raises(TransferNotAcceptedError, match=r"1500000 bit/s .* 2 concurrent transfers; wait"):
        engine.send(transfer_request)


async def test_engine_limits_baseline_indexes_to_agent_memory_budget(engine):
    assert SHARED.max_pages == agent_memory.BASELINE_PAGES < MAX_PAGES


@pytest.mark.slow
async def test_concurrent_transfers_share_agent_rate_limit(tmp_path):
    size, rate = 3_000_000, 32_000_000
    async with two_regions(tmp_path) as (source, target):
        for name in ("a", "b", "c"):
            (source.data / name).write_bytes(random.Random(name).randbytes(size))
        source.write_config("lab-1", "lab-2", target.endpoint, f"networking: {{agentRateLimit: {rate}}}\n")
        await source.agent.reload(force=True)
        started_at = time.monotonic()
        bodies = [{"path": name, "name": name, "peer": "lab-2"} for name in ("a", "b", "c")]
        ended = await asyncio.gather(*map(source.run_transfer, bodies))
        seconds = time.monotonic() - started_at
        assert [each["state"] for each in ended] == ["done"] * 3
        # The first transfer may use the whole limit until the others start.
        assert 3 * size * 8 / seconds < 1.5 * rate


@pytest.mark.slow
async def test_restarted_agent_resumes_interrupted_transfer(tmp_path):
    ca = trustme.CA()
    target = Region(tmp_path, ca, "lab-2", "lab-1", "127.0.0.1:9")
    async with target.alive():
        source = Region(tmp_path, ca, "lab-1", "lab-2", target.endpoint)
        content = random.Random(1).randbytes(6 << 20)
        (source.data / "disk.img").write_bytes(content)
        source.write_config("lab-1", "lab-2", target.endpoint, "networking: {rateLimit: 16000000}\n")
        source.restart()
        async with source.alive():
            started = await source.request("POST", "/transfers", json=REQUEST)
            path = f"/transfers/{started['id']}"
            while (await source.request("GET", path))["durable"] < 1 << 20:
                await asyncio.sleep(0.05)
        interrupted = source.agent.transfers.get(started["id"])
        source.restart()
        async with source.alive():
            while (last := await source.request("GET", path)).get("state") != "done":
                await asyncio.sleep(0.05)
    assert interrupted is not None and interrupted.progress.code == "shutdown"
    assert last["resumed"] >= 1 << 20
    assert (target.data / "vm" / "disk.img").read_bytes() == content
