"""Tests that owners of same-named VMs in one replica store cannot affect each other's recovery points."""

import random
from contextlib import AsyncExitStack, suppress
from datetime import UTC, datetime
from uuid import UUID

import pytest

from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import list_handles, list_points, vm_directory
from dwcp_runtime.vms.recovery_points.stored_vms import commit_failover, delete_vm, undo_failover
from tests.fakes.transfer_ends import receiving
from tests.fakes.vm import FakeVm, make_protector

HOSTS_BY_OWNER = {"one": ("kvm-1.example", "kvm-2.example"), "two": ("kvm-3.example",)}
"""A VM migrates between the hosts of its owner."""

HOSTS = [host for hosts in HOSTS_BY_OWNER.values() for host in hosts]
NAMES = ("db", "db@kvm-1.example", "db@kvm-3.example", "db@2")
ONE, TWO = str(UUID(int=1)), str(UUID(int=2))

SEED, STEPS = 1, 25


class VmOwner:
    """The owner of one VM. The first bytes of the VM's disk are the owner's name."""

    def __init__(self, name, uuid, directory):
        self.name, self.directory, self.host, self.vm_name = name, directory, HOSTS_BY_OWNER[name][0], "db"
        self.sync_count = 0
        self.replace(uuid)

    def replace(self, uuid):
        self.vm = FakeVm(uuid=uuid, vda=2 * MIN_BLOCK)
        self.vm.disks["vda"][:3] = self.name.encode()

    async def protect(self, ends, keep):
        ends.owner = owner_of(self.host, HOSTS, [HOSTS_BY_OWNER["one"]])
        self.vm.write("vda", 1)
        self.sync_count += 1
        self.vm.disks["vda"][-8:] = self.sync_count.to_bytes(8)
        options = {"vm": self.vm_name, "keep": keep}
        await make_protector(self.vm, ends, self.directory, **options).sync()
        content = bytes(self.vm.disks["vda"])
        arrived = [each for each in all_points(ends.directory) if each.disk("vda").read_bytes() == content]
        assert len(arrived) == 1

    def handles(self, directory):
        return sorted({each.vm for each in all_points(directory) if self.owns(each)})

    def owns(self, point):
        return point.disk("vda").read_bytes().startswith(self.name.encode())


def all_points(directory):
    return [point for handle in list_handles(directory) for point in list_points(directory, handle)]


def stored_files(directory, owner):
    vm_dirs = [vm_directory(directory, handle) for handle in owner.handles(directory)]
    return {path: path.read_bytes() for home in vm_dirs for path in home.rglob("*") if path.is_file()}


async def random_step(rng, owner, ends):
    """Perform a random action of the owner's hosts, or of an administrator on the owner's recovery points."""
    match rng.choice(["protect"] * 5 + ["rename", "move", "replace", "person"]):
        case "protect":
            await owner.protect(ends, keep=rng.choice([1, 3]))
        case "rename":
            owner.vm_name = rng.choice(NAMES)
        case "move":
            owner.host = rng.choice(HOSTS_BY_OWNER[owner.name])
        case "replace":
            owner.replace(str(UUID(int=rng.getrandbits(128))))
        case "person" if owned_handles := owner.handles(ends.directory):
            handle = rng.choice(owned_handles)
            match rng.choice(["take over", "give back", "forget"]):
                case "take over":
                    with suppress(PointsError):
                        commit_failover(ends.directory, handle, by="ann", point=None, now=datetime.now(UTC))
                case "give back":
                    undo_failover(ends.directory, handle)
                case "forget":
                    delete_vm(ends.directory, handle)


@pytest.mark.slow
@pytest.mark.parametrize(
    "uuids", [(ONE, TWO), (ONE, ONE), (ONE, None), (None, None)], ids=["two", "one", "half known", "unknown"]
)
async def test_no_action_of_one_owner_changes_recovery_points_of_another(tmp_path, uuids):
    rng, owners = random.Random(SEED), []
    for name, uuid in zip(HOSTS_BY_OWNER, uuids, strict=True):
        (tmp_path / name).mkdir()
        owners.append(VmOwner(name, uuid, tmp_path / name))
    async with AsyncExitStack() as stack:
        ends = await stack.enter_async_context(receiving(tmp_path / "store"))
        for _ in range(STEPS):
            if rng.random() < 0.1:
                await stack.aclose()
                ends = await stack.enter_async_context(receiving(tmp_path / "store"))
            owner, other = rng.sample(owners, 2)
            before = stored_files(ends.directory, other)
            await random_step(rng, owner, ends)
            assert stored_files(ends.directory, other) == before
