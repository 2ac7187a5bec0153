import asyncio
import json
import tomllib
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web

from dwcp_runtime.api.http import connection
from dwcp_runtime.api.http.connection import Server


async def echo(request):
    if request.path == "/closed":
        return web.Response(status=401)
    if "Authorization" in request.headers:
        # Act as the middleware does for a valid token.
        request.protocol.mark_authenticated()
    return web.Response(body=await request.read())


@pytest.fixture
@asynccontextmanager
async def port():
    """The port of an echo server."""
    server = Server(echo)
    listening = await asyncio.get_running_loop().create_server(server, "127.0.0.1", 0)
    yield listening.sockets[0].getsockname()[1]
    listening.close()
    await server.shutdown(1)


async def exchange(port, *parts):
    """Send `parts`, and return all that the server sends until it closes the connection."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    for part in parts:
        writer.write(part)
    try:
        return await reader.read()
    finally:
        writer.close()


@pytest.mark.parametrize("start", [b"", b"GET / HTTP/1.1\r\nHost: x\r\n"])
async def test_connection_is_closed_if_the_request_head_times_out(start, monkeypatch, port):
    monkeypatch.setattr(connection, "HEAD_TIMEOUT_SECONDS", 0.5)
    assert await exchange(port, start) == b""


async def test_head_timeout_does_not_apply_between_requests(monkeypatch, port):
    monkeypatch.setattr(connection, "HEAD_TIMEOUT_SECONDS", 0.5)
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    for _ in range(2):
        writer.write(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
        assert b"200 OK" in await reader.readuntil(b"\r\n\r\n")
        await asyncio.sleep(0.7)
    writer.close()


async def test_oversized_head_gets_431_with_the_limit(port):
    response = await exchange(port, b"GET / HTTP/1.1\r\nHost: x\r\n", b"X: " + b"x" * (33 << 10))
    head, _, body = response.partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.0 431 ")
    assert json.loads(body)["allowed"] == "at most 32768 bytes"


@pytest.mark.parametrize(("headers", "status"), [(30, b"200"), (60, b"431")])
async def test_head_size_limit_applies_to_a_head_that_arrives_in_one_piece(headers, status, port):
    fields = b"".join(b"X-%d: %s\r\n" % (each, b"x" * 1000) for each in range(headers))
    response = await exchange(port, b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n" + fields + b"\r\n")
    assert response.split()[1] == status


async def test_private_aiohttp_attributes_have_the_meaning_that_connection_relies_on():
    observed = []

    async def inspect(request):
        handler = request.protocol
        observed.append(
            (handler._request_count, handler._request_in_progress, handler._task_handler is request.task)
        )
        return web.Response()

    server, reader, writer = await start_shutdown_during_request(
        inspect, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n" * 2
    )
    # Both requests have finished by now, and only `shutdown` closes the socket.
    await server.shutdown(1)
    await reader.read()
    writer.close()
    # The count includes the pipelined request that still waits for the handler.
    assert observed[0] == (2, True, True)


def test_project_allows_only_the_installed_minor_version_of_aiohttp():
    project = tomllib.loads((Path(__file__).parents[3] / "pyproject.toml").read_text())
    major, minor = map(int, aiohttp.__version__.split(".")[:2])
    assert f"aiohttp>={major}.{minor},<{major}.{minor + 1}" in project["project"]["dependencies"]


async def test_invalid_http_gets_a_json_error(port):
    response = await exchange(port, b"hello\r\n\r\n")
    assert response.startswith(b"HTTP/1.0 400 ")
    assert b'"error":"this is not a valid HTTP request"' in response


@pytest.mark.parametrize("separately", [False, True])
async def test_body_is_received_despite_an_h2c_upgrade_header(separately, port):
    head = b"POST / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n"
    sized = head + b"Content-Length: 5\r\n\r\n"
    chunked = head + b"Transfer-Encoding: chunked\r\n\r\n"
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    for parts in ((sized, b"hello"), (chunked, b"5\r\nhello\r\n0\r\n\r\n")):
        for part in parts if separately else (b"".join(parts),):
            writer.write(part)
            await asyncio.sleep(0.1)
        assert b"200 OK" in await reader.readuntil(b"\r\n\r\n")
        assert await reader.readexactly(5) == b"hello"
    writer.close()


async def test_connection_is_closed_if_the_body_lingers_after_the_response(monkeypatch, port):
    monkeypatch.setattr(connection, "LINGER_SECONDS", 0.5)
    response = await exchange(
        port, b"POST /closed HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n\r\n", b"some"
    )
    assert response.startswith(b"HTTP/1.1 401 ")


async def test_connection_is_kept_if_the_body_ends_soon_after_the_response(monkeypatch, port):
    monkeypatch.setattr(connection, "LINGER_SECONDS", 0.5)
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    for _ in range(2):
        writer.write(b"POST /closed HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\n")
        assert b" 401 " in await reader.readuntil(b"\r\n\r\n")
        writer.write(b"late")
        await asyncio.sleep(0.7)
    writer.close()


async def test_connection_limit_evicts_the_oldest_unauthenticated_connection(monkeypatch, port):
    monkeypatch.setattr(connection, "MAX_CONNECTIONS", 2)
    authenticated = await asyncio.open_connection("127.0.0.1", port)
    await assert_get_succeeds(authenticated, b"Authorization: x\r\n")
    unauthenticated = await asyncio.open_connection("127.0.0.1", port)
    await assert_get_succeeds(unauthenticated)
    newcomer = await asyncio.open_connection("127.0.0.1", port)
    assert await unauthenticated[0].read() == b""
    for client in (newcomer, authenticated):
        await assert_get_succeeds(client)
        client[1].close()


async def start_shutdown_during_request(handle, data):
    """Send `data` to a new server, and begin its shutdown as soon as `handle` has been called."""
    handler_called, server = asyncio.Event(), Server(lambda request: handler_called.set() or handle(request))
    listening = await asyncio.get_running_loop().create_server(server, "127.0.0.1", 0)
    reader, writer = await asyncio.open_connection(*listening.sockets[0].getsockname())
    writer.write(data)
    await handler_called.wait()
    listening.close()
    server.pre_shutdown()
    return server, reader, writer


async def test_body_is_still_received_during_shutdown():
    server, reader, writer = await start_shutdown_during_request(
        echo, b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhe"
    )
    shutdown = asyncio.create_task(server.shutdown(10))
    await asyncio.sleep(0.1)
    writer.write(b"llo")
    async with asyncio.timeout(5):
        assert (await reader.read()).endswith(b"\r\n\r\nhello")
        await shutdown
    writer.close()


async def test_request_is_cancelled_when_the_shutdown_timeout_expires():
    async def endless(_request):
        await asyncio.Event().wait()

    server, reader, writer = await start_shutdown_during_request(
        endless, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n"
    )
    async with asyncio.timeout(3.5):
        await server.shutdown(2)
        assert await reader.read() == b""
    writer.close()


async def assert_get_succeeds(client, headers=b""):
    reader, writer = client
    writer.write(b"GET / HTTP/1.1\r\nHost: x\r\n" + headers + b"\r\n")
    assert b"200 OK" in await reader.readuntil(b"\r\n\r\n")
