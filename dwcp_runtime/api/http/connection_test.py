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
        # As for a token that is known.
        request.protocol.let_in()
    return web.Response(body=await request.read())


@pytest.fixture
@asynccontextmanager
async def number():
    """The port of a server that says what it hears."""
    server = Server(echo)
    listening = await asyncio.get_running_loop().create_server(server, "127.0.0.1", 0)
    yield listening.sockets[0].getsockname()[1]
    listening.close()
    await server.shutdown(1)


async def said(number, *parts):
    """Everything that the server answers until it closes the connection."""
    reader, writer = await asyncio.open_connection("127.0.0.1", number)
    for part in parts:
        writer.write(part)
    try:
        return await reader.read()
    finally:
        writer.close()


@pytest.mark.parametrize("start", [b"", b"GET / HTTP/1.1\r\nHost: x\r\n"])
async def test_a_client_that_does_not_say_what_it_wants_is_not_kept(start, monkeypatch, number):
    monkeypatch.setattr(connection, "HEAD_SECONDS", 0.5)
    assert await said(number, start) == b""


async def test_a_connection_between_two_requests_is_kept_longer_than_that(monkeypatch, number):
    monkeypatch.setattr(connection, "HEAD_SECONDS", 0.5)
    reader, writer = await asyncio.open_connection("127.0.0.1", number)
    for _ in range(2):
        writer.write(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
        assert b"200 OK" in await reader.readuntil(b"\r\n\r\n")
        await asyncio.sleep(0.7)
    writer.close()


async def test_an_endless_head_is_refused_with_the_bound(number):
    answer = await said(number, b"GET / HTTP/1.1\r\nHost: x\r\n", b"X: " + b"x" * (33 << 10))
    head, _, body = answer.partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.0 431 ")
    assert json.loads(body)["allowed"] == "at most 32768 bytes"


@pytest.mark.parametrize(("headers", "status"), [(30, b"200"), (60, b"431")])
async def test_head_size_limit_applies_to_a_head_that_arrives_in_one_piece(headers, status, number):
    fields = b"".join(b"X-%d: %s\r\n" % (each, b"x" * 1000) for each in range(headers))
    answer = await said(number, b"GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n" + fields + b"\r\n")
    assert answer.split()[1] == status


async def test_private_aiohttp_attributes_have_the_meaning_that_connection_relies_on():
    seen = []

    async def inspect(request):
        handler = request.protocol
        seen.append(
            (handler._request_count, handler._request_in_progress, handler._task_handler is request.task)
        )
        return web.Response()

    server, reader, writer = await begun(inspect, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n" * 2)
    await reader.read()
    writer.close()
    await server.shutdown(1)
    # The count includes the pipelined request that still waits for the handler.
    assert seen[0] == (2, True, True)


def test_project_allows_only_the_installed_minor_version_of_aiohttp():
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())
    major, minor = map(int, aiohttp.__version__.split(".")[:2])
    assert f"aiohttp>={major}.{minor},<{major}.{minor + 1}" in project["project"]["dependencies"]


async def test_what_is_no_http_gets_json_too(number):
    answer = await said(number, b"hello\r\n\r\n")
    assert answer.startswith(b"HTTP/1.0 400 ")
    assert b'"error":"this is not a valid HTTP request"' in answer


@pytest.mark.parametrize("apart", [False, True])
async def test_a_body_arrives_where_the_client_offers_http_2(apart, number):
    head = b"POST / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n"
    sized = head + b"Content-Length: 5\r\n\r\n"
    chunked = head + b"Transfer-Encoding: chunked\r\n\r\n"
    reader, writer = await asyncio.open_connection("127.0.0.1", number)
    for parts in ((sized, b"hello"), (chunked, b"5\r\nhello\r\n0\r\n\r\n")):
        for part in parts if apart else (b"".join(parts),):
            writer.write(part)
            await asyncio.sleep(0.1)
        assert b"200 OK" in await reader.readuntil(b"\r\n\r\n")
        assert await reader.readexactly(5) == b"hello"
    writer.close()


async def test_whoever_was_answered_before_the_end_of_his_body_is_not_kept(monkeypatch, number):
    monkeypatch.setattr(connection, "BODY_SECONDS", 0.5)
    answer = await said(
        number, b"POST /closed HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n\r\n", b"some"
    )
    assert answer.startswith(b"HTTP/1.1 401 ")


async def test_a_body_that_ends_soon_after_its_answer_keeps_the_connection(monkeypatch, number):
    monkeypatch.setattr(connection, "BODY_SECONDS", 0.5)
    reader, writer = await asyncio.open_connection("127.0.0.1", number)
    for _ in range(2):
        writer.write(b"POST /closed HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\n")
        assert b" 401 " in await reader.readuntil(b"\r\n\r\n")
        writer.write(b"late")
        await asyncio.sleep(0.7)
    writer.close()


async def test_for_a_connection_too_many_that_of_a_stranger_goes(monkeypatch, number):
    monkeypatch.setattr(connection, "MOST_CONNECTIONS", 2)
    known = await asyncio.open_connection("127.0.0.1", number)
    await asked(known, b"Authorization: x\r\n")
    stranger = await asyncio.open_connection("127.0.0.1", number)
    await asked(stranger)
    newcomer = await asyncio.open_connection("127.0.0.1", number)
    assert await stranger[0].read() == b""
    for each in (newcomer, known):
        await asked(each)
        each[1].close()


async def begun(answer, sent):
    """A server that has begun to `answer` what was sent, and is to end then."""
    is_asked, server = asyncio.Event(), Server(lambda request: is_asked.set() or answer(request))
    listening = await asyncio.get_running_loop().create_server(server, "127.0.0.1", 0)
    reader, writer = await asyncio.open_connection(*listening.sockets[0].getsockname())
    writer.write(sent)
    await is_asked.wait()
    listening.close()
    server.pre_shutdown()
    return server, reader, writer


async def test_a_body_arrives_that_comes_while_the_server_ends():
    server, reader, writer = await begun(echo, b"POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\n\r\nhe")
    ending = asyncio.create_task(server.shutdown(10))
    await asyncio.sleep(0.1)
    writer.write(b"llo")
    async with asyncio.timeout(5):
        assert (await reader.read()).endswith(b"\r\n\r\nhello")
        await ending
    writer.close()


async def test_an_answer_that_takes_longer_than_the_end_may_is_cut_then():
    async def endless(_request):
        await asyncio.Event().wait()

    server, reader, writer = await begun(endless, b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
    async with asyncio.timeout(3.5):
        await server.shutdown(2)
        assert await reader.read() == b""
    writer.close()


async def asked(one, headers=b""):
    reader, writer = one
    writer.write(b"GET / HTTP/1.1\r\nHost: x\r\n" + headers + b"\r\n")
    assert b"200 OK" in await reader.readuntil(b"\r\n\r\n")
