"""A listing from the summary of a VM equals the one from all its recovery points."""

import os
import shutil
from datetime import UTC, datetime, timedelta

import pytest

from dwcp_runtime.node_agent.recovery_point_json import describe_vm
from dwcp_runtime.vms.integrity.marks import mark_damaged
from dwcp_runtime.vms.recovery_points import history, store_layout
from dwcp_runtime.vms.recovery_points.backup_scope import IGNORE_FILE
from dwcp_runtime.vms.recovery_points.capacity import _allocated_bytes
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE, SEAL_FILE, read_point
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, find_vm, summarize_vm
from tests.fakes.point_store import FIRST
from tests.fakes.scrubbing import scrub

COUNT = 9
OLDER = COUNT - history.MIN_RECENT


@pytest.fixture(autouse=True)
def short_history_counts_as_long(monkeypatch):
    monkeypatch.setattr(history, "MAX_CHECKED_PER_READ", 2)


@pytest.fixture(autouse=True, params=["just changed", "settled"])
def directory_age(request, monkeypatch):
    """A result is reused only for a settled directory. This gives each state its own old time."""
    if request.param == "settled":
        read, seen = history._read_recent_in, {}

        def read_settled(directory, vm_dir):
            if directory.is_dir():
                names = frozenset(directory.iterdir())
                modified = seen.setdefault(names, len(seen) + 1)
                if directory.stat().st_mtime != modified:
                    os.utime(directory, (modified, modified))
            read(directory, vm_dir)
            return read(directory, vm_dir)

        monkeypatch.setattr(history, "_read_recent_in", read_settled)


def add(store, minutes, **fields):
    return [store.seal(each, disks={"vda": b"data"}, keep=99, every_seconds=60, **fields) for each in minutes]


def restart():
    history._summaries.clear()
    store_layout._point_cache.clear()


def summary(store):
    return summarize_vm(store.directory, "web-1")


def assert_summary_matches_recovery_points(store):
    now = datetime.now(UTC)
    summarized, full = summary(store), find_vm(store.directory, "web-1")
    assert describe_vm(summarized, None, None, None, now) == describe_vm(full, None, None, None, now)
    assert summarized.unverified_since(now) == full.unverified_since(now)
    assert summarized.unreadable == full.unreadable
    current = [[each for each in vm.points if not each.diverged] for vm in (summarized, full)]
    assert _allocated_bytes(current[0], summarized.older) == _allocated_bytes(current[1])


def test_first_summary_after_a_restart_opens_only_the_latest_points_and_counts_the_others(store, monkeypatch):
    points = add(store, range(COUNT))
    scrub(store.directory)
    restart()
    opened = set()
    real_open, real_read = os.open, history.read_point
    with monkeypatch.context() as patch:
        patch.setattr(os, "open", lambda path, *a: opened.add(path.split("/")[-2]) or real_open(path, *a))
        patch.setattr(history, "read_point", lambda path: opened.add(path.name) or real_read(path))
        vm = summary(store)
    assert opened == {each.name for each in points[OLDER:]}
    assert (vm.newest.path, vm.count_usable(diverged=False), vm.unchecked_count) == (points[-1], COUNT, OLDER)
    assert vm.verified_at(datetime.now(UTC)) is None


@pytest.mark.parametrize("ignore_file", ["current", "missing", "outdated", "garbage", "truncated"])
def test_latest_point_is_the_last_to_arrive_although_the_hosts_clock_was_set_back(store, ignore_file):
    file = add(store, range(100, 100 + 2 * COUNT, 2))[0].with_name(IGNORE_FILE)
    outdated = file.read_bytes()
    (last,) = add(store, [101])
    texts = {"outdated": outdated, "garbage": b"\xff\0\n/x/\n", "truncated": file.read_bytes()[:150]}
    if ignore_file == "missing":
        file.unlink()
    elif ignore_file in texts:
        file.write_bytes(texts[ignore_file])
    restart()
    assert summary(store).newest.path == last
    (later,) = add(store, [103])
    assert summary(store).newest.path == later
    restart()
    assert [each.path for each in summary(store).points[-2:]] == [last, later]


def test_summary_reads_back_to_an_intact_point(store):
    points = add(store, range(COUNT))
    find_vm(store.directory, "web-1")
    for point in points[2:]:
        (point / "vda.raw").unlink()
    assert summary(store).newest.path == points[1]
    assert_summary_matches_recovery_points(store)


def test_summary_follows_arrivals_deletions_and_verification(store):
    points = add(store, range(COUNT))
    find_vm(store.directory, "web-1")
    assert_summary_matches_recovery_points(store)
    scrub(store.directory)
    add(store, [COUNT])
    shutil.rmtree(points[0])
    assert summary(store).verified_at(datetime.now(UTC)) is not None
    assert_summary_matches_recovery_points(store)
    old = read_point(points[1])
    mark_damaged(store.directory, old, old.record.disks[0], "a bad block")
    assert summary(store).count_damaged() == 1
    assert_summary_matches_recovery_points(store)
    commit_failover(store.directory, "web-1", by="ann", point=points[2].name, now=FIRST)
    for minute in range(20, 26):
        add(store, [minute])
        assert_summary_matches_recovery_points(store)
    assert summary(store).count_usable(diverged=True) == 6


def test_reading_all_points_rebuilds_the_summary_after_changes_by_another_program(store):
    points = add(store, range(COUNT))
    (points[0] / "vda.raw").unlink()
    (points[1] / SEAL_FILE).write_text("{")
    (points[2] / RECORD_FILE).write_text("{")
    os.utime(points[3] / "vda.raw", ns=(0, 0))
    restart()
    find_vm(store.directory, "web-1")
    vm = summary(store)
    assert (vm.count_usable(diverged=False), vm.count_damaged()) == (COUNT - 4, 1)
    assert (vm.unreadable, vm.unchecked_count) == ((points[1], points[2]), 0)
    assert_summary_matches_recovery_points(store)


def test_summary_shows_hosts_that_took_turns_before_the_latest_points(store):
    for minute in range(COUNT):
        add(store, [minute], host="b" if minute in (0, 2) else "a")
    find_vm(store.directory, "web-1")
    assert "split brain" in describe_vm(summary(store), None, None, None, datetime.now(UTC))["why"]


def test_summary_has_enough_points_to_infer_a_schedule(store):
    for minute in (0, 60, 120, 180, 183, 190, 205, 240):
        store.seal(minute, keep=8, instant=FIRST + timedelta(minutes=minute))
    restart()
    assert len(summary(store).points) == 8
