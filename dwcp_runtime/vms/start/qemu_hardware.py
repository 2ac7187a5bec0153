"""Read a VM's hardware from its QEMU command line. No I/O."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count, islice
from typing import Final

from dwcp_runtime.vms.config_limits import number
from dwcp_runtime.vms.hardware import (
    LENDS_PROCESSORS,
    MAX_NICS,
    SCSI_CONTROLLERS,
    VIRTIO_SCSI,
    Boot,
    DefinitionError,
    HardDisk,
    Hardware,
    Nic,
    architecture,
    qemu_program,
    shortened,
)
from dwcp_runtime.vms.qemu_options import ENABLED, Option, parts, read
from dwcp_runtime.vms.start import qemu_drives

DEFAULT_PROGRAM: Final = "qemu-system-x86_64"

_BUSES: Final = (("scsi", "scsi"), ("ide", "ide"), ("nvme", "nvme"), ("usb", "usb"))
"""By the beginning of a device's name. All other devices count as virtio."""

_LSI: Final = "lsi53c895a"
_CONTROLLERS: Final = {name: name for name in (*SCSI_CONTROLLERS, "am53c974", "dc390")} | {
    "lsi": _LSI,
    "megasas-gen2": "megasas",
}

_MEMORY: Final = re.compile(r"([0-9]{1,18})([kmgt]?)b?", re.IGNORECASE)


def hardware(definition: str, disks: Sequence[str]) -> Hardware:
    """Raises DefinitionError."""
    word, options = read(definition)
    program = qemu_program(word) or DEFAULT_PROGRAM
    given = {option.name: option.value or "" for option in options}
    devices = [option.parts("driver") for option in options if option.name == "device"]
    machine = _merged(options, "type", "machine", "M").get("type") or "pc"
    chipset = "q35" if "q35" in machine else "pc" if machine.startswith("pc") else machine
    found = _disks(options, devices, disks, chipset)
    if _merged(options, "order", "boot").get("strict") not in ENABLED:
        found = _with_fallback_boot(found, devices)
    return Hardware(
        mebibytes=_mebibytes(parts(given.get("m", "128"), "size").get("size", "128")),
        processors=_processors(parts(given.get("smp", "1"), "cpus")),
        processor=given.get("cpu"),
        architecture=architecture(program),
        chipset=chipset,
        uefi=any(option.name == "pflash" or "pflash" in (option.value or "") for option in options)
        or "OVMF" in given.get("bios", ""),
        secure_boot=any(_locks_flash(option) for option in options),
        disks=tuple(found),
        nics=tuple(islice(_nics(options, devices), MAX_NICS + 1)),
        # QEMU emulates unless it is told otherwise.
        emulated=program.rpartition("/")[2] not in LENDS_PROCESSORS
        and not any(
            option.name == "enable-kvm"
            or (option.name in ("accel", "machine", "M") and "kvm" in (option.value or ""))
            for option in options
        ),
        boot=boot(options),
    )


def boot(options: Sequence[Option]) -> Boot | None:
    given = {option.name: option.value or "" for option in options}
    if "kernel" not in given:
        return None
    return Boot(kernel=given["kernel"], first_files=given.get("initrd"), words=given.get("append", ""))


def _merged(options: Sequence[Option], first: str, *names: str) -> dict[str, str]:
    """QEMU merges the keys of some options that are given more than once."""
    return {key: value for each in options if each.name in names for key, value in each.parts(first).items()}


def _locks_flash(option: Option) -> bool:
    """Whether the option reserves the flash for System Management Mode, as Secure Boot firmware requires."""
    if option.name != "global":
        return False
    found = option.parts()
    value = found.get("value") if found.get("property") == "secure" else found.get("cfi.pflash01.secure")
    return value in ENABLED


def _disks(
    options: Sequence[Option], devices: Sequence[Mapping[str, str]], names: Sequence[str], chipset: str
) -> list[HardDisk]:
    located = qemu_drives.locate(options, names)
    by_drive = {device["drive"]: at for at, device in enumerate(devices) if "drive" in device}
    by_id = {device["id"]: at for at, device in enumerate(devices) if "id" in device}
    controllers = _scsi_controllers(devices)
    placed: list[tuple[tuple[int, int], HardDisk]] = []
    for name in names:
        drive, position = located.get(name, (None, len(options)))
        at = by_id.get(name) if drive is None else by_drive.get(drive)
        if at is not None:
            placed.append(((1, at), _device_disk(name, devices[at], controllers, chipset)))
        elif drive is not None:
            placed.append(((0, position), _board_disk(name, options[position], chipset)))
        else:
            placed.append(((2, 0), HardDisk(name=name)))
    return [disk for _, disk in sorted(placed, key=lambda each: each[0])]


