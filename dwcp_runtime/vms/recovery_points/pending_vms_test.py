import os
import time
from uuid import UUID

import pytest

from dwcp_runtime.transport.query.sync_report import SyncReport
from dwcp_runtime.vms.recovery_points import failed_attempt, pending_vms, vm_metadata
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.replacement import Replacement, find_replacement
from dwcp_runtime.vms.recovery_points.store_layout import POINTS_DIR, vm_directory
from dwcp_runtime.vms.recovery_points.stored_vms import delete_vm

ONE, TWO = (str(UUID(int=number)) for number in (1, 2))


def host(name):
    return name and owner_of(name, ["a", "b", "c"], [["b", "c"]])


def report(store, sender, vm="db", error="failed", max_vms=9, **fields):
    sent = SyncReport(vm=vm, error=error, **fields)
    failed_attempt.record_report(store.directory, sent, host(sender), max_vms=max_vms)


def listed(store):
    pending = pending_vms.by_listed_name(store.directory, vm_metadata.read_all(store.directory))
    return {name: (each.vm.owner, each.vm.error) for name, each in pending.items()}


def test_pending_vm_does_not_take_the_name_from_another_hosts_vm(store):
    report(store, "a", uuid=ONE)
    assert listed(store) == {"db": ("a", "failed")}
    assert store.expect("db", uuid=ONE, owner=host("b")) == "db"
    assert listed(store) == {"db@a": ("a", "failed")}


def test_host_changes_only_the_entries_of_its_own_group(store):
    report(store, "b", error="first")
    report(store, "a", error="forged")
    assert listed(store) == {"db": ("b", "first"), "db@a": ("a", "forged")}
    report(store, "c", error="not running here", off=True)
    assert listed(store)["db"] == ("b", "first")
    report(store, "c", error="after a migration")
    report(store, "c", error=None)
    assert listed(store) == {"db": ("c", "after a migration"), "db@a": ("a", "forged")}


def test_rebuilt_vm_replaces_the_entry_of_its_own_host_only(store):
    report(store, "b", uuid=ONE)
    report(store, "c", uuid=TWO)
    report(store, "c", error=None, uuid=str(UUID(int=3)))
    assert listed(store) == {"db": ("b", "failed"), "db@c": ("c", None)}


def replacement(store):
    metadata = vm_metadata.read_all(store.directory)
    return find_replacement(
        store.directory, "db", metadata, pending_vms.by_listed_name(store.directory, metadata)
    )


def test_pending_vm_supersedes_its_hosts_namesake_until_that_syncs_again(store):
    store.seal(vm=store.expect("db", uuid=ONE, owner=host("a")))
    report(store, "a", uuid=TWO)
    assert replacement(store) == Replacement(handle="db@a", is_certain=False)
    store.seal(1, "db")
    report(store, "a", uuid=TWO)
    assert (replacement(store), list(listed(store))) == (None, ["db@a"])


@pytest.mark.parametrize(
    ("owner", "sender", "claimed", "supersedes"),
    [
        ("b", "a", "kvm", False),
        ("b", "c", "kvm", False),
        (None, None, "other", False),
        (None, None, "kvm", True),
    ],
)
def test_pending_vm_supersedes_only_a_vm_of_the_same_host(store, owner, sender, claimed, supersedes):
    store.seal(vm=store.expect("db", uuid=ONE, owner=host(owner)), host="kvm")
    report(store, sender, uuid=TWO, host=claimed)
    assert (replacement(store) is not None, len(listed(store))) == (supersedes, 1)


def store_now(store, name, owner):
    store.seal(vm=store.expect(name, uuid=ONE, owner=host(owner)), hypervisor="libvirt")
    # The kernel takes file times from a coarse clock.
    os.utime(vm_directory(store.directory, name) / vm_metadata.METADATA_FILE, ns=(time.time_ns(),) * 2)


@pytest.mark.parametrize(
    ("sender", "owner", "remains"), [(None, None, 0), ("b", "b", 0), ("b", "c", 0), ("a", "b", 1)]
)
def test_entry_ends_when_its_group_stores_the_vm_under_a_new_name(store, sender, owner, remains):
    report(store, sender, uuid=ONE)
    store_now(store, "shop", owner)
    assert len(listed(store)) == remains


def test_clone_that_keeps_failing_stays_listed_while_the_original_syncs(store):
    report(store, "c", uuid=ONE)
    store_now(store, "shop", "b")
    report(store, "c", uuid=ONE)
    store.seal(1, store.expect("shop", uuid=ONE, owner=host("b")), hypervisor="libvirt")
    assert listed(store) == {"db": ("c", "failed")}


@pytest.mark.parametrize("uuid", [None, ONE])
@pytest.mark.parametrize("sender", [None, "b"])
def test_entry_ends_when_data_arrives_and_does_not_return_when_the_vm_is_deleted(store, sender, uuid):
    report(store, sender, uuid=uuid)
    store.expect("db", uuid=ONE, owner=host(sender and "c"))
    assert listed(store) == {}
    store.seal(vm="db")
    assert listed(store) == {}
    delete_vm(store.directory, "db")
    assert listed(store) == {}


def test_failure_that_fits_several_stored_vms_is_listed_until_one_of_them_syncs(store):
    handles = [store.expect("db", uuid=uuid, owner=host("a")) for uuid in (ONE, TWO)]
    for handle in handles:
        store.seal(vm=handle)
    report(store, "a")
    assert list(listed(store).values()) == [("a", "failed")]
    store.seal(1, handles[1])
    assert listed(store) == {}


@pytest.mark.parametrize(("sender", "expected"), [("a", 1), ("b", 3), (None, 2)])
def test_limit_counts_stored_vms_and_leaves_room_for_other_hosts(store, sender, expected, caplog):
    pending_vms._log_limit_once.cache_clear()
    store.expect("stored", owner=host(sender))
    for number in range(5):
        report(store, sender, f"vm-{number}", max_vms=2)
    assert (len(listed(store)), caplog.messages.count("too-many-vms")) == (expected, 1)
    report(store, sender, "vm-0", error="again", max_vms=2)
    report(store, "b" if sender == "a" else "a", "other", max_vms=2)
    assert (listed(store)["vm-0"], "other" in listed(store)) == ((sender, "again"), True)


def test_vm_is_listed_even_if_its_entry_cannot_be_written(store, monkeypatch):
    def fail(*_):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(pending_vms, "write_synced", fail)
    report(store, "a")
    assert listed(store) == {"db": ("a", "failed")}


def test_damaged_entry_is_logged_and_hides_no_other_vm(store, caplog):
    report(store, "a", uuid="not a UUID")
    (store.directory / POINTS_DIR / pending_vms.DIRECTORY / "x.json").write_text("{")
    assert (listed(store), caplog.messages) == ({"db": ("a", "failed")}, ["pending-vm-unreadable"])
