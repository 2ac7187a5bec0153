import os
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.node_agent import recovery_point_watcher
from dwcp_runtime.node_agent.recovery_point_watcher import RecoveryPointWatcher, VmMetrics
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recovery_points import failed_attempt, store_layout, stored_vms
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, delete_vm
from tests.fakes.point_store import FIRST
from tests.fakes.scrubbing import scrub

INSTANT = FIRST.timestamp()


@pytest.fixture
def watcher(tmp_path):
    return RecoveryPointWatcher(tmp_path)


async def refreshed_metrics(watcher):
    await watcher.refresh()
    return watcher.vm_metrics


async def test_vm_has_metrics_from_initial_sync_until_it_is_deleted(watcher, store):
    assert await refreshed_metrics(watcher) == []
    store.expect()
    assert await refreshed_metrics(watcher) == [VmMetrics(vm="web-1", usable_points=0, newest=None, due=None)]
    point_dir = store.seal(every_seconds=60)
    stored = VmMetrics(
        vm="web-1", usable_points=1, newest=INSTANT, due=INSTANT + 180, unverified_since=INSTANT
    )
    assert await refreshed_metrics(watcher) == [stored]
    commit_failover(store.directory, "web-1", by="ann", point=None, now=FIRST)
    assert await refreshed_metrics(watcher) == [replace(stored, due=None)]
    (point_dir / "vda.raw").unlink()
    assert await refreshed_metrics(watcher) == [
        replace(stored, usable_points=0, newest=None, due=INSTANT, damaged=1)
    ]
    delete_vm(store.directory, "web-1")
    assert await refreshed_metrics(watcher) == []


async def test_restored_point_is_not_counted_as_damaged_and_counts_again_once_verified(watcher, store):
    os.utime(store.seal() / "vda.raw", ns=(0, 0))
    (before,) = await refreshed_metrics(watcher)
    assert (before.usable_points, before.damaged, before.verified) == (0, 0, None)
    began = time.time()
    scrub(store.directory)
    (after,) = await refreshed_metrics(watcher)
    assert (after.usable_points, after.damaged) == (1, 0)
    assert began <= after.verified == after.unverified_since <= time.time()


async def test_points_from_cron_have_a_due_time(watcher, store):
    for hour in (-3, -2, -1):
        store.seal(60 * hour, every_seconds=None)
    assert (await refreshed_metrics(watcher))[0].due == INSTANT + 2 * 3600


async def test_host_clock_in_the_future_does_not_postpone_due_time(watcher, store):
    store.seal(instant=datetime.now(UTC) + timedelta(days=500), every_seconds=60)
    (metrics,) = await refreshed_metrics(watcher)
    assert metrics.newest <= time.time()
    assert metrics.due <= time.time() + 180


async def test_new_recovery_point_is_reported_even_if_refresh_budget_is_exhausted(
    watcher, store, monkeypatch
):
    loaded = []
    find = stored_vms.find_vm
    monkeypatch.setattr(stored_vms, "find_vm", lambda directory, vm: loaded.append(vm) or find(directory, vm))
    monkeypatch.setattr(recovery_point_watcher, "_RESCAN_BUDGET_SECONDS", 0.0)
    for vm in ("a", "b", "c"):
        store.seal(0, vm)
    assert [each.usable_points for each in await refreshed_metrics(watcher)] == [1, 1, 1]
    loaded.clear()
    store.seal(1, "b")
    assert [each.usable_points for each in await refreshed_metrics(watcher)] == [1, 2, 1]
    assert loaded == []
    monkeypatch.setattr(recovery_point_watcher, "_RESCAN_BUDGET_SECONDS", 60.0)
    await refreshed_metrics(watcher)
    assert loaded == ["a", "b", "c"]


async def test_recovery_points_are_cached_and_evicted_when_vm_is_deleted(watcher, store, monkeypatch):
    store.seal(0, "a")
    store.seal(0, "b")
    await refreshed_metrics(watcher)
    read = []
    monkeypatch.setattr(store_layout.record, "read", read.append)
    assert [each.usable_points for each in await refreshed_metrics(watcher)] == [1, 1]
    assert not read
    delete_vm(store.directory, "a")
    await refreshed_metrics(watcher)
    assert [
        point_dir.name for point_dir in store_layout._point_cache if point_dir.is_relative_to(store.directory)
    ] == ["b"]


async def test_refresh_limits_the_backup_of_recovery_points_from_an_earlier_release(store, watcher):
    older, latest = store.seal(0), store.seal(1)
    ignore_file = latest.with_name(".kopiaignore")
    ignore_file.unlink()
    await watcher.refresh()
    patterns = ignore_file.read_text().splitlines()
    assert (f"/{older.name}/" in patterns, f"/{latest.name}/" in patterns) == (True, False)


async def test_failure_of_a_first_sync_is_exported_until_a_recovery_point_arrives(store, watcher):
    report = SyncReport(vm="web-1", error="the snapshot failed")
    failed = [VmMetrics(vm="web-1", usable_points=0, newest=None, due=None, failure=report.error)]
    for _ in ("pending", "stored"):
        failed_attempt.record_report(store.directory, report, None, max_vms=9)
        assert await refreshed_metrics(watcher) == failed
        store.expect()
    store.seal()
    assert [each.failure for each in await refreshed_metrics(watcher)] == [None]


async def test_failure_to_update_the_backup_scope_is_logged(store, watcher, caplog):
    ignore_file = store.seal(vm="unlucky").with_name(".kopiaignore")
    ignore_file.unlink()
    ignore_file.mkdir()
    assert len(await refreshed_metrics(watcher)) == 1
    assert "backup-scope-outdated" in caplog.messages
