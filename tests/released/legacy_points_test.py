"""Copies of machines that a version stored which marked nothing: they are whole, and go on where they are."""

import pytest

from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import ALL, Capability, Offer
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect.protector import Protection, Protector
from dwcp_runtime.vms.protect.protector_test import QUIET, Machine
from dwcp_runtime.vms.recovery_points.identity import owner_of
from dwcp_runtime.vms.recovery_points.store_layout import handles, points
from tests.fakes.transfer_ends import receiving
from tests.released.data import unpack_unchanged

DB = "5b1c1d8e-4f0a-4c9e-9d53-0a3f1f0d2c11"
HOSTS = ("kvm-1.example", "kvm-2.example")
RELEASED = Offer(capabilities=ALL & ~Capability.UUID)


@pytest.fixture
def folder(tmp_path):
    return unpack_unchanged("copies", tmp_path) / "received"


async def copy(folder, tmp_path, host, uuid, offer=Offer()):  # noqa: B008 - frozen
    """The host's `db` is copied once more: how many bytes that took."""
    machine = Machine(uuid=uuid)
    machine.disks["vda"] = bytearray(points(folder, "db")[1].disk("vda").read_bytes())
    machine.write("vda", 2)
    async with receiving(folder, owner=owner_of(f"{host}.example", HOSTS, ())) as ends:
        request = SendRequest(
            name="db", peer="there", needs=Capability.POINTS, block_size=MIN_BLOCK, level=0, offer=offer
        )
        protection = Protection(vm="db", host=host, every_seconds=60, keep=24)
        copied = await Protector(machine, protection, request, ends.dial, tmp_path / host, QUIET).copy()
        return copied.progress.wire


@pytest.mark.parametrize("offer", [Offer(), RELEASED], ids=["updated", "released"])
async def test_the_same_host_goes_on_with_its_machine_and_sends_what_changed(folder, tmp_path, offer):
    assert await copy(folder, tmp_path, "kvm-1", DB, offer) < 2 * MIN_BLOCK
    assert handles(folder) == ["db", "web-1"]
    assert len(points(folder, "db")) == 3


async def test_another_host_s_machine_of_that_name_leaves_them_as_they_are(folder, tmp_path):
    before = {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    await copy(folder, tmp_path, "kvm-2", DB)
    assert handles(folder) == ["db", "db@kvm-2.example", "web-1"]
    assert {path: path.read_bytes() for path in before} == before
    # And its own host still finds them.
    assert await copy(folder, tmp_path, "kvm-1", DB) < 2 * MIN_BLOCK


def test_they_can_be_started_from(folder):
    for vm in ("db", "web-1"):
        assert [point.damage() for point in points(folder, vm)] == [{}, {}]
