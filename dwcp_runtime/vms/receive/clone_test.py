"""A clone that kept its UUID cannot change the recovery points of its original."""

from uuid import UUID

import pytest

from dwcp_runtime.vms.recovery_points import vm_metadata
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.lag_reason import explain_duplicate
from dwcp_runtime.vms.recovery_points.store_layout import list_handles, list_points
from dwcp_runtime.vms.recovery_points.vm_config import tag_domain_xml
from tests.fakes.record_sender import RecordSender

GROUP = ("kvm-1", "kvm-2")
DEFINITIONS = {"qemu": '["qemu"]', "libvirt": "<domain/>", "proxmox": "memory: 64\n"}


def sender_to(ends):
    """Return a function that sends a recovery point with a fixed UUID, and returns the error."""
    sender = RecordSender(ends, ends.directory.with_name("host"))

    async def send(name, hypervisor, host, *, authenticated=True, **fields):
        ends.owner = owner_of(host, GROUP, [GROUP]) if authenticated else None
        fields = {"hypervisor": hypervisor, "definition": DEFINITIONS[hypervisor], "host": host, **fields}
        return (await sender.send(name, uuid=str(UUID(int=1)), **fields)).error

    return send


def names(ends):
    """Return the VM name in each recovery point, by handle."""
    handles = list_handles(ends.directory)
    return {vm: [point.record.vm for point in list_points(ends.directory, vm)] for vm in handles}


@pytest.mark.parametrize(("hypervisor", "clone_host"), [("qemu", "kvm-1"), ("libvirt", "kvm-2")])
async def test_clone_is_stored_separately_and_noted(ends, hypervisor, clone_host):
    send = sender_to(ends)
    for _ in range(2):
        await send("prod", hypervisor, "kvm-1")
        await send("test", hypervisor, clone_host, keep=1)
    assert names(ends) == {"prod": ["prod", "prod"], "test": ["test", "test"]}
    note = explain_duplicate("prod", vm_metadata.read_all(ends.directory), lambda _: GROUP)
    assert note.startswith("'test' has the same UUID")


@pytest.mark.parametrize(
    ("clone", "authenticated"),
    [
        (("test", "libvirt", "kvm-2"), False),
        (("test", "qemu", "kvm-1"), True),
        (("2", "qemu", "kvm-2"), True),
    ],
)
async def test_clone_that_only_its_record_reveals_is_refused(ends, clone, authenticated):
    send = sender_to(ends)
    await send("prod", "libvirt", "kvm-1", authenticated=authenticated)
    assert "has the same UUID as 'prod'" in await send(*clone, authenticated=authenticated, keep=1)
    await send("prod", "libvirt", "kvm-1", authenticated=authenticated)
    assert names(ends) == {"prod": ["prod", "prod"]}


async def test_vm_keeps_its_history_through_a_rename_and_failovers_to_proxmox_and_back(ends):
    send = sender_to(ends)
    await send("prod", "libvirt", "kvm-1")
    await send("shop", "libvirt", "kvm-1")
    await send("205", "proxmox", "kvm-2")
    await send("shop", "libvirt", "kvm-1", definition=tag_domain_xml("<domain/>", ("a" * 32,)), keep=4)
    assert names(ends) == {"prod": ["prod", "shop", "205", "shop"]}
