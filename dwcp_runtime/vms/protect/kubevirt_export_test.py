import pytest

from dwcp_runtime.vms.protect.kubevirt_export import CHANGES, connect_to_export
from dwcp_runtime.vms.protect.nbd import DIRTY, ZERO, Extent, NbdError
from dwcp_runtime.vms.recovery_points.snapshot_job import BackupExport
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
        yield BackupExport(
            disks={"root": export.urls("root")},
            authority=export.authority,
            token=str(tmp_path / "token"),
            mark="second",
            since="first",
            memory=str(tmp_path / "blocks"),
        )


def test_export_provides_disk_content_and_dirty_extents(served):
    disk, second = connect_to_export(served, "root")
    assert disk.size == second.size == len(CONTENT)
    assert list(disk.status(CHANGES, 32 * KIB, 128 * KIB)) == [
        Extent(32 * KIB, 32 * KIB, 0),
        Extent(64 * KIB, 64 * KIB, ZERO),
        Extent(128 * KIB, 32 * KIB, DIRTY),
    ]
    buffer = bytearray(100 * KIB)
    second.read(60 * KIB, memoryview(buffer))
    assert buffer == CONTENT[60 * KIB : 160 * KIB]
    disk.close()
    second.close()


def test_short_read_and_rejected_token_errors_name_the_disk(served, tmp_path):
    disk, _ = connect_to_export(served, "root")
    with pytest.raises(NbdError, match="root: KubeVirt sent 1024 of 2048 bytes"):
        disk.read(len(CONTENT) - KIB, memoryview(bytearray(2 * KIB)))
    (tmp_path / "token").write_text("another")
    with pytest.raises(NbdError, match="root: KubeVirt responded with 401 Unauthorized"):
        connect_to_export(served, "root")
