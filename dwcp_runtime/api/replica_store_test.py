import asyncio
import re
import socket
from contextlib import closing

import aiohttp
import pytest
from aiohttp import web

from charts_py.contract.access import http_paths
from dwcp_runtime.api.replica_store import DownloadResponse
from tests.fakes.api_metrics import scrape
from tests.fakes.http_server import serve_app
from tests.fakes.region_services import catch_all_app, node_agent
from tests.fakes.regional_api import ADMIN, READER, running_api
from tests.worker import port

TOKEN = "0123456789abcdef"


async def test_every_route_requires_a_token_and_every_change_an_admin(tmp_path):
    (tmp_path / "x").touch()
    async with node_agent(tmp_path) as store, running_api(store) as api:
        _, _, document = await api.request(http_paths.API_SCHEMA)
        routes = [
            (re.sub(r"\{\w+\}", "x", path), method.upper())
            for path, methods in document["paths"].items()
            for method in methods
        ]
        for path, method in routes:
            permissions = http_paths.required_roles(path)
            assert (await api.request(path, method, None))[0] == 401
            status = (await api.request(path, method, READER.token))[0]
            assert (status == 403) is (method != "GET" or "admin" in permissions), (path, method)
            assert (await api.request(path, method, ADMIN.token))[0] not in (401, 403)


async def test_store_token_is_reread_for_every_request(tmp_path):
    (tmp_path / "x").touch()
    file = tmp_path / "token"
    async with node_agent(tmp_path, token=TOKEN) as store, running_api(store, file) as api:
        assert (await api.request("/v1/images"))[0] == 200
        for content in (None, "", "a b\nc", "é", "another-token-1234"):
            if content is not None:
                file.write_text(content)
            status, _, body = await api.request("/v1/images/x", "DELETE", ADMIN.token)
            assert (status, body["allowed"]) == (503, f"the replica store's token in {file}")
        file.write_text(f"{TOKEN}\n")
        assert (await api.request("/v1/images/x", "DELETE", ADMIN.token))[0] == 204


async def test_store_without_a_token_is_reported_with_the_option_that_it_lacks(tmp_path):
    async with node_agent(tmp_path, token=None) as store, running_api(store) as api:
        status, _, body = await api.request("/v1/vms/web-1", "DELETE", ADMIN.token)
        assert status == 503
        assert "start the replica store with --token-file" in body["allowed"]


async def test_region_without_a_replica_store_returns_404():
    async with running_api() as api:
        status, _, body = await api.request("/v1/images")
        assert (status, body["error"]) == (404, "this region has no replica store")


async def test_unreachable_store_is_distinguished_from_an_unknown_outcome():
    async with running_api(port()) as api:
        for method in ("GET", "DELETE"):
            status, _, body = await api.request("/v1/images/x", method, ADMIN.token)
            assert (status, body["allowed"].partition(";")[0]) == (503, "a retry")
            assert body["allowed"].endswith("/novacron-dwcp-store-away.md")
            assert body["error"] == "the replica store is unreachable: connection refused"
    with closing(socket.create_server(("127.0.0.1", 0))) as silent:
        async with running_api(silent.getsockname()[1], store_seconds=1.0) as api:
            status, _, body = await api.request("/v1/images/x", "DELETE", ADMIN.token)
            assert (status, body["error"]) == (503, "the replica store did not respond within 1 s")
            assert "may have succeeded" in body["allowed"]


async def test_delete_is_not_retried_after_a_broken_connection():
    methods: list[str] = []

    async def break_off(request):
        methods.append(request.method)
        request.transport.abort()
        return web.Response()

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", break_off)
    async with serve_app(app) as store_port, running_api(store_port) as api:
        status, _, body = await api.request("/v1/images/x", "DELETE", ADMIN.token)
        assert status == 503
        assert "may have succeeded" in body["allowed"]
    assert methods == ["DELETE"]


async def test_download_aborted_by_the_store_logs_no_traceback(monkeypatch, caplog):
    async def break_off(request):
        response = web.StreamResponse(headers={"Content-Length": "10"})
        await response.prepare(request)
        await response.write(b"begun")
        request.transport.abort()
        return response

    async def prepare_after_abort(response, request):
        while response._upstream.content.exception() is None:
            await asyncio.sleep(0.01)
        return await web.StreamResponse.prepare(response, request)

    monkeypatch.setattr(DownloadResponse, "prepare", prepare_after_abort)
    app = web.Application()
    app.router.add_get("/{path:.*}", break_off)
    async with serve_app(app) as store_port, running_api(store_port) as api:
        with pytest.raises(aiohttp.ClientError):
            await api.request("/v1/vms/web-1/points/x/vda", token=ADMIN.token)
    assert "Traceback" not in caplog.text


