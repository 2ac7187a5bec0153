import asyncio

import trustme

from dwcp_runtime.node_agent.config import parse_config
from dwcp_runtime.node_agent.dwcp_port import open_port
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.vms.recovery_points.identity import Owner
from tests.fakes.transfer_agent import LOOPBACK, issue
from tests.fakes.transfer_engine import FakeIncoming


async def test_a_host_that_runs_vms_may_bring_copies_of_them_and_nothing_else(tmp_path):
    authority, incoming = trustme.CA(), FakeIncoming()
    own, host = (load(issue(authority, tmp_path / name, name)) for name in ("lab-1.example", "kvm-1.example"))
    hosts = ("kvm-1.example", "kvm-2.example", "kvm-3.example")
    together = f"[[{hosts[0]}, {hosts[1]}]]"
    text = f"{{environment: lab, region: lab-1, hosts: [{', '.join(hosts)}], together: {together}}}"
    config = parse_config(text.encode(), "dwcp.yaml")
    peers = Peers.of(config)
    gate = await open_port(LOOPBACK, contexts=lambda: own, peers=lambda: peers, incoming=incoming)
    reader, writer = await asyncio.open_connection("127.0.0.1", gate.port, ssl=host.client)
    assert await reader.readline() == b"kvm-1.example\n"
    assert incoming.served == ["kvm-1.example with points only"]
    owner = Owner(name=hosts[0], names=frozenset(hosts[:2]), others=frozenset(hosts[2:]))
    assert incoming.owners == [owner]
    writer.close()
    await gate.close()
