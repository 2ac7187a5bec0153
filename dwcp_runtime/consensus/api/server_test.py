import asyncio
import socket
from contextlib import suppress

import pytest
import trustme
from yarl import URL

from dwcp_runtime.consensus.api import routes
from dwcp_runtime.consensus.api.access_control import Guard
from dwcp_runtime.consensus.api.routes import HttpApi
from dwcp_runtime.consensus.etcd.client import EtcdClient
from dwcp_runtime.process import http_port, tls_context
from tests.fakes.consensus_agent import Agent
from tests.fakes.consensus_api import serving

NOBODY = "http://127.0.0.1:1"


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


async def test_where_one_port_cannot_be_had_neither_stays_open():
    async with serving(NOBODY) as client:
        ports = client.port, URL(client.metrics).port
        assert all(listens(port) for port in ports)
        second = HttpApi(client.agent)
        with socket.create_server(("127.0.0.1", 0)) as free:
            number = free.getsockname()[1]
        with pytest.raises(OSError, match="in use"):
            await second.open("127.0.0.1", number, ports[1])
        assert not listens(number)
        await client.server.close()
        assert not any(listens(port) for port in ports)


async def test_a_port_with_certificates_closes_under_clients_that_say_nothing(tmp_path):
    made, authority = trustme.CA(), trustme.CA()
    issued = made.issue_cert("member.example")
    (tmp_path / "tls.key").write_bytes(issued.private_key_pem.bytes())
    (tmp_path / "tls.crt").write_bytes(issued.cert_chain_pems[0].bytes())
    (tmp_path / "ca.crt").write_bytes(authority.cert_pem.bytes())
    async with EtcdClient(NOBODY) as client:
        served = HttpApi(Agent(client))
        port, _ = await served.open("127.0.0.1", 0, 0, lambda: tls_context.load(tmp_path).server)
        silent, begun = [await asyncio.open_connection("127.0.0.1", port) for _ in range(2)]
        begun[1].write(b"\x16\x03\x01")
        await asyncio.sleep(0.1)
        async with asyncio.timeout(5):
            await served.close()
            assert not listens(port)
            for reader, _ in (silent, begun):
                with suppress(ConnectionError):
                    assert await reader.read() == b""


async def test_a_connection_that_says_nothing_is_closed(monkeypatch):
    monkeypatch.setattr("dwcp_runtime.process.http_port.KEEP_SECONDS", 0.1)
    async with serving(NOBODY) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        async with asyncio.timeout(5):
            assert await reader.read() == b""
        writer.close()


HALF = b"POST /v1/members HTTP/1.1\r\nHost: x\r\nContent-Length: 500\r\n\r\n{"
WHOLE = b"GET /livez HTTP/1.1\r\nHost: x\r\n\r\n"


@pytest.mark.parametrize("said", [b"", b"GET /li", HALF, WHOLE])
@pytest.mark.parametrize("name", ["api", "metrics"])
async def test_however_many_stay_a_probe_and_prometheus_are_served(monkeypatch, name, said):
    monkeypatch.setattr(http_port, "MOST_CONNECTIONS", 20)
    monkeypatch.setattr(routes, "MOST_STRANGERS", 20)
    monkeypatch.setattr(http_port, "PATIENCE_SECONDS", 0.1)
    async with serving(NOBODY) as client:
        url = URL(f"{client.base}/livez" if name == "api" else client.metrics)
        crowd = []
        for _ in range(100):
            crowd.append((await asyncio.open_connection("127.0.0.1", url.port))[1])
            crowd[-1].write(said)
        await asyncio.sleep(0.2)
        async with client.session.get(url) as answer:
            assert answer.status == 200
        handlers = [each for port in client.server._ports for each in port._runner.server.connections]
        assert sum(each.transport is not None for each in handlers) <= 20, "others need descriptors, too"
        for writer in crowd:
            writer.close()


async def test_no_crowd_ends_the_connection_of_a_client_with_a_certificate(monkeypatch, tmp_path):
    monkeypatch.setattr(routes, "MOST_STRANGERS", 20)
    monkeypatch.setattr(http_port, "PATIENCE_SECONDS", 0.0)
    authority = trustme.CA()
    issued = authority.issue_cert("member.example")
    (tmp_path / "tls.key").write_bytes(issued.private_key_pem.bytes())
    (tmp_path / "tls.crt").write_bytes(issued.cert_chain_pems[0].bytes())
    (tmp_path / "ca.crt").write_bytes(authority.cert_pem.bytes())
    contexts = tls_context.load(tmp_path)
    async with EtcdClient(NOBODY) as client:
        served = HttpApi(Agent(client), guard=Guard(certificates=True))
        port, _ = await served.open("127.0.0.1", 0, 0, lambda: contexts.server)
        reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=contexts.client)
        for _ in range(2):
            writer.write(WHOLE)
            async with asyncio.timeout(5):
                assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
                await reader.readuntil(b"}\n")
            crowd = [(await asyncio.open_connection("127.0.0.1", port))[1] for _ in range(50)]
        for each in (*crowd, writer):
            each.close()
        await served.close()


async def test_a_body_that_goes_on_after_the_answer_is_soon_read_no_more():
    async with serving(NOBODY) as client:
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        writer.write(b"POST /nowhere HTTP/1.1\r\nHost: x\r\nContent-Length: 500\r\n\r\n{")
        async with asyncio.timeout(5):
            assert (await reader.read()).startswith(b"HTTP/1.1 404")
        writer.close()


async def test_at_the_end_what_is_under_way_is_answered():
    asked, goes_on = asyncio.Event(), asyncio.Event()

    async def want_voters(_voters):
        asked.set()
        await goes_on.wait()

    async with serving(NOBODY) as client:
        client.agent.want_voters = want_voters
        reader, writer = await asyncio.open_connection("127.0.0.1", client.port)
        writer.write(b'POST /v1/members HTTP/1.1\r\nHost: x\r\nContent-Length: 13\r\n\r\n{"voters": 5}')
        await asked.wait()
        closing = asyncio.create_task(client.server.close())
        await asyncio.sleep(0.05)
        goes_on.set()
        assert await reader.readline() == b"HTTP/1.1 202 Accepted\r\n"
        await closing
        writer.close()
