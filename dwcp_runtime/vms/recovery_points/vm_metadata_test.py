"""Who is who at a store: whatever arrives comes to the machine that it is of, and to no other."""

import pytest

from dwcp_runtime.vms.recovery_points.identity import Brought, Mark, owner_of
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import handles
from dwcp_runtime.vms.recovery_points.vm_metadata import MARK, place, read

ONE, TWO = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04"
KUBEVIRT = {"hypervisor": "kubevirt", "definition": f'{{"metadata": {{"uid": "{ONE}"}}}}'}
HOSTS = ("kvm-1.example", "kvm-2.example", "kvm-3.example")


@pytest.fixture
def bring(tmp_path):
    """A part of a machine arrives: to which handle."""

    def arrive(host, uuid, name="db", *, together=()):
        owner = owner_of(f"{host}.example", HOSTS, together) if host else None
        return place(tmp_path, Brought(name=name, uuid=uuid, owner=owner))

    return arrive


def test_two_hosts_that_bring_a_machine_of_one_name_have_one_each_and_keep_it(bring, tmp_path):
    for _ in range(2):
        assert bring("kvm-1", ONE) == "db"
        assert bring("kvm-2", TWO) == "db@kvm-2.example"
    assert read(tmp_path, "db@kvm-2.example") == Mark(name="db", uuid=TWO, owner="kvm-2.example")


def test_a_machine_that_gets_another_name_stays_where_its_copies_are(bring, tmp_path):
    assert [bring("kvm-1", ONE, name) for name in ("db", "db-old", "db")] == ["db"] * 3
    assert bring("kvm-1", ONE, "db-old") == "db"
    assert read(tmp_path, "db").name == "db-old"


def test_a_machine_that_takes_the_name_of_another_one_gets_copies_of_its_own(bring):
    assert [bring("kvm-1", uuid) for uuid in (ONE, TWO, ONE)] == ["db", "db@kvm-1.example", "db"]


def test_a_machine_that_is_really_called_like_the_second_one_is_another_one(bring):
    assert bring("kvm-1", ONE, "db@kvm-2.example") == "db@kvm-2.example"
    assert bring("kvm-1", TWO) == "db"
    assert bring("kvm-2", ONE) == f"db@{ONE[:8]}"
    assert bring("kvm-2", TWO) == f"db@{TWO[:8]}"
    assert bring("kvm-2", None) == "db@2"


def test_what_moves_between_hosts_that_are_named_together_is_one_machine(bring):
    pair = [HOSTS[:2]]
    assert bring("kvm-1", ONE, together=pair) == "db"
    assert bring("kvm-2", ONE, together=pair) == "db"
    assert bring("kvm-3", ONE, together=pair) == "db@kvm-3.example"
    # They are no longer named together: it is whose it was last.
    assert bring("kvm-2", ONE) == "db"
    assert bring("kvm-1", ONE) == "db@kvm-1.example"
    # And again: both are the same machine, whose next copies all come to one place.
    assert {bring(host, ONE, together=pair) for host in ("kvm-1", "kvm-2")} == {"db"}


def test_where_nobody_proves_who_he_is_the_uuid_tells_machines_apart(bring):
    for _ in range(2):
        assert (bring(None, ONE), bring(None, TWO)) == ("db", f"db@{TWO[:8]}")


def test_without_a_uuid_it_is_the_one_machine_of_that_name_and_owner(bring):
    assert bring("kvm-1", None) == "db"
    assert bring("kvm-2", None) == "db@kvm-2.example"
    # Its `dwcp` is updated, and tells more.
    assert bring("kvm-2", TWO) == "db@kvm-2.example"
    assert bring("kvm-2", None) == "db@kvm-2.example"
    assert bring("kvm-2", ONE) == f"db@{ONE[:8]}"
    # It could be each of two.
    assert bring("kvm-2", None) == "db@2"
    assert bring("kvm-2", None) == "db@2"


def test_a_mark_that_can_t_be_read_is_nobody_s(bring, tmp_path):
    bring("kvm-1", ONE)
    path = tmp_path / "recovery-points/db" / MARK
    path.write_text('{"format": 2}')
    for host in ("kvm-1", None):
        assert bring(host, ONE) != "db"
    assert path.read_text() == '{"format": 2}'


def test_a_name_as_long_as_can_be_leaves_room_for_two(bring, tmp_path):
    name = "x" * 255
    assert bring("kvm-1", ONE, name) == name
    assert bring("kvm-2", TWO, name) == "x" * 20 + "@2"
    assert len(handles(tmp_path)) == 2
    with pytest.raises(PointsError, match="not a valid VM name"):
        bring("kvm-1", ONE, name + "x")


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
def test_copies_of_a_released_version_are_for_whom_all_of_them_fit(bring, store, stored, host, uuid, handle):
    words = f'["-m", "64", "-uuid", "{ONE.upper()}"]'
    for minute in range(2):
        store.seal(minute, vm="db", **{"definition": words, **stored})
    for _ in range(2):
        assert bring(host, uuid) == handle
    assert (read(store.folder, "db") is None) == (handle != "db")


def test_what_has_half_arrived_at_a_released_version_goes_on_where_it_is(bring, store):
    store.bring(vm="db")
    assert bring("kvm-1", ONE) == "db"
    assert bring("kvm-2", ONE) == "db@kvm-2.example"


def test_copies_of_two_machines_that_a_released_version_mixed_are_nobody_s(bring, store):
    for minute, (host, uuid) in enumerate([("kvm-1", ONE), ("kvm-2", TWO)]):
        store.seal(minute, vm="db", host=host, definition=f'["-uuid", "{uuid}"]')
    assert bring("kvm-1", ONE) == "db@kvm-1.example"
    assert bring("kvm-2", None) == "db@kvm-2.example"
    assert read(store.folder, "db") is None


def test_a_host_s_short_name_that_two_can_have_decides_nothing(tmp_path, store):
    store.seal(vm="db", host="kvm-1")
    allowed = ("kvm-1.example", "kvm-1.other.example")
    for name in allowed:
        found = place(tmp_path, Brought(name="db", uuid=None, owner=owner_of(name, allowed, ())))
        assert found == f"db@{name}"
