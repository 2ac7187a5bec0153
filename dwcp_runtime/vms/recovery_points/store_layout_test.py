import pytest

from dwcp_runtime.encoding.block_digest import digest
from dwcp_runtime.vms.recovery_points.record import PointsError
from dwcp_runtime.vms.recovery_points.store_layout import (
    Arriving,
    arriving,
    encoded,
    machine,
    name_to_send,
    previous_disk,
)
from tests.fakes.bit_rot import flip_bit
from tests.fakes.point_store import BLOCK


@pytest.mark.parametrize(
    "vm", ["web-1", "web 1", "a\\b", "...", ".hidden", "100%", "Bücher", "$(reboot)", "'"]
)
def test_any_name_of_a_machine_is_one_folder_and_comes_back(tmp_path, vm):
    assert machine(tmp_path, vm).parent == tmp_path / "recovery-points"
    assert arriving(name_to_send(vm, "vda")) == Arriving(vm=vm, disk="vda")
    assert arriving(name_to_send(vm, None)) == Arriving(vm=vm, disk=None)


@pytest.mark.parametrize("vm", ["", ".", "..", "a/b", "a\nb", "x" * 256, "é" * 50, "\ud800"])
def test_what_can_be_no_folder_is_refused_in_words(vm):
    with pytest.raises(PointsError, match="not a valid VM name"):
        encoded(vm)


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
def test_nobody_sends_to_another_place_among_the_points(name):
    with pytest.raises(PointsError, match="use another name"):
        arriving(name)
    assert arriving("vm42/disk.img") is None


def test_the_next_point_begins_with_the_disk_that_arrived_last(store):
    store.seal(0)
    place = store.seal(1)
    found = previous_disk(store.folder, "web-1", "vda")
    assert (found.path, found.size, found.block_size) == (place / "vda.raw", 2 * BLOCK, BLOCK)
    assert bytes(found.digests) == digest(b"1" * BLOCK) * 2
    assert previous_disk(store.folder, "web-1", "vdc") is None


def test_disk_with_damaged_digests_is_not_used_as_a_base(store):
    store.seal(0)
    flip_bit(store.seal(1) / "vda.blocks")
    assert previous_disk(store.folder, "web-1", "vda") is None
    assert previous_disk(store.folder, "web-1", "vdb") is not None
