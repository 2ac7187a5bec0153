import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import (
    IncomingPart,
    encode_vm_name,
    name_to_send,
    parse_part_name,
    previous_disk,
    vm_directory,
)
from tests.fakes.bit_rot import flip_bit
from tests.fakes.point_store import BLOCK


@pytest.mark.parametrize(
    "vm", ["web-1", "web 1", "a\\b", "...", ".hidden", "100%", "Bücher", "$(reboot)", "'"]
)
def test_any_valid_vm_name_maps_to_one_directory_and_round_trips(tmp_path, vm):
    assert vm_directory(tmp_path, vm).parent == tmp_path / "recovery-points"
    assert parse_part_name(name_to_send(vm, "vda")) == IncomingPart(vm=vm, disk="vda")
    assert parse_part_name(name_to_send(vm, None)) == IncomingPart(vm=vm, disk=None)


@pytest.mark.parametrize("vm", ["", ".", "..", "a/b", "a\nb", "x" * 256, "é" * 50, "\ud800"])
def test_invalid_vm_name_is_refused(vm):
    with pytest.raises(PointsError, match="not a valid VM name"):
        encode_vm_name(vm)


@pytest.mark.parametrize(
    "name",
    [
        "recovery-points",
        "recovery-points/web-1/20261222T062537.123Z/vda.raw",
        "recovery-points/web-1/next/takeover.json",
        "recovery-points/web-1/next/a.b.raw",
        "recovery-points/web-1/next/more/vda.raw",
        "recovery-points/w%65b-1/next/vda.raw",
        "recovery-points/%FF/next/vda.raw",
    ],
)
def test_name_that_is_not_a_disk_or_record_of_the_next_point_is_refused(name):
    with pytest.raises(PointsError, match="use another name"):
        parse_part_name(name)
    assert parse_part_name("vm42/disk.img") is None


def test_base_of_the_next_point_is_the_disk_that_arrived_last(store):
    store.seal(0)
    point_dir = store.seal(1)
    base = previous_disk(store.directory, "web-1", "vda")
    assert (base.path, base.size, base.block_size) == (point_dir / "vda.raw", 2 * BLOCK, BLOCK)
    assert bytes(base.digests) == digest(b"1" * BLOCK) * 2
    assert previous_disk(store.directory, "web-1", "vdc") is None


def test_disk_with_damaged_digests_is_not_used_as_a_base(store):
    store.seal(0)
    flip_bit(store.seal(1) / "vda.blocks")
    assert previous_disk(store.directory, "web-1", "vda") is None
    assert previous_disk(store.directory, "web-1", "vdb") is not None
