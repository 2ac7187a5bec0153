"""What a sync can and cannot do to a VM's stored history, with the real sender and receiver."""

import json
import logging
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import chain

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.process import logs
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.point_in_time import FirmwareState
from dwcp_runtime.vms.receive import arrival, omitted_settings, reclaim
from dwcp_runtime.vms.recovery_points import limits, seal
from dwcp_runtime.vms.recovery_points.capacity import retention_cost
from dwcp_runtime.vms.recovery_points.lag_reason import explain_lag
from dwcp_runtime.vms.recovery_points.retention import set_policy
from dwcp_runtime.vms.recovery_points.state_files import extract_state_file
from dwcp_runtime.vms.recovery_points.store_layout import RECORD_FILE, list_points
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, find_vm
from dwcp_runtime.vms.recovery_points.vm_config import tag_qemu_options
from tests.fakes.point_store import PointStore
from tests.fakes.record_sender import RecordSender
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import FakeVm, make_protector


class Source:
    def __init__(self, ends, state_dir):
        self.ends, self.state_dir, self.vm = ends, state_dir, FakeVm(vda=2 * MIN_BLOCK)
        set_policy(ends.directory, History(keep_daily=0))

    async def sync(self, keep=None, every=None):
        self.vm.write("vda", 0)
        protector = make_protector(self.vm, self.ends, self.state_dir)
        protector.settings = replace(protector.settings, keep=keep, every_seconds=every)
        return await protector.sync()

    @property
    def points(self):
        return list_points(self.ends.directory, "web-1")

    @property
    def settings(self):
        return self.points[-1].record.keep, self.points[-1].record.every_seconds


@pytest.fixture
@asynccontextmanager
async def source(tmp_path):
    async with receiving(tmp_path / "store") as ends:
        yield Source(ends, tmp_path)


@pytest.fixture
def events(caplog, monkeypatch):
    """Return a function that lists the log records of an event."""
    log = logging.getLogger(logs.ROOT)
    monkeypatch.setattr(log, "handlers", [caplog.handler])
    monkeypatch.setattr(log, "propagate", False)
    caplog.set_level(logging.INFO, log.name)
    return lambda name: [record for record in caplog.records if record.msg == name]


async def test_omitted_settings_keep_the_stored_values_even_if_another_host_set_them(source, tmp_path):
    source.vm.firmware_state = FirmwareState(contents={"tpm": b"a key"})
    await source.sync()
    assert source.settings == (24, None)
    await source.sync(keep=2, every=5)
    source.state_dir = tmp_path / "other host"
    source.state_dir.mkdir()
    await source.sync(keep=1000, every=60)
    source.state_dir = tmp_path
    await source.sync()
    assert (source.settings, len(source.points)) == ((1000, 60), 4)
    latest = source.points[-1]
    assert extract_state_file((latest.path / RECORD_FILE).read_bytes(), latest.record.state[0]) == b"a key"
    await source.sync(keep=24)
    assert source.settings == (24, 60)


def test_current_side_does_not_take_the_settings_of_the_old_source(tmp_path):
    store = PointStore(tmp_path)
    store.seal(0, keep=1000)
    commit_failover(tmp_path, "web-1", by="ann", point=None, now=datetime.now(UTC), start="a" * 32)
    store.seal(1, keep=1)
    record, _ = store.stage(2, omitted=("keep",))
    assert omitted_settings.fill_in(record, list_points(tmp_path, "web-1"), diverged=False).keep == 1000


async def test_lower_keep_deletes_nothing_until_its_sync_is_complete_and_is_logged(source, events):
    for _ in range(3):
        await source.sync(keep=24)
    source.vm.failing_block = 0
    with pytest.raises(Exception, match="the scratch file is full"):
        await source.sync(keep=1)
    assert len(source.points) == 3
    source.vm.failing_block = None
    await source.sync(keep=1)
    assert (len(source.points), len(events("recovery-point-expired"))) == (1, 3)


async def test_sync_with_keep_1_does_not_erase_the_history_by_default(source):
    set_policy(source.ends.directory, History())
    for _ in range(3):
        await source.sync()
    first = source.points[0].name
    await source.sync(keep=1)
    assert first in [point.name for point in source.points[:-1]]


async def test_host_can_neither_shorten_the_minimum_age_nor_exceed_the_limit_with_it(source, monkeypatch):
    set_policy(source.ends.directory, History(keep_daily=0, min_age_hours=1))
    monkeypatch.setattr(limits, "MAX_KEEP", 3)
    for _ in range(3):
        await source.sync(keep=1)
    with pytest.raises(DwcpError, match="3 recovery points that are younger than"):
        await source.sync(keep=1)
    assert len(source.points) == 3


