import asyncio
import shutil
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from dwcp_runtime.encoding.pages import PAGE
from dwcp_runtime.transport.send import connections
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.errors import RetryableError
from dwcp_runtime.vms.protect.point_in_time import FirmwareState
from dwcp_runtime.vms.protect.protector import (
    REPORT_INTERVAL_SECONDS,
    SyncSchedule,
)
from dwcp_runtime.vms.recovery_points import state_files
from dwcp_runtime.vms.recovery_points.store_layout import (
    POINTS_DIR,
    RECORD_FILE,
    find_newest_point,
    list_handles,
    list_points,
)
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover
from tests.fakes.transfer_ends import random_bytes, receiving
from tests.fakes.vm import BLOCKS, QUIET, FakeVm, make_protector, sync_and_verify


async def test_firmware_state_is_replicated_with_disks_in_private_record(ends, tmp_path):
    vm = FakeVm(vda=MIN_BLOCK)
    vm.firmware_state = FirmwareState(contents={"tpm": b"a key", "nvram": bytes(540_672)})
    await sync_and_verify(vm, ends, tmp_path)
    point = find_newest_point(ends.directory, "web-1")
    record_file = point.path / RECORD_FILE
    assert record_file.stat().st_mode & 0o777 == 0o600
    assert {
        each.name: state_files.extract_state_file(record_file.read_bytes(), each)
        for each in point.record.state
    } == vm.firmware_state.contents


