import os
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.node_agent import recovery_point_watcher
from dwcp_runtime.node_agent.recovery_point_watcher import CopyWatch, Figures
from dwcp_runtime.vms.recovery_points import store_layout as points
from dwcp_runtime.vms.recovery_points import stored_vms
from dwcp_runtime.vms.recovery_points.stored_vms import forget, take_over
from tests.fakes.point_store import FIRST
from tests.fakes.scrubbing import scrub

INSTANT = FIRST.timestamp()


@pytest.fixture
def watch(tmp_path):
    return CopyWatch(tmp_path)


async def figures(watch):
    await watch.refresh()
    return watch.figures


async def test_a_machine_has_figures_from_its_first_copy_on_its_way_until_it_is_forgotten(watch, store):
    assert await figures(watch) == []
    store.expect()
    assert await figures(watch) == [Figures(vm="web-1", copies=0, newest=None, due=None)]
    place = store.seal(every_seconds=60)
    stored = Figures(vm="web-1", copies=1, newest=INSTANT, due=INSTANT + 180, unverified_since=INSTANT)
    assert await figures(watch) == [stored]
    take_over(store.folder, "web-1", by="ann", point=None, now=FIRST)
    assert await figures(watch) == [replace(stored, due=None)]
    (place / "vda.raw").unlink()
    assert await figures(watch) == [replace(stored, copies=0, newest=None, due=INSTANT, damaged=1)]
    forget(store.folder, "web-1")
    assert await figures(watch) == []


async def test_restored_point_is_not_counted_as_damaged_and_counts_again_once_verified(watch, store):
    os.utime(store.seal() / "vda.raw", ns=(0, 0))
    (before,) = await figures(watch)
    assert (before.copies, before.damaged, before.verified) == (0, 0, None)
    began = time.time()
    scrub(store.folder)
    (after,) = await figures(watch)
    assert (after.copies, after.damaged) == (1, 0)
    assert began <= after.verified == after.unverified_since <= time.time()


async def test_points_from_cron_have_a_due_time(watch, store):
    for hour in (-3, -2, -1):
        store.seal(60 * hour, every_seconds=None)
    assert (await figures(watch))[0].due == INSTANT + 2 * 3600


async def test_a_host_whose_clock_is_ahead_has_its_copies_late_all_the_same(watch, store):
    store.seal(instant=datetime.now(UTC) + timedelta(days=500), every_seconds=60)
    (found,) = await figures(watch)
    assert found.newest <= time.time()
    assert found.due <= time.time() + 180


async def test_a_store_with_more_copies_than_a_look_has_time_for_tells_of_each_new_one_at_once(
    watch, store, monkeypatch
):
    looked = []
    find = stored_vms.find
    monkeypatch.setattr(stored_vms, "find", lambda folder, vm: looked.append(vm) or find(folder, vm))
    monkeypatch.setattr(recovery_point_watcher, "_PART_SECONDS", 0.0)
    for vm in ("a", "b", "c"):
        store.seal(0, vm)
    assert [each.copies for each in await figures(watch)] == [1, 1, 1]
    looked.clear()
    store.seal(1, "b")
    assert [each.copies for each in await figures(watch)] == [1, 2, 1]
    assert looked == ["b"]
    monkeypatch.setattr(recovery_point_watcher, "_PART_SECONDS", 60.0)
    await figures(watch)
    assert looked == ["b", "a", "c", "b"]


async def test_no_copy_is_read_twice_and_none_is_kept_in_memory_that_has_gone(watch, store, monkeypatch):
    store.seal(0, "a")
    store.seal(0, "b")
    await figures(watch)
    read = []
    monkeypatch.setattr(points.record, "read", read.append)
    assert [each.copies for each in await figures(watch)] == [1, 1]
    assert not read
    forget(store.folder, "a")
    await figures(watch)
    assert [place.name for place in points._remembered if place.is_relative_to(store.folder)] == ["b"]
