import os
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.recovery_points import record, retention
from dwcp_runtime.vms.recovery_points import seal as sealing
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.seal import prune, seal
from dwcp_runtime.vms.recovery_points.store_layout import (
    NEXT_DIR,
    find_newest_point,
    list_points,
    vm_directory,
)
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, undo_failover
from tests.fakes.point_store import FIRST


def names(store, vm="web-1"):
    return sorted(path.name for path in vm_directory(store.directory, vm).iterdir())


def retained_minutes(store):
    return [point.record.instant.minute - 25 for point in list_points(store.directory, "web-1")]


def test_sealed_point_is_named_by_its_timestamp_and_has_all_its_files(store):
    point_dir = store.seal()
    assert names(store) == [".kopiaignore", "20261222T062537.123Z"]
    files = ["point.json", "sealed.json", "vda.blocks", "vda.raw", "vdb.blocks", "vdb.raw"]
    assert sorted(path.name for path in point_dir.iterdir()) == files
    assert find_newest_point(store.directory, "web-1").path == point_dir


def test_missing_digests_are_computed_from_the_disk(store):
    point_record, digests = store.stage()
    point_dir = seal(store.directory, "web-1", point_record, {"vda": digests["vda"]})
    assert (point_dir / "vdb.blocks").read_bytes() == digests["vdb"]


@pytest.mark.parametrize(
    ("corrupt", "message"),
    [
        (lambda disk: disk.write_bytes(b"atad"), "does not match"),
        (lambda disk: os.truncate(disk, 3), "3 bytes, but the recovery point record specifies 4"),
        (Path.unlink, "vdb has not arrived"),
    ],
)
def test_disk_that_does_not_match_the_record_creates_no_point(store, corrupt, message):
    point_record, _ = store.stage()
    corrupt(vm_directory(store.directory, "web-1") / NEXT_DIR / "vdb.raw")
    with pytest.raises(PointsError, match=message):
        seal(store.directory, "web-1", point_record, {})
    assert list_points(store.directory, "web-1") == []


def test_digests_of_another_disk_create_no_point(store):
    point_record, digests = store.stage()
    with pytest.raises(PointsError, match="vda does not match"):
        seal(store.directory, "web-1", point_record, {**digests, "vda": digests["vdb"]})


def test_leftovers_of_an_earlier_attempt_are_removed(store):
    store.stage(disks={"gone": b"a disk that the VM no longer has"})
    assert not list(store.seal().glob("gone*"))


def test_record_is_stored_unchanged_with_unknown_fields(store):
    point_record, digests = store.stage()
    text = record.write(point_record).replace(b"{", b'{"of_a_later_version": 1,', 1)
    (vm_directory(store.directory, "web-1") / NEXT_DIR / "point.json").write_bytes(text)
    assert (seal(store.directory, "web-1", point_record, digests) / "point.json").read_bytes() == text


def test_different_point_with_the_same_timestamp_is_refused(store):
    point_dir = store.seal()
    with pytest.raises(PointsError, match="clock of host-1 was set back, or two VMs"):
        store.seal(disks={"vda": b"data of another VM"})
    assert (point_dir / "vdb.raw").read_bytes() == b"data"


def test_retention_uses_arrival_order_when_the_host_clock_is_set_back(store):
    for minute in (30, 31, 32, 1):
        store.seal(minute)
    assert retained_minutes(store) == [31, 32, 1]
    assert find_newest_point(store.directory, "web-1").record.instant.minute == 26


def test_damaged_points_do_not_count_towards_retention(store):
    for minute in range(3):
        store.seal(minute)
    for point in list_points(store.directory, "web-1")[1:]:
        point.disk("vda").write_bytes(b"written to")
    store.seal(3, keep=2)
    assert retained_minutes(store) == [0, 1, 2, 3]
    store.seal(4, keep=2)
    assert retained_minutes(store) == [3, 4]


def test_point_in_use_is_pruned_only_after_its_protection_expires(store, monkeypatch):
    sealing.mark_in_use(store.seal(0))
    for minute in range(1, 5):
        store.seal(minute, keep=1)
    assert retained_minutes(store) == [0, 4]
    monkeypatch.setattr(sealing, "IN_USE_SECONDS", 0.0)
    store.seal(5, keep=1)
    assert retained_minutes(store) == [5]


def test_point_whose_download_begins_during_pruning_is_retained(store, monkeypatch):
    store.seal(0)
    second, remove = store.seal(1), sealing.remove_directory

    def begin_download_and_remove(path):
        sealing.mark_in_use(second)
        remove(path)

    monkeypatch.setattr(sealing, "remove_directory", begin_download_and_remove)
    store.seal(2, keep=1)
    assert retained_minutes(store) == [1, 2]