async def test_incremental_sync_reads_only_dirty_blocks(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK + 5, vdb=MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    assert vm.blocks_read == set(range(BLOCKS + 1))
    vm.write("vda", 7)
    vm.write("vda", BLOCKS)
    # The digest cache outlives the process.
    result = await sync_and_verify(vm, ends, tmp_path)
    # The check of changed block tracking reads block 0 and the last block that is not dirty.
    assert vm.blocks_read == {0, 7, BLOCKS - 1, BLOCKS}
    assert result.dirty_bytes == MIN_BLOCK + 5


async def test_digest_cache_is_ignored_for_new_vm_with_same_name(tmp_path):
    async with receiving(tmp_path / "there") as ends:
        old = FakeVm(uuid="5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", vda=BLOCKS * MIN_BLOCK)
        await sync_and_verify(old, ends, tmp_path)
        # The new VM's disk was cloned from the old one, including its dirty bitmap.
        new = FakeVm(uuid="c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04")
        new.disks, new.bitmaps = {"vda": bytearray(random_bytes(BLOCKS * MIN_BLOCK, seed=2))}, old.bitmaps
        await make_protector(new, ends, tmp_path).sync()
        _, handle = list_handles(ends.directory)
        assert find_newest_point(ends.directory, handle).disk("vda").read_bytes() == new.disks["vda"]


async def test_lost_dirty_bitmap_compares_all_blocks_but_sends_only_changes(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    vm.bitmaps = {}
    vm.write("vda", 3)
    result = await sync_and_verify(vm, ends, tmp_path)
    assert vm.blocks_read == set(range(BLOCKS))
    assert result.progress.wire < 2 * MIN_BLOCK


async def test_failed_sync_resumes_without_rereading_blocks(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    vm.failing_block = BLOCKS - 1
    with pytest.raises(RetryableError, match="the scratch file is full"):
        await sync_and_verify(vm, ends, tmp_path)
    assert find_newest_point(ends.directory, "web-1") is None
    vm.failing_block = None
    vm.write("vda", 2)
    await sync_and_verify(vm, ends, tmp_path)
    assert {2, BLOCKS - 1} <= vm.blocks_read
    assert len(vm.blocks_read) < BLOCKS


async def test_newly_attached_disk_is_included_in_next_sync(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    vm.disks["vdb"] = bytearray(random_bytes(3 * MIN_BLOCK, seed=5))
    await sync_and_verify(vm, ends, tmp_path)


async def test_no_view_is_opened_while_receiver_is_unreachable(tmp_path):
    async def refuse(plan):
        raise DwcpError(ErrorCode.CLOSED, "connection refused")

    async with receiving(tmp_path / "there") as ends:
        vm = FakeVm(vda=MIN_BLOCK)
        with pytest.raises(DwcpError, match="connection refused"):
            await sync_and_verify(vm, ends, tmp_path, dial=refuse)
        assert vm.view_count == 0


async def test_run_retries_while_vm_is_off_and_reports_it_once(ends, tmp_path, monkeypatch):
    monkeypatch.setattr("dwcp_runtime.vms.protect.protector.INITIAL_BACKOFF_SECONDS", 0.01)
    monkeypatch.setattr("dwcp_runtime.vms.protect.protector.MIN_DELAY_SECONDS", 0.01)
    vm, results, retries = FakeVm(vda=MIN_BLOCK), [], []
    reports = replace(
        QUIET, on_complete=results.append, on_retry=lambda reason, delay: retries.append(reason)
    )
    vm.off = True
    running = asyncio.ensure_future(make_protector(vm, ends, tmp_path, reports=reports).run(0.05))
    await asyncio.sleep(0.3)
    vm.off = False
    while len(results) < 2:
        await asyncio.sleep(0.01)
    running.cancel()
    with suppress(asyncio.CancelledError):
        await running
    assert retries == ["the VM is off"]


@pytest.mark.slow
async def test_small_incremental_sync_uses_one_connection_and_no_block_list(ends, tmp_path):
    dialled = []

    async def counting_dial(plan):
        dialled.append(await ends.dial(plan))
        return dialled[-1]

    vm = FakeVm(vda=200 * MIN_BLOCK + 5)
    await sync_and_verify(vm, ends, tmp_path, dial=counting_dial)
    dialled.clear()
    vm.write("vda", 7)
    await sync_and_verify(vm, ends, tmp_path, dial=counting_dial)
    (only,) = dialled
    # A list of 200 blocks alone has 4800 bytes.
    assert only.bytes_in < 2000


async def test_receiver_that_lost_its_recovery_points_gets_full_sync(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK, vdb=MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    shutil.rmtree(ends.directory / POINTS_DIR)
    vm.write("vda", 7)
    await sync_and_verify(vm, ends, tmp_path)


async def test_sync_after_failed_sync_includes_all_changes_since_last_recovery_point(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    vm.write("vda", 7)
    vm.write("vda", 8)
    vm.failing_block = 8
    with pytest.raises(RetryableError):
        await sync_and_verify(vm, ends, tmp_path)
    vm.failing_block = None
    vm.write("vda", 9)
    await sync_and_verify(vm, ends, tmp_path)


async def test_sync_succeeds_when_control_connection_goes_stale_during_slow_view(ends, tmp_path, monkeypatch):
    monkeypatch.setattr(connections, "MAX_IDLE_SECONDS", 0.0)
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    await sync_and_verify(vm, ends, tmp_path)
    vm.write("vda", 7)
    await sync_and_verify(vm, ends, tmp_path)


async def test_only_changed_pages_of_a_block_are_sent(ends, tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK + 5)
    options = {"level": 3, "block_size": 4 * MIN_BLOCK}
    await sync_and_verify(vm, ends, tmp_path, **options)
    for block in (5, 7, 8, BLOCKS - 1, BLOCKS):
        vm.write("vda", block)
    result = await sync_and_verify(vm, ends, tmp_path, **options)
    assert 4 * PAGE < result.progress.wire < 5 * PAGE
    assert result.progress.encoding_failures == 0


@pytest.mark.parametrize(("duration", "delay"), [(4, 56), (59.5, 1), (600, 1)])
def test_syncs_start_at_fixed_interval_and_never_overlap(duration, delay):
    _, actual = SyncSchedule(interval=60).after_success(started_at=100, now=100 + duration)
    assert actual == delay


def test_backoff_doubles_up_to_replication_interval():
    schedule, delays = SyncSchedule(interval=60), []
    for _ in range(6):
        schedule, delay, _ = schedule.after_failure("off", now=0)
        delays.append(delay)
    assert delays == [5, 10, 20, 40, 60, 60]


def test_failure_is_reported_again_only_when_it_changes_or_after_an_hour():
    schedule, reported = SyncSchedule(interval=60), []
    for reason, now in [
        ("off", 0),
        ("off", 60),
        ("full", 120),
        ("full", 180),
        ("full", 120 + REPORT_INTERVAL_SECONDS),
    ]:
        schedule, _, should_report = schedule.after_failure(reason, now=now)
        reported.append(should_report)
    assert reported == [True, False, True, False, True]


def test_successful_sync_resets_backoff_and_reporting():
    schedule, _, _ = SyncSchedule(interval=60).after_failure("off", now=0)
    schedule, _ = schedule.after_success(started_at=5, now=6)
    _, delay, should_report = schedule.after_failure("off", now=70)
    assert (delay, should_report) == (5, True)


async def test_sync_after_failover_is_reported_as_diverged(tmp_path):
    vm = FakeVm(vda=BLOCKS * MIN_BLOCK)
    async with receiving(tmp_path / "store") as ends:
        assert (await sync_and_verify(vm, ends, tmp_path)).diverged_reason is None
        commit_failover(ends.directory, "web-1", by="ann", point=None, now=datetime.now(UTC))
        assert "has failed over" in (await make_protector(vm, ends, tmp_path).sync()).diverged_reason
        assert [each.diverged for each in list_points(ends.directory, "web-1")] == [False, True]
