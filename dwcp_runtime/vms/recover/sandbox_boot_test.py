import json
from itertools import pairwise
from pathlib import Path

import pytest

from dwcp_runtime.vms.recover.sandbox_boot import LocalCopy, command_line, needed_files
from tests.fakes.point_store import PointStore

DEFINITION = (
    "qemu-system-x86_64 -m 2G -netdev bridge,id=n,br=br0 -device virtio-net-pci,netdev=n "
    "-drive file=/old/a,if=none,id=a -device virtio-blk-pci,drive=a,id=vda "
    "-drive file=/old/b,if=none,id=b -device scsi-hd,drive=b,id=vdb"
)


@pytest.fixture
def copy(tmp_path):
    """One of this machine, whose disks lie below `folder`."""

    def brought(*more, program="qemu-system-x86_64", folder="/copies", **fields):
        words = [program, *DEFINITION.split()[1:], *more]
        record, _ = PointStore(tmp_path).bring(definition=json.dumps(words), **fields)
        return LocalCopy(record=record, disks={disk: Path(f"{folder}/{disk}.raw") for disk in ("vda", "vdb")})

    return brought


@pytest.mark.parametrize("program", ["sh", "/bin/sh", "qemu-system-x/../../bin/sh", "/old/kvm"])
def test_a_drill_starts_qemu_whatever_the_definition_calls_its_program(copy, program):
    assert command_line(copy(program=program), agent=7)[0] == "qemu-system-x86_64"


def test_a_drill_has_no_network_and_writes_to_no_disk_of_the_copy(copy):
    words = command_line(copy(folder="/copies/a,b"), agent=7)
    assert [value for option, value in pairwise(words) if option == "-netdev"] == ["user,restrict=on,id=net0"]
    drives = [word for word in words if "/copies" in word]
    assert [drive.split(",if=")[0] for drive in drives] == [
        f"file=/copies/a,,b/{disk}.raw" for disk in ("vda", "vdb")
    ]
    assert all("snapshot=on" in drive for drive in drives)


def test_a_machine_with_uefi_starts_with_its_variables_and_the_firmware_that_reads_them(copy):
    flash = ["-drive", "if=pflash,readonly=on,file=/old/CODE.fd", "-drive", "if=pflash,file=/old/VARS.fd"]
    found = copy(*flash, kept={"nvram": bytes(540_672)})
    words = command_line(found, agent=7, variables=Path("/scratch/nvram.fd"))
    code = "/usr/share/OVMF/OVMF_CODE_4M.fd"
    assert [word for word in words if "pflash" in word] == [
        f"if=pflash,format=raw,readonly=on,file={code}",
        "if=pflash,format=raw,file=/scratch/nvram.fd",
    ]
    assert needed_files(found.record) == [code]
