"""Build the QEMU command line for a VM's hardware, for a standalone QEMU and for test failovers. No I/O."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Final

from dwcp_runtime.vms.hardware import NIC_MODELS, SCSI_CONTROLLERS, Hardware, StartOverrides
from dwcp_runtime.vms.qemu_options import format_properties
from dwcp_runtime.vms.recovery_points.record import Record
from dwcp_runtime.vms.recovery_points.state_files import NVRAM
from dwcp_runtime.vms.recovery_points.store_layout import thin_file
from dwcp_runtime.vms.start.disks import (
    IDE_PORTS,
    MAX_DEFAULT_DEVICE_ID,
    Attachment,
    DiskSupport,
    attachments,
)
from dwcp_runtime.vms.start.ownership import digest
from dwcp_runtime.vms.start.qemu_sectors import sector_properties

USB_PORTS: Final = 15
"""The maximum for one xHCI controller."""

DISKS: Final = DiskSupport(
    buses={"virtio": None, "scsi": None, "sata": None, "nvme": None, "ide": IDE_PORTS, "usb": USB_PORTS},
    scsi_controllers=SCSI_CONTROLLERS,
)

_OVMF: Final = "/usr/share/OVMF/OVMF"
_BUILDS: Final = {131_072: "", 540_672: "_4M"}
"""By the size of their variables. Each build silently ignores variables of another size."""

_MAX_NODE_NAME: Final = 31


@dataclass(frozen=True, kw_only=True)
class UefiVariables:
    """A file with a VM's UEFI variables."""

    file: str
    size: int


def find_uefi_variables(record: Record, file: str) -> UefiVariables | None:
    """Return the recovery point's variables as `file`, or None if no known firmware can read them."""
    sizes = [each.size for each in record.state if each.name == NVRAM and each.size in _BUILDS]
    return UefiVariables(file=file, size=sizes[0]) if sizes else None


def needed_files(hardware: Hardware, variables: UefiVariables | None = None) -> list[str]:
    """Return the files that `build_command` refers to and that are not in a recovery point."""
    return [*_firmware_files(hardware, variables), *(hardware.boot.files if hardware.boot else [])]


def _has_secure_boot(hardware: Hardware) -> bool:
    return hardware.uefi and hardware.secure_boot and "q35" in hardware.chipset


def _firmware_files(hardware: Hardware, variables: UefiVariables | None) -> list[str]:
    """Return the firmware code, followed by a template for the variables if one is needed."""
    if not hardware.uefi:
        return []
    code, template = (".secboot", ".ms") if _has_secure_boot(hardware) else ("", "")
    if variables is None:
        return [f"{_OVMF}_CODE_4M{code}.fd", f"{_OVMF}_VARS_4M{template}.fd"]
    return [f"{_OVMF}_CODE{_BUILDS[variables.size]}{code}.fd"]


def _firmware(hardware: Hardware, variables: UefiVariables | None) -> Iterator[list[str]]:
    code, *templates = _firmware_files(hardware, variables)
    flash = {"if": "pflash", "format": "raw"}
    if _has_secure_boot(hardware):
        yield ["-machine", "smm=on", "-global", "driver=cfi.pflash01,property=secure,value=on"]
    yield ["-drive", format_properties(flash | {"readonly": "on", "file": code})]
    # With a snapshot, QEMU opens the template read-only and discards what the VM writes.
    variables_drive = (
        {"snapshot": "on", "file": templates[0]} if variables is None else {"file": variables.file}
    )
    yield ["-drive", format_properties(flash | variables_drive)]


def _downloaded_disk(disk: str, node: str) -> list[str]:
    file = {"driver": "qcow2", "node-name": node, "file.driver": "file"}
    return ["-blockdev", format_properties(file | {"file.filename": thin_file(disk)})]


def _bridge_or_user(bridge: str | None) -> dict[str, str]:
    return {"type": "user"} if bridge is None or bridge == "user" else {"type": "bridge", "br": bridge}