def _scsi_controllers(devices: Sequence[Mapping[str, str]]) -> dict[str | None, str]:
    """Return the controller models by bus name. The key None is for disks that name no bus."""
    found: dict[str | None, str] = {}
    for device in devices:
        driver = device.get("driver", "")
        if model := VIRTIO_SCSI if driver.startswith("virtio-scsi") else _CONTROLLERS.get(driver):
            found[None] = found[f"{device.get('id', 'scsi')}.0"] = model
    return found


def _device_disk(
    name: str, device: Mapping[str, str], controllers: Mapping[str | None, str], chipset: str
) -> HardDisk:
    bus = next((bus for prefix, bus in _BUSES if device.get("driver", "").startswith(prefix)), "virtio")
    if bus == "ide" and (chipset != "pc" or not device.get("bus", "ide.").startswith("ide.")):
        bus = "sata"
    return HardDisk(
        name=name,
        bus=bus,
        scsi_controller=controllers.get(device.get("bus"), VIRTIO_SCSI),
        serial=device.get("serial"),
        shareable=device.get("share-rw") in ENABLED,
        boot_index=_boot_index(device),
    )


def _board_disk(name: str, drive: Option, chipset: str) -> HardDisk:
    """Return a disk for which QEMU creates the device itself, as it does for `-hda`."""
    interface = drive.parts().get("if", "ide") if drive.name == "drive" else "ide"
    if interface == "scsi":
        return HardDisk(name=name, bus="scsi", scsi_controller=_LSI)
    buses = {"pc": "ide", "q35": "sata"} if interface == "ide" else {}
    return HardDisk(name=name, bus=buses.get(chipset, "virtio"))


def _boot_index(device: Mapping[str, str]) -> int | None:
    text = device.get("bootindex", "-1")
    return None if text == "-1" else number(text)


def _with_fallback_boot(disks: list[HardDisk], devices: Sequence[Mapping[str, str]]) -> list[HardDisk]:
    """Without `-boot strict=on`, the firmware tries the remaining disks after those with a boot index."""
    indexes = [index for device in devices if (index := _boot_index(device)) is not None]
    later = count(max(indexes, default=0) + 1)
    return [replace(disk, boot_index=next(later)) if disk.boot_index is None else disk for disk in disks]


def _nics(options: Sequence[Option], devices: Sequence[Mapping[str, str]]) -> Iterator[Nic]:
    networks = [option.parts("type") for option in options if option.name == "netdev"]
    behind = {found.get("id"): found for found in networks}
    for found in devices:
        if "netdev" in found:
            yield _nic(behind.get(found["netdev"], {}), found, found.get("driver", ""))
    for option in options:
        if option.name == "nic" and option.value != "none":
            found = option.parts("type")
            yield _nic(found, found, found.get("model", "e1000"))


def _nic(network: Mapping[str, str], device: Mapping[str, str], driver: str) -> Nic:
    return Nic(
        network=" ".join(shortened(network[key]) for key in ("type", "br", "ifname") if key in network),
        mac=device.get("mac"),
        model="virtio" if driver.startswith("virtio") else driver,
        boot_index=_boot_index(device),
    )


def _mebibytes(size: str) -> int:
    found = _MEMORY.fullmatch(size) if size.isascii() else None
    if found is None:
        raise DefinitionError(f"the VM configuration has an invalid memory size: {size!r}")
    shift = {"k": 10, "": 20, "m": 20, "g": 30, "t": 40}[found[2].lower()]
    return max(1, int(found[1]) << shift >> 20)


def _processors(found: Mapping[str, str]) -> int:
    if "cpus" in found:
        return number(found["cpus"])
    sockets, cores, threads = (number(found.get(key, "1")) for key in ("sockets", "cores", "threads"))
    return sockets * cores * threads
