import asyncio
from pathlib import Path

import pytest
import trustme

from charts_py.contract.settings.dwcp import AgentConfig, Peer
from dwcp_runtime.node_agent.links import PathMtu, Reach, links, path_mtu, reach
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.transfer_stats import Ledger
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.progress import Progress, State
from tests.fakes.transfer_agent import issue

PEERS = Peers.of(
    AgentConfig(
        environment="lab",
        region="lab-1",
        peers=(Peer(region="lab-2", endpoint="two:8888"), Peer(region="lab-3", endpoint="three:8888")),
    )
)


def running(name, **values):
    given = {"name": name, "direction": "out", "peer": "two:8888", "state": State.RUNNING}
    return name, Progress(transfer=name, **given, **values)  # type: ignore[arg-type]


def test_a_link_sums_up_what_runs_over_it_and_no_other():
    ledger = Ledger(regions={"two:8888": "lab-2"})
    ledger.observe(
        0.0, [running("a", streams=2, rtt=0.1, segments=100, retransmits=1), running("b", streams=3)]
    )
    paths = {"lab-2": PathMtu(endpoint="two:8888", mtu=1400)}
    two, three = links(PEERS, paths, {"lab-2": Reach(rtt=0.08)}, ledger, 9000)
    assert two == {
        "region": "lab-2",
        "endpoint": "two:8888",
        "certificate_name": "lab-2.lab.dwcp.novacron.io",
        "transfers": 2,
        "streams": 5,
        "rtt": 0.1,
        "loss": 0.01,
        "reached": True,
        "reached_reason": None,
        "path_rtt": 0.08,
        "path_mtu": 1400,
        "path_mtu_reason": None,
        "configured_mtu": 9000,
    }
    assert (three["transfers"], three["rtt"], three["loss"], three["path_mtu"]) == (0, None, None, None)
    assert (three["reached"], three["reached_reason"]) == (None, "not tried")
    assert three["path_mtu_reason"] == "not measured yet"


async def test_a_peer_that_answers_is_reached_within_a_round_trip_and_another_one_says_why_not(tmp_path):
    authority = trustme.CA()
    own = load(issue(authority, tmp_path / "own", "lab-1.lab.dwcp.novacron.io"))
    theirs = load(issue(authority, tmp_path / "theirs", "lab-2.lab.dwcp.novacron.io"))
    strange = load(issue(trustme.CA(), tmp_path / "strange", "lab-2.lab.dwcp.novacron.io"))

    async def answer(_reader, writer):
        writer.close()

    async def tried(contexts, expected="lab-2.lab.dwcp.novacron.io"):
        async with await asyncio.start_server(answer, "127.0.0.1", 0, ssl=contexts.server) as server:
            port = server.sockets[0].getsockname()[1]
            return await reach(f"127.0.0.1:{port}", own, [expected]), port

    found, port = await tried(theirs)
    assert found.reason is None
    assert found.rtt == pytest.approx(0.0, abs=0.5)
    other, _ = await tried(theirs, "lab-3.lab.dwcp.novacron.io")
    assert "lab-3" in other.reason
    stranger, _ = await tried(strange)
    assert "certificate" in stranger.reason
    assert "cannot be reached" in (await reach(f"127.0.0.1:{port}", own, [])).reason


LOOPBACK = Path("/sys/class/net/lo/mtu")
IP_LONGEST = 65535


@pytest.mark.skipif(not LOOPBACK.exists(), reason="needs Linux' view of its interfaces")
async def test_the_path_over_loopback_is_as_wide_as_the_interface():
    widest = min(int(LOOPBACK.read_text()), IP_LONGEST)
    assert await path_mtu("127.0.0.1:9") == PathMtu(endpoint="127.0.0.1:9", mtu=widest)


@pytest.mark.parametrize("endpoint", ["a..b:1", "x" * 300 + ":1"])
async def test_an_endpoint_that_leads_nowhere_is_told_with_a_reason(endpoint):
    found = await path_mtu(endpoint)
    assert found.mtu is None
    assert found.reason
