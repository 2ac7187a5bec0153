"""Each incoming file is assigned to the VM that it belongs to, and never to another one."""

import pytest

from dwcp_runtime.vms.recovery_points.identity import IncomingVm, VmMetadata, owner_of
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import list_handles
from dwcp_runtime.vms.recovery_points.vm_metadata import METADATA_FILE, assign_handle, read

ONE, TWO = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04"
KUBEVIRT = {"hypervisor": "kubevirt", "definition": f'{{"metadata": {{"uid": "{ONE}"}}}}'}
HOSTS = ("kvm-1.example", "kvm-2.example", "kvm-3.example")


@pytest.fixture
def assign(tmp_path):
    """Return a function that announces a VM from a host and returns the handle that it gets."""

    def arrive(host, uuid, name="db", *, groups=()):
        owner = owner_of(f"{host}.example", HOSTS, groups) if host else None
        return assign_handle(tmp_path, IncomingVm(name=name, uuid=uuid, owner=owner))

    return arrive


def test_vms_with_the_same_name_on_two_hosts_get_separate_stable_handles(assign, tmp_path):
    for _ in range(2):
        assert assign("kvm-1", ONE) == "db"
        assert assign("kvm-2", TWO) == "db@kvm-2.example"
    assert read(tmp_path, "db@kvm-2.example") == VmMetadata(name="db", uuid=TWO, owner="kvm-2.example")


def test_renamed_vm_keeps_its_handle(assign, tmp_path):
    assert [assign("kvm-1", ONE, name) for name in ("db", "db-old", "db")] == ["db"] * 3
    assert assign("kvm-1", ONE, "db-old") == "db"
    assert read(tmp_path, "db").name == "db-old"


def test_new_vm_that_reuses_a_name_gets_its_own_handle(assign):
    assert [assign("kvm-1", uuid) for uuid in (ONE, TWO, ONE)] == ["db", "db@kvm-1.example", "db"]


def test_vm_named_like_a_generated_handle_stays_separate(assign):
    assert assign("kvm-1", ONE, "db@kvm-2.example") == "db@kvm-2.example"
    assert assign("kvm-1", TWO) == "db"
    assert assign("kvm-2", ONE) == f"db@{ONE[:8]}"
    assert assign("kvm-2", TWO) == f"db@{TWO[:8]}"
    assert assign("kvm-2", None) == "db@2"


def test_vm_that_migrates_within_a_host_group_keeps_its_handle(assign):
    pair = [HOSTS[:2]]
    assert assign("kvm-1", ONE, groups=pair) == "db"
    assert assign("kvm-2", ONE, groups=pair) == "db"
    assert assign("kvm-3", ONE, groups=pair) == "db@kvm-3.example"
    # Without the group, the VM belongs to the host that sent it last.
    assert assign("kvm-2", ONE) == "db"
    assert assign("kvm-1", ONE) == "db@kvm-1.example"
    # With the group restored, both entries are the same VM, and new recovery points go to one of them.
    assert {assign(host, ONE, groups=pair) for host in ("kvm-1", "kvm-2")} == {"db"}


def test_uuid_distinguishes_vms_of_unauthenticated_senders(assign):
    for _ in range(2):
        assert (assign(None, ONE), assign(None, TWO)) == ("db", f"db@{TWO[:8]}")


def test_vm_without_a_uuid_matches_the_only_vm_with_its_name_and_owner(assign):
    assert assign("kvm-1", None) == "db"
    assert assign("kvm-2", None) == "db@kvm-2.example"
    # The host's `dwcp` is upgraded and now sends the UUID.
    assert assign("kvm-2", TWO) == "db@kvm-2.example"
    assert assign("kvm-2", None) == "db@kvm-2.example"
    assert assign("kvm-2", ONE) == f"db@{ONE[:8]}"
    # Two VMs match now, so neither is chosen.
    assert assign("kvm-2", None) == "db@2"
    assert assign("kvm-2", None) == "db@2"


def test_unreadable_metadata_matches_no_vm_and_is_not_overwritten(assign, tmp_path):
    assign("kvm-1", ONE)
    path = tmp_path / "recovery-points/db" / METADATA_FILE
    path.write_text('{"format": 2}')
    for host in ("kvm-1", None):
        assert assign(host, ONE) != "db"
    assert path.read_text() == '{"format": 2}'


def test_name_of_maximum_length_is_shortened_for_a_second_handle(assign, tmp_path):
    name = "x" * 255
    assert assign("kvm-1", ONE, name) == name
    assert assign("kvm-2", TWO, name) == "x" * 20 + "@2"
    assert len(list_handles(tmp_path)) == 2
    with pytest.raises(PointsError, match="not a valid VM name"):
        assign("kvm-1", ONE, name + "x")


@pytest.mark.parametrize(
    ("stored", "host", "uuid", "handle"),
    [
        ({"host": "kvm-1"}, "kvm-1", ONE, "db"),
        ({"host": "kvm-1.example"}, "kvm-1", None, "db"),
        ({"host": "elsewhere"}, None, ONE, "db"),
        ({"host": "kvm-1"}, "kvm-2", ONE, "db@kvm-2.example"),
        ({"host": "kvm-1"}, "kvm-1", TWO, "db@kvm-1.example"),
        ({"host": "elsewhere"}, "kvm-1", ONE, "db@kvm-1.example"),
        ({"host": "kvm"}, "kvm-1", ONE, "db@kvm-1.example"),
        ({"host": "kvm-1", "definition": "[]"}, "kvm-1", ONE, "db@kvm-1.example"),
        ({"host": "kvm-1"}, None, TWO, f"db@{TWO[:8]}"),
        ({"host": "kvm-1", **KUBEVIRT}, "kvm-1", ONE, "db"),
    ],
)
def test_vm_from_an_earlier_release_is_adopted_only_if_all_its_records_match(
    assign, store, stored, host, uuid, handle
):
    argv_json = f'["-m", "64", "-uuid", "{ONE.upper()}"]'
    for minute in range(2):
        store.seal(minute, vm="db", **{"definition": argv_json, **stored})
    for _ in range(2):
        assert assign(host, uuid) == handle
    assert (read(store.directory, "db") is None) == (handle != "db")


def test_partial_sync_from_an_earlier_release_keeps_its_handle(assign, store):
    store.stage(vm="db")
    assert assign("kvm-1", ONE) == "db"
    assert assign("kvm-2", ONE) == "db@kvm-2.example"


def test_two_vms_mixed_by_an_earlier_release_are_not_adopted(assign, store):
    for minute, (host, uuid) in enumerate([("kvm-1", ONE), ("kvm-2", TWO)]):
        store.seal(minute, vm="db", host=host, definition=f'["-uuid", "{uuid}"]')
    assert assign("kvm-1", ONE) == "db@kvm-1.example"
    assert assign("kvm-2", None) == "db@kvm-2.example"
    assert read(store.directory, "db") is None


def test_ambiguous_short_host_name_does_not_adopt_a_vm(tmp_path, store):
    store.seal(vm="db", host="kvm-1")
    allowed = ("kvm-1.example", "kvm-1.other.example")
    for name in allowed:
        handle = assign_handle(tmp_path, IncomingVm(name="db", uuid=None, owner=owner_of(name, allowed, ())))
        assert handle == f"db@{name}"
