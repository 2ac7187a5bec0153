"""Build libvirt domain XML for a VM from another hypervisor. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from string import ascii_lowercase
from typing import Final
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from dwcp_runtime.vms.hardware import NIC_MODELS, NVRAM_FILE, HardDisk, Hardware, StartOverrides
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start import domain
from dwcp_runtime.vms.start.disks import IDE_PORTS, Attachment, DiskSupport, attachments
from dwcp_runtime.vms.start.qemu_builder import USB_PORTS
from dwcp_runtime.vms.start.qemu_sectors import sector_properties

DEFAULT_NETWORK: Final = "default"

DISKS: Final = DiskSupport(
    buses={"virtio": None, "scsi": None, "sata": None, "ide": IDE_PORTS, "usb": USB_PORTS},
    scsi_controllers=tuple(domain.SCSI_MODELS),
)

_PREFIXES: Final = {"virtio": "vd", "ide": "hd"}


def build(
    name: str, hardware: Hardware, directory: str, overrides: StartOverrides, *, has_variables: bool
) -> str:
    """Return the XML for hardware whose disks fit `DISKS` and are stored in `directory`."""
    root = Element("domain", {"type": "qemu" if hardware.emulated else "kvm"})
    SubElement(root, "name").text = name
    if hardware.uuid is not None:
        SubElement(root, "uuid").text = str(hardware.uuid)
    SubElement(root, "memory", {"unit": "MiB"}).text = str(hardware.memory_mib)
    SubElement(root, "vcpu").text = str(hardware.vcpus)
    system = SubElement(root, "os", {"firmware": "efi"} if hardware.uefi else {})
    SubElement(system, "type", {"arch": hardware.architecture, "machine": hardware.chipset}).text = "hvm"
    if hardware.uefi:
        # libvirt turns Secure Boot on by default. Its firmware needs the q35 chipset.
        secure = "yes" if hardware.secure_boot and hardware.chipset == "q35" else "no"
        SubElement(SubElement(system, "firmware"), "feature", {"enabled": secure, "name": "secure-boot"})
    if hardware.uefi and has_variables:
        SubElement(system, "nvram").text = f"{directory}/{NVRAM_FILE}"
    if hardware.boot is not None:
        SubElement(system, "kernel").text = hardware.boot.kernel
        if hardware.boot.initrd is not None:
            SubElement(system, "initrd").text = hardware.boot.initrd
        SubElement(system, "cmdline").text = hardware.boot.cmdline
    SubElement(SubElement(root, "features"), "acpi")
    cpu = domain.cpu_element(overrides.cpu_model, source_model=hardware.cpu_model, emulated=hardware.emulated)
    if cpu is not None:
        root.append(cpu)
    if hardware.clock.host_local_time:
        SubElement(root, "clock", offset="localtime")
    elif hardware.clock.time_zone:
        SubElement(root, "clock", offset="timezone", timezone=hardware.clock.time_zone)
    devices = SubElement(root, "devices")
    _add_disks(devices, hardware.disks, directory)
    for nic in hardware.nics:
        network = overrides.network or DEFAULT_NETWORK
        interface = SubElement(devices, "interface", {"type": "user" if network == "user" else "network"})
        if nic.mac is not None:
            SubElement(interface, "mac", {"address": nic.mac})
        if network != "user":
            SubElement(interface, "source", {"network": network})
        SubElement(interface, "model", {"type": nic.closest_model(NIC_MODELS)})
        if not nic.is_connected:
            SubElement(interface, "link", {"state": "down"})
        if nic.boot_index is not None:
            SubElement(interface, "boot", {"order": str(nic.boot_index)})
    SubElement(devices, "serial", {"type": "pty"})
    SubElement(devices, "console", {"type": "pty"})
    indent(root)
    return tostring(root, encoding="unicode") + "\n"


def _add_disks(devices: Element, disks: Sequence[HardDisk], directory: str) -> None:
    names: Counter[str] = Counter()
    for attachment in attachments(disks):
        disk, prefix = attachment.disk, _PREFIXES.get(attachment.disk.bus, "sd")
        element = SubElement(devices, "disk", {"type": "file", "device": "disk"})
        SubElement(element, "driver", {"name": "qemu", "type": "qcow2"})
        SubElement(element, "source", {"file": f"{directory}/{thin_file(disk.name)}"})
        SubElement(element, "target", {"dev": prefix + _letters(names[prefix]), "bus": disk.bus})
        names[prefix] += 1
        if disk.serial is not None:
            SubElement(element, "serial").text = disk.serial
        if sectors := sector_properties(disk.sector_size):
            SubElement(element, "blockio", sectors)
        if disk.boot_index is not None:
            SubElement(element, "boot", {"order": str(disk.boot_index)})
        if disk.bus in ("scsi", "sata"):
            SubElement(element, "address", _address(attachment))
        controller = {"type": disk.bus, "index": str(attachment.controller)}
        if attachment.port == 0 and disk.bus == "scsi":
            # libvirt's default is an LSI controller, for which current guests have no driver.
            SubElement(devices, "controller", controller, model=domain.SCSI_MODELS[disk.scsi_controller])
        elif attachment.port == 0 and disk.bus == "usb":
            SubElement(devices, "controller", controller, model="qemu-xhci", ports=str(USB_PORTS))


def _address(attached: Attachment) -> dict[str, str]:
    """libvirt would derive the address from the disk's name, which SCSI, SATA and USB disks share."""
    disk = attached.disk
    has_targets = disk.bus == "scsi" and domain.SCSI_MODELS[disk.scsi_controller] != "lsilogic"
    address = {
        "type": "drive",
        "controller": str(attached.controller),
        "bus": "0",
        "target": "0",
        "unit": "0",
    }
    return address | {"target" if has_targets else "unit": str(attached.port)}


def _letters(index: int) -> str:
    """Return a, b, ..., z, aa, ab and so on."""
    before, last = divmod(index, len(ascii_lowercase))
    return (_letters(before - 1) if before else "") + ascii_lowercase[last]
