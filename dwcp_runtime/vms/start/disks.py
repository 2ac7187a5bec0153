"""Decide how disks are attached on a target hypervisor, and report what it cannot reproduce. No I/O.

A disk loses a serial number that is too long for the target.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from dwcp_runtime.vms.hardware import (
    DEFAULT_SECTOR_SIZE,
    SECTOR_BYTES,
    VIRTIO_SCSI,
    DefinitionError,
    HardDisk,
    Hardware,
)

IDE_PORTS: Final = 4
SATA_PORTS: Final = 6

_MAX_SCSI_SERIAL: Final = 36

SERIAL: Final = re.compile(rf"[A-Za-z0-9_.+ -]{{1,{_MAX_SCSI_SERIAL}}}")
"""libvirt allows these characters, and QEMU's SCSI disks allow this length."""

MAX_DEFAULT_DEVICE_ID: Final = 20
"""Recent versions of QEMU refuse a longer serial number for a SCSI disk unless it has its own device ID."""

_MAX_SERIAL_BY_BUS: Final = {"scsi": _MAX_SCSI_SERIAL, "usb": MAX_DEFAULT_DEVICE_ID}
"""These limits apply to every target, because all run QEMU. A USB disk cannot have its own device ID."""

_ATA_BUSES: Final = ("ide", "sata")
"""QEMU supports only logical sectors of 512 bytes on these buses."""

_VIRTIO_SCSI_TARGETS: Final = 256
_SCSI_TARGETS: Final = 7
"""The narrowest of the emulated controllers has eight IDs and uses the last one itself."""


@dataclass(frozen=True, kw_only=True)
class DiskSupport:
    """The disks that a target hypervisor can provide."""

    buses: Mapping[str, int | None]
    """The maximum number of disks on each bus, or None if there is no limit."""
    scsi_controllers: Collection[str]
    serial: re.Pattern[str] = SERIAL
    mixes_controllers: bool = True
    unknown_sector_size: str = f"it gets {SECTOR_BYTES} bytes"
    """Describes what happens to a disk whose sector size is not known."""


def sharing_lost(disk: str) -> str:
    return f"sharing of disk {disk} with other VMs (each VM gets a separate copy of the disk)"


def fit_disks(source: Hardware, support: DiskSupport, lost: list[str]) -> Hardware:
    """Return the hardware with disks that the target supports, and append each change to `lost`.

    Raises DefinitionError if the target cannot attach that many disks.
    """
    used: Counter[str] = Counter()
    controllers = support.scsi_controllers
    disks = []
    for disk in source.disks:
        bus = _free_bus(disk, source.chipset, support, used)
        used[bus] += 1
        if bus != disk.bus:
            lost.append(f"the {disk.bus} bus of disk {disk.name} (it is attached to {bus})")
        controller = disk.scsi_controller
        if bus == "scsi":
            if controller not in controllers:
                controller = VIRTIO_SCSI if VIRTIO_SCSI in controllers else next(iter(controllers))
                lost.append(
                    f"the {disk.scsi_controller} controller of disk {disk.name} (it gets {controller}, "
                    "for which the guest needs a driver)"
                )
            if not support.mixes_controllers:
                controllers = [controller]
        serial = disk.serial
        if serial is not None and not _accepts_serial(serial, bus, support):
            serial = None
            lost.append(f"the serial number of disk {disk.name}")
        if disk.sector_size is None:
            lost.append(
                f"the sector size of disk {disk.name}, which the VM configuration does not state "
                f"({support.unknown_sector_size})"
            )
        elif bus == "usb" and disk.sector_size != DEFAULT_SECTOR_SIZE:
            lost.append(f"the sector size of USB disk {disk.name}, if the target's QEMU is older than 9.0")
        if disk.shareable:
            lost.append(sharing_lost(disk.name))
        disks.append(replace(disk, bus=bus, scsi_controller=controller, serial=serial, shareable=False))
    return _with_boot_order(replace(source, disks=tuple(disks)))


def _accepts_serial(serial: str, bus: str, support: DiskSupport) -> bool:
    if bus in _MAX_SERIAL_BY_BUS and len(serial) > _MAX_SERIAL_BY_BUS[bus]:
        return False
    return support.serial.fullmatch(serial) is not None


def _free_bus(disk: HardDisk, chipset: str, support: DiskSupport, used: Counter[str]) -> str:
    # SATA is the first substitute because guests boot from it without additional drivers.
    for bus in (disk.bus, "sata", "scsi"):
        if bus in _ATA_BUSES and disk.sector_size and disk.sector_size.logical != SECTOR_BYTES:
            continue
        if bus in support.buses and (bus != "ide" or chipset == "pc" or chipset.startswith("pc-i440fx")):
            limit = support.buses[bus]
            if limit is None or used[bus] < limit:
                return bus
    raise DefinitionError(
        f"the VM configuration has more disks than the target supports, from {disk.name} on"
    )


def _with_boot_order(source: Hardware) -> Hardware:
    """Number the boot devices from 1. If no disk is among them, all disks follow in their order."""
    indexes = [each.boot_index for each in source.disks] + [each.boot_index for each in source.nics]
    order = [at for _, at in sorted((index, at) for at, index in enumerate(indexes) if index is not None)]
    count = len(source.disks)
    if all(at >= count for at in order):
        order += range(count)
    ranks = {at: rank for rank, at in enumerate(order, start=1)}
    return replace(
        source,
        disks=tuple(replace(disk, boot_index=ranks.get(at)) for at, disk in enumerate(source.disks)),
        nics=tuple(replace(nic, boot_index=ranks.get(at)) for at, nic in enumerate(source.nics, start=count)),
    )


@dataclass(frozen=True, kw_only=True)
class Attachment:
    disk: HardDisk
    controller: int
    """The index among the controllers of the disk's bus."""
    port: int
    """The position on that controller. The disk at port 0 is the first to need the controller."""


def attachments(disks: Sequence[HardDisk]) -> Iterator[Attachment]:
    """Distribute the disks over controllers so that a guest finds them in the given order."""
    controllers: Counter[str] = Counter()
    last: dict[tuple[str, str], Attachment] = {}
    for disk in disks:
        kind = (disk.bus, disk.scsi_controller if disk.bus == "scsi" else "")
        previous = last.get(kind)
        if previous is None or previous.port + 1 == _ports(disk):
            last[kind] = Attachment(disk=disk, controller=controllers[disk.bus], port=0)
            controllers[disk.bus] += 1
        else:
            last[kind] = Attachment(disk=disk, controller=previous.controller, port=previous.port + 1)
        yield last[kind]


def _ports(disk: HardDisk) -> int | None:
    if disk.bus == "scsi":
        return _VIRTIO_SCSI_TARGETS if disk.scsi_controller == VIRTIO_SCSI else _SCSI_TARGETS
    return SATA_PORTS if disk.bus == "sata" else None
