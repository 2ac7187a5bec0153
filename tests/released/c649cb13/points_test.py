"""Recovery points, VM identities and failover records that release c649cb13 stored keep their meaning."""

import pytest

from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.disk_source import DigestCache
from dwcp_runtime.vms.recovery_points import drill_result, state_files, vm_metadata
from dwcp_runtime.vms.recovery_points.identity import VmMetadata
from dwcp_runtime.vms.recovery_points.store_layout import (
    RECORD_FILE,
    find_newest_point,
    list_handles,
    list_points,
)
from dwcp_runtime.vms.recovery_points.stored_vms import find_vm
from dwcp_runtime.vms.recovery_points.verification import verify_disk
from tests.released.c649cb13.make_points import DB, FAILOVER_ID, HOSTS, OTHER_DB, WEB, Domain, disk, replicate
from tests.released.data import unpack_unchanged

CONTENTS = {"db": ["db"], "db@kvm-2.example": ["other db"], "web-1": ["before", "after", "diverged"]}


@pytest.fixture
def store(tmp_path):
    return unpack_unchanged("c649cb13/points", tmp_path) / "received"


def test_every_recovery_point_is_intact(store):
    assert list_handles(store) == list(CONTENTS)
    for vm, labels in CONTENTS.items():
        for point, label in zip(list_points(store, vm), labels, strict=True):
            assert point.damage() == {}
            assert (
                verify_disk(store, point, point.record.disks[0], sha256=False, on_progress=lambda _: None)
                is None
            )
            assert point.disk("vda").read_bytes() == disk(label)
            (nvram,) = point.record.state
            assert (
                state_files.extract_state_file((point.path / RECORD_FILE).read_bytes(), nvram)
                == b"UEFI variables"
            )


async def test_vms_with_one_name_keep_their_identities_and_continue_incrementally(store):
    assert vm_metadata.read(store, "db") == VmMetadata(name="db", uuid=DB, owner=HOSTS[0])
    assert vm_metadata.read(store, "db@kvm-2.example") == VmMetadata(name="db", uuid=OTHER_DB, owner=HOSTS[1])
    domain = Domain(OTHER_DB, "other db")
    domain.write("vda", 2)
    assert await replicate(store.parent, HOSTS[1], "db", domain) < 2 * MIN_BLOCK
    assert [len(list_points(store, vm)) for vm in list_handles(store)] == [1, 2, 3]


async def test_failover_record_still_separates_the_old_site_from_the_new_one(store):
    vm = find_vm(store, "web-1")
    assert (vm.failover.by, vm.failover.start, vm.lineage.goes_on) == ("ann", FAILOVER_ID, FAILOVER_ID)
    assert [point.diverged for point in vm.points] == [False, False, True]
    await replicate(store.parent, HOSTS[0], "web-1", Domain(WEB, "old site"))
    assert find_newest_point(store, "web-1").disk("vda").read_bytes() == disk("after")
    await replicate(store.parent, HOSTS[1], "web-1", Domain(WEB, "new site", (FAILOVER_ID,)))
    assert find_newest_point(store, "web-1").disk("vda").read_bytes() == disk("new site")


def test_result_of_the_last_test_failover_is_readable(store):
    drill = drill_result.read(store)
    assert (drill.by, drill.machines, drill.answered, drill.held) == ("ann", 3, 3, drill.at)


def test_state_file_of_the_host_is_readable(store):
    state = DigestCache.read(store.parent / "db@kvm-1.example.state")
    assert (state.uuid, state.known["vda"].size, state.known["vda"].unknown_runs()) == (
        DB,
        len(disk("db")),
        [],
    )
