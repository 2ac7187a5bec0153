"""A host reports its failed syncs to a real receiver."""

import asyncio
import json
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from uuid import UUID

import pytest

from dwcp_runtime.transport.query import sync_report
from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.transport.wire.capabilities import Offer
from dwcp_runtime.transport.wire.frames import Ask
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.errors import (
    FinalPointCurrentError,
    NoPointDueError,
    RetryableError,
    UnreadableWhileOffError,
    VmError,
    VmUnavailableError,
)
from dwcp_runtime.vms.protect import protector
from dwcp_runtime.vms.recovery_points import pending_vms, vm_metadata
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.lag_reason import explain_lag, overdue_at
from dwcp_runtime.vms.recovery_points.limits import MAX_MESSAGE_LENGTH
from dwcp_runtime.vms.recovery_points.store_layout import list_handles
from dwcp_runtime.vms.recovery_points.stored_vms import find_vm
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import FakeVm, make_protector

GROUP, OUTSIDER = ("kvm-1", "kvm-2"), "kvm-3"
VM_UUID = str(UUID(int=1))
SNAPSHOT_FAILED = RetryableError("the snapshot failed")
SHOWN = "the last sync failed on kvm-1: the snapshot failed"


class Vm(FakeVm):
    def __init__(self, uuid=VM_UUID, *, stopped=False):
        super().__init__(uuid=uuid, vda=MIN_BLOCK)
        self.stopped, self.error = stopped, None

    async def read_uuid(self):
        return self.uuid

    @asynccontextmanager
    async def view(self, checkpoint_id, *, since):
        if self.error is not None:
            raise self.error
        async with super().view(checkpoint_id, since=since) as view:
            yield replace(view, stopped=self.stopped)


def host(name):
    return owner_of(name, [*GROUP, OUTSIDER], [GROUP])


@pytest.fixture
def store(tmp_path):
    return receiving(tmp_path / "store", only_points=True, owner=host("kvm-1"))


async def sync(store, vm, state_dir, **options):
    vm.error = None
    await make_protector(vm, store, state_dir, **options).sync()


async def fail(store, vm, state_dir, error=SNAPSHOT_FAILED, **options):
    vm.error = error
    with pytest.raises(VmError) as raised:
        await make_protector(vm, store, state_dir, **options).sync()
    assert error in (raised.value, raised.value.__cause__)


def reason(store, handle="web-1"):
    return explain_lag(find_vm(store.directory, handle), None, datetime.now(UTC))


def due(store):
    return overdue_at(find_vm(store.directory, "web-1"))


@pytest.mark.parametrize("uuid", [VM_UUID, None])
async def test_failed_snapshot_is_shown_until_the_next_point_arrives(store, tmp_path, uuid):
    vm = Vm(uuid)
    await sync(store, vm, tmp_path)
    await fail(store, vm, tmp_path)
    assert reason(store) == SHOWN
    await fail(store, vm, tmp_path, PermissionError(13, "Permission denied", "/images/a"))
    assert reason(store) == "the last sync failed on kvm-1: /images/a: Permission denied"
    await sync(store, vm, tmp_path)
    assert reason(store) is None


@pytest.mark.parametrize("error", [VmUnavailableError("migrating"), NoPointDueError("migrated")])
async def test_vm_that_is_not_running_on_the_host_is_not_reported(store, tmp_path, error):
    vm = Vm()
    await sync(store, vm, tmp_path)
    await fail(store, vm, tmp_path, error)
    assert reason(store) is None


async def test_report_reaches_only_the_hosts_own_vm_and_stores_none(store, tmp_path):
    vm = Vm()
    await sync(store, vm, tmp_path)
    store.owner = host(OUTSIDER)
    await fail(store, vm, tmp_path)
    assert (list_handles(store.directory), reason(store)) == (["web-1"], None)
    await sync(store, vm, tmp_path)
    await fail(store, vm, tmp_path)
    assert reason(store) is None
    assert reason(store, "web-1@kvm-3") == "the last sync failed on kvm-3: the snapshot failed"


async def test_report_skips_an_earlier_vm_with_the_same_name(store, tmp_path):
    successor = Vm(str(UUID(int=2)))
    await sync(store, Vm(), tmp_path)
    await sync(store, successor, tmp_path)
    await fail(store, successor, tmp_path)
    assert (reason(store), reason(store, "web-1@kvm-1")) == (None, SHOWN)


async def test_shut_off_vm_is_reported_only_by_the_host_that_last_sent_it(store, tmp_path):
    vm, unreadable = Vm(), UnreadableWhileOffError("a network disk")
    await sync(store, vm, tmp_path)
    store.owner = host("kvm-2")
    await fail(store, vm, tmp_path, unreadable)
    assert reason(store) is None
    store.owner = host("kvm-1")
    await fail(store, vm, tmp_path, unreadable)
    assert reason(store) == "the last sync failed on kvm-1: a network disk"


