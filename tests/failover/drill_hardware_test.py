"""A test failover gives a VM the same virtual hardware as a real failover to libvirt.

Both VMs are started paused, one by a real libvirtd and one from the drill's command line, and each QEMU is
asked what it has built.
"""

import json
import os
import re
import socket
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from dwcp_runtime.vms.hardware import StartOverrides
from dwcp_runtime.vms.recover.sandbox_boot import LocalPoint, command_line
from dwcp_runtime.vms.start.kubevirt_hardware import read_hardware
from dwcp_runtime.vms.start.targets import _HARDWARE_READERS, Hypervisor, generate_start_script
from tests.fakes.cross_hypervisor import here_document, many_disks, source
from tests.harness.processes import Supervisor
from tests.vm.firmware_scenarios import FIRMWARE
from tests.vm.libvirt import Libvirt

pytestmark = [
    pytest.mark.needs("libvirtd", "virsh", "qemu-system-x86_64", "qemu-img"),
    pytest.mark.skipif(os.geteuid() != 0, reason="a private libvirtd needs root"),
    pytest.mark.long(seconds=4),
]

SECURE = "kvm: 0\nbios: ovmf\nefidisk0: local-lvm:vm-101-disk-2,efitype=4m,pre-enrolled-keys=1"
UEFI_CASES = ("libvirt with UEFI", "proxmox with Secure Boot")
CASES = {
    "libvirt": (source("libvirt"), "virtio-scsi-pci"),
    "libvirt without a controller": (source("libvirt", {"<controller type='scsi'": "<x"}), "virtio-scsi-pci"),
    "libvirt with LSI SAS": (source("libvirt", {"virtio-scsi": "lsisas1078"}), "megasas"),
    "libvirt with UEFI": (source("libvirt", {"<os>": "<os firmware='efi'>"}), "virtio-scsi-pci"),
    "qemu": (source("qemu"), "virtio-scsi-pci"),
    "qemu with IDE": (
        source("qemu", {"q35": "pc", "scsi-hd,bus=hba.0": "ide-hd", "e1000": "rtl8139"}),
        "piix3-ide",
    ),
    "qemu with mptsas": (source("qemu", {"virtio-scsi-pci": "mptsas1068"}), "mptsas1068"),
    "proxmox": (source("proxmox"), "virtio-scsi-pci"),
    "proxmox with LSI": (source("proxmox", {"virtio-scsi-single": "lsi", "q35": "pc"}), "lsi53c895a"),
    "proxmox with pvscsi": (source("proxmox", {"virtio-scsi-single": "pvscsi"}), "pvscsi"),
    "proxmox with Secure Boot": (source("proxmox", {"kvm: 0": SECURE}), "virtio-scsi-pci"),
    "kubevirt": (source("kubevirt"), "virtio-scsi-pci"),
    "kubevirt with USB": (source("kubevirt", {"scsi": "usb"}), "qemu-xhci"),
    "kubevirt with 8 SATA disks": (many_disks("sata", 8), "ich9-ahci"),
    "kubevirt with virtio": (source("kubevirt", {"scsi": "virtio", "e1000": "virtio"}), "virtio-blk-pci"),
}
"""A recovery point, and the PCI device behind which its disks must be."""


@pytest.fixture(scope="module")
def libvirt():
    with Supervisor() as supervisor:
        daemon = Libvirt(supervisor, "target")
        yield daemon
        daemon.destroy()


