"""Build libvirt domain XML for a VM from another hypervisor. No I/O."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from string import ascii_lowercase
from typing import Final
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from dwcp_runtime.vms.hardware import NIC_MODELS, VARIABLES, HardDisk, Hardware, Wishes
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start import domain
from dwcp_runtime.vms.start.disks import IDE_PORTS, Attachment, DiskSupport, attachments
from dwcp_runtime.vms.start.qemu_builder import USB_PORTS

DEFAULT_NETWORK: Final = "default"

DISKS: Final = DiskSupport(
    buses={"virtio": None, "scsi": None, "sata": None, "ide": IDE_PORTS, "usb": USB_PORTS},
    scsi_controllers=tuple(domain.SCSI_MODELS),
)

_PREFIXES: Final = {"virtio": "vd", "ide": "hd"}


def build(name: str, found: Hardware, folder: str, wishes: Wishes, *, has_variables: bool) -> str:
    """Return the XML for hardware whose disks fit `DISKS` and are stored in `folder`."""
    root = Element("domain", {"type": "qemu" if found.emulated else "kvm"})
    SubElement(root, "name").text = name
    SubElement(root, "memory", {"unit": "MiB"}).text = str(found.mebibytes)
    SubElement(root, "vcpu").text = str(found.processors)
    system = SubElement(root, "os", {"firmware": "efi"} if found.uefi else {})
    SubElement(system, "type", {"arch": found.architecture, "machine": found.chipset}).text = "hvm"
    if found.uefi:
        # libvirt turns Secure Boot on by default. Its firmware needs the q35 chipset.
        secure = "yes" if found.secure_boot and found.chipset == "q35" else "no"
        SubElement(SubElement(system, "firmware"), "feature", {"enabled": secure, "name": "secure-boot"})
    if found.uefi and has_variables:
        SubElement(system, "nvram").text = f"{folder}/{VARIABLES}"
    if found.boot is not None:
        SubElement(system, "kernel").text = found.boot.kernel
        if found.boot.first_files is not None:
            SubElement(system, "initrd").text = found.boot.first_files
        SubElement(system, "cmdline").text = found.boot.words
    SubElement(SubElement(root, "features"), "acpi")
    processor = domain.processor_element(wishes.processor, was=found.processor, emulated=found.emulated)
    if processor is not None:
        root.append(processor)
    devices = SubElement(root, "devices")
    _add_disks(devices, found.disks, folder)
    for nic in found.nics:
        network = wishes.network or DEFAULT_NETWORK
        card = SubElement(devices, "interface", {"type": "user" if network == "user" else "network"})
        if nic.mac is not None:
            SubElement(card, "mac", {"address": nic.mac})
        if network != "user":
            SubElement(card, "source", {"network": network})
        SubElement(card, "model", {"type": nic.model_among(NIC_MODELS)})
        if nic.boot_index is not None:
            SubElement(card, "boot", {"order": str(nic.boot_index)})
    SubElement(devices, "serial", {"type": "pty"})
    SubElement(devices, "console", {"type": "pty"})
    indent(root)
    return tostring(root, encoding="unicode") + "\n"


def _add_disks(devices: Element, disks: Sequence[HardDisk], folder: str) -> None:
    names: Counter[str] = Counter()
    for each in attachments(disks):
        disk, prefix = each.disk, _PREFIXES.get(each.disk.bus, "sd")
        added = SubElement(devices, "disk", {"type": "file", "device": "disk"})
        SubElement(added, "driver", {"name": "qemu", "type": "qcow2"})
        SubElement(added, "source", {"file": f"{folder}/{thin_file(disk.name)}"})
        SubElement(added, "target", {"dev": prefix + _letters(names[prefix]), "bus": disk.bus})
        names[prefix] += 1
        if disk.serial is not None:
            SubElement(added, "serial").text = disk.serial
        if disk.boot_index is not None:
            SubElement(added, "boot", {"order": str(disk.boot_index)})
        if disk.bus in ("scsi", "sata"):
            SubElement(added, "address", _address(each))
        controller = {"type": disk.bus, "index": str(each.controller)}
        if each.port == 0 and disk.bus == "scsi":
            # libvirt's default is an LSI controller, for which current guests have no driver.
            SubElement(devices, "controller", controller, model=domain.SCSI_MODELS[disk.scsi_controller])
        elif each.port == 0 and disk.bus == "usb":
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
