import pytest

from dwcp_runtime.vms.protect.kubevirt_export import CHANGES, connected
from dwcp_runtime.vms.protect.nbd import DIRTY, ZERO, Extent, NbdError
from dwcp_runtime.vms.recovery_points.snapshot_job import Served
from tests.fakes.kubevirt_export import KubeVirtExport
from tests.fakes.transfer_ends import random_bytes

KIB = 1 << 10
CONTENT = random_bytes(64 * KIB) + bytes(64 * KIB) + random_bytes(64 * KIB)
EXTENTS = [Extent(at * KIB, 64 * KIB, flags) for at, flags in ((0, 0), (64, ZERO), (128, DIRTY))]


@pytest.fixture
def served(tmp_path):
    (tmp_path / "token").write_text("word")
    with KubeVirtExport() as export:
        export.disks["root"] = CONTENT, EXTENTS
        yield Served(
            disks={"root": export.urls("root")},
            authority=export.authority,
            token=str(tmp_path / "token"),
            mark="second",
            since="first",
            memory=str(tmp_path / "blocks"),
        )


def test_a_disk_is_read_with_what_was_written_to_it(served):
    disk, second = connected(served, "root")
    assert disk.size == second.size == len(CONTENT)
    assert list(disk.status(CHANGES, 32 * KIB, 128 * KIB)) == [
        Extent(32 * KIB, 32 * KIB, 0),
        Extent(64 * KIB, 64 * KIB, ZERO),
        Extent(128 * KIB, 32 * KIB, DIRTY),
    ]
    found = bytearray(100 * KIB)
    second.read(60 * KIB, memoryview(found))
    assert found == CONTENT[60 * KIB : 160 * KIB]
    disk.close()
    second.close()


def test_a_server_that_refuses_or_sends_too_little_is_named_with_the_disk(served, tmp_path):
    disk, _ = connected(served, "root")
    with pytest.raises(NbdError, match="root: KubeVirt sent 1024 of 2048 bytes"):
        disk.read(len(CONTENT) - KIB, memoryview(bytearray(2 * KIB)))
    (tmp_path / "token").write_text("another")
    with pytest.raises(NbdError, match="root: KubeVirt responded with 401 Unauthorized"):
        connected(served, "root")
