import asyncio

import trustme

from dwcp_runtime.node_agent.config import parse_config
from dwcp_runtime.node_agent.dwcp_port import open_port
from dwcp_runtime.node_agent.peers import Peers
from dwcp_runtime.process.tls_context import load
from dwcp_runtime.vms.recovery_points.identity import Owner
from tests.fakes.transfer_agent import LOOPBACK, write_certificate
from tests.fakes.transfer_engine import FakeIncoming


async def test_hypervisor_host_may_send_only_recovery_points(tmp_path):
    ca, incoming = trustme.CA(), FakeIncoming()
    local, host = (
        load(write_certificate(ca, tmp_path / name, name)) for name in ("lab-1.example", "kvm-1.example")
    )
    hosts = ("kvm-1.example", "kvm-2.example", "kvm-3.example")
    together = f"[[{hosts[0]}, {hosts[1]}]]"
    text = f"{{environment: lab, region: lab-1, hosts: [{', '.join(hosts)}], together: {together}}}"
    config = parse_config(text.encode(), "dwcp.yaml")
    peers = Peers.from_config(config)
    listener = await open_port(LOOPBACK, contexts=lambda: local, peers=lambda: peers, incoming=incoming)
    reader, writer = await asyncio.open_connection("127.0.0.1", listener.port, ssl=host.client)
    assert await reader.readline() == b"kvm-1.example\n"
    assert incoming.served == ["kvm-1.example with points only"]
    owner = Owner(name=hosts[0], names=frozenset(hosts[:2]), others=frozenset(hosts[2:]))
    assert incoming.owners == [owner]
    writer.close()
    await listener.close()
