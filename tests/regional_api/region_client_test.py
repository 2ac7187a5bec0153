import asyncio
import os
import socket
from contextlib import asynccontextmanager

import pytest
from aiohttp import web

from dwcp_runtime.api.serving.middleware import Middleware
from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.node_agent import recovery_point_routes
from dwcp_runtime.vms.errors import (
    CommitUnavailableError,
    RetryableError,
    StartFailedError,
    TokenRejectedError,
)
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.recovery_points.store_layout import blocks_file
from tests.dwcp.proxy import proxied
from tests.fakes.http_server import serve_app
from tests.fakes.point_store import PointStore
from tests.fakes.region_services import catch_all_app, node_agent
from tests.fakes.regional_api import ADMIN, READER, running_api

DATA = os.urandom(16 << 20)
DISKS = {"vda": DATA + bytes(20 << 20), "vdb": b"data"}


@pytest.fixture
@asynccontextmanager
async def region(tmp_path, monkeypatch):
    """The URL of a region's API, and its replica store."""
    directory = tmp_path / "store"
    directory.mkdir()
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    async with node_agent(directory) as store, running_api(store) as api:
        yield api.base, PointStore(directory)


@pytest.fixture
def download(tmp_path):
    """Return a function that downloads the latest recovery point."""

    async def newest(url, *, token=ADMIN.token):
        (tmp_path / "here").mkdir(exist_ok=True)
        async with RegionClient(url, token, retry_delay=0) as region:
            point = (await region.list_points("web-1")).points[-1].point
            record = await region.record("web-1", point)
            return await region.download("web-1", point, record, tmp_path / "here", lambda count: None)

    return newest


@pytest.mark.slow
async def test_download_has_disks_and_firmware_state_and_omits_zeros(region, download):
    url, store = region
    firmware = {"nvram": bytes(540_672), "tpm": b"a key"}
    store.seal(definition='["-m", "64"]', disks=DISKS, firmware_state=firmware)
    local_point = await download(url)
    assert (local_point.record.definition, local_point.firmware_state) == ('["-m", "64"]', firmware)
    qcow2 = {name: path.read_bytes() for name, path in local_point.disks.items()}
    assert DATA in qcow2["vda"] and DISKS["vdb"] in qcow2["vdb"]
    assert len(qcow2["vda"]) < len(DATA) + (1 << 20)


@pytest.mark.slow
@pytest.mark.parametrize("region_is_older", [True, False])
async def test_download_falls_back_to_raw_disks_when_qcow2_is_unavailable(
    region, download, monkeypatch, region_is_older
):
    url, store = region
    point = store.seal(disks=DISKS)
    if region_is_older:
        monkeypatch.setattr(recovery_point_routes, "THIN_SUFFIX", ".unknown")
    else:
        (point / blocks_file("vdb")).unlink()
    local_point = await download(url)
    assert {name: path.read_bytes() for name, path in local_point.disks.items()} == DISKS
    assert local_point.disks["vda"].stat().st_blocks * 512 < len(DATA) + (1 << 20)


@pytest.mark.slow
async def test_interrupted_download_resumes_at_its_offset(region, download):
    url, store = region
    store.seal(disks=DISKS)
    async with proxied(int(url.rpartition(":")[2])) as proxy:
        interruption = asyncio.create_task(interrupt_once(proxy))
        local_point = await download(f"http://127.0.0.1:{proxy.port}")
        await interruption
        assert DATA in local_point.disks["vda"].read_bytes()
        assert sum(each.down for each in proxy.connections) < 1.9 * len(DATA)


async def test_interrupted_checksum_request_is_retried(region, download, monkeypatch):
    url, store = region
    store.seal()
    dispatch, interruptions = Middleware._dispatch, [1, 2, 3, 4, 5]

    async def break_off_at_first(middleware, request):
        if interruptions and request.path.endswith("SHA256SUMS-qcow2.txt"):
            interruptions.pop()
            request.transport.abort()
        return await dispatch(middleware, request)

    monkeypatch.setattr(Middleware, "_dispatch", break_off_at_first)
    assert set((await download(url)).disks) == {"vda", "vdb"}
    assert interruptions == []


async def interrupt_once(proxy):
    while not (large := [each for each in proxy.open() if each.down > 8 << 20]):
        await asyncio.sleep(0)
    large[0].reset()


async def test_download_errors_name_missing_point_rejected_token_and_unreachable_api(region, download):
    url, store = region
    with pytest.raises(RetryableError, match="VM 'web-1' has no recovery points"):
        await download(url)
    store.seal()
    with pytest.raises(TokenRejectedError, match="has the reader role, which cannot access VM data"):
        await download(url, token=READER.token)
    with (
        socket.socket() as unused_socket,
        pytest.raises(RetryableError, match=r"cannot reach .*: connection refused"),
    ):
        unused_socket.bind(("127.0.0.1", 0))
        await download(f"http://127.0.0.1:{unused_socket.getsockname()[1]}")


async def test_silently_corrupted_disk_is_reported_as_damaged(region, download):
    url, store = region
    disk = store.seal() / "vda.raw"
    before = disk.stat()
    disk.write_bytes(b"x" * before.st_size)
    # Silent corruption does not change the modification time.
    os.utime(disk, ns=(before.st_atime_ns, before.st_mtime_ns))
    with pytest.raises(StartFailedError, match=r"recovery point .* is damaged: vda: "):
        await download(url)


async def test_download_is_retried_after_gateway_errors(region, download, monkeypatch):
    url, store = region
    store.seal(disks={"vda": b"some data"})
    statuses = [429, 502, 503, 504]
    dispatch = Middleware._dispatch

    async def fail_at_first(middleware, request):
        if statuses and request.method == "GET" and request.path.endswith(".qcow2"):
            return web.Response(status=statuses.pop(), text="no healthy upstream")
        return await dispatch(middleware, request)

    monkeypatch.setattr(Middleware, "_dispatch", fail_at_first)
    assert b"some data" in (await download(url)).disks["vda"].read_bytes()
    assert statuses == []


async def test_conflict_from_a_proxy_is_not_a_refusal_of_the_failover():
    proxy = catch_all_app(lambda: web.Response(status=409, text="conflict"))
    async with serve_app(proxy) as port, RegionClient(f"http://127.0.0.1:{port}", "token") as client:
        with pytest.raises(CommitUnavailableError):
            await client.commit_failover("web-1", None, "1")
