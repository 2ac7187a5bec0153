"""Failover scripts, with the real curl, and `dwcp`'s client finish although connections go silent."""

import asyncio
import json
import os
from contextlib import asynccontextmanager
from dataclasses import dataclass

import pytest

from charts_py.contract.access import http_paths
from dwcp_runtime.node_agent import thin_disks
from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.recover.region_client import RegionClient
from dwcp_runtime.vms.start import api_requests
from tests.fakes.failover_script_host import LOG_CALL, QEMU, fetch_script, host, store
from tests.fakes.region_services import node_agent
from tests.fakes.regional_api import ADMIN, ApiHarness, running_api
from tests.fakes.silent_proxy import Fault, SilentProxy, silent_proxy

__all__ = ["host", "store"]

pytestmark = pytest.mark.slow

DATA = os.urandom(4 << 20)
POINT = "20261222T062537.123Z"
DISK, CHECKSUMS, COMMIT = "GET vda.qcow2", "GET SHA256SUMS-qcow2.txt", "POST takeover"


@dataclass(frozen=True, kw_only=True)
class Region:
    api: ApiHarness
    gateway: SilentProxy

    async def script(self, query="for=qemu"):
        return (await fetch_script(self.api, "web-1", query)).replace(self.api.base, self.gateway.url)

    async def is_committed(self):
        return (await self.api.request("/v1/vms/web-1"))[2]["takeover"] is not None


@pytest.fixture
@asynccontextmanager
async def region(tmp_path, store, host, monkeypatch):
    monkeypatch.setattr(http_paths, "STALL_SECONDS", 2)
    monkeypatch.setattr(api_requests, "RETRY_DELAY_SECONDS", 0)
    store.seal(definition=json.dumps(QEMU), disks={"vda": DATA})
    async with (
        node_agent(tmp_path) as store_port,
        running_api(store_port) as api,
        silent_proxy(int(api.base.rpartition(":")[2])) as gateway,
    ):
        yield Region(api=api, gateway=gateway)


async def fail_over_with_client(region, directory):
    async with RegionClient(region.gateway.url, ADMIN.token, retry_delay=0) as client:
        record = await client.record("web-1", POINT)
        point = await client.download("web-1", POINT, record, directory, lambda _: None)
        await client.commit_failover("web-1", POINT, "a" * 32)
    return point.disks["vda"].read_bytes()


@pytest.mark.long(seconds=20)
async def test_script_resumes_a_stalled_download_and_repeats_stalled_requests(region, host):
    region.gateway.cuts = {DISK: [3 << 20], CHECKSUMS: [0, 0], COMMIT: [0]}
    code, stderr = await host.run(await region.script())
    assert code == 0, stderr
    assert not any(region.gateway.cuts.values())
    assert DATA in (host.work_dir / "web-1/vda.qcow2").read_bytes()
    assert region.gateway.forwarded_bytes < 1.5 * len(DATA)
    assert await region.is_committed()


async def test_progress_renews_the_retry_time_of_a_script(region, host, monkeypatch):
    monkeypatch.setattr(http_paths, "RETRY_SECONDS", 2)
    monkeypatch.setattr(api_requests, "RETRY_DELAY_SECONDS", 0.3)
    region.gateway.fault, region.gateway.cuts = Fault.CLOSE, {DISK: [200_000] * 15}
    code, stderr = await host.run(await region.script())
    assert (code, region.gateway.cuts[DISK]) == (0, []), stderr


@pytest.mark.parametrize(
    ("fault", "request_name", "allowed_bytes"), [(Fault.SILENCE, DISK, 0), (Fault.CLOSE, CHECKSUMS, 200)]
)
async def test_script_gives_up_without_progress(
    region, host, monkeypatch, fault, request_name, allowed_bytes
):
    monkeypatch.setattr(http_paths, "RETRY_SECONDS", 1)
    region.gateway.fault, region.gateway.cuts = fault, {request_name: [allowed_bytes] * 10_000}
    code, stderr = await host.run(await region.script())
    assert code == 1
    assert stderr.splitlines()[-1].startswith(
        f"Requests to {region.gateway.url} have made no progress for 1 "
    )
    assert not await region.is_committed()


async def test_script_does_not_repeat_a_refused_request(region, host):
    script = await region.script()
    await region.api.request("/v1/vms/web-1", "DELETE", ADMIN.token)
    code, stderr = await host.run(script)
    assert (code, stderr.count("returned error: 404")) == (1, 1)


@pytest.mark.long(seconds=25)
async def test_script_waits_for_a_slow_download_and_a_slow_checksum(region, host, monkeypatch):
    region.gateway.bytes_per_second = len(DATA) / 10
    downloaded, read_thin = host.work_dir / "web-1/vda.qcow2", thin_disks.read_thin
    may_read, loop = asyncio.Event(), asyncio.get_running_loop()

    def read_when_allowed(*args, **options):
        asyncio.run_coroutine_threadsafe(may_read.wait(), loop).result()
        return read_thin(*args, **options)

    monkeypatch.setattr(thin_disks, "read_thin", read_when_allowed)
    monkeypatch.setattr(http_paths, "RETRY_SECONDS", 0)
    monkeypatch.setattr(http_paths, "STALL_SECONDS", 4)
    run = asyncio.create_task(host.run(await region.script()))
    while not downloaded.exists() and not run.done():
        await asyncio.sleep(0.05)
    # curl averages its speed over 5 seconds before the stall limit starts to count.
    await asyncio.wait([run], timeout=5 + http_paths.STALL_SECONDS + 2)
    may_read.set()
    code, stderr = await run
    assert code == 0, stderr


PAUSING_VIRSH = """
case "$1" in
  dumpxml) [ -e pulled ] || echo "/{point}/vda.qcow2" ;;
  blockpull) [ -e failed ] && touch pulled || {{ touch failed paused; exit 1; }} ;;
  domstate) [ -e paused ] && echo 'paused ({reason})' || echo 'running (booted)' ;;
  resume) rm paused ;;
esac
"""


@pytest.mark.parametrize(("reason", "resumes"), [("I/O error", 1), ("user", 0)])
async def test_instant_recovery_resumes_only_a_vm_that_a_failed_read_has_paused(
    region, host, tmp_path, reason, resumes
):
    (host.programs / "virsh").write_text(LOG_CALL + PAUSING_VIRSH.format(point=POINT, reason=reason))
    code, stderr = await host.run(await region.script(f"for=libvirt&atOnce=1&folder={tmp_path}/disks"))
    assert (code, len(host.calls("virsh blockpull")), len(host.calls("virsh resume"))) == (0, 2, resumes), (
        stderr
    )


@pytest.mark.long(seconds=15)
async def test_client_resumes_a_stalled_download_and_repeats_stalled_requests(region, host, monkeypatch):
    # The stalls together last longer than this, so progress has to renew the time.
    monkeypatch.setattr(http_paths, "RETRY_SECONDS", 1)
    region.gateway.cuts = {"HEAD vda.qcow2": [0], DISK: [1 << 20] * 3, COMMIT: [0]}
    assert DATA in await fail_over_with_client(region, host.work_dir)
    assert not any(region.gateway.cuts.values())
    assert region.gateway.forwarded_bytes < 1.5 * len(DATA)
    assert await region.is_committed()


async def test_client_gives_up_without_progress(region, host, monkeypatch):
    monkeypatch.setattr(http_paths, "RETRY_SECONDS", 1)
    region.gateway.cuts = {DISK: [0] * 100}
    with pytest.raises(RetryableError, match=r"cannot download vda\.qcow2: nothing arrived for 2 s"):
        await fail_over_with_client(region, host.work_dir)
