"""Test the API's listeners: startup, shutdown and connection limits."""

import asyncio
import socket
from contextlib import suppress

import pytest
import trustme
from yarl import URL

from dwcp_runtime.consensus.api import routes
from dwcp_runtime.consensus.api.access_control import AccessControl
from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.process import http_port, tls_context
from tests.fakes.consensus_agent import FakeAgent
from tests.fakes.consensus_api import serving

UNREACHABLE_ETCD = "http://127.0.0.1:1"


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


async def test_neither_port_stays_open_if_one_is_in_use():
    async with serving(UNREACHABLE_ETCD) as client:
        ports = client.port, URL(client.metrics).port
        assert all(is_listening(port) for port in ports)
        second = HttpApi(client.agent)
        with socket.create_server(("127.0.0.1", 0)) as free:
            number = free.getsockname()[1]
        with pytest.raises(OSError, match="in use"):
            await second.open("127.0.0.1", number, ports[1])
        assert not is_listening(number)
        await client.server.close()
        assert not any(is_listening(port) for port in ports)


async def test_tls_port_closes_despite_stalled_handshakes(tmp_path):
    issuer, ca = trustme.CA(), trustme.CA()
    issued = issuer.issue_cert("member.example")
    (tmp_path / "tls.key").write_bytes(issued.private_key_pem.bytes())
    (tmp_path / "tls.crt").write_bytes(issued.cert_chain_pems[0].bytes())
    (tmp_path / "ca.crt").write_bytes(ca.cert_pem.bytes())
    async with EtcdClient(UNREACHABLE_ETCD) as client:
        api = HttpApi(FakeAgent(client))
        port, _ = await api.open("127.0.0.1", 0, 0, lambda: tls_context.load(tmp_path).server)
        silent, stalled = [await asyncio.open_connection("127.0.0.1", port) for _ in range(2)]
        stalled[1].write(b"\x16\x03\x01")
        await asyncio.sleep(0.1)
        async with asyncio.timeout(5):
            await api.close()
            assert not is_listening(port)
            for reader, _ in (silent, stalled):
                with suppress(ConnectionError):
                    assert await reader.read() == b""


async def test_idle_connection_is_closed(monkeypatch):
    monkeypatch.setattr("dwcp_runtime.process.http_port.IDLE_TIMEOUT_SECONDS", 0.1)
    async with serving(UNREACHABLE_ETCD) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        async with asyncio.timeout(5):
            assert await reader.read() == b""
        writer.close()


PARTIAL_REQUEST = b"POST /v1/members HTTP/1.1\r\nHost: x\r\nContent-Length: 500\r\n\r\n{"
COMPLETE_REQUEST = b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"


@pytest.mark.parametrize("sent", [b"", b"GET /li", PARTIAL_REQUEST, COMPLETE_REQUEST])
@pytest.mark.parametrize("name", ["api", "metrics"])
async def test_probes_and_scrapes_are_served_despite_many_idle_connections(monkeypatch, name, sent):
    monkeypatch.setattr(http_port, "MAX_CONNECTIONS", 20)
    monkeypatch.setattr(routes, "MAX_UNAUTHENTICATED", 20)
    monkeypatch.setattr(http_port, "EVICTION_GRACE_SECONDS", 0.1)
    async with serving(UNREACHABLE_ETCD) as client:
        url = URL(f"{client.base}/livez" if name == "api" else client.metrics)
        idle_clients = []
        for _ in range(100):
            idle_clients.append((await asyncio.open_connection("127.0.0.1", url.port))[1])
            idle_clients[-1].write(sent)
        await asyncio.sleep(0.2)
        async with client.session.get(url) as response:
            assert response.status == 200
        handlers = [each for port in client.server._ports for each in port._runner.server.connections]
        assert sum(each.transport is not None for each in handlers) <= 20, "others need descriptors, too"
        for writer in idle_clients:
            writer.close()


async def test_unauthenticated_connections_never_evict_an_authenticated_one(monkeypatch, tmp_path):
    monkeypatch.setattr(routes, "MAX_UNAUTHENTICATED", 20)
    monkeypatch.setattr(http_port, "EVICTION_GRACE_SECONDS", 0.0)
    ca = trustme.CA()
    issued = ca.issue_cert("member.example")
    (tmp_path / "tls.key").write_bytes(issued.private_key_pem.bytes())
    (tmp_path / "tls.crt").write_bytes(issued.cert_chain_pems[0].bytes())
    (tmp_path / "ca.crt").write_bytes(ca.cert_pem.bytes())
    contexts = tls_context.load(tmp_path)
    async with EtcdClient(UNREACHABLE_ETCD) as client:
        api = HttpApi(FakeAgent(client), access=AccessControl(require_certificates=True))
        port, _ = await api.open("127.0.0.1", 0, 0, lambda: contexts.server)
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=contexts.client)
        for _ in range(2):
            writer.write(COMPLETE_REQUEST)
            async with asyncio.timeout(5):
                assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
                await reader.readuntil(b"}\n")
            idle_clients = [(await asyncio.open_connection("127.0.0.1", port))[1] for _ in range(50)]
        for each in (*idle_clients, writer):
            each.close()
        await api.close()


async def test_connection_closes_soon_if_the_body_is_incomplete_after_the_response():
    async with serving(UNREACHABLE_ETCD) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        writer.write(b"POST /nowhere HTTP/1.1\r\nHost: x\r\nContent-Length: 500\r\n\r\n{")
        async with asyncio.timeout(5):
            assert (await reader.read()).startswith(b"HTTP/1.1 404")
        writer.close()


async def test_shutdown_completes_requests_in_progress():
    started, resume = asyncio.Event(), asyncio.Event()

    async def want_voters(_voters):
        started.set()
        await resume.wait()

    async with serving(UNREACHABLE_ETCD) as client:
        client.agent.set_desired_voters = want_voters
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        writer.write(b'POST /v1/members HTTP/1.1\r\nHost: x\r\nContent-Length: 13\r\n\r\n{"voters": 5}')
        await started.wait()
        closing = asyncio.create_task(client.server.close())
        await asyncio.sleep(0.05)
        resume.set()
        assert await reader.readline() == b"HTTP/1.1 202 Accepted\r\n"
        await closing
        writer.close()
