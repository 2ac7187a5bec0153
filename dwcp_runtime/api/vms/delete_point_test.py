"""Deleting a single recovery point through the API."""

import asyncio
import json
import os
import re
import time
from datetime import UTC, datetime

import pytest

from dwcp_runtime.vms.recovery_points.seal import IN_USE_SECONDS
from dwcp_runtime.vms.recovery_points.store_layout import USED_FILE, list_points
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover
from tests.fakes.failover_script_host import QEMU
from tests.fakes.point_store import PointStore
from tests.fakes.regional_api import ADMIN, READER


@pytest.fixture
def store(tmp_path):
    return PointStore(tmp_path)


async def delete(api, point, token=ADMIN.token):
    status, _, body = await api.request(f"/v1/vms/web-1/points/{point.name}", "DELETE", token)
    return status, body


def stored_points(store, vm="web-1"):
    return [point.path for point in list_points(store.directory, vm)]


async def test_admin_deletes_one_point_and_a_neighbor_keeps_its_point_of_the_same_name(api, store):
    first, second, third = (store.seal(minute) for minute in range(3))
    neighbor = [store.seal(minute, vm="web-2") for minute in range(3)]
    assert (await delete(api, second))[0] == 204
    assert (stored_points(store), stored_points(store, "web-2")) == ([first, third], neighbor)
    assert (await delete(api, second))[0] == 404


async def test_last_good_point_is_refused_despite_damaged_and_diverged_ones(api, store):
    good, damaged = store.seal(0), store.seal(1)
    (damaged / "vda.raw").unlink()
    commit_failover(store.directory, "web-1", by="ann", point=None, now=datetime.now(UTC))
    diverged = store.seal(2)
    status, body = await delete(api, good)
    assert (status, "last good recovery point" in body["error"]) == (409, True)
    assert [(await delete(api, point))[0] for point in (damaged, diverged, good)] == [204, 204, 409]
    assert stored_points(store) == [good]


async def test_point_that_awaits_verification_is_refused_while_no_other_is_good(api, store):
    restored, damaged = store.seal(0), store.seal(1)
    os.utime(restored / "vda.raw", (0, 0))
    (damaged / "vda.raw").unlink()
    status, body = await delete(api, restored)
    assert (status, "may be the VM's last good" in body["error"]) == (409, True)


async def test_concurrent_deletions_leave_one_point(api, store):
    sealed = [store.seal(minute) for minute in range(3)]
    results = await asyncio.gather(*(delete(api, point) for point in sealed))
    assert sorted(status for status, _ in results) == [204, 204, 409]
    assert len(stored_points(store)) == 1


async def test_point_is_refused_until_an_hour_after_its_last_download(api, store):
    old, _ = store.seal(0), store.seal(1)
    assert (await api.request(f"/v1/vms/web-1/points/{old.name}/vdb", "HEAD", ADMIN.token))[0] == 200
    while not (old / USED_FILE).exists():
        await asyncio.sleep(0.01)
    status, body = await delete(api, old)
    assert (status, "60 minutes" in body["error"]) == (409, True)
    os.utime(old / USED_FILE, (time.time() - IN_USE_SECONDS - 1,) * 2)
    assert (await delete(api, old))[0] == 204


async def test_reader_and_scoped_token_cannot_delete_a_point(api, store):
    old = store.seal(0, definition=json.dumps(QEMU), disks={"vda": b"data"})
    store.seal(1)
    assert (await delete(api, old, READER.token))[0] == 403
    _, _, start = await api.request(f"/v1/vms/web-1/start?for=qemu&point={old.name}", token=ADMIN.token)
    scoped = re.search(r"novacron\.[^.]+\.copy-[\w-]+", start["commands"])[0]
    assert (await delete(api, old, scoped))[0] == 401
    assert (await api.request(f"/v1/vms/web-1/points/{old.name}/vda", "HEAD", scoped))[0] == 200
    assert old in stored_points(store)
