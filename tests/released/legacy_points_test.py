"""Recovery points stored without VM identity records stay intact, and replication continues in place."""

import pytest

from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.protector import Protector, ReplicationSettings
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import list_handles, list_points
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import QUIET, FakeVm
from tests.released.data import unpack_unchanged

DB = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
HOSTS = ("kvm-1.example", "kvm-2.example")


@pytest.fixture
def store(tmp_path):
    return unpack_unchanged("copies", tmp_path) / "received"


async def replicate(store, tmp_path, host, uuid):
    """Create another recovery point of the host's VM `db`, and return the number of bytes sent."""
    vm = FakeVm(uuid=uuid)
    vm.disks["vda"] = bytearray(list_points(store, "db")[1].disk("vda").read_bytes())
    vm.write("vda", 2)
    async with receiving(store, owner=owner_of(f"{host}.example", HOSTS, ())) as ends:
        request = SendRequest(name="db", peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0)
        protection = ReplicationSettings(vm="db", host=host, every_seconds=60, keep=24)
        result = await Protector(vm, protection, request, ends.dial, tmp_path / host, QUIET).sync()
        return result.progress.wire


async def test_same_host_continues_its_legacy_recovery_points_incrementally(store, tmp_path):
    assert await replicate(store, tmp_path, "kvm-1", DB) < 2 * MIN_BLOCK
    assert list_handles(store) == ["db", "web-1"]
    assert len(list_points(store, "db")) == 3


async def test_vm_with_the_same_name_on_another_host_leaves_legacy_points_untouched(store, tmp_path):
    before = {path: path.read_bytes() for path in store.rglob("*") if path.is_file()}
    await replicate(store, tmp_path, "kvm-2", DB)
    assert list_handles(store) == ["db", "db@kvm-2.example", "web-1"]
    assert {path: path.read_bytes() for path in before} == before
    # The original host still finds its recovery points.
    assert await replicate(store, tmp_path, "kvm-1", DB) < 2 * MIN_BLOCK


def test_legacy_recovery_points_are_undamaged(store):
    for vm in ("db", "web-1"):
        assert [point.damage() for point in list_points(store, vm)] == [{}, {}]
