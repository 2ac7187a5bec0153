"""Read a VM's hardware from its QEMU command line. No I/O."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import count, islice
from typing import Final

from dwcp_runtime.vms.config_limits import parse_number
from dwcp_runtime.vms.hardware import (
    KVM_PROGRAMS,
    MAX_NICS,
    SCSI_CONTROLLERS,
    VIRTIO_SCSI,
    Clock,
    DefinitionError,
    HardDisk,
    Hardware,
    KernelBoot,
    Nic,
    architecture,
    parse_uuid,
    qemu_program,
    shorten,
)
from dwcp_runtime.vms.qemu_options import ENABLED, Option, parse_command_line, parse_properties
from dwcp_runtime.vms.start import qemu_drives
from dwcp_runtime.vms.start.qemu_sectors import DISK_DRIVERS, read_sector_options

DEFAULT_PROGRAM: Final = "qemu-system-x86_64"

_BUSES: Final = (("scsi", "scsi"), ("ide", "ide"), ("nvme", "nvme"), ("usb", "usb"))
"""By the beginning of a device's name. All other devices count as virtio."""

_LSI: Final = "lsi53c895a"
_CONTROLLERS: Final = {name: name for name in (*SCSI_CONTROLLERS, "am53c974", "dc390")} | {
    "lsi": _LSI,
    "megasas-gen2": "megasas",
}

_MEMORY: Final = re.compile(r"([0-9]{1,18})([kmgt]?)b?", re.IGNORECASE)


def read_hardware(definition: str, disks: Sequence[str]) -> Hardware:
    """Return the hypervisor-neutral hardware of a QEMU command line. Raises DefinitionError."""
    source_program, options = parse_command_line(definition)
    program = qemu_program(source_program) or DEFAULT_PROGRAM
    values = {option.name: option.value or "" for option in options}
    devices = [option.properties("driver") for option in options if option.name == "device"]
    machine_type = _merged(options, "type", "machine", "M").get("type") or "pc"
    chipset = "q35" if "q35" in machine_type else "pc" if machine_type.startswith("pc") else machine_type
    hard_disks = _disks(options, devices, disks, chipset)
    if _merged(options, "order", "boot").get("strict") not in ENABLED:
        hard_disks = _with_fallback_boot(hard_disks, devices)
    return Hardware(
        memory_mib=_memory_mib(parse_properties(values.get("m", "128"), "size").get("size", "128")),
        vcpus=_vcpus(parse_properties(values.get("smp", "1"), "cpus")),
        cpu_model=values.get("cpu"),
        architecture=architecture(program),
        chipset=chipset,
        uefi=any(option.name == "pflash" or "pflash" in (option.value or "") for option in options)
        or "OVMF" in values.get("bios", ""),
        secure_boot=any(_locks_flash(option) for option in options),
        clock=read_clock(options) or Clock(),
        disks=tuple(hard_disks),
        nics=tuple(islice(_nics(options, devices), MAX_NICS + 1)),
        # QEMU emulates the CPU unless KVM is enabled.
        emulated=program.rpartition("/")[2] not in KVM_PROGRAMS
        and not any(
            option.name == "enable-kvm"
            or (option.name in ("accel", "machine", "M") and "kvm" in (option.value or ""))
            for option in options
        ),
        boot=read_kernel_boot(options),
        uuid=parse_uuid(values.get("uuid", "")),
    )


def read_clock(options: Sequence[Option]) -> Clock | None:
    """Return the clock that the options set, or None if they set none."""
    base = _merged(options, "", "rtc").get("base")
    return None if base is None else Clock(host_local_time=base == "localtime")


def read_kernel_boot(options: Sequence[Option]) -> KernelBoot | None:
    values = {option.name: option.value or "" for option in options}
    if "kernel" not in values:
        return None
    return KernelBoot(kernel=values["kernel"], initrd=values.get("initrd"), cmdline=values.get("append", ""))


def _merged(options: Sequence[Option], first: str, *names: str) -> dict[str, str]:
    """QEMU merges the keys of some options that are given more than once."""
    return {
        key: value for each in options if each.name in names for key, value in each.properties(first).items()
    }


def _locks_flash(option: Option) -> bool:
    """Whether the option reserves the flash for System Management Mode, as Secure Boot firmware requires."""
    if option.name != "global":
        return False
    properties = option.properties()
    value = (
        properties.get("value")
        if properties.get("property") == "secure"
        else properties.get("cfi.pflash01.secure")
    )
    return value in ENABLED


