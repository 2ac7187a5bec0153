"""A real QEMU accepts the generated command lines, and its firmware boots the disk that the source did."""

import json
import re
import subprocess

import pytest

from dwcp_runtime.vms.hardware import StartOverrides
from dwcp_runtime.vms.start.start_script import EXIT_IF_PARTIAL
from dwcp_runtime.vms.start.targets import Hypervisor, generate_start_script
from tests.fakes.cross_hypervisor import SOURCES, source, with_sector_size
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
    "proxmox disconnected": source("proxmox", {"firewall=1": "tag=30"}),
    "libvirt ide": source("libvirt", {"bus='scsi'": "bus='ide'", "pc-q35-6.2": "pc"}),
    "libvirt nvme": source("libvirt", {"bus='scsi'": "bus='nvme'"}),
}


def qemu_command(point):
    script = "\n".join(generate_start_script(Hypervisor.QEMU, point, StartOverrides()).commands)
    command = script[script.rindex("\nqemu-") + 1 : script.rindex(f"\n{EXIT_IF_PARTIAL}")]
    # Nested virtualization can run a BIOS far more slowly than emulation does.
    return command.replace("-accel kvm ", "")


@pytest.mark.parametrize("kind", SOURCES)
def test_disks_have_the_sector_sizes_of_the_source(tmp_path, kind):
    point = with_sector_size(kind, 4096, 8192)
    for disk in point.record.disks:
        subprocess.run(
            ["qemu-img", "create", "-qf", "qcow2", f"{disk.name}.qcow2", "1M"], cwd=tmp_path, check=True
        )
    command = qemu_command(point).replace("-serial stdio", "")
    devices = subprocess.check_output(
        ["sh", "-c", f"exec {command} -S -display none -monitor stdio"],
        cwd=tmp_path,
        input="info qtree\nquit\n",
        text=True,
        timeout=120,
    )
    pattern = (
        r'logical_block_size = (\d+)[^"]*?physical_block_size = (\d+)(?:(?!dev: ).)*?serial = "(ROOT|DATA)"'
    )
    assert sorted(re.findall(pattern, devices, re.DOTALL)) == [
        ("4096", "8192", "DATA"),
        ("512", "512", "ROOT"),
    ]


@pytest.mark.parametrize("case", CASES)
def test_firmware_boots_the_second_disk_if_the_source_did(tmp_path, case):
    root, data = CASES[case].record.disks
    for disk, code in ((root, 20), (data, 30)):
        (tmp_path / "raw").write_bytes(boot_sector(code))
        subprocess.run(
            ["qemu-img", "convert", "-O", "qcow2", "raw", f"{disk.name}.qcow2"], cwd=tmp_path, check=True
        )
    command = qemu_command(CASES[case])
    result = subprocess.run(
        ["sh", "-c", f"exec {command} -device isa-debug-exit,iobase=0xf4"],
        cwd=tmp_path,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        timeout=120,
    )
    assert result.returncode == 2 * 20 + 1, result.stderr
