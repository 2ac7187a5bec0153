import asyncio
import re
import socket
from contextlib import closing

import aiohttp
import pytest
from aiohttp import web

from charts_py.contract.access import http_paths
from dwcp_runtime.api.replica_store import Download
from dwcp_runtime.api.serving.shared_metrics_test import scraped
from tests.fakes.region_services import answering, node_agent, served
from tests.fakes.regional_api import ADMIN, READER, opened
from tests.worker import port

TOKEN = "0123456789abcdef"


async def test_every_route_of_the_store_needs_a_token_and_every_change_an_admin(tmp_path):
    (tmp_path / "x").touch()
    async with node_agent(tmp_path) as store, opened(store) as place:
        _, _, described = await place.ask(http_paths.API_SCHEMA)
        routes = [
            (re.sub(r"\{\w+\}", "x", path), method.upper())
            for path, methods in described["paths"].items()
            for method in methods
        ]
        for path, method in routes:
            rights = http_paths.api_rights(path)
            assert (await place.ask(path, method, None))[0] == 401
            status = (await place.ask(path, method, READER.token))[0]
            assert (status == 403) is (method != "GET" or "admin" in rights), (path, method)
            assert (await place.ask(path, method, ADMIN.token))[0] not in (401, 403)


async def test_orders_carry_the_stores_token_which_may_come_and_change_at_any_time(tmp_path):
    (tmp_path / "x").touch()
    file = tmp_path / "token"
    async with node_agent(tmp_path, token=TOKEN) as store, opened(store, file) as place:
        assert (await place.ask("/v1/images"))[0] == 200
        for kept in (None, "", "a b\nc", "é", "another-token-1234"):
            if kept is not None:
                file.write_text(kept)
            status, _, told = await place.ask("/v1/images/x", "DELETE", ADMIN.token)
            assert (status, told["allowed"]) == (503, f"the replica store's token in {file}")
        file.write_text(f"{TOKEN}\n")
        assert (await place.ask("/v1/images/x", "DELETE", ADMIN.token))[0] == 204


async def test_a_region_without_a_store_says_so():
    async with opened() as place:
        status, _, told = await place.ask("/v1/images")
        assert (status, told["error"]) == (404, "this region has no replica store")


async def test_a_store_that_is_away_is_told_from_one_that_may_have_done_what_was_asked():
    async with opened(port()) as place:
        for method in ("GET", "DELETE"):
            status, _, told = await place.ask("/v1/images/x", method, ADMIN.token)
            assert (status, told["allowed"]) == (503, "a retry")
            assert told["error"] == "the replica store is unreachable: connection refused"
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        async with opened(silent.getsockname()[1], store_seconds=1.0) as place:
            status, _, told = await place.ask("/v1/images/x", "DELETE", ADMIN.token)
            assert (status, told["error"]) == (503, "the replica store did not respond within 1 s")
            assert "may have succeeded" in told["allowed"]


async def test_a_store_that_breaks_off_is_not_asked_a_second_time_to_remove_something():
    asked: list[str] = []

    async def break_off(request):
        asked.append(request.method)
        request.transport.abort()
        return web.Response()

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", break_off)
    async with served(app) as number, opened(number) as place:
        status, _, told = await place.ask("/v1/images/x", "DELETE", ADMIN.token)
        assert status == 503
        assert "may have succeeded" in told["allowed"]
    assert asked == ["DELETE"]


async def test_a_download_that_the_store_breaks_off_ends_without_a_traceback(monkeypatch, caplog):
    async def break_off(request):
        answer = web.StreamResponse(headers={"Content-Length": "10"})
        await answer.prepare(request)
        await answer.write(b"begun")
        request.transport.abort()
        return answer

    async def late(answer, request):
        while answer._answer.content.exception() is None:
            await asyncio.sleep(0.01)
        return await web.StreamResponse.prepare(answer, request)

    monkeypatch.setattr(Download, "prepare", late)
    app = web.Application()
    app.router.add_get("/{path:.*}", break_off)
    async with served(app) as number, opened(number) as place:
        with pytest.raises(aiohttp.ClientError):
            await place.ask("/v1/vms/web-1/points/x/vda", token=ADMIN.token)
    assert "Traceback" not in caplog.text


async def test_a_download_without_a_length_is_none_of_a_store():
    async def endless(request):
        answer = web.StreamResponse()
        await answer.prepare(request)
        await answer.write(b"hello")
        return answer

    app = web.Application()
    app.router.add_get("/{path:.*}", endless)
    async with served(app) as number, opened(number) as place:
        assert (await place.ask("/v1/vms/web-1/points/x/vda", token=ADMIN.token))[0] == 502


async def test_something_else_that_answers_there_is_told_from_a_store(monkeypatch):
    monkeypatch.setattr("dwcp_runtime.api.http.client_response.MAX_LISTING_BYTES", 4 << 20)
    unreadable = "cannot parse the replica store's response: "
    answers = {
        "the replica store responded with HTTP 500": web.Response(status=500),
        "the replica store responded with HTTP 302": web.Response(status=302, headers={"Location": "/"}),
        f"{unreadable}JSON is malformed": web.Response(text="hello"),
        f"{unreadable}files: ": web.json_response({}),
        f"{unreadable}more": web.Response(body=b" " * (5 << 20)),
    }
    left = iter(answers.values())
    async with served(answering(lambda: next(left))) as number, opened(number) as place:
        for error in answers:
            status, _, told = await place.ask("/v1/images")
            assert (status, told["error"][: len(error)]) == (502, error)


async def test_a_store_that_ends_tells_when_to_come_back():
    def ending():
        told = {"error": "this agent is draining", "allowed": "the same request later"}
        return web.json_response(told, status=503, headers={"Retry-After": "5"})

    async with served(answering(ending)) as number, opened(number) as place:
        order = {"image": "x", "region": "lab-2"}
        status, headers, told = await place.ask("/v1/replications", "POST", ADMIN.token, order)
        assert (status, headers["Retry-After"], told["error"]) == (503, "5", "this agent is draining")


async def test_only_answers_that_an_absent_store_caused_are_counted_as_such():
    ending = {"error": "this agent is draining", "allowed": "later"}
    away = [web.json_response(ending, status=503), web.Response(status=503, text="no healthy upstream")]
    answers = iter([*away, web.Response(status=500), web.Response(text="hello")])
    async with served(answering(lambda: next(answers))) as number, opened(number) as place:
        for counted in (1, 2, 2, 2):
            assert (await place.ask("/v1/images"))[0] in (502, 503)
            assert scraped(place.board)["novacron_api_store_away_total"] == counted
    async with opened(port()) as place:
        assert (await place.ask("/v1/images"))[0] == 503
        assert scraped(place.board)["novacron_api_store_away_total"] == 1