async def test_download_without_content_length_returns_502():
    async def endless(request):
        response = web.StreamResponse()
        await response.prepare(request)
        await response.write(b"hello")
        return response

    app = web.Application()
    app.router.add_get("/{path:.*}", endless)
    async with serve_app(app) as store_port, running_api(store_port) as api:
        assert (await api.request("/v1/vms/web-1/points/x/vda", token=ADMIN.token))[0] == 502


async def test_invalid_store_response_returns_502_with_the_reason(monkeypatch):
    monkeypatch.setattr("dwcp_runtime.process.http_client.MAX_LISTING_BYTES", 4 << 20)
    unreadable = "cannot parse the replica store's response: "
    responses = {
        "the replica store responded with HTTP 500": web.Response(status=500),
        "the replica store responded with HTTP 302": web.Response(status=302, headers={"Location": "/"}),
        f"{unreadable}JSON is malformed": web.Response(text="hello"),
        f"{unreadable}files: ": web.json_response({}),
        f"{unreadable}more": web.Response(body=b" " * (5 << 20)),
    }
    remaining = iter(responses.values())
    async with (
        serve_app(catch_all_app(lambda: next(remaining))) as store_port,
        running_api(store_port) as api,
    ):
        for error in responses:
            status, _, body = await api.request("/v1/images")
            assert (status, body["error"][: len(error)]) == (502, error)


async def test_retry_after_of_a_draining_store_is_forwarded():
    def draining():
        body = {"error": "this agent is draining", "allowed": "the same request later"}
        return web.json_response(body, status=503, headers={"Retry-After": "5"})

    async with serve_app(catch_all_app(draining)) as store_port, running_api(store_port) as api:
        request = {"image": "x", "region": "lab-2"}
        status, headers, body = await api.request("/v1/replications", "POST", ADMIN.token, request)
        assert (status, headers["Retry-After"], body["error"]) == (503, "5", "this agent is draining")


async def test_upload_is_counted_as_a_request_but_not_as_latency(tmp_path):
    async with node_agent(tmp_path) as store, running_api(store) as api:
        status, _, _ = await api.request("/v1/images/x/content", "PUT", ADMIN.token, "content")
        assert status == 201
        (name,) = (name for name in scrape(api.board) if "PUT" in name)
        assert name.startswith("http_requests_total")


async def test_store_away_metric_counts_only_unavailability():
    draining = {"error": "this agent is draining", "allowed": "later"}
    unavailable = [
        web.json_response(draining, status=503),
        web.Response(status=503, text="no healthy upstream"),
        web.Response(status=507, text="exceeded request buffer limit while retrying upstream"),
    ]
    responses = iter([*unavailable, web.Response(status=500), web.Response(text="hello")])
    async with (
        serve_app(catch_all_app(lambda: next(responses))) as store_port,
        running_api(store_port) as api,
    ):
        for counted in (1, 2, 3, 3, 3):
            assert (await api.request("/v1/images"))[0] in (502, 503)
            assert scrape(api.board)["novacron_api_store_away_total"] == counted
    async with running_api(port()) as api:
        assert (await api.request("/v1/images"))[0] == 503
        assert scrape(api.board)["novacron_api_store_away_total"] == 1


@pytest.mark.parametrize("proxy_status", [403, 404, 412, 429, 502, 503])
async def test_proxy_response_is_not_forwarded_as_the_stores(proxy_status):
    proxy = catch_all_app(lambda: web.Response(status=proxy_status, text="upstream reset"))
    async with serve_app(proxy) as store_port, running_api(store_port) as api:
        status, _, body = await api.request("/v1/images/x", "DELETE", ADMIN.token)
        assert status == 502
        assert "may have succeeded" in body["allowed"]
        headers = {"Authorization": f"Bearer {ADMIN.token}"}
        async with api.client.head(f"{api.base}/v1/vms/web-1/points/x/vda", headers=headers) as response:
            assert response.status == 502


async def test_download_does_not_ask_the_sidecar_to_close_the_connection():
    async def echo(request):
        return web.Response(text=str(request.keep_alive))

    app = web.Application()
    app.router.add_get("/{path:.*}", echo)
    async with serve_app(app) as store_port, running_api(store_port) as api:
        assert (await api.request("/v1/vms/web-1/points/x/vda", token=ADMIN.token))[2] == "True"
