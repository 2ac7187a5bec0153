"""A real QEMU accepts the generated command lines, and its firmware boots the disk that the source did."""

import json
import subprocess

import pytest

from dwcp_runtime.vms.hardware import StartOverrides
from dwcp_runtime.vms.start.targets import Hypervisor, generate_start_script
from tests.fakes.cross_hypervisor import source
from tests.fakes.vm_configs import remote_point

pytestmark = [pytest.mark.slow, pytest.mark.needs("qemu-system-x86_64", "qemu-img")]

LONG_NAME = "0-disk-with-a-name-that-is-too-long-for-a-block-node"


def boot_sector(code):
    """Return a disk that makes QEMU exit with 2 * code + 1: mov al, code; out 0xf4, al."""
    return (bytes([0xB0, code, 0xE6, 0xF4]).ljust(510, b"\0") + b"\x55\xaa").ljust(1 << 20, b"\0")


def kubevirt(bus):
    disks = [
        {"name": "data", "disk": {"bus": bus}},
        {"name": LONG_NAME, "disk": {"bus": bus}, "bootOrder": 1, "serial": "s" * 36},
    ]
    domain = {"memory": {"guest": "64Mi"}, "devices": {"disks": disks}}
    definition = json.dumps({"spec": {"template": {"spec": {"domain": domain}}}})
    return remote_point(definition, LONG_NAME, "data", hypervisor="kubevirt")


CASES = {
    **{f"kubevirt {bus}": kubevirt(bus) for bus in ("virtio", "scsi", "sata", "usb")},
    "proxmox lsi": source("proxmox", {"virtio-scsi-single": "lsi", "q35": "pc"}),
    "libvirt ide": source("libvirt", {"bus='scsi'": "bus='ide'", "pc-q35-6.2": "pc"}),
    "libvirt nvme": source("libvirt", {"bus='scsi'": "bus='nvme'"}),
}


@pytest.mark.parametrize("case", CASES)
def test_firmware_boots_the_second_disk_if_the_source_did(tmp_path, case):
    root, data = CASES[case].record.disks
    for disk, code in ((root, 20), (data, 30)):
        (tmp_path / "raw").write_bytes(boot_sector(code))
        subprocess.run(
            ["qemu-img", "convert", "-O", "qcow2", "raw", f"{disk.name}.qcow2"], cwd=tmp_path, check=True
        )
    script = "\n".join(generate_start_script(Hypervisor.QEMU, CASES[case], StartOverrides()).commands)
    command = script[script.rindex("\nqemu-") + 1 : script.rindex("\n)")]
    # Nested virtualization can run a BIOS far more slowly than emulation does.
    command = command.replace("-accel kvm ", "")
    result = subprocess.run(
        ["sh", "-c", f"exec {command} -device isa-debug-exit,iobase=0xf4"],
        cwd=tmp_path,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=120,
    )
    assert result.returncode == 2 * 20 + 1, result.stderr
