import asyncio
import json
import os
import re
import time
from datetime import UTC, datetime

import pytest

from dwcp_runtime.api.vms.vm_routes_test import QEMU
from dwcp_runtime.vms.recovery_points.seal import USED_SECONDS
from dwcp_runtime.vms.recovery_points.store_layout import USED, points
from dwcp_runtime.vms.recovery_points.stored_vms import take_over
from tests.fakes.point_store import PointStore
from tests.fakes.regional_api import ADMIN, READER


@pytest.fixture
def store(tmp_path):
    return PointStore(tmp_path)


async def delete(place, point, token=ADMIN.token):
    status, _, body = await place.ask(f"/v1/vms/web-1/points/{point.name}", "DELETE", token)
    return status, body


def stored(store, vm="web-1"):
    return [point.path for point in points(store.folder, vm)]


async def test_admin_deletes_one_point_and_a_neighbor_keeps_its_point_of_the_same_name(place, store):
    first, second, third = (store.seal(minute) for minute in range(3))
    neighbor = [store.seal(minute, vm="web-2") for minute in range(3)]
    assert (await delete(place, second))[0] == 204
    assert (stored(store), stored(store, "web-2")) == ([first, third], neighbor)
    assert (await delete(place, second))[0] == 404


async def test_last_good_point_is_refused_despite_damaged_and_diverged_ones(place, store):
    good, damaged = store.seal(0), store.seal(1)
    (damaged / "vda.raw").unlink()
    take_over(store.folder, "web-1", by="ann", point=None, now=datetime.now(UTC))
    diverged = store.seal(2)
    status, body = await delete(place, good)
    assert (status, "last good recovery point" in body["error"]) == (409, True)
    assert [(await delete(place, point))[0] for point in (damaged, diverged, good)] == [204, 204, 409]
    assert stored(store) == [good]


async def test_point_that_awaits_verification_is_refused_while_no_other_is_good(place, store):
    restored, damaged = store.seal(0), store.seal(1)
    os.utime(restored / "vda.raw", (0, 0))
    (damaged / "vda.raw").unlink()
    status, body = await delete(place, restored)
    assert (status, "may be the VM's last good" in body["error"]) == (409, True)


async def test_concurrent_deletions_leave_one_point(place, store):
    sealed = [store.seal(minute) for minute in range(3)]
    results = await asyncio.gather(*(delete(place, point) for point in sealed))
    assert sorted(status for status, _ in results) == [204, 204, 409]
    assert len(stored(store)) == 1


async def test_point_is_refused_until_an_hour_after_its_last_download(place, store):
    old, _ = store.seal(0), store.seal(1)
    assert (await place.ask(f"/v1/vms/web-1/points/{old.name}/vdb", "HEAD", ADMIN.token))[0] == 200
    while not (old / USED).exists():
        await asyncio.sleep(0.01)
    status, body = await delete(place, old)
    assert (status, "60 minutes" in body["error"]) == (409, True)
    os.utime(old / USED, (time.time() - USED_SECONDS - 1,) * 2)
    assert (await delete(place, old))[0] == 204


async def test_reader_and_scoped_token_cannot_delete_a_point(place, store):
    old = store.seal(0, definition=json.dumps(QEMU), disks={"vda": b"data"})
    store.seal(1)
    assert (await delete(place, old, READER.token))[0] == 403
    _, _, start = await place.ask(f"/v1/vms/web-1/start?for=qemu&point={old.name}", token=ADMIN.token)
    scoped = re.search(r"novacron\.[^.]+\.copy-[\w-]+", start["commands"])[0]
    assert (await delete(place, old, scoped))[0] == 401
    assert (await place.ask(f"/v1/vms/web-1/points/{old.name}/vda", "HEAD", scoped))[0] == 200
    assert old in stored(store)