def inventory(execute):
    """Describe a VM. `execute` takes a QMP command and its arguments."""

    def get(path, name):
        return execute("qom-get", path=path, property=name)

    def pci_device(path):
        while get(bus := get(path, "parent_bus"), "type") not in ("PCI", "PCIE"):
            path = bus.rpartition("/")[0]
        return get(path, "type")

    disks, flash = {}, []
    for block in execute("query-block"):
        path, file = block["qdev"], re.findall(r"[\w.-]+\.(?:qcow2|fd)", block["inserted"]["file"])[0]
        if "flash" in path:
            flash.append(file)
            continue
        path = path if path.startswith("/") else f"/machine/peripheral/{path}"
        # usb-storage passes its drive on to a SCSI disk of its own.
        path = re.sub(r"/[^/]+/legacy.*", "", path)
        disks[file] = (get(path, "type"), pci_device(path), get(path, "serial"), get(path, "bootindex"))
    nics = re.findall(
        r"model=([\w-]+),macaddr=(\S+)", execute("human-monitor-command", **{"command-line": "info network"})
    )
    return {
        "machine": get("/machine", "type"),
        "firmware": [Path("/usr/share/OVMF", file).resolve() for file in flash if "CODE" in file],
        "cpus": [get(cpu["qom-path"], "type") for cpu in execute("query-cpus-fast")],
        "memory": execute("query-memory-size-summary")["base-memory"],
        "disks": disks,
        "nics": nics,
    }


def failover(libvirt, point, directory):
    text = here_document(
        generate_start_script(
            Hypervisor.LIBVIRT, point, StartOverrides(directory=str(directory), network="user")
        ).commands
    )
    (directory / "domain.xml").write_text(text)
    libvirt.virsh("define", "--validate", str(directory / "domain.xml"))

    def execute(command, **arguments):
        request = json.dumps({"execute": command, "arguments": arguments})
        return json.loads(libvirt.virsh("qemu-monitor-command", "web-1", request))["return"]

    try:
        libvirt.virsh("start", "--paused", "web-1")
        return inventory(execute)
    finally:
        libvirt.virsh("destroy", "web-1", check=False)
        libvirt.virsh("undefine", "--nvram", "web-1")


def drill(point, disks):
    listed = subprocess.run(["qemu-system-x86_64", "-machine", "help"], capture_output=True, text=True).stdout
    (monitor, qemu_monitor), (agent, qemu_agent) = socket.socketpair(), socket.socketpair()
    argv = command_line(
        LocalPoint(record=point.record, disks=disks), agent=qemu_agent.fileno(), machine_types=listed.split()
    )
    argv += ["-S", "-chardev", f"socket,id=qmp,fd={qemu_monitor.fileno()}", "-mon", "qmp,mode=control"]
    with qemu_monitor, qemu_agent:
        qemu = subprocess.Popen(
            argv, stdin=subprocess.DEVNULL, pass_fds=[qemu_monitor.fileno(), qemu_agent.fileno()]
        )
    with qemu, monitor, agent, monitor.makefile() as responses:

        def execute(command, **arguments):
            monitor.sendall(json.dumps({"execute": command, "arguments": arguments}).encode())
            return next(each for each in map(json.loads, responses) if each.keys() & {"return", "error"})[
                "return"
            ]

        try:
            execute("qmp_capabilities")
            return inventory(execute)
        finally:
            qemu.kill()


@pytest.mark.parametrize("case", CASES)
def test_drill_and_failover_have_the_same_hardware(libvirt, tmp_path, monkeypatch, case):
    if case in UEFI_CASES and not FIRMWARE.exists():
        pytest.skip("needs UEFI firmware: apt-get install ovmf")
    point, controller = CASES[case]
    disks = {disk.name: tmp_path / f"{disk.name}.qcow2" for disk in point.record.disks}
    for path in disks.values():
        subprocess.run(["qemu-img", "create", "-q", "-f", "qcow2", path, "1M"], check=True)
    if point.record.hypervisor == "kubevirt":
        # KubeVirt always uses KVM, which the computer that runs this test may lack.
        monkeypatch.setitem(
            _HARDWARE_READERS, "kubevirt", lambda *given: replace(read_hardware(*given), emulated=True)
        )
    real = failover(libvirt, point, tmp_path)
    assert {each[1] for each in real["disks"].values()} == {controller}
    assert len(real["disks"]) == len(disks)
    assert drill(point, disks) == real
