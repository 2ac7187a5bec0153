"""Two hosts, each with its own certificate and a VM named `db`, replicate to one `dwcp receive`."""

import hashlib

import pytest

from dwcp_runtime.process.tls_context import load
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.protector import Protector, ReplicationSettings
from dwcp_runtime.vms.recovery_points.store_layout import (
    find_newest_point,
    list_handles,
    list_points,
    vm_directory,
)
from tests.dwcp.processes import RECEIVER_NAME, receiving
from tests.fakes.vm import QUIET, FakeVm

NAMES = ("kvm-1.example", "kvm-2.example")
UUIDS = ("5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11", "c7a6b1f2-93d4-4f58-8f0e-6f1b7a2e9d04")
SECOND_HANDLE = "db@kvm-2.example"


class Host:
    """A host that replicates its VM `db`, as `dwcp protect db --keep 1` does."""

    def __init__(self, name, uuid, tls, directory):
        self.name, self.contexts, self.directory = name, load(tls), directory
        self.vm = FakeVm(uuid=uuid, vda=5 * MIN_BLOCK)

    async def sync(self, port):
        self.vm.write("vda", 1)

        async def connect(plan):
            return await dial("127.0.0.1", port, contexts=self.contexts, expected=RECEIVER_NAME, plan=plan)

        request = SendRequest(
            name="db", peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0, retry_timeout=5
        )
        # Both hosts report the same host name, which must not affect who owns a recovery point.
        protection = ReplicationSettings(vm="db", host="localhost", every_seconds=60, keep=1)
        return await Protector(
            self.vm, protection, request, connect, self.directory / self.name, QUIET
        ).sync()

    @property
    def disk(self):
        return bytes(self.vm.disks["vda"])


@pytest.fixture
def hosts(tmp_path, certificate):
    return [Host(name, uuid, certificate(name), tmp_path) for name, uuid in zip(NAMES, UUIDS, strict=True)]


def file_digests(directory, handle):
    """Return the SHA-256 digest of every file in a VM's recovery points."""
    vm_dir = vm_directory(directory, handle)
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in vm_dir.rglob("*") if path.is_file()}


@pytest.mark.slow
async def test_host_cannot_change_recovery_points_of_another_hosts_vm_with_the_same_name(
    tmp_path, receiver_tls, hosts
):
    one, two = hosts
    options = ("--allow", NAMES[1], "--keep-daily", "0")
    async with receiving(tmp_path / "store", *options, tls=receiver_tls, allow=NAMES[0]) as receiver:
        await one.sync(receiver.port)
        before = file_digests(receiver.directory, "db")
        for _ in range(3):
            await two.sync(receiver.port)
        assert file_digests(receiver.directory, "db") == before
        assert list_handles(receiver.directory) == ["db", SECOND_HANDLE]
        second_before = file_digests(receiver.directory, SECOND_HANDLE)
        result = await one.sync(receiver.port)
        # The first host syncs incrementally from its own last recovery point, and replaces that point.
        assert result.progress.wire < 2 * MIN_BLOCK
        assert file_digests(receiver.directory, SECOND_HANDLE) == second_before
        for host, handle in zip(hosts, ("db", SECOND_HANDLE), strict=True):
            assert len(list_points(receiver.directory, handle)) == 1
            assert find_newest_point(receiver.directory, handle).disk("vda").read_bytes() == host.disk


@pytest.mark.slow
async def test_vm_that_migrates_within_a_host_group_keeps_one_history(tmp_path, receiver_tls, hosts):
    one, two = hosts
    two.vm = one.vm
    options = ("--allow", NAMES[1], "--together", ",".join(NAMES))
    async with receiving(tmp_path / "store", *options, tls=receiver_tls, allow=NAMES[0]) as receiver:
        for host in (one, two, one):
            await host.sync(receiver.port)
            assert find_newest_point(receiver.directory, "db").disk("vda").read_bytes() == host.disk
        assert list_handles(receiver.directory) == ["db"]
