"""Recovery points, VM identities and failover records that release c649cb13 stored keep their meaning."""

from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.integrity.verification import verify_disk
from dwcp_runtime.vms.protect.disk_source import DigestCache
from dwcp_runtime.vms.protect.point_in_time import FirmwareState
from dwcp_runtime.vms.protect.protector import Protector, ReplicationSettings
from dwcp_runtime.vms.recovery_points import drill_result, state_files, vm_metadata
from dwcp_runtime.vms.recovery_points.identity import VmMetadata, owner_of
from dwcp_runtime.vms.recovery_points.store_layout import (
    RECORD_FILE,
    find_newest_point,
    list_handles,
    list_points,
)
from dwcp_runtime.vms.recovery_points.stored_vms import find_vm
from dwcp_runtime.vms.recovery_points.vm_config import tag_domain_xml
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import QUIET, FakeVm
from tests.released.data import unpack_unchanged

# What `make_points.py` wrote to the archive. That script can be imported only in a checkout of the release.
HOSTS = ("kvm-1.example", "kvm-2.example")
DB = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
OTHER_DB = "0e2f6a77-1c3b-4d5e-8a90-b1c2d3e4f506"
WEB = "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04"
FAILOVER_ID = "0123456789abcdef0123456789abcdef"
CONTENTS = {"db": ["db"], "db@kvm-2.example": ["other db"], "web-1": ["before", "after", "diverged"]}


def disk(label):
    return f"{label:15}\n".encode() * MIN_BLOCK


class Domain(FakeVm):
    """A libvirt domain with UEFI variables, whose disk repeats `label`."""

    def __init__(self, uuid, label, failover_ids=()):
        super().__init__(uuid)
        self.disks["vda"] = bytearray(disk(label))
        self.firmware_state = FirmwareState(contents={"nvram": b"UEFI variables"})
        self._definition = tag_domain_xml(f"<domain type='kvm'><uuid>{uuid}</uuid></domain>", failover_ids)

    @asynccontextmanager
    async def view(self, checkpoint_id, *, since):
        async with super().view(checkpoint_id, since=since) as view:
            yield replace(view, hypervisor="libvirt", definition=self._definition)


async def replicate(directory, host, vm, domain):
    """Create a recovery point in `directory`/received, and return the number of bytes that were sent."""
    # web-1 fails over between the two hosts, so they form a group for it.
    owner = owner_of(host, HOSTS, [HOSTS] if vm == "web-1" else ())
    async with receiving(directory / "received", owner=owner) as ends:
        settings = ReplicationSettings(vm=vm, host=host, every_seconds=60, keep=24)
        request = SendRequest(name=vm, peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0)
        state = directory / f"{vm}@{host}.state"
        return (await Protector(domain, settings, request, ends.dial, state, QUIET).sync()).progress.wire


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


def test_digest_cache_of_the_host_is_ignored_so_that_all_blocks_are_compared(store):
    state = store.parent / "db@kvm-1.example.state"
    assert state.stat().st_size
    assert DigestCache.read(state) == DigestCache()
