import asyncio
import errno
import hashlib
import threading
import time

import aiohttp
import pytest

from dwcp_runtime.api.vms import sha256_sums
from dwcp_runtime.node_agent import disk_checksums
from tests.fakes.point_store import PointStore
from tests.fakes.regional_api import ADMIN

DISKS = {"vda": b"a" * 8192, "vdb": b"b" * 8192}
GRACE_SECONDS = 2.0


@pytest.mark.slow
async def test_checksum_computation_runs_while_the_client_waits_and_stops_when_it_leaves(
    api, tmp_path, monkeypatch
):
    point = PointStore(tmp_path).seal(disks=DISKS)
    read_disk, finish, stopped = disk_checksums.verify_disk, threading.Event(), []

    def endless(directory, stored, disk, *, sha256, on_progress):
        def stall(done):
            while not finish.wait(0.01):
                on_progress(done)

        try:
            return read_disk(directory, stored, disk, sha256=sha256, on_progress=stall)
        finally:
            stopped.append(disk.name)

    monkeypatch.setattr(disk_checksums, "verify_disk", endless)
    monkeypatch.setattr(disk_checksums, "ABANDON_AFTER_SECONDS", GRACE_SECONDS)
    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    path = f"/v1/vms/web-1/points/{point.name}/SHA256SUMS.txt"
    try:
        async with (
            aiohttp.ClientSession(headers={"Authorization": f"Bearer {ADMIN.token}"}) as session,
            session.get(api.base + path) as response,
        ):
            deadline = time.monotonic() + 1.5 * GRACE_SECONDS
            while time.monotonic() < deadline:
                await response.content.readline()
            assert stopped == []
        async with asyncio.timeout(30):
            while len(stopped) < len(DISKS):
                await asyncio.sleep(0.05)
    finally:
        finish.set()

    _, _, sums = await api.request(path, token=ADMIN.token)
    for name, content in DISKS.items():
        assert f"{hashlib.sha256(content).hexdigest()}  {name}.raw" in sums


@pytest.mark.parametrize("outcome", [OSError(errno.ESTALE, "Stale file handle"), "a repaired block"])
async def test_failure_that_its_client_did_not_wait_for_is_not_reported_to_the_next_one(
    api, tmp_path, monkeypatch, outcome
):
    point = PointStore(tmp_path).seal(disks={"vda": DISKS["vda"]})
    client_left, job_ended = threading.Event(), threading.Event()
    run_job = disk_checksums.DiskChecksums._read

    def fail(*_, **__):
        client_left.wait(30)
        if isinstance(outcome, OSError):
            raise outcome
        return outcome

    def run_and_report(*arguments):
        run_job(*arguments)
        job_ended.set()

    path = f"/v1/vms/web-1/points/{point.name}/SHA256SUMS.txt"
    with monkeypatch.context() as broken:
        broken.setattr(disk_checksums, "verify_disk", fail)
        broken.setattr(disk_checksums.DiskChecksums, "_read", run_and_report)
        async with (
            aiohttp.ClientSession(headers={"Authorization": f"Bearer {ADMIN.token}"}) as session,
            session.get(api.base + path) as response,
        ):
            assert (await response.content.readline()).startswith(b"# vda: read")
        client_left.set()
        assert await asyncio.to_thread(job_ended.wait, 30)

    monkeypatch.setattr(sha256_sums, "POLL_INTERVAL_SECONDS", 0.05)
    _, _, sums = await api.request(path, token=ADMIN.token)
    assert sums.splitlines()[-1] == f"{hashlib.sha256(DISKS['vda']).hexdigest()}  vda.raw"
