"""Read and write the sector sizes of disks in QEMU options. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from dwcp_runtime.vms.hardware import DEFAULT_SECTOR_SIZE, SectorSize
from dwcp_runtime.vms.qemu_options import Option

LOGICAL: Final = "logical_block_size"
PHYSICAL: Final = "physical_block_size"

DISK_DRIVERS: Final = {"virtio": "virtio-blk-pci", "scsi": "scsi-hd", "sata": "ide-hd", "ide": "ide-hd"}
"""By bus, the device that `-drive if=...` and Proxmox VE create for a disk."""

_SET: Final = re.compile(rf"device\.([\w-]+)\.({LOGICAL}|{PHYSICAL})=(\w+)", re.ASCII)
_SIZE: Final = re.compile(r"0x([0-9a-f]{1,8})|([0-9]{1,10})([bkm]?)", re.ASCII | re.IGNORECASE)
_SHIFTS: Final = {"": 0, "b": 0, "k": 10, "m": 20}

_VIRTIO_BACKEND: Final = "virtio-blk-device"
"""Every virtio disk contains this device, so `-global` options for it apply to all of them."""

_ALIASES: Final = {"virtio-blk": "virtio-blk-pci", "virtio-blk-pci-base": "virtio-blk-pci"}


@dataclass(frozen=True, kw_only=True)
class SectorOptions:
    """The sector sizes that a command line sets outside of `-device`. Proxmox VE has no other way."""

    by_driver: Mapping[str, Mapping[str, str]]
    """From `-global`. The device's own properties override these."""
    by_device: Mapping[str, Mapping[str, str]]
    """From `-set`. These override the device's own properties."""

    def sector_size(self, device: Mapping[str, str]) -> SectorSize | None:
        """Return the sector size of the disk that has these `-device` properties, or None if invalid."""
        driver = device.get("driver", "")
        properties = {
            **self.by_driver.get(_VIRTIO_BACKEND if driver.startswith("virtio-blk") else "", {}),
            **self.by_driver.get(_ALIASES.get(driver, driver), {}),
            **device,
            **self.by_device.get(device.get("id", ""), {}),
        }
        return parse_sector_size(properties)


def read_sector_options(options: Iterable[Option]) -> SectorOptions:
    by_driver: dict[str, dict[str, str]] = {}
    by_device: dict[str, dict[str, str]] = {}
    for option in options:
        if option.name == "set" and (match := _SET.fullmatch(option.value or "")):
            by_device.setdefault(match[1], {})[match[2]] = match[3]
        elif option.name == "global":
            properties = option.properties()
            if properties.keys() == {"driver", "property", "value"}:
                properties = {f"{properties['driver']}.{properties['property']}": properties["value"]}
            for name, value in properties.items():
                driver, _, key = name.rpartition(".")
                if driver and key in (LOGICAL, PHYSICAL):
                    by_driver.setdefault(_ALIASES.get(driver, driver), {})[key] = value
    return SectorOptions(by_driver=by_driver, by_device=by_device)


def device_with_sector_size(option: Option) -> str | None:
    """If the option is a `-set` for a sector size, return the ID of its device."""
    match = _SET.fullmatch(option.value or "") if option.name == "set" else None
    return match[1] if match else None


def parse_sector_size(properties: Mapping[str, str]) -> SectorSize | None:
    """Parse the properties of a QEMU device or of libvirt's `<blockio>`. Return None if they are invalid."""
    logical, physical = (_parse_size(properties.get(key, "0")) for key in (LOGICAL, PHYSICAL))
    if logical is None or physical is None:
        return None
    return SectorSize.from_settings(logical=logical, physical=physical)


def _parse_size(text: str) -> int | None:
    match = _SIZE.fullmatch(text)
    if match is None:
        return None
    return int(match[1], 16) if match[1] else int(match[2]) << _SHIFTS[match[3].lower()]


def sector_properties(size: SectorSize | None) -> dict[str, str]:
    """Return the properties of a QEMU device or of libvirt's `<blockio>`. The default size needs none."""
    if size is None or size == DEFAULT_SECTOR_SIZE:
        return {}
    return {LOGICAL: str(size.logical), PHYSICAL: str(size.physical)}


def set_options(device_id: str, size: SectorSize | None) -> list[str]:
    """Return the arguments that give a sector size to a device that was defined before them."""
    return [
        argument
        for key, value in sector_properties(size).items()
        for argument in ("-set", f"device.{device_id}.{key}={value}")
    ]