def _disks(
    options: Sequence[Option], devices: Sequence[Mapping[str, str]], names: Sequence[str], chipset: str
) -> list[HardDisk]:
    located = qemu_drives.locate(options, names)
    by_drive = {device["drive"]: at for at, device in enumerate(devices) if "drive" in device}
    by_id = {device["id"]: at for at, device in enumerate(devices) if "id" in device}
    controllers = _scsi_controllers(devices)
    sectors = read_sector_options(options)
    placed: list[tuple[tuple[int, int], HardDisk]] = []
    for name in names:
        drive, position = located.get(name, (None, len(options)))
        at = by_id.get(name) if drive is None else by_drive.get(drive)
        if at is not None:
            disk = _device_disk(name, devices[at], controllers, chipset)
            placed.append(((1, at), replace(disk, sector_size=sectors.sector_size(devices[at]))))
        elif drive is not None:
            disk = _implicit_disk(name, options[position], chipset)
            sector_size = sectors.sector_size({"driver": DISK_DRIVERS[disk.bus]})
            placed.append(((0, position), replace(disk, sector_size=sector_size)))
        else:
            placed.append(((2, 0), HardDisk(name=name)))
    return [disk for _, disk in sorted(placed, key=lambda each: each[0])]


def _scsi_controllers(devices: Sequence[Mapping[str, str]]) -> dict[str | None, str]:
    """Return the controller models by bus name. The key None is for disks that name no bus."""
    by_bus: dict[str | None, str] = {}
    for device in devices:
        driver = device.get("driver", "")
        if model := VIRTIO_SCSI if driver.startswith("virtio-scsi") else _CONTROLLERS.get(driver):
            by_bus[None] = by_bus[f"{device.get('id', 'scsi')}.0"] = model
    return by_bus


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


def _implicit_disk(name: str, drive: Option, chipset: str) -> HardDisk:
    """Return a disk for which QEMU creates the device itself, as it does for `-hda`."""
    interface = drive.properties().get("if", "ide") if drive.name == "drive" else "ide"
    if interface == "scsi":
        return HardDisk(name=name, bus="scsi", scsi_controller=_LSI)
    buses = {"pc": "ide", "q35": "sata"} if interface == "ide" else {}
    return HardDisk(name=name, bus=buses.get(chipset, "virtio"))


def _boot_index(device: Mapping[str, str]) -> int | None:
    text = device.get("bootindex", "-1")
    return None if text == "-1" else parse_number(text)


def _with_fallback_boot(disks: list[HardDisk], devices: Sequence[Mapping[str, str]]) -> list[HardDisk]:
    """Without `-boot strict=on`, the firmware tries the remaining disks after those with a boot index."""
    indexes = [index for device in devices if (index := _boot_index(device)) is not None]
    later = count(max(indexes, default=0) + 1)
    return [replace(disk, boot_index=next(later)) if disk.boot_index is None else disk for disk in disks]


def _nics(options: Sequence[Option], devices: Sequence[Mapping[str, str]]) -> Iterator[Nic]:
    networks = [option.properties("type") for option in options if option.name == "netdev"]
    netdevs = {properties.get("id"): properties for properties in networks}
    # A hub leads somewhere if it has a second port or a backend. `-net` attaches its backends to hub 0.
    ports = [each for each in networks if each.get("type") == "hubport"]
    counts = Counter(each.get("hubid", "") for each in ports)
    hubs = {each.get("hubid", "") for each in ports if "netdev" in each or counts[each.get("hubid", "")] > 1}
    hubs |= {"0" for option in options if option.name == "net"}
    for properties in devices:
        if "netdev" in properties:
            yield _nic(netdevs.get(properties["netdev"], {}), properties, properties.get("driver", ""), hubs)
    for option in options:
        if option.name == "nic" and option.value != "none":
            properties = option.properties("type")
            yield _nic(properties, properties, properties.get("model", "e1000"), hubs)


def _nic(
    network: Mapping[str, str], device: Mapping[str, str], driver: str, shared_hubs: Collection[str]
) -> Nic:
    return Nic(
        network=" ".join(shorten(network[key]) for key in ("type", "br", "ifname") if key in network),
        mac=device.get("mac"),
        model="virtio" if driver.startswith("virtio") else driver,
        boot_index=_boot_index(device),
        isolation=("restrict=on",) if network.get("restrict") in ENABLED else (),
        is_connected=network.get("type") != "hubport" or network.get("hubid") in shared_hubs,
    )


def _memory_mib(size: str) -> int:
    match = _MEMORY.fullmatch(size) if size.isascii() else None
    if match is None:
        raise DefinitionError(f"the VM configuration has an invalid memory size: {size!r}")
    shift = {"k": 10, "": 20, "m": 20, "g": 30, "t": 40}[match[2].lower()]
    return max(1, int(match[1]) << shift >> 20)


def _vcpus(topology: Mapping[str, str]) -> int:
    if "cpus" in topology:
        return parse_number(topology["cpus"])
    sockets, cores, threads = (
        parse_number(topology.get(key, "1")) for key in ("sockets", "cores", "threads")
    )
    return sockets * cores * threads
