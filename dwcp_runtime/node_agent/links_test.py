import asyncio
from pathlib import Path

import pytest
import trustme

from charts_py.contract.settings.dwcp import AgentConfig, Peer
from dwcp_runtime.node_agent.links import PathMtu, Reachability, describe_links, path_mtu, probe_peer
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.node_agent.transfer_stats import TransferStats
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.progress import Progress, State
from tests.fakes.transfer_agent import write_certificate

PEERS = Peers.from_config(
    AgentConfig(
        environment="lab",
        region="lab-1",
        peers=(Peer(region="lab-2", endpoint="two:8888"), Peer(region="lab-3", endpoint="three:8888")),
    )
)


def running(name, **values):
    defaults = {"name": name, "direction": "out", "peer": "two:8888", "state": State.RUNNING}
    return name, Progress(transfer=name, **defaults, **values)  # type: ignore[arg-type]


def test_link_aggregates_only_its_own_transfers():
    stats = TransferStats(regions={"two:8888": "lab-2"})
    stats.observe(
        0.0, [running("a", streams=2, rtt=0.1, segments=100, retransmits=1), running("b", streams=3)]
    )
    paths = {"lab-2": PathMtu(endpoint="two:8888", mtu=1400)}
    two, three = describe_links(PEERS, paths, {"lab-2": Reachability(rtt=0.08)}, stats, 9000)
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


async def test_probe_reports_rtt_for_valid_peer_and_reason_for_other_endpoints(tmp_path):
    ca = trustme.CA()
    local = load(write_certificate(ca, tmp_path / "own", "lab-1.lab.dwcp.novacron.io"))
    peer = load(write_certificate(ca, tmp_path / "theirs", "lab-2.lab.dwcp.novacron.io"))
    untrusted = load(write_certificate(trustme.CA(), tmp_path / "strange", "lab-2.lab.dwcp.novacron.io"))

    async def close_connection(_reader, writer):
        writer.close()

    async def probe(contexts, expected="lab-2.lab.dwcp.novacron.io"):
        async with await asyncio.start_server(
            close_connection, "127.0.0.1", 0, ssl=contexts.server
        ) as server:
            port = server.sockets[0].getsockname()[1]
            return await probe_peer(f"127.0.0.1:{port}", local, [expected]), port

    result, port = await probe(peer)
    assert result.reason is None
    assert result.rtt == pytest.approx(0.0, abs=0.5)
    other, _ = await probe(peer, "lab-3.lab.dwcp.novacron.io")
    assert "lab-3" in other.reason
    untrusted_result, _ = await probe(untrusted)
    assert "certificate" in untrusted_result.reason
    assert "cannot be reached" in (await probe_peer(f"127.0.0.1:{port}", local, [])).reason


LOOPBACK = Path("/sys/class/net/lo/mtu")
MAX_IP_PACKET_BYTES = 65535


@pytest.mark.skipif(not LOOPBACK.exists(), reason="needs Linux' view of its interfaces")
async def test_loopback_path_mtu_equals_interface_mtu():
    expected_mtu = min(int(LOOPBACK.read_text()), MAX_IP_PACKET_BYTES)
    assert await path_mtu("127.0.0.1:9") == PathMtu(endpoint="127.0.0.1:9", mtu=expected_mtu)


@pytest.mark.parametrize("endpoint", ["a..b:1", "x" * 300 + ":1"])
async def test_unresolvable_endpoint_has_no_mtu_and_a_reason(endpoint):
    result = await path_mtu(endpoint)
    assert result.mtu is None
    assert result.reason