def test_points_after_a_failover_are_diverged_and_prune_no_current_point(store):
    before = [store.seal(minute) for minute in range(3)]
    (vm_directory(store.directory, "web-1") / "takeover.json").write_text("{}")
    for minute in range(3, 9):
        assert store.seal(minute, keep=1).parent.name == "late"
    assert all(point_dir.is_dir() for point_dir in before)
    assert retained_minutes(store) == [0, 1, 2, 8]
    assert find_newest_point(store.directory, "web-1").path == before[-1]


def seal_at(store, minute, now, **fields):
    """Seal a recovery point at the store's time `now`. By default, the host's clock agrees."""
    fields = {"instant": now + timedelta(seconds=minute), **fields}
    return seal(store.directory, "web-1", *store.stage(minute, **fields), now=now)


def test_timestamps_forged_by_the_host_cannot_shorten_the_retention(store):
    retention.set_policy(store.directory, History(keep_daily=2))
    for number in range(9):
        # By the host's clock, each recovery point is from a different year.
        forged = FIRST.replace(year=2000 + number * 37 % 100)
        seal_at(store, number, FIRST + timedelta(hours=8 * number), keep=1, instant=forged)
    stored = list_points(store.directory, "web-1")
    assert {(point.sealed.at - FIRST) / timedelta(hours=1) for point in stored} >= {24, 48, 64}


def test_retention_follows_the_corrected_time_after_the_store_clock_was_ahead(store):
    retention.set_policy(store.directory, History(keep_daily=3))
    ahead = FIRST + timedelta(days=5000)
    seal_at(store, 0, FIRST, keep=1)
    seal_at(store, 1, ahead, keep=1, instant=FIRST + timedelta(hours=1))
    sealed = [seal_at(store, day, FIRST + timedelta(days=day), keep=1) for day in (1, 2, 3, 4)]
    assert [point.path for point in list_points(store.directory, "web-1")] == sealed[1:]


def test_explicitly_disabled_retention_policy_logs_no_warning(store, caplog):
    for minute in range(2):
        store.seal(minute, keep=1)
    assert retained_minutes(store) == [1]
    assert not caplog.records


@pytest.mark.parametrize("year", [1, 999, 9999])
def test_implausible_timestamp_is_refused(store, year):
    point_record, _ = store.stage(instant=FIRST.replace(year=year))
    with pytest.raises(record.RecordError, match="synchronize the clock of host-1"):
        record.read(record.write(point_record))


class PowerFailure(BaseException):
    """Simulates a power failure. It is not an Exception, so no error handler catches it."""


@pytest.mark.parametrize("failed_over", [False, True])
def test_seal_is_atomic_when_power_fails_at_any_step(store, monkeypatch, failed_over):
    steps = 0

    def fail_at(step, work):
        def worker(*arguments, **options):
            nonlocal steps
            steps += 1
            if steps == step:
                raise PowerFailure
            return work(*arguments, **options)

        return worker

    for step in range(1, 100):
        vm = f"web-{step}"
        store.seal(0, vm, keep=1)
        if failed_over:
            (vm_directory(store.directory, vm) / "takeover.json").write_text("{}")
        point_record, digests = store.stage(1, vm, keep=1)
        steps = 0
        with monkeypatch.context() as patched:
            for name in ("write_synced", "sync_directory", "remove_directory"):
                patched.setattr(sealing, name, fail_at(step, getattr(sealing, name)))
            patched.setattr("pathlib.Path.rename", fail_at(step, Path.rename))
            patched.setattr("shutil.rmtree", fail_at(step, sealing.shutil.rmtree))
            try:
                seal(store.directory, vm, point_record, digests)
                break
            except PowerFailure:
                stored = list_points(store.directory, vm)
                assert stored
                assert not any(point.damage() for point in stored)
        # The sender retries.
        seal(store.directory, vm, point_record, digests)
        assert [point.record.instant.minute for point in list_points(store.directory, vm)] == [25, 26][
            not failed_over :
        ]
        assert not list(vm_directory(store.directory, vm).rglob(".removed*"))
    assert step > 7


def test_separate_pruning_leaves_the_diverged_points_of_an_undone_failover(store):
    current = store.seal(0)
    commit_failover(store.directory, "web-1", by="ann", point=None, now=datetime.now(UTC))
    diverged = [store.seal(minute) for minute in (1, 2)]
    undo_failover(store.directory, "web-1")
    prune(store.directory, "web-1", keep=1, diverged=False, separately=True)
    assert [point.path for point in list_points(store.directory, "web-1")] == [current, *diverged]
