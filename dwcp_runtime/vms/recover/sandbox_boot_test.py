import json
from itertools import pairwise
from pathlib import Path

import pytest

from dwcp_runtime.vms.recover.sandbox_boot import LocalPoint, command_line, needed_files
from tests.fakes.point_store import PointStore

DEFINITION = (
    "qemu-system-x86_64 -m 2G -netdev bridge,id=n,br=br0 -device virtio-net-pci,netdev=n "
    "-drive file=/old/a,if=none,id=a -device virtio-blk-pci,drive=a,id=vda "
    "-drive file=/old/b,if=none,id=b -device scsi-hd,drive=b,id=vdb"
)


@pytest.fixture
def make_point(tmp_path):
    """Return a function that builds a recovery point of this VM, with its disks in `directory`."""

    def make(*extra_args, program="qemu-system-x86_64", directory="/copies", **fields):
        argv = [program, *DEFINITION.split()[1:], *extra_args]
        record, _ = PointStore(tmp_path).stage(definition=json.dumps(argv), **fields)
        return LocalPoint(
            record=record, disks={disk: Path(f"{directory}/{disk}.raw") for disk in ("vda", "vdb")}
        )

    return make


@pytest.mark.parametrize("program", ["sh", "/bin/sh", "qemu-system-x/../../bin/sh", "/old/kvm"])
def test_drill_runs_qemu_whatever_program_the_definition_names(make_point, program):
    assert command_line(make_point(program=program), agent=7)[0] == "qemu-system-x86_64"


def test_drill_has_no_network_and_does_not_write_to_recovery_point_disks(make_point):
    argv = command_line(make_point(directory="/copies/a,b"), agent=7)
    assert [value for option, value in pairwise(argv) if option == "-netdev"] == ["user,restrict=on,id=net0"]
    drives = [word for word in argv if "/copies" in word]
    assert [drive.split(",if=")[0] for drive in drives] == [
        f"file=/copies/a,,b/{disk}.raw" for disk in ("vda", "vdb")
    ]
    assert all("snapshot=on" in drive for drive in drives)


def test_uefi_vm_boots_with_its_variables_and_matching_firmware(make_point):
    flash = ["-drive", "if=pflash,readonly=on,file=/old/CODE.fd", "-drive", "if=pflash,file=/old/VARS.fd"]
    point = make_point(*flash, firmware_state={"nvram": bytes(540_672)})
    argv = command_line(point, agent=7, nvram_path=Path("/scratch/nvram.fd"))
    code = "/usr/share/OVMF/OVMF_CODE_4M.fd"
    assert [word for word in argv if "pflash" in word] == [
        f"if=pflash,format=raw,readonly=on,file={code}",
        "if=pflash,format=raw,file=/scratch/nvram.fd",
    ]
    assert needed_files(point.record) == [code]
