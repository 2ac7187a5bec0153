"""Two hosts, each with its own certificate and a VM named `db`, replicate to one `dwcp receive`."""

import hashlib

import pytest

from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.recovery_points.store_layout import (
    find_newest_point,
    list_handles,
    list_points,
    vm_directory,
)
from tests.dwcp.hypervisor_host import NAMES, UUIDS, Host
from tests.dwcp.processes import receiving

SECOND_HANDLE = "db@kvm-2.example"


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
    options = ("--allow", NAMES[1], "--host-group", ",".join(NAMES))
    async with receiving(tmp_path / "store", *options, tls=receiver_tls, allow=NAMES[0]) as receiver:
        for host in (one, two, one):
            await host.sync(receiver.port)
            assert find_newest_point(receiver.directory, "db").disk("vda").read_bytes() == host.disk
        assert list_handles(receiver.directory) == ["db"]
