import pytest

from dwcp_runtime.transport.progress import State
from dwcp_runtime.transport.wire.errors import DwcpError
from dwcp_runtime.vms.config_limits import MAX_DEFINITION_BYTES
from dwcp_runtime.vms.receive.arrival import RecoveryPointHandler
from dwcp_runtime.vms.recovery_points import limits
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import (
    find_newest_point,
    list_handles,
    list_points,
    name_to_send,
)
from tests.fakes.record_sender import RecordSender

HOSTS = ("kvm-1", "kvm-2", "kvm-3")
UUID = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
DISK = {"name": "vda", "size": 512, "block_size": 1 << 16, "root": "0" * 64}


async def test_oversized_record_is_refused_before_its_content_is_sent(ends, tmp_path):
    path = tmp_path / "huge"
    with path.open("wb") as file:
        file.truncate(1 << 30)
    result = await ends.send(path, name_to_send("web-1", None))
    assert (result.state, result.code, result.durable) == (State.FAILED, "limit", 0)
    assert str(limits.MAX_RECORD_BYTES) in result.error
    assert (ends.ended, list_handles(ends.directory)) == ([], [])


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"vm": "db"}, "describes VM 'db', but it was sent for 'web-1'"),
        ({"disks": [DISK | {"name": f"d{each}"} for each in range(257)]}, "257 disks, but the limit is 256"),
        ({"disks": [DISK | {"block_size": 1}]}, "invalid block size"),
        ({"disks": [DISK | {"block_size": 1 << 40}]}, "invalid block size"),
        ({"state": [{"name": "tpm", "size": 1, "sha256": "0" * 64}] * 9}, "9 state files"),
        ({"definition": " " * (MAX_DEFINITION_BYTES + 1)}, "VM configuration"),
        ({"hypervisor": "kubevirt", "definition": "[" * 100_000}, "VM configuration"),
    ],
)
async def test_record_beyond_a_limit_is_refused_with_the_reason(fields, message, ends, tmp_path):
    result = await RecordSender(ends, tmp_path / "host").send("web-1", **fields)
    assert result.state is State.FAILED
    assert message in result.error
    assert not list_points(ends.directory, "web-1")


async def test_long_texts_interval_and_retention_are_clamped_and_not_refused(ends, tmp_path):
    fields = {"every_seconds": 10**12, "keep": 10**9, "host": "h" * 999, "not_frozen_why": "x" * 99_999}
    assert (await RecordSender(ends, tmp_path / "host").send("web-1", **fields)).state is State.DONE
    record = find_newest_point(ends.directory, "web-1").record
    assert (record.every_seconds, record.keep) == (366 * 86_400, 25_000)
    assert (record.host, len(record.not_frozen_why)) == ("h" * 252 + "...", 1000)


@pytest.mark.parametrize(
    ("keep", "disks", "retained"), [(12_000, 16, 12_000), (12_000, 100, 2000), (24, 256, 24), (24, 10**6, 1)]
)
def test_retention_is_limited_by_the_number_of_disk_images(keep, disks, retained):
    assert limits.clamp_keep(keep, disks=disks) == retained


async def test_record_is_accepted_when_the_store_knows_the_vm_by_another_name(ends, tmp_path):
    sender = RecordSender(ends, tmp_path / "host")
    # The second host has a VM of the same name, and then renames it.
    for host, name in (("kvm-1", "db"), ("kvm-2", "db"), ("kvm-2", "db-old")):
        ends.owner = owner_of(host, HOSTS, ())
        sent = await sender.send(name, uuid=UUID, hypervisor="libvirt", definition="<domain/>")
        assert sent.state is State.DONE
    assert [each.record.vm for each in list_points(ends.directory, "db@kvm-2")] == ["db", "db-old"]


def test_host_at_its_vm_quota_keeps_its_vms_and_does_not_block_other_hosts(tmp_path):
    def send(host, vm):
        handler = RecoveryPointHandler(owner_of(host, HOSTS, [HOSTS[1:]]), max_vms=2)
        return handler.name(tmp_path, name_to_send(vm, "vda"))

    send("kvm-1", "a"), send("kvm-1", "b")
    with pytest.raises(DwcpError, match="at most 2 VMs per host"):
        send("kvm-1", "c")
    assert send("kvm-1", "a") == name_to_send("a", "vda")
    # A group of two hosts shares twice the quota.
    for vm in "cdef":
        send("kvm-2", vm)
    with pytest.raises(DwcpError, match="kvm-3 cannot add a VM"):
        send("kvm-3", "g")
    assert list_handles(tmp_path) == list("abcdef")
