"""Adds the disks that were attached to a running QEMU to its command line, which is the VM's configuration.

Without them, a failover would not know their bus, serial number or sector size.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Final

from dwcp_runtime.vms.hardware import SCSI_CONTROLLERS, VIRTIO_SCSI
from dwcp_runtime.vms.protect.qemu_disks import QemuDisk
from dwcp_runtime.vms.protect.qmp import Monitor
from dwcp_runtime.vms.qemu_options import format_properties, parse_properties

_DEVICE: Final = re.compile(r"/machine/peripheral(?:-anon)?/[^/]+")
"""Matches the device that the user has added. The disk may belong to a device inside it."""

_PROPERTIES: Final = ("logical_block_size", "physical_block_size", "serial", "bootindex")
_UNSET: Final = ("", -1)

_CONTROLLER_PREFIXES: Final = ("virtio-scsi", "lsi", *SCSI_CONTROLLERS)


async def query_devices(monitor: Monitor, disks: Sequence[QemuDisk]) -> list[dict[str, str]]:
    """Return the `-device` properties of each disk that was attached after QEMU started."""
    devices = []
    for disk in disks:
        match = _DEVICE.match(disk.device)
        if match is None or not await _get(monitor, match[0], "hotplugged"):
            continue
        device = {"driver": str(await _get(monitor, match[0], "type")), "id": disk.name}
        available = {each["name"] for each in await monitor.execute("qom-list", {"path": match[0]})}
        for name in _PROPERTIES:
            if name in available and (value := await _get(monitor, match[0], name)) not in _UNSET:
                device[name] = str(value)
        devices.append(device)
    return devices


async def _get(monitor: Monitor, path: str, name: str) -> object:
    return await monitor.execute("qom-get", {"path": path, "property": name})


def add_devices(arguments: Sequence[str], devices: Sequence[Mapping[str, str]]) -> list[str]:
    """Return the command line with these disks, in place of any earlier devices with their IDs. No I/O."""
    existing = {
        at: parse_properties(arguments[at + 1], "driver")
        for at, each in enumerate(arguments[:-1])
        if each in ("-device", "--device")
    }
    ids = {each["id"] for each in devices}
    replaced = {at for at, properties in existing.items() if properties.get("id") in ids}
    result = [each for at, each in enumerate(arguments) if at not in replaced and at - 1 not in replaced]
    has_controller = any(
        each.get("driver", "").startswith(_CONTROLLER_PREFIXES) for each in existing.values()
    )
    if not has_controller and any(each["driver"].startswith("scsi-") for each in devices):
        result += ["-device", VIRTIO_SCSI]
    for device in devices:
        # A failover replaces the source of the drive. Disk names have no dots, so this ID is free.
        drive = f"attached.{device['id']}"
        result += ["-drive", f"if=none,id={drive}"]
        result += ["-device", format_properties({**device, "drive": drive}, "driver")]
    return result
