import json
from datetime import UTC, datetime, timedelta

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.receive import arrival, reclaim
from dwcp_runtime.vms.receive.reclaim import apply_retention, recover_from_full_volume
from dwcp_runtime.vms.recovery_points.retention import set_policy
from dwcp_runtime.vms.recovery_points.retention_request import RetentionRequest, split_request
from dwcp_runtime.vms.recovery_points.seal import mark_in_use, seal
from dwcp_runtime.vms.recovery_points.store_layout import NEXT_DIR, list_points, name_to_send, vm_directory
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, delete_point
from dwcp_runtime.vms.recovery_points.vm_config import tag_qemu_options
from tests.fakes.point_source import PointSource

NOW = datetime(2026, 12, 22, 7, tzinfo=UTC)
FAILOVER_ID = "a" * 32
KEEP_ONE = RetentionRequest.for_vm(1, ())


def stored(store, vm="web-1"):
    return [point.path for point in list_points(store.directory, vm)]


def seal_daily(store, days, vm="web-1"):
    times = [NOW - timedelta(days=days - day) for day in range(days)]
    return [seal(store.directory, vm, *store.stage(0, vm, keep=24, instant=time), now=time) for time in times]


@pytest.mark.parametrize("vm", ["web-1", "a+keep=1"])
@pytest.mark.parametrize("keep", [1, 24, 10**30])
def test_request_round_trips_through_a_name_without_revealing_the_failover_id(vm, keep):
    name = name_to_send(vm, "vda", uuid="5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11")
    request = RetentionRequest.for_vm(keep, (FAILOVER_ID,))
    assert split_request(request.add_to(name)) == (name, request)
    assert split_request(name) == (name, None)
    assert FAILOVER_ID not in request.add_to(name)


def test_request_prunes_only_the_senders_vm(store):
    own, neighbor = seal_daily(store, 3), seal_daily(store, 3, "web-2")
    apply_retention(store.directory, "web-1", KEEP_ONE)
    assert (stored(store), stored(store, "web-2")) == (own[-1:], neighbor)


def test_request_cannot_shorten_the_stores_retention_policy(store):
    set_policy(store.directory, History(keep_daily=3))
    sealed = seal_daily(store, 5)
    apply_retention(store.directory, "web-1", KEEP_ONE)
    assert stored(store) == sealed[-3:]


def test_request_keeps_the_last_good_point_and_points_in_use(store):
    downloading, _, good, damaged = seal_daily(store, 4)
    mark_in_use(downloading)
    (damaged / "vda.raw").unlink()
    apply_retention(store.directory, "web-1", KEEP_ONE)
    assert stored(store) == [downloading, good, damaged]


def test_request_after_a_failover_prunes_only_the_senders_own_side(store):
    before = seal_daily(store, 3)
    commit_failover(store.directory, "web-1", by="ann", point=None, now=NOW, start=FAILOVER_ID)
    diverged = [store.seal(minute, keep=24) for minute in (10, 11)]
    apply_retention(store.directory, "web-1", RetentionRequest.for_vm(1, ("b" * 32,)))
    assert stored(store) == [*before, *diverged]
    apply_retention(store.directory, "web-1", KEEP_ONE)
    assert stored(store) == [*before, diverged[-1]]
    arguments = [word for group in tag_qemu_options([["qemu"]], (FAILOVER_ID,)) for word in group]
    current = store.seal(12, keep=24, definition=json.dumps(arguments))
    apply_retention(store.directory, "web-1", RetentionRequest.for_vm(1, (FAILOVER_ID,)))
    assert stored(store) == [diverged[-1], current]


def test_full_volume_applies_a_shortened_policy_to_other_vms_and_keeps_their_partial_data(store):
    set_policy(store.directory, History(keep_daily=7))
    idle = [
        seal(store.directory, "idle", *store.stage(day, "idle", keep=1), now=NOW + timedelta(days=day))
        for day in range(3)
    ]
    store.seal(0)
    for vm in ("idle", "web-1"):
        store.stage(9, vm)
    set_policy(store.directory, History(keep_daily=0))
    recover_from_full_volume(store.directory, "web-1")
    assert stored(store, "idle") == idle[-1:]
    assert not (vm_directory(store.directory, "web-1") / NEXT_DIR).exists()
    assert (vm_directory(store.directory, "idle") / NEXT_DIR / "vda.raw").exists()


async def test_sync_completes_when_its_base_point_is_deleted_during_the_copy(ends, tmp_path, monkeypatch):
    vm = PointSource(ends, tmp_path)
    await vm.sync()
    vm.write(0)
    await vm.sync(changed={0})
    base, inherit = vm.stored_disk.parent, arrival.inherit

    def delete_base_then_inherit(*arguments, **options):
        delete_point(ends.directory, "web-1", base.name)
        return inherit(*arguments, **options)

    monkeypatch.setattr(arrival, "inherit", delete_base_then_inherit)
    vm.write(1)
    await vm.sync(changed={1})
    assert not base.exists()


def test_repeated_failures_prune_their_own_vm_each_time_and_the_others_once_per_interval(store, monkeypatch):
    recover_from_full_volume(store.directory, "web-1")
    set_policy(store.directory, History(keep_daily=7))
    own = seal_daily(store, 3)
    for day in range(3):
        seal(store.directory, "idle", *store.stage(day, "idle", keep=1), now=NOW + timedelta(days=day))
    set_policy(store.directory, History(keep_daily=0))
    recover_from_full_volume(store.directory, "web-1", KEEP_ONE)
    assert (stored(store), len(stored(store, "idle"))) == (own[-1:], 3)
    monkeypatch.setattr(reclaim, "_PRUNE_ALL_INTERVAL_SECONDS", 0.0)
    recover_from_full_volume(store.directory, "web-1")
    assert len(stored(store, "idle")) == 1


async def test_disk_that_is_in_transit_when_another_does_not_fit_is_removed(ends, tmp_path, monkeypatch):
    vm = PointSource(ends, tmp_path)
    await vm.sync()
    inherit = arrival.inherit

    def inherit_while_another_disk_fails(*arguments, **options):
        recover_from_full_volume(ends.directory, "web-1")
        return inherit(*arguments, **options)

    vm.write(0)
    with monkeypatch.context() as patch:
        patch.setattr(arrival, "inherit", inherit_while_another_disk_fails)
        await vm.send_disk(changed={0})
        await ends.receiver.wait_idle()
    assert not (vm_directory(ends.directory, "web-1") / NEXT_DIR / "vda.raw").exists()
    await vm.sync(changed={0})


@pytest.mark.parametrize(
    ("delay", "is_complete", "expected"),
    [(-1, True, True), (-1, False, True), (1, False, True), (1, True, False), (60, False, False)],
)
def test_later_transfers_belong_to_a_failed_sync_only_if_they_are_aborted_soon(
    store, delay, is_complete, expected
):
    store.seal(0)
    recover_from_full_volume(store.directory, "web-1")
    transfer = {
        "started": reclaim._out_of_space_at[store.directory, "web-1"] + delay,
        "is_complete": is_complete,
    }
    assert reclaim.belongs_to_failed_sync(store.directory, "web-1", **transfer) is expected
    assert not reclaim.belongs_to_failed_sync(store.directory, "neighbor", **transfer)


def test_vm_that_cannot_be_pruned_is_logged(store, caplog):
    lock = store.seal(vm="unlucky").with_name(".lock")
    lock.mkdir()
    recover_from_full_volume(store.directory, "web-1")
    assert "retention-failed" in caplog.messages