async def test_report_that_hangs_does_not_replace_the_error(store, tmp_path, monkeypatch):
    monkeypatch.setattr(protector, "SYNC_REPORT_TIMEOUT_SECONDS", 0.01)
    dialed = []

    async def dial(plan):
        dialed.append(plan)
        return await (store.dial(plan) if len(dialed) == 1 else asyncio.Event().wait())

    await fail(store, Vm(), tmp_path, dial=dial)
    # The control connection, the announcement and the report.
    assert len(dialed) == 3


async def test_both_sides_limit_the_message_to_one_short_line(store, tmp_path):
    vm = Vm()
    await sync(store, vm, tmp_path)
    await fail(store, vm, tmp_path, RetryableError("a\udcff\n" + "x" * 200_000))
    assert reason(store).startswith("the last sync failed on kvm-1: a  xxx")
    await sync_report.send(store.dial, Offer(), SyncReport(vm="web-1", error="b\x1b\n" + "y" * 50_000))
    error = find_vm(store.directory, "web-1").failed_attempt.error
    assert (error[:4], len(error)) == ("b  y", MAX_MESSAGE_LENGTH)


@pytest.mark.parametrize("name", ["", "..", "../web-1", "x" * 300])
async def test_report_with_an_invalid_vm_name_is_ignored(store, tmp_path, name):
    await sync(store, Vm(), tmp_path)
    await sync_report.send(store.dial, Offer(), SyncReport(vm=name, error="failed"))
    assert (list_handles(store.directory), reason(store), store.reported) == (["web-1"], None, [])


@pytest.mark.parametrize("body", [[], {"list": []}, {"sync": {"vm": "a"}}, {"sync": {"vm": 1, "error": ""}}])
def test_other_requests_are_not_reports(body):
    assert sync_report.parse(Ask(body=json.dumps(body))) is None


async def test_stopped_vm_is_overdue_three_intervals_after_its_first_failure(store, tmp_path):
    vm = Vm(stopped=True)
    await fail(store, vm, tmp_path)
    for _ in range(2):
        await sync(store, vm, tmp_path)
        assert due(store) is None
        before = datetime.now(UTC)
        await fail(store, vm, tmp_path)
        deadline = due(store)
        assert before <= deadline - timedelta(minutes=3) <= datetime.now(UTC)
        await fail(store, vm, tmp_path)
        assert (due(store), reason(store)) == (deadline, SHOWN)


async def test_failure_is_withdrawn_only_by_its_host_when_the_final_point_is_current(store, tmp_path):
    vm, unchanged = Vm(stopped=True), FinalPointCurrentError(VM_UUID, point="")
    await sync(store, vm, tmp_path)
    unchanged.point = find_vm(store.directory, "web-1").newest.name
    await fail(store, vm, tmp_path)
    await fail(store, vm, tmp_path, unchanged)
    assert (due(store), reason(store)) == (None, None)
    store.owner = host("kvm-2")
    await fail(store, vm, tmp_path)
    store.owner = host("kvm-1")
    await fail(store, vm, tmp_path, unchanged)
    assert due(store) is not None


def pending(store):
    listed = pending_vms.by_listed_name(store.directory, vm_metadata.read_all(store.directory))
    return {name: each.vm.error for name, each in listed.items()}


@pytest.mark.parametrize("error", [SNAPSHOT_FAILED, VmUnavailableError("libvirt has no such VM")])
async def test_failed_first_sync_is_listed_until_one_succeeds(store, tmp_path, error):
    vm = Vm()
    await fail(store, vm, tmp_path, error)
    assert (pending(store), list_handles(store.directory)) == ({"web-1": str(error)}, [])
    await sync(store, vm, tmp_path)
    assert (pending(store), reason(store)) == ({}, None)


async def test_first_sync_that_is_killed_before_its_snapshot_is_listed(store, tmp_path):
    vm, viewing = Vm(), asyncio.Event()

    @asynccontextmanager
    async def hang(checkpoint_id, *, since):
        viewing.set()
        yield await asyncio.Event().wait()

    vm.view = hang
    running = asyncio.ensure_future(make_protector(vm, store, tmp_path).sync())
    await viewing.wait()
    running.cancel()
    await asyncio.wait([running])
    assert pending(store) == {"web-1": None}


async def test_host_that_has_never_run_a_stored_vm_neither_adds_nor_withdraws_a_failure(store, tmp_path):
    vm, standby = Vm(), tmp_path / "standby"
    standby.mkdir()
    store.owner = None
    await sync(store, vm, tmp_path)
    await fail(store, vm, tmp_path)
    await fail(store, vm, standby, VmUnavailableError("libvirt has no such VM"))
    assert (reason(store), pending(store)) == ("the last sync failed: the snapshot failed", {})


@pytest.mark.parametrize("state", [".", "empty"])
async def test_failed_first_sync_of_a_rebuilt_vm_is_not_attributed_to_its_predecessor(store, tmp_path, state):
    (tmp_path / state).mkdir(exist_ok=True)
    await sync(store, Vm(), tmp_path)
    await fail(store, Vm(str(UUID(int=2))), tmp_path / state)
    assert (reason(store), pending(store)) == (None, {"web-1@kvm-1": str(SNAPSHOT_FAILED)})
