"""The API gives up on a silent replica store or client, but not on a slow one."""

import asyncio
import hashlib
import os
import socket
from contextlib import closing

import aiohttp
import pytest
from aiohttp import web

from charts_py.contract.access import http_paths
from dwcp_runtime.api.http import bodies
from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.node_agent import file_routes
from tests.fakes.api_metrics import scrape
from tests.fakes.http_server import serve_app
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import catch_all_app, node_agent
from tests.fakes.regional_api import ADMIN, running_api
from tests.fakes.silent_proxy import Fault, silent_proxy

pytestmark = pytest.mark.slow

AUTHORIZATION = {"Authorization": f"Bearer {ADMIN.token}"}
IMAGE = "/v1/images/x/content"
POINT = "/v1/vms/web-1/points/p"


@pytest.fixture
def frozen_store():
    """A port whose kernel accepts connections and data that no process reads."""
    with closing(socket.create_server(("127.0.0.1", 0))) as listener:
        yield listener.getsockname()[1]


def app_with(handler):
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handler)
    return app


@pytest.mark.needs("curl")
@pytest.mark.parametrize("size", [0, 1000, 256 << 20])
async def test_upload_to_a_frozen_store_fails_with_the_reason(frozen_store, tmp_path, monkeypatch, size):
    monkeypatch.setattr(http_paths, "STALL_SECONDS", 1)
    image = tmp_path / "image"
    image.touch()
    os.truncate(image, size)
    async with running_api(frozen_store) as api:
        curl = await asyncio.create_subprocess_exec(
            *("curl", "-sS", "-m", "60", "-H", f"Authorization: Bearer {ADMIN.token}"),
            *("-T", image, api.base + IMAGE),
            stdout=asyncio.subprocess.PIPE,
        )
        output, _ = await curl.communicate()
    assert b"the replica store made no progress with the upload for 1 s" in output


async def test_upload_may_pause_for_longer_than_the_stores_limit(tmp_path, monkeypatch):
    monkeypatch.setattr(http_paths, "STALL_SECONDS", 4)

    async def slowly():
        yield b"data"
        await asyncio.sleep(http_paths.STALL_SECONDS + 1)
        yield b"data"

    async with (
        node_agent(tmp_path) as store,
        running_api(store) as api,
        api.client.put(api.base + IMAGE, data=slowly(), headers=AUTHORIZATION) as response,
    ):
        assert (response.status, (tmp_path / "x").read_bytes()) == (201, b"datadata")


async def test_silent_uploader_is_not_blamed_on_the_store_and_frees_its_slot(tmp_path, monkeypatch):
    monkeypatch.setattr(file_routes, "MAX_CONCURRENT_FILES", 1)
    monkeypatch.setattr(bodies, "CHUNK_TIMEOUT_SECONDS", 0.5)

    async def stop_halfway():
        yield b"data"
        await asyncio.Event().wait()

    async with node_agent(tmp_path) as store, running_api(store) as api:
        async with api.client.put(api.base + IMAGE, data=stop_halfway(), headers=AUTHORIZATION) as response:
            assert response.status == 408
        assert scrape(api.board)["novacron_api_store_away_total"] == 0
        async with asyncio.timeout(30):
            while (await api.request(IMAGE, "PUT", ADMIN.token, "content"))[0] != 201:
                await asyncio.sleep(0.05)


async def test_store_flushes_an_upload_in_steps(tmp_path, monkeypatch):
    flushed_sizes = []
    monkeypatch.setattr(file_routes, "UPLOAD_SYNC_BYTES", 2 << 20)
    monkeypatch.setattr(os, "fdatasync", lambda file: flushed_sizes.append(os.fstat(file).st_size))
    async with node_agent(tmp_path) as store, running_api(store) as api:
        assert (await api.request(IMAGE, "PUT", ADMIN.token, "x" * (7 << 20)))[0] == 201
    assert len(flushed_sizes) == 3


@pytest.mark.parametrize("goes_silent", [True, False])
async def test_download_is_aborted_only_if_the_store_goes_silent(monkeypatch, goes_silent):
    monkeypatch.setattr(http_paths, "STALL_SECONDS", 2)
    done = asyncio.Event()

    async def trickle(request):
        response = web.StreamResponse(headers={"Content-Length": "20"})
        await response.prepare(request)
        for _ in range(20):
            await response.write(b"x")
            await (done.wait() if goes_silent else asyncio.sleep(0.15))
        return response

    async with serve_app(app_with(trickle)) as store, running_api(store) as api, asyncio.timeout(30):
        if goes_silent:
            with pytest.raises(aiohttp.ClientPayloadError):
                await api.request(f"{POINT}/vda", token=ADMIN.token)
            done.set()
        else:
            assert (await api.request(f"{POINT}/vda", token=ADMIN.token))[2] == "x" * 20


@pytest.mark.parametrize(
    "path",
    [
        "/v1/images",
        IMAGE,
        "/v1/vms",
        f"{POINT}/vda",
        f"{POINT}/SHA256SUMS.txt",
        "/v1/vms/web-1/start?for=qemu",
    ],
)
async def test_read_from_a_silent_store_names_the_store_and_its_runbook(frozen_store, path):
    sidecar = catch_all_app(lambda: web.Response(status=503, text="upstream connect error"))
    async with serve_app(sidecar) as sidecar_port:
        for port, expected_status in ((frozen_store, 503), (sidecar_port, 502)):
            async with running_api(port, store_seconds=0.5 if port == frozen_store else 20) as api:
                status, headers, body = await api.request(path, token=ADMIN.token)
            assert (status, headers["Retry-After"]) == (expected_status, "5")
            assert body["error"].startswith("the replica store ")
            assert body["allowed"].endswith("/novacron-dwcp-store-away.md")


@pytest.mark.parametrize("store_returns", [True, False])
async def test_checksum_list_outlasts_a_short_outage_of_the_store(tmp_path, monkeypatch, store_returns):
    monkeypatch.setattr(http_paths, "RETRY_SECONDS", 60 if store_returns else 0)
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.01)
    point = PointStore(tmp_path).seal(disks={"vda": b"data"})
    async with node_agent(tmp_path) as store, silent_proxy(store) as proxy, running_api(proxy.port) as api:
        # The first poll starts the computation, and the next ones fail.
        proxy.fault, proxy.cuts = Fault.CLOSE, {"GET sha256": [1 << 20, *[0] * 6]}
        path = f"/v1/vms/web-1/points/{point.name}/SHA256SUMS.txt"
        _, _, text = await api.request(path, token=ADMIN.token)
    assert (hashlib.sha256(b"data").hexdigest() in text) is store_returns
    assert ("# cannot verify vda: the replica store closed" in text) is not store_returns