async def test_cost_without_reflinks_includes_the_minimum_age(source, monkeypatch):
    monkeypatch.setattr("dwcp_runtime.vms.recovery_points.capacity.has_reflinks", lambda _: False)
    set_policy(source.ends.directory, History(keep_daily=0, min_age_hours=24))
    await source.sync(every=60)
    assert retention_cost(source.ends.directory, source.points).history == 1441


async def test_point_from_a_clock_that_was_set_back_is_bounded_by_its_transfer_and_reported(source, tmp_path):
    host, now = RecordSender(source.ends, tmp_path / "host"), datetime.now(UTC)
    await host.send("web-1", instant=now.isoformat(timespec="milliseconds"))
    # The start of an abandoned attempt does not count.
    await host.send_disk("web-1")
    incident = datetime.now(UTC)
    record = await host.send_disk("web-1") | {
        "instant": (now - timedelta(hours=2)).isoformat(timespec="milliseconds")
    }
    await host.send_record("web-1", json.dumps(record).encode())
    assert source.points[0].times.store_time < incident < source.points[1].times.store_time
    assert "s behind the replica store's clock" in explain_lag(
        find_vm(source.ends.directory, "web-1"), None, now
    )


async def test_host_cannot_replace_a_point_by_reusing_its_name(source, tmp_path):
    host, instant = RecordSender(source.ends, tmp_path / "host"), "2025-01-01T00:00:00.000+00:00"
    await host.send("web-1", instant=instant)
    refused = await host.send("web-1", instant=instant, definition='["qemu"]')
    assert "already has a different recovery point" in refused.error
    assert [point.record.definition for point in source.points] == ['["qemu-system-x86_64", "-hda", "/x"]']


@pytest.mark.slow
async def test_old_source_at_the_limit_does_not_block_the_new_one(source, tmp_path, monkeypatch):
    set_policy(source.ends.directory, History(keep_daily=0, min_age_hours=1))
    monkeypatch.setattr(limits, "MAX_KEEP", 3)
    host, failover_id = RecordSender(source.ends, tmp_path / "host"), "a" * 32
    await host.send("web-1")
    commit_failover(
        source.ends.directory, "web-1", by="ann", point=None, now=datetime.now(UTC), start=failover_id
    )
    for _ in range(4):
        old_source = await host.send("web-1")
    assert "younger than the replica store's minimum age" in old_source.error
    arguments = list(chain.from_iterable(tag_qemu_options([["qemu"]], (failover_id,))))
    assert (await host.send("web-1", definition=json.dumps(arguments))).error is None
    assert [point.diverged for point in source.points] == [False, True, True, True, False]


async def test_filling_in_settings_does_not_inflate_the_record(source, tmp_path):
    host, nested = RecordSender(source.ends, tmp_path / "host"), [0] * 1000
    for _ in range(100):
        nested = [nested]
    await host.send("web-1", keep=1000)
    await host.send("web-1", omitted=["keep"], later_field=nested)
    text = (source.points[-1].path / RECORD_FILE).read_bytes()
    assert (source.settings, json.loads(text)["later_field"]) == ((1000, 60), nested)
    assert len(text) < 5000


async def test_unknown_omitted_settings_are_not_kept_in_memory(source, tmp_path):
    await RecordSender(source.ends, tmp_path / "host").send("web-1", omitted=["keep", "x" * 5000] * 10)
    assert source.points[-1].record.omitted == ("keep",)


def test_omitted_settings_are_not_taken_from_a_damaged_record(tmp_path):
    store = PointStore(tmp_path)
    store.seal(0, keep=900)
    store.seal(1, keep=900)
    intact, latest = list_points(tmp_path, "web-1")
    damaged = replace(latest, record=replace(latest.record, keep=100), is_record_intact=False)
    record, _ = store.stage(2, omitted=("keep",))
    assert omitted_settings.fill_in(record, [intact, damaged], diverged=False).keep == 900


def set_store_clock(monkeypatch, error):
    clock = type("Clock", (datetime,), {"now": staticmethod(lambda zone: datetime.now(zone) + error)})
    for module in (arrival, seal):
        monkeypatch.setattr(module, "datetime", clock)


@pytest.mark.parametrize(("days", "direction"), [(365, "behind"), (1, "behind"), (-1, "ahead of")])
async def test_jump_of_the_store_clock_deletes_nothing_and_is_reported(
    source, events, monkeypatch, days, direction
):
    set_policy(source.ends.directory, History(keep_daily=0, min_age_hours=24))
    for _ in range(3):
        await source.sync(keep=1)
    assert not events("clocks-disagree")
    set_store_clock(monkeypatch, timedelta(days=days))
    # A store that is short of space also prunes before the host's clock is known.
    reclaim.apply_retention(source.ends.directory, "web-1")
    await source.sync(keep=1)
    assert (len(source.points), len(events("clocks-disagree"))) == (4, 1)
    note = explain_lag(find_vm(source.ends.directory, "web-1"), None, datetime.now(UTC))
    assert f"s {direction} the replica store's clock" in note
