"""Recovery points and pending VMs that release 3.7.0 stored keep their meaning."""

import pytest

from dwcp_runtime.vms.integrity.verification import verify_disk
from dwcp_runtime.vms.recovery_points import pending_vms, vm_metadata
from dwcp_runtime.vms.recovery_points.store_layout import list_points
from tests.released.c649cb13.points_test import DB, HOSTS, Domain, disk, replicate
from tests.released.data import unpack_unchanged

LABELS = ["monday", "tuesday", "wednesday"]


@pytest.fixture
def store(tmp_path):
    return unpack_unchanged("v3_7_0/points", tmp_path) / "received"


def contents(store):
    return [point.disk("vda").read_bytes() for point in list_points(store, "db")]


def test_every_recovery_point_is_intact(store):
    assert contents(store) == [disk(label) for label in LABELS]
    for point in list_points(store, "db"):
        (recorded,) = point.record.disks
        assert point.damage() == {}
        assert verify_disk(store, point, recorded, sha256=False, on_progress=lambda _: None) is None


def test_pending_vm_is_listed_with_its_reason(store):
    listed = pending_vms.by_listed_name(store, vm_metadata.read_all(store))
    assert {name: (each.vm.owner, each.vm.error) for name, each in listed.items()} == {
        "mail": (HOSTS[0], "the snapshot failed")
    }


async def test_next_sync_deletes_nothing_and_leaves_only_its_point_in_backups(store):
    earlier = [point.path.name for point in list_points(store, "db")]
    await replicate(store.parent, HOSTS[0], "db", Domain(DB, "thursday"))

    assert contents(store) == [disk(label) for label in (*LABELS, "thursday")]
    ignored = (store / "recovery-points/db/.kopiaignore").read_text().splitlines()
    assert [line.strip("/") for line in ignored if line.startswith("/2")] == earlier