def build_command(
    name: str,
    hardware: Hardware,
    overrides: StartOverrides,
    *,
    variables: UefiVariables | None = None,
    drive: Callable[[str, str], list[str]] = _downloaded_disk,
    network: Callable[[int], dict[str, str]] | None = None,
) -> Iterator[list[str]]:
    """Yield the program, then its options in groups.

    Args:
        hardware: Hardware whose disks fit `DISKS`.
        drive: Takes the name of a disk and a node name, and returns the options that open the disk.
        network: Takes the index of a network interface, and returns the keys of its `-netdev`.
    """
    yield [f"qemu-system-{hardware.architecture}"]
    yield ["-name", format_properties({"guest": name})]
    if hardware.uuid is not None:
        yield ["-uuid", str(hardware.uuid)]
    yield ["-machine", hardware.chipset]
    # Fall back to emulation if the host has no KVM.
    yield ["-accel", "tcg"] if hardware.emulated else ["-accel", "kvm", "-accel", "tcg"]
    yield ["-cpu", overrides.cpu_model or "max"]
    yield ["-m", str(hardware.memory_mib), "-smp", str(hardware.vcpus)]
    yield ["-nodefaults", "-display", "none", "-serial", "stdio"]
    # As under libvirt and Proxmox VE, the firmware tries only the devices in the boot order.
    yield ["-boot", "strict=on"]
    if hardware.clock.host_local_time:
        yield ["-rtc", "base=localtime"]
    if hardware.uefi:
        yield from _firmware(hardware, variables)
    if hardware.boot is not None:
        initrd = [] if hardware.boot.initrd is None else ["-initrd", hardware.boot.initrd]
        yield ["-kernel", hardware.boot.kernel, *initrd, "-append", hardware.boot.cmdline]
    for attachment in attachments(hardware.disks):
        controller, device = _disk_devices(attachment, hardware.chipset)
        if controller and attachment.port == 0:
            yield ["-device", format_properties(controller, "driver")]
        disk, node = attachment.disk, f"disk-{attachment.disk.name}"
        if len(node) > _MAX_NODE_NAME:
            node = f"disk.{digest(disk.name)}"
        yield drive(disk.name, node)
        # An ID must begin with a letter. Disk names have no dots, so IDs with one are free.
        ids = {"drive": node, "id": disk.name if disk.name[0].isalpha() else f"disk.{disk.name}"}
        serial = {} if disk.serial is None else {"serial": disk.serial}
        keys = {"driver": device["driver"]} | ids | device | serial | _boot_index(disk.boot_index)
        yield ["-device", format_properties(keys | sector_properties(disk.sector_size), "driver")]
    for number, nic in enumerate(hardware.nics):
        backend = _bridge_or_user(overrides.network) if network is None else network(number)
        if network is None and not nic.is_connected:
            # The command line cannot set a link down. A hub without other ports has the same effect.
            backend = {"type": "hubport", "hubid": str(number)}
        model = nic.closest_model({*NIC_MODELS, "virtio-net-device"})
        nic_device = {"driver": "virtio-net-pci" if model == "virtio" else model, "netdev": f"net{number}"}
        mac = {} if nic.mac is None else {"mac": nic.mac}
        yield ["-netdev", format_properties(backend | {"id": f"net{number}"}, "type")]
        yield ["-device", format_properties(nic_device | mac | _boot_index(nic.boot_index), "driver")]


def _boot_index(index: int | None) -> dict[str, str]:
    return {} if index is None else {"bootindex": str(index)}


def _disk_devices(attached: Attachment, chipset: str) -> tuple[dict[str, str], dict[str, str]]:
    """Return the keys of the disk's controller, which are empty if it is built in, and those of the disk."""
    disk, port = attached.disk, attached.port
    name = f"{disk.bus}.hba{attached.controller}"
    match disk.bus:
        case "scsi":
            device = {"driver": "scsi-hd", "bus": f"{name}.0", "scsi-id": str(port)}
            if disk.serial is not None and len(disk.serial) > MAX_DEFAULT_DEVICE_ID:
                device["device_id"] = disk.serial
            return {"driver": disk.scsi_controller, "id": name}, device
        case "sata" if "q35" in chipset and attached.controller == 0:
            return {}, {"driver": "ide-hd", "bus": f"ide.{port}"}
        case "sata":
            return {"driver": "ahci", "id": name}, {"driver": "ide-hd", "bus": f"{name}.{port}"}
        case "ide":
            return {}, {"driver": "ide-hd", "bus": f"ide.{port // 2}", "unit": str(port % 2)}
        case "usb":
            controller = {"driver": "qemu-xhci", "id": name, "p2": str(USB_PORTS), "p3": str(USB_PORTS)}
            return controller, {"driver": "usb-storage", "bus": f"{name}.0", "port": str(port + 1)}
        case "nvme":
            return {}, {"driver": "nvme", "serial": disk.name}
    return {}, {"driver": "virtio-blk-pci"}
