from datetime import timedelta

import pytest

from dwcp_runtime.vms.recovery_points import vm_metadata
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.replacement import Replacement, find_replacement
from dwcp_runtime.vms.recovery_points.seal import seal
from tests.fakes.point_store import FIRST

OLD, NEW = "web", "web@22222222"
UUIDS = {OLD: "1" * 32, NEW: "2" * 32}
YEAR = timedelta(days=365)


def arrive(store, vm, minute, *, store_error=timedelta(), host_error=timedelta(), owner=None, **fields):
    handle = store.expect("web", uuid=UUIDS[vm], owner=owner)
    now = FIRST - 10 * YEAR + timedelta(minutes=minute)
    fields = {"hypervisor": "libvirt", "instant": now + host_error, **fields}
    seal(store.directory, handle, *store.stage(minute, handle, **fields), now=now + store_error)


def replacements(store):
    all_metadata = vm_metadata.read_all(store.directory)
    return [find_replacement(store.directory, handle, all_metadata) for handle in all_metadata]


@pytest.mark.parametrize("hypervisor", ["libvirt", "qemu", "proxmox", "kubevirt"])
def test_rebuilt_vm_supersedes_the_deleted_one(store, hypervisor):
    arrive(store, OLD, 0, hypervisor=hypervisor)
    arrive(store, NEW, 1, hypervisor=hypervisor)
    assert replacements(store) == [Replacement(handle=NEW, is_certain=True), None]


def test_original_that_is_restored_supersedes_its_replacement(store):
    for minute, vm in enumerate([OLD, NEW, OLD]):
        arrive(store, vm, minute, owner=owner_of("kvm-1", (), ()))
    assert replacements(store) == [None, Replacement(handle=OLD, is_certain=True)]


@pytest.mark.parametrize("wrong_clock", ["store_error", "host_error"])
def test_one_wrong_clock_does_not_make_the_deleted_vm_current(store, wrong_clock):
    arrive(store, OLD, 0, **{wrong_clock: YEAR})
    arrive(store, NEW, 1)
    assert [each.is_certain for each in replacements(store)] == [False, False]


def test_replacement_in_its_initial_sync_counts_until_the_other_vm_sends_again(store):
    arrive(store, OLD, 0)
    store.expect("web", uuid=UUIDS[NEW])
    assert replacements(store) == [Replacement(handle=NEW, is_certain=False), None]
    arrive(store, OLD, 1, store_error=100 * YEAR)
    assert replacements(store) == [None, None]


def test_vms_with_one_name_on_two_hosts_are_both_current(store):
    arrive(store, OLD, 0)
    arrive(store, NEW, 1, host="host-2")
    assert replacements(store) == [None, None]


def test_host_cannot_supersede_the_vm_of_another_owner_by_claiming_its_host_name(store):
    for minute, (name, uuid) in enumerate(zip("ab", UUIDS.values(), strict=True)):
        store.seal(minute, store.expect("web", uuid=uuid, owner=owner_of(name, "ab", ["ab"])))
    assert replacements(store) == [None, None]


@pytest.mark.parametrize(
    "source", [{"hypervisor": "qemu", "owner": owner_of("kvm-1", (), ())}, {"owner": None}]
)
def test_two_running_vms_with_one_name_and_host_name_are_both_current(store, source):
    for minute, vm in enumerate([OLD, NEW, OLD, NEW]):
        arrive(store, vm, minute, **source)
    assert replacements(store) == [None, None]
